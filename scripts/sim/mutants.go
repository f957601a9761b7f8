package main

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"quinto/internal/mutants"
	"quinto/internal/servers"
	"quinto/scripts/internal/planted"
)

// mutantSeeds is the number of seeds after which a mutant counts as not found.
const mutantSeeds = 400

// provocations are the kinds of faults that reveal a mutant. None: all kinds.
var provocations = map[string]string{
	"fsync-skipped":              "crash-majority,crash-all",
	"acknowledged-before-commit": "isolate,split,crash",
	"stale-read-on-leader":       "isolate-slowest",
	"412-of-a-deposed-leader":    "isolate-slowest",
	"fresh-before-applied":       "disk-hangs,disk-fails",
	"leader-always-fresh":        "isolate-slowest",
	"answer-before-own-sync":     "crash-in-sync",
	"removed-folder-votes":       "found-disk",
	"removal-only-in-state":      "found-disk",
}

// simulated returns the planted bugs. The one about syncing the log is different,
// because the simulation has its own log. There, the log forgets the last entries that it
// confirmed. One more bug needs a power cut within a sync, which only a simulation can aim at.
func simulated() []*mutants.Mutant {
	all := append(planted.All(), shopMutants()...)
	for _, m := range all {
		if m.Name == "fsync-skipped" {
			m.Edits = []mutants.Edit{{File: "scripts/sim/disk.go", Old: "\tf.dead = true\n", New: "\tfor range 4 {\n\t\tif left.last > left.first {\n\t\t\tdelete(left.entries, left.last)\n\t\t\tleft.last--\n\t\t}\n\t}\n\tf.dead = true\n"}}
		}
	}
	return append(all, &mutants.Mutant{Name: "answer-before-own-sync", What: "a follower's answer counts before the leader's own sync is done", Edits: []mutants.Edit{
		{File: "cluster/early.go", Old: "return t.n.logs.Sync(args.Entries[len(args.Entries)-1].Index)", New: "return nil"},
	}}, &mutants.Mutant{Name: "fresh-before-applied", What: "a node counts as fresh once it knows the leader's index", Edits: []mutants.Edit{
		{File: "cluster/staleness.go", Old: "WaitApplied(n.ctx, p.index)", New: "WaitApplied(n.ctx, 0)"},
	}}, &mutants.Mutant{Name: "leader-always-fresh", What: "a node that believes that it leads counts as fresh", Edits: []mutants.Edit{
		{File: "cluster/staleness.go", Old: "case n.leadsAlone():", New: "case n.IsLeader():"},
	}}, &mutants.Mutant{Name: "removed-folder-votes", What: "a node does not check whether the folder that it calls was removed", Edits: []mutants.Edit{
		{File: "cluster/transport/mux.go", Old: "if m.host.Removed(id) {", New: "if false {"},
		{File: "cluster/raft.go", Old: "t.n.mux.CutPeers(t.n.members.Removed)", New: ""},
	}}, &mutants.Mutant{Name: "removal-only-in-state", What: "a node does not look for removals in its log", Edits: []mutants.Edit{
		{File: "cluster/membership/logged.go", Old: "return r.ids[id]", New: "return false"},
	}})
}

// hunted is the result for one mutant.
type hunted struct {
	mutant *mutants.Mutant
	tries  int
	found  *outcome // nil: none
}

// by says what revealed the mutant.
func (h *hunted) by() string {
	if h.found == nil {
		return "nothing"
	}
	var parts []string
	if h.found.Report != nil {
		for _, name := range slices.Sorted(maps.Keys(h.found.Report.Counts)) {
			parts = append(parts, fmt.Sprintf("%s (%d)", name, h.found.Report.Counts[name]))
		}
	}
	if len(parts) == 0 {
		e := strings.Join(strings.Fields(h.found.Error), " ")
		return "a failed run: " + e[:min(len(e), 120)]
	}
	return strings.Join(parts, ", ")
}

// runMutants builds each mutant of this program and runs seeds until one fails.
func (o *options) runMutants(ctx context.Context) error {
	root, err := servers.Root()
	if err != nil {
		return err
	}
	var all []*hunted
	var missed error
	for _, m := range simulated() {
		if o.mutant != "" && o.mutant != m.Name {
			continue
		}
		h, err := o.hunt(ctx, root, m)
		if err != nil {
			return fmt.Errorf("%s: %w", m.Name, err)
		}
		all = append(all, h)
		fmt.Printf("%s: %d seeds, found by %s\n", m.Name, h.tries, h.by())
		if h.found == nil {
			missed = errors.Join(missed, fmt.Errorf("%s was not found", m.Name))
		}
	}
	if o.out != "" {
		return errors.Join(missed, os.WriteFile(o.out, []byte(mutantsPage(all)), 0o644))
	}
	return missed
}

func (o *options) hunt(ctx context.Context, root string, m *mutants.Mutant) (*hunted, error) {
	dir, err := filepath.Abs(filepath.Join(o.keep, "mutant-"+m.Name))
	if err != nil {
		return nil, err
	}
	if err := errors.Join(os.RemoveAll(dir), os.MkdirAll(dir, 0o755)); err != nil {
		return nil, err
	}
	flags, err := m.Plant(root, "scripts", dir)
	if err != nil {
		return nil, err
	}
	run := *o
	run.shop = strings.HasPrefix(m.Name, "shop-")
	run.binary, run.keep, run.only = filepath.Join(dir, "sim"), dir, provocations[m.Name]
	cmd := exec.CommandContext(ctx, "go", append(append([]string{"build", "-o", run.binary}, flags...), "./sim")...)
	cmd.Dir = filepath.Join(root, "scripts")
	if _, err := servers.Run(cmd); err != nil {
		return nil, err
	}
	h := &hunted{mutant: m}
	ctx, found := context.WithCancel(ctx)
	defer found()
	run.each(ctx, mutantSeeds, func(i int) (uint64, string) {
		seed := o.from + uint64(i)
		return seed, filepath.Join(dir, fmt.Sprint(seed))
	}, func(out *outcome) {
		if ctx.Err() != nil {
			return // a run that was cancelled has found nothing
		}
		if h.tries++; out.bad() {
			h.found = out
			found()
		}
	})
	if h.found != nil {
		err = os.RemoveAll(dir)
	}
	return h, err
}

func mutantsPage(all []*hunted) string {
	var b strings.Builder
	b.WriteString("# Planted faults in simulated clusters\n\nMade by `make soak ONLY=sim-mutants`: each fault is planted in a build of the simulation, and seeds are run until one fails.\n\n| fault | seeds until it was found | by |\n| --- | --- | --- |\n")
	for _, h := range all {
		fmt.Fprintf(&b, "| %s | %d | %s |\n", h.mutant.What, h.tries, h.by())
	}
	return b.String()
}
