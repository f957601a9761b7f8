package command

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strconv"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"

	"quinto/fsm"
	"quinto/node"
	"quinto/plugins/dispatch"
)

type hooksFlags struct {
	adminFlags
	asJSON, all bool
	from        uint64
	reason      string
}

func hooksCommand() *cobra.Command {
	f := new(hooksFlags)
	c := &cobra.Command{Use: "hooks", Short: "Show and control event listeners, such as webhooks"}
	sub := func(use, short string, args cobra.PositionalArgs, run func(c *cobra.Command, args []string) error) *cobra.Command {
		s := &cobra.Command{Use: use, Short: short, Args: args, RunE: run}
		f.add(s)
		s.Flags().BoolVar(&f.asJSON, "json", false, "print JSON")
		c.AddCommand(s)
		return s
	}
	command := func(do string) func(c *cobra.Command, args []string) error {
		return func(c *cobra.Command, args []string) error {
			return f.command(c, dispatch.Command{Do: do, Name: args[0]})
		}
	}
	one := cobra.ExactArgs(1)
	sub("list", "List the listeners with their state, lag, failures and dead letters", cobra.NoArgs, func(c *cobra.Command, _ []string) error { return f.show(c, dispatch.Command{Do: dispatch.CommandShow}) })
	sub("state NAME", "Show a listener with its last errors", one, func(c *cobra.Command, args []string) error {
		return f.show(c, dispatch.Command{Do: dispatch.CommandShow, Name: args[0]})
	})
	sub("deliveries NAME", "Show the newest delivery attempts (run it on the leader's machine)", one, func(c *cobra.Command, args []string) error {
		return f.show(c, dispatch.Command{Do: dispatch.CommandDeliveries, Name: args[0]})
	})
	sub("dead NAME", "List the dead letters: changes that were given up", one, func(c *cobra.Command, args []string) error {
		return f.show(c, dispatch.Command{Do: dispatch.CommandDead, Name: args[0]})
	})
	replay := sub("replay NAME --from REVISION", "Deliver again all changes since a revision", one, func(c *cobra.Command, args []string) error {
		return f.command(c, dispatch.Command{Do: dispatch.CommandReplay, Name: args[0], Revision: fsm.Revision(f.from)})
	})
	replay.Flags().Uint64Var(&f.from, "from", 0, "begin with the change that has this `REVISION`")
	cobra.CheckErr(replay.MarkFlagRequired("from"))
	redeliver := sub("redeliver NAME [REVISION]", "Try to deliver dead letters again", cobra.RangeArgs(1, 2), f.redeliver)
	redeliver.Flags().BoolVar(&f.all, "all", false, "redeliver all dead letters")
	pause := sub("pause NAME", "Stop deliveries until you resume them", one, func(c *cobra.Command, args []string) error {
		return f.command(c, dispatch.Command{Do: dispatch.CommandPause, Name: args[0], Reason: f.reason})
	})
	pause.Flags().StringVar(&f.reason, "reason", "paused by the operator", "show this `TEXT` with the state")
	sub("resume NAME", "Continue deliveries after a pause", one, command(dispatch.CommandResume))
	sub("retry NAME", "Try failed deliveries now, instead of after their pause", one, command(dispatch.CommandRetry))
	sub("test NAME", "Send a test message from this node and wait for the answer", one, command(dispatch.CommandTest))
	sub("forget NAME", "Delete the position and the dead letters of a listener that is no longer in the settings", one, command(dispatch.CommandForget))
	return c
}

func (f *hooksFlags) redeliver(c *cobra.Command, args []string) error {
	o := dispatch.Command{Do: dispatch.CommandRedeliver, Name: args[0]}
	if f.all == (len(args) == 2) {
		return errors.New("give either a REVISION or --all")
	}
	if len(args) == 2 {
		n, err := strconv.ParseUint(args[1], 10, 64)
		if err != nil || n == 0 {
			return fmt.Errorf("%q is not a revision", args[1])
		}
		o.Revision = fsm.Revision(n)
	}
	return f.command(c, o)
}

