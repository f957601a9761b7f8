package command

import (
	"fmt"

	"github.com/spf13/cobra"

	"quinto/api/config"
	"quinto/node"
)

func adminCommand() *cobra.Command {
	var f adminFlags
	var q node.LinkRequest
	c := &cobra.Command{
		Use: "admin", Short: "Print a link that signs you in to the admin page",
		Long: "Print a link that signs you in to the admin page as an administrator, without a password. It works\n" +
			"once, and for ten minutes. Use it to create the first account, or when you have lost a password. To\n" +
			"open the link on another machine, replace the host with one that this machine can be reached by.\n" +
			"With quinto.app_dir the page has a host of its own: quinto.admin_host, or admin.localhost.",
		Args: cobra.NoArgs,
		RunE: f.withSettings(func(c *cobra.Command, _ []string, settings *config.Config) (err error) {
			var link node.Link
			if err := f.ask(c.Context(), settings, node.CallLink, q, &link); err != nil {
				return err
			}
			if !f.quiet && link.Note != "" {
				fmt.Fprintln(c.ErrOrStderr(), link.Note)
			}
			if !f.quiet {
				fmt.Fprintf(c.ErrOrStderr(), "This link works once, until %s:\n", link.Until.Local().Format("15:04"))
			}
			_, err = fmt.Fprintln(c.OutOrStdout(), link.URL)
			return err
		}),
	}
	f.add(c)
	c.Flags().StringVar(&q.Account, "account", "", "sign in as the account `NAME` instead, to add or replace its second factor")
	return c
}
