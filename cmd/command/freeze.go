package command

import (
	"fmt"

	"github.com/spf13/cobra"

	"quinto/api/cells"
	"quinto/api/config"
	"quinto/node"
)

func refusedWhile(f cells.Freeze) string {
	if f.Deleted {
		return f.Bucket + " is deleted and frozen: reads and writes get 503."
	}
	return f.Bucket + " is frozen: writes get 503."
}

func freezeCommand() *cobra.Command {
	f := adminFlags{existing: true}
	var freeze cells.Freeze
	c := &cobra.Command{
		Use: "freeze BUCKET", Short: "Refuse writes to a bucket, to move it to another cluster",
		Long: "Refuse writes to a bucket with 503 and Retry-After, on all nodes, until `quinto unfreeze`. Once the\n" +
			"command has ended, the bucket does not change, so `quinto export --bucket` has all of it.",
		Args: cobra.ExactArgs(1),
		RunE: f.withSettings(func(c *cobra.Command, args []string, settings *config.Config) error {
			freeze.Bucket = args[0]
			if err := f.call(c.Context(), settings, node.CallFreeze, freeze, nil); err != nil {
				return err
			}
			return f.say(c, "%s", refusedWhile(freeze))
		}),
	}
	c.Flags().BoolVar(&freeze.Deleted, "delete", false, "delete a frozen bucket that has moved, and refuse reads too")
	f.add(c)
	return c
}

func unfreezeCommand() *cobra.Command {
	f := adminFlags{existing: true}
	c := &cobra.Command{
		Use: "unfreeze BUCKET", Short: "Let a frozen bucket be read and written again", Args: cobra.ExactArgs(1),
		RunE: f.withSettings(func(c *cobra.Command, args []string, settings *config.Config) error {
			if err := f.call(c.Context(), settings, node.CallUnfreeze, cells.Freeze{Bucket: args[0]}, nil); err != nil {
				return err
			}
			return f.say(c, "%s is no longer frozen.", args[0])
		}),
	}
	f.add(c)
	return c
}

func frozenCommand() *cobra.Command {
	f := adminFlags{existing: true}
	c := &cobra.Command{
		Use: "frozen", Short: "List the frozen buckets", Args: cobra.NoArgs,
		RunE: f.withSettings(func(c *cobra.Command, _ []string, settings *config.Config) error {
			var all []cells.Freeze
			if err := f.call(c.Context(), settings, node.CallFrozen, struct{}{}, &all); err != nil {
				return err
			}
			if len(all) == 0 {
				return f.say(c, "No bucket is frozen.")
			}
			for _, one := range all {
				fmt.Fprintln(c.OutOrStdout(), refusedWhile(one))
			}
			return nil
		}),
	}
	f.add(c)
	return c
}
