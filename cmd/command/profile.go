package command

import (
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"quinto/node"
)

func profileCommand() *cobra.Command {
	var f adminFlags
	var out string
	var span time.Duration
	c := &cobra.Command{
		Use:   "profile [" + strings.Join(node.Profiles, "|") + "]",
		Short: "Record where a running node spends its time or memory",
		Long: "Record where a running node spends processor time (cpu, the default) or memory (heap, allocs), or\n" +
			"what its goroutines are waiting for (goroutine). Open the file with `go tool pprof`. While it is\n" +
			"recorded, the node is a few percent slower.",
		Args: cobra.MatchAll(cobra.MaximumNArgs(1), cobra.OnlyValidArgs), ValidArgs: node.Profiles,
		RunE: func(c *cobra.Command, args []string) error {
			o := node.ProfileRequest{Kind: append(args, node.ProfileCPU)[0], Time: span}
			if span <= 0 || span > node.MaxProfileTime {
				return fmt.Errorf("--time must be more than 0 and at most %s", node.MaxProfileTime)
			}
			settings, err := f.load(c)
			if err != nil {
				return err
			}
			if out == "" {
				out = o.Kind + ".pprof"
			}
			var file []byte
			if err := f.ask(c.Context(), settings, node.CallProfile, o, &file); err != nil {
				return err
			}
			if err := os.WriteFile(out, file, 0o600); err != nil {
				return failure{err}
			}
			return f.say(c, "Written to %s. To open it, run: go tool pprof -http=localhost: %[1]s", out)
		},
	}
	f.add(c)
	c.Flags().StringVar(&out, "out", "", "write to `FILE` (default cpu.pprof, heap.pprof and so on)")
	c.Flags().DurationVar(&span, "time", 10*time.Second, "how long to record processor time (cpu only)")
	return c
}
