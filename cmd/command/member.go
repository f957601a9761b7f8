package command

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"text/tabwriter"

	"github.com/spf13/cobra"

	"quinto/api/config"
	"quinto/cluster/membership"
	"quinto/fsm"
	"quinto/node"
)

// Additional exit codes of the commands that change a cluster.
const (
	// ExitQuorum is returned when a change was refused because no majority of running nodes would
	// be left.
	ExitQuorum = node.ChangeQuorum
	// ExitUnknown is returned when it is not known whether a change was made. Check with `quinto
	// cluster members`, and try again.
	ExitUnknown = node.ChangeUnknown
)

type memberFlags struct {
	adminFlags
	asJSON, force bool
}

// memberCommands returns the subcommands of `quinto cluster` that a member passes on to the leader.
func memberCommands() []*cobra.Command {
	var f memberFlags
	act := func(action membership.Action, use, short, long string, args cobra.PositionalArgs) *cobra.Command {
		return &cobra.Command{Use: use, Short: short, Long: long, Args: args, RunE: func(c *cobra.Command, args []string) error {
			change := membership.Change{Action: action, Force: f.force}
			if len(args) > 0 {
				change.Name = args[0]
			}
			return f.change(c, change)
		}}
	}
	one := cobra.ExactArgs(1)
	commands := []*cobra.Command{
		{Use: "members", Short: "List the members, and the names of removed nodes", Args: cobra.NoArgs,
			RunE: func(c *cobra.Command, _ []string) error { return f.members(c) }},
		act(membership.ActionRemove, "remove NAME", "Permanently remove a member from the cluster",
			"Permanently remove a member from the cluster. If it is the leader, it first hands over. The removed\n"+
				"node's process ends, and the cluster never accepts its folder again. To use the machine again, empty\n"+
				"the folder and join with another name.", one),
		act(membership.ActionReplace, "replace NAME", "Remove a member whose disk is lost, so that an empty node can take its name",
			"Permanently remove a member whose disk is lost, so that an empty node can take its name. If an\n"+
				"empty node is already waiting for the name, it then joins by itself. Without this command, it joins\n"+
				"after quinto.replace_lost_after_seconds, unless that is 0.", one),
		act(membership.ActionPromote, "promote NAME", "Give a vote to a member that has none",
			"Give a vote to a member that has none. New members get one by themselves a few seconds\n"+
				"after they have caught up.", one),
		act(membership.ActionDemote, "demote NAME", "Take away the vote of a member", "Take away the vote of a member. It still follows the leader, and gets no vote until you promote it.", one),
		act(membership.ActionTransfer, "transfer [NAME]", "Hand leadership to another member", "Hand leadership to the member NAME, or without NAME to the member that is best prepared.", cobra.MaximumNArgs(1)),
		act(membership.ActionForget, "forget NAME", "Free the name of a removed member", "Free the name of a removed member, so that a node with another folder can use it.", one),
	}
	for _, c := range commands {
		f.add(c)
		c.Flags().BoolVar(&f.asJSON, "json", false, "print JSON")
	}
	for _, c := range commands[1:5] {
		c.Flags().BoolVar(&f.force, "force", false, "do it even if no majority of running nodes is left, or if a node lacks entries or attachments")
	}
	return commands
}

// dial connects to the running node of the data folder. Unlike connect, it never opens the node
// itself.
func (f *adminFlags) dial(ctx context.Context, c *config.Config) (node.Conn, error) {
	if c.Memory {
		return nil, errors.New("storage_backend is memory: such a node is always the only one")
	}
	conn, err := node.Dial(ctx, c.Cluster.DataDir)
	if errors.Is(err, node.ErrNotServed) {
		err = fmt.Errorf("data folder %q: %w: run the command where a node runs, with its --data", c.Cluster.DataDir, err)
	}
	if err != nil {
		return nil, failure{err}
	}
	return conn, nil
}

// ask sends one request to the running node and decodes its answer.
func (f *adminFlags) ask(ctx context.Context, c *config.Config, name string, in, out any) error {
	conn, err := f.dial(ctx, c)
	if err != nil {
		return err
	}
	return callAndClose(ctx, conn, name, in, out)
}

func (f *memberFlags) members(c *cobra.Command) error {
	settings, err := f.load(c)
	if err != nil {
		return err
	}
	var list node.MemberList
	if err := f.ask(c.Context(), settings, node.CallMembers, struct{}{}, &list); err != nil {
		return err
	}
	out := c.OutOrStdout()
	if f.asJSON {
		return json.NewEncoder(out).Encode(list)
	}
	t := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	fmt.Fprintln(t, "NAME\tSUFFRAGE\tCLUSTER\tID")
	for _, m := range list.Members {
		suffrage := m.Suffrage
		if m.Held && m.Suffrage != "voter" {
			suffrage += " (replica)"
		}
		fmt.Fprintf(t, "%s\t%s\t%s\t%s\n", m.Name, suffrage, m.Cluster, m.ID)
	}
	for _, m := range list.Former {
		fmt.Fprintf(t, "%s\tremoved\t\t%s\n", m.Name, m.ID)
	}
	return t.Flush()
}

func (f *memberFlags) change(c *cobra.Command, change membership.Change) error {
	settings, err := f.load(c)
	if err != nil {
		return err
	}
	conn, err := f.dial(c.Context(), settings)
	if err != nil {
		return err
	}
	var last node.ChangeStep
	err = node.Stream(c.Context(), conn, node.CallChange, change, func(answer io.Reader) error {
		d := json.NewDecoder(answer)
		for last.Done == "" && last.Error == "" {
			last = node.ChangeStep{}
			if err := d.Decode(&last); err != nil {
				return fmt.Errorf("%w: the node closed the connection: %w", fsm.ErrUnknownOutcome, err)
			}
			if last.Step != "" && !f.quiet {
				fmt.Fprintln(c.ErrOrStderr(), "quinto:", last.Step)
			}
		}
		return nil
	})
	if err = errors.Join(err, conn.Close()); err != nil {
		return changeError(err)
	}
	if last.Error != "" {
		return exit{last.Code, errors.New(last.Error)}
	}
	if f.asJSON {
		return json.NewEncoder(c.OutOrStdout()).Encode(node.ChangeStep{Done: last.Done})
	}
	return f.say(c, "%s", last.Done)
}

func changeError(err error) error {
	if errors.Is(err, fsm.ErrUnknownOutcome) {
		return exit{ExitUnknown, err}
	}
	return failure{err}
}
