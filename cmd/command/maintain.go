package command

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"quinto/api/config"
	"quinto/node"
)

func flushCacheCommand() *cobra.Command {
	var f adminFlags
	c := &cobra.Command{
		Use: "flush-cache", Short: "End the sessions of all users, and unfinished logins", Args: cobra.NoArgs,
		Long: "End the sessions of all users, the links of `quinto admin`, stream tickets, unfinished OpenID\n" +
			"logins, and tokens that only a login here vouches for. Passwords, API keys, passkeys and other\n" +
			"tokens of a provider go on working: to get a thief out, use `quinto lock-user`.",
		RunE: f.withSettings(func(c *cobra.Command, _ []string, settings *config.Config) error {
			if err := f.call(c.Context(), settings, node.CallFlushCache, struct{}{}, nil); err != nil {
				return err
			}
			return f.say(c, "Cache has been cleared.")
		}),
	}
	f.add(c)
	return c
}

// say prints the result of a command, unless -q was given.
func (f *adminFlags) say(c *cobra.Command, format string, args ...any) error {
	if f.quiet {
		return nil
	}
	_, err := fmt.Fprintf(c.OutOrStdout(), format+"\n", args...)
	return err
}

func purgeDeletedCommand() *cobra.Command {
	var f adminFlags
	c := &cobra.Command{
		Use: "purge-deleted RESOURCE... MAX_RETAINED", Short: "Delete old tombstones",
		Long: "Delete old tombstones, which tell clients about deleted objects. RESOURCE is record, collection,\n" +
			"group, bucket and so on. In each list of these resources, the newest MAX_RETAINED tombstones are\n" +
			"kept. A client that last synchronised before a deletion does not learn of it once the tombstone is\n" +
			"gone. Tombstones of accounts are always kept, so that nobody else can take the name.",
		Args: cobra.MinimumNArgs(2),
		RunE: func(c *cobra.Command, args []string) error {
			keep, err := strconv.Atoi(args[len(args)-1])
			if err != nil || keep < 0 {
				return fmt.Errorf("MAX_RETAINED %q must be a whole number, 0 or more", args[len(args)-1])
			}
			settings, err := f.load(c)
			if err != nil {
				return err
			}
			var answer node.PurgeAnswer
			if err := f.call(c.Context(), settings, node.CallPurgeDeleted, node.PurgeRequest{Resources: args[:len(args)-1], Keep: keep}, &answer); err != nil {
				return err
			}
			if len(answer.Unknown) > 0 {
				fmt.Fprintf(c.ErrOrStderr(), "quinto: warning: no such resource: %s\n", strings.Join(answer.Unknown, ", "))
			}
			return f.say(c, "%d tombstone(s) deleted.", answer.Deleted)
		},
	}
	f.add(c)
	return c
}
