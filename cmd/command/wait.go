package command

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"quinto/api"
	"quinto/api/config"
	"quinto/fsm"
	"quinto/internal/wait"
	"quinto/node"
)

const waitPause = 200 * time.Millisecond

// awaited is what `quinto cluster wait` waits for.
type awaited struct {
	name    string // "": all members
	timeout time.Duration
	// revision is the cluster's when it was first seen with a leader. While clients write, a
	// follower may never be seen without lag.
	revision fsm.Revision
}

func (r *remote) waitCommand() *cobra.Command {
	var w awaited
	c := &cobra.Command{
		Use: "wait", Short: "Wait until a member, or every member, is ready", Args: cobra.NoArgs,
		Long: "Wait until the cluster has a leader, and every member is ready, has a vote and has caught up.\n" +
			"Then one of three or more can be stopped, unless the status shows an alarm. With --ready, only\n" +
			"that member counts. A read replica counts only then. The node that is asked may still be starting." + askedLong,
		RunE: func(c *cobra.Command, _ []string) error {
			settings, err := r.local(c)
			if err != nil {
				return err
			}
			status := func(ctx context.Context) (api.ClusterStatus, error) {
				if settings == nil { // the node of the default folder may have started meanwhile
					settings, _ = r.local(c) // fails only with flags that give settings
				}
				return r.fetchStatus(ctx, settings)
			}
			return r.run(c, func(ctx context.Context, out io.Writer) error { return r.wait(ctx, out, status, &w) })
		},
	}
	c.Flags().StringVar(&w.name, "ready", "", "wait only for the member `NAME`")
	c.Flags().DurationVar(&w.timeout, "timeout", 5*time.Minute, "fail after this `TIME`")
	return c
}

func (r *remote) wait(ctx context.Context, out io.Writer, status func(context.Context) (api.ClusterStatus, error), w *awaited) error {
	ctx, cancel := context.WithTimeout(ctx, w.timeout)
	defer cancel()
	for said := ""; ; {
		s, err := status(ctx)
		if err == nil {
			err = w.check(&s)
		}
		switch {
		case err == nil:
			return r.printStatus(out, s)
		case ctx.Err() != nil:
			return fmt.Errorf("gave up waiting: %s", cmp.Or(said, err.Error()))
		case err.Error() != said:
			if said = err.Error(); !r.quiet {
				fmt.Fprintln(r.stderr, "quinto: waiting:", said)
			}
		}
		wait.Sleep(ctx, waitPause)
	}
}

// check returns what is still missing, or nil.
func (w *awaited) check(s *api.ClusterStatus) error {
	if s.Leader == "" {
		return errors.New("there is no leader")
	}
	w.revision = cmp.Or(w.revision, s.Revision)
	if w.name != "" && !slices.ContainsFunc(s.Members, func(m fsm.Member) bool { return m.Name == w.name }) {
		return fmt.Errorf("%s is not a member", w.name)
	}
	for _, m := range s.Members {
		switch {
		case w.name != "" && m.Name != w.name:
		case w.name == "" && m.Replica: // it must not hold up the upgrade of the voters
		case !m.Ready:
			return fmt.Errorf("%s is not ready", m.Name)
		case m.Revision < w.revision:
			return fmt.Errorf("%s has not caught up", m.Name)
		case m.Suffrage != "voter" && !m.Replica:
			return fmt.Errorf("%s has no vote", m.Name)
		}
	}
	return nil
}

func healthCommand() *cobra.Command {
	var f adminFlags
	c := &cobra.Command{
		Use: "health", Short: "Check that the node of a data folder is ready", Args: cobra.NoArgs,
		Long: "Exit with 0 if the node of the data folder runs and is ready for requests, and otherwise with 1.\n" +
			"This is the health check of the container image, which has no curl.",
		RunE: f.withSettings(func(c *cobra.Command, _ []string, settings *config.Config) error {
			ctx, cancel := context.WithTimeout(c.Context(), statusTimeout)
			defer cancel()
			if err := f.ask(ctx, settings, node.CallReady, struct{}{}, nil); err != nil {
				return err
			}
			return f.say(c, "ready")
		}),
	}
	f.add(c)
	return c
}
