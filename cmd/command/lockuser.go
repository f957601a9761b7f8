package command

import (
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"quinto/api/config"
	"quinto/node"
	"quinto/plugins"
)

const userHelp = "USER is the name of an account, or the id of any user with its prefix, such as google:bob@example.com.\n" +
	"quinto:admin is whoever has opened a link of `quinto admin`."

// userID returns the id of the user whom an argument names. No name of an account has a colon.
func userID(arg string) string {
	if strings.Contains(arg, ":") {
		return arg
	}
	return plugins.AccountPrefix + arg
}

func lockUserCommand() *cobra.Command {
	f := adminFlags{existing: true}
	c := &cobra.Command{
		Use: "lock-user USER", Short: "Lock a user out, at once and on all nodes",
		Long: "Lock a user out, at once and on all nodes. The user's password or token stops working until\n" +
			"`quinto unlock-user`. Sessions, API keys, passkeys, streams, invitations and links in mails end for\n" +
			"good. The user's data stays.\n\n" + userHelp,
		Args: cobra.ExactArgs(1),
		RunE: f.withSettings(func(c *cobra.Command, args []string, settings *config.Config) error {
			var ended node.Ended
			if err := f.call(c.Context(), settings, node.CallLockUser, node.LockRequest{User: userID(args[0])}, &ended); err != nil {
				return err
			}
			return f.say(c, "%s is locked out. Ended: %d session(s), %d API key(s), %d passkey(s).", ended.User, ended.Sessions, ended.APIKeys, ended.Passkeys)
		}),
	}
	f.add(c)
	return c
}

func unlockUserCommand() *cobra.Command {
	f := adminFlags{existing: true}
	c := &cobra.Command{
		Use: "unlock-user USER", Short: "Let a user who is locked out sign in again",
		Long: "Let a user who is locked out sign in again. What the lock has ended stays ended. If the password\n" +
			"was stolen, set a new one with `quinto create-user` first.\n\n" + userHelp,
		Args: cobra.ExactArgs(1),
		RunE: f.withSettings(func(c *cobra.Command, args []string, settings *config.Config) error {
			user := userID(args[0])
			if err := f.call(c.Context(), settings, node.CallUnlockUser, node.LockRequest{User: user}, nil); err != nil {
				return err
			}
			return f.say(c, "%s can sign in again.", user)
		}),
	}
	f.add(c)
	return c
}

func lockedUsersCommand() *cobra.Command {
	f := adminFlags{existing: true}
	c := &cobra.Command{
		Use: "locked-users", Short: "List the users who are locked out, and since when", Args: cobra.NoArgs,
		RunE: f.withSettings(func(c *cobra.Command, _ []string, settings *config.Config) (err error) {
			var all []node.Lockout
			if err := f.call(c.Context(), settings, node.CallLockedUsers, struct{}{}, &all); err != nil {
				return err
			}
			if len(all) == 0 {
				return f.say(c, "Nobody is locked out.")
			}
			var text strings.Builder
			for _, one := range all {
				fmt.Fprintf(&text, "%s  %s\n", time.UnixMilli(int64(one.Since)).UTC().Format(time.RFC3339), one.User)
			}
			_, err = fmt.Fprint(c.OutOrStdout(), text.String())
			return err
		}),
	}
	f.add(c)
	return c
}
