package command

import (
	"encoding/json"
	"fmt"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"quinto/api/config"
	"quinto/fsm"
	"quinto/node"
)

func recoverCommand() *cobra.Command {
	var f memberFlags
	yes := false
	var above revisionsAbove
	c := &cobra.Command{
		Use: "recover", Short: "Make a stopped node the only member, after a majority was permanently lost", Args: cobra.NoArgs,
		Long: "Make a stopped node the only member of its cluster, after a majority of the members was\n" +
			"permanently lost. Without --yes, the command only shows what the folder has. Compare all surviving\n" +
			"nodes, and choose the one with the highest term, and among these the one with the highest index.\n" +
			"Writes that the lost nodes had acknowledged and this one never received are lost. All other nodes\n" +
			"count as removed, so they cannot come back with their old folders.",
		RunE: f.withSettings(func(c *cobra.Command, _ []string, settings *config.Config) error {
			r, err := node.Recover(c.Context(), f.setup(settings), yes, fsm.Revision(above))
			if err != nil {
				return failure{err}
			}
			if f.asJSON {
				return json.NewEncoder(c.OutOrStdout()).Encode(r)
			}
			return f.sayRecovery(c, r)
		}),
	}
	f.add(c)
	c.Flags().BoolVar(&f.asJSON, "json", false, "print JSON")
	c.Flags().BoolVar(&yes, "yes", false, "really do it")
	c.Flags().Var(&above, "revisions-above", "also continue above this `REVISION`, the highest after an earlier recovery of a copy of this folder")
	return c
}

func (f *memberFlags) sayRecovery(c *cobra.Command, r node.Recovery) error {
	about := fmt.Sprintf("node %s of cluster %s (members %s): its log ends in term %d at index %d, its state is at revision %d",
		r.Name, r.Cluster, strings.Join(r.Members, ", "), r.Term, r.Index, r.Revision)
	if r.Incomplete {
		about += "\nwarning: this node was still getting its data, as a new or rebuilt one, so old writes can be missing too; a backup may have more"
	}
	if r.NoArchivesIn != "" {
		about += "\nwarning: " + r.NoArchivesIn + " has no archive, seen from here; if a copy of this folder was recovered before, " +
			"run the command again with the right quinto.backup_to, or with --revisions-above"
	}
	if !r.Recovered {
		return f.say(c, "%s\nnothing was changed; with --yes this node becomes the only member", about)
	}
	gone := "none"
	if len(r.Removed) > 0 {
		gone = strings.Join(r.Removed, ", ")
	}
	return f.say(c, "%s\n%s is now the only member; start it as usual, and let new nodes join. Nodes that can no longer join with their old folders: %s\nrevisions continue from %d, so tokens of lost writes are recognised", about, r.Name, gone, r.Next)
}

// revisionsAbove is the value of a flag: a revision above which a new epoch can begin.
type revisionsAbove fsm.Revision

func (r *revisionsAbove) Type() string   { return "revision" }
func (r *revisionsAbove) String() string { return strconv.FormatUint(uint64(*r), 10) }

func (r *revisionsAbove) Set(text string) error {
	n, err := strconv.ParseUint(text, 10, 64)
	if err == nil {
		_, err = fsm.Revision(n).NextEpoch()
	}
	*r = revisionsAbove(n)
	return err
}