// command sends a command to the running node and prints the result.
func (f *hooksFlags) command(c *cobra.Command, o dispatch.Command) error {
	answer, err := f.askHooks(c, o)
	if err != nil {
		return err
	}
	if f.asJSON {
		return json.NewEncoder(c.OutOrStdout()).Encode(answer)
	}
	said := map[string]string{dispatch.CommandTest: "the receiver accepted the test", dispatch.CommandForget: "forgotten", dispatch.CommandPause: "paused", dispatch.CommandResume: "resumed",
		dispatch.CommandRetry:  "the leader tries the failed deliveries now; see `quinto hooks list`",
		dispatch.CommandReplay: "the leader delivers the changes again; see `quinto hooks list`", dispatch.CommandRedeliver: "the leader tries again; what fails stays in `quinto hooks dead`"}
	if answer.From > max(o.Revision, 1) {
		said[o.Do] = fmt.Sprintf("changes before revision %d are no longer kept; from there on, %s", answer.From, said[o.Do])
	}
	_, err = fmt.Fprintf(c.OutOrStdout(), "%s: %s\n", o.Name, said[o.Do])
	return err
}

func (f *hooksFlags) askHooks(c *cobra.Command, o dispatch.Command) (a dispatch.Answer, err error) {
	settings, err := f.load(c)
	if err != nil {
		return a, err
	}
	return a, f.ask(c.Context(), settings, node.CallHooks, o, &a)
}

// show prints the answer to a command that changes nothing.
func (f *hooksFlags) show(c *cobra.Command, o dispatch.Command) error {
	a, err := f.askHooks(c, o)
	if err != nil {
		return err
	}
	out := c.OutOrStdout()
	if f.asJSON {
		return json.NewEncoder(out).Encode(a)
	}
	w := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	switch o.Do {
	case dispatch.CommandDead:
		fmt.Fprintln(w, "REVISION\tACTION\tPATH\tATTEMPTS\tGIVEN UP\tERROR")
		for _, l := range a.Dead {
			fmt.Fprintf(w, "%d\t%s\t%s\t%d\t%s\t%s\n", l.Revision, l.Action, l.Path, l.Attempts, clock(l.Buried), node.OneLine(errors.New(l.Error)))
		}
	case dispatch.CommandDeliveries:
		fmt.Fprintln(w, "ENDED\tREVISION\tACTION\tPATH\tATTEMPT\tOUTCOME")
		for _, d := range a.Deliveries {
			fmt.Fprintf(w, "%s\t%d\t%s\t%s\t%d\t%s\n", d.Ended.UTC().Format(time.RFC3339), d.Revision, d.Action, d.Path, d.Attempt, cmp.Or(node.OneLine(errors.New(d.Error)), "delivered"))
		}
	default:
		printListeners(w, a.Listeners, o.Name != "")
	}
	if err := w.Flush(); err != nil {
		return err
	}
	if !a.Leads {
		_, err = fmt.Fprintln(out, "This node is not the leader. Only the leader knows the attempts and the last errors (see quinto cluster status).")
	}
	return err
}

func printListeners(w io.Writer, all []dispatch.Report, whole bool) {
	fmt.Fprintln(w, "NAME\tSTATE\tCURSOR\tLAG\tPARTITIONS\tFAILING\tDELIVERED\tFAILED\tDEAD")
	for _, r := range all {
		fmt.Fprintf(w, "%s\t%s\t%d\t%d\t%d\t%d\t%d\t%d\t%d\n", r.Name, r.State, r.Cursor, r.Lag, r.Partitions, r.Failing, r.Delivered, r.Failed, r.DeadLetters)
	}
	for _, r := range all {
		if d := r.Declared; d != nil {
			fmt.Fprintf(w, "%s is %q of %s, to %s\n", r.Name, d.Hook, d.Of, d.URL)
		}
		if r.Paused != nil {
			by := ""
			if r.Paused.By != "" {
				by = " by " + r.Paused.By
			}
			fmt.Fprintf(w, "%s has been paused since %s%s: %s\n", r.Name, clock(r.Paused.Time), by, node.OneLine(errors.New(r.Paused.Reason)))
		}
		if r.Lagged != nil {
			fmt.Fprintf(w, "%s has missed the changes from revision %d to %d, because they were deleted before it could deliver them\n", r.Name, r.Lagged.From+1, r.Lagged.To)
		}
		if !whole {
			continue
		}
		for _, l := range r.Worst {
			fmt.Fprintf(w, "%s waits at revision %d after %d failures, next attempt %s: %s\n", l.Partition, l.Revision, l.Failures, l.Next.UTC().Format(time.RFC3339), node.OneLine(errors.New(l.Error)))
		}
	}
}

func clock(t fsm.Timestamp) string { return time.UnixMilli(int64(t)).UTC().Format(time.RFC3339) }
