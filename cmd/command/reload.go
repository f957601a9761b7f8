package command

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/spf13/cobra"

	"quinto/api/config"
	"quinto/node"
)

func reloadCommand() *cobra.Command {
	var f adminFlags
	c := &cobra.Command{
		Use: "reload", Short: "Make a running node read its settings again", Args: cobra.NoArgs,
		Long: "Make a running node read its settings and certificates again, as SIGHUP does. It prints which\n" +
			"settings were applied, and which need a restart. If the file has a mistake, nothing changes.\n" +
			"The node reads the file that it was started with; --ini only helps to find the node.",
		RunE: f.withSettings(func(c *cobra.Command, _ []string, settings *config.Config) error {
			conn, err := node.Dial(c.Context(), settings.Cluster.DataDir)
			if err != nil {
				return failure{err}
			}
			var changes config.Changes
			if err := callAndClose(c.Context(), conn, node.CallReload, struct{}{}, &changes); err != nil {
				return err
			}
			return f.say(c, "%s", strings.Join(changeLines(changes), "\n"))
		}),
	}
	f.add(c)
	return c
}

func changeLines(c config.Changes) []string {
	lines := []string{"reloaded: " + cmp.Or(strings.Join(c.Applied, ", "), "no setting was applied")}
	if len(c.Restart) > 0 {
		lines = append(lines, "warning: these need a restart: "+strings.Join(c.Restart, ", "))
	}
	if len(c.Ignored) > 0 {
		lines = append(lines, "warning: unknown or without effect: "+strings.Join(c.Ignored, ", "))
	}
	return lines
}

// reloadOn reloads n at each signal, until ctx ends. The node logs failures itself.
func reloadOn(ctx context.Context, signals <-chan os.Signal, n *node.Node, stderr io.Writer) {
	for {
		select {
		case <-signals:
		case <-ctx.Done():
			return
		}
		if changes, err := n.Reload(ctx); err == nil {
			for _, line := range changeLines(changes) {
				fmt.Fprintln(stderr, "quinto:", line)
			}
		}
	}
}
