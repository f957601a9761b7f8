package node

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"time"

	"quinto/api/attach/links"
	"quinto/fsm"
	"quinto/internal/wait"
	"quinto/plugins"
	"quinto/plugins/dispatch"
)

// An erasure hides data at once. Tasks then remove them (docs/adr/0037-erasure.md): the leader
// purges the rows of the state, and each node scrubs its store and its log. What is left to do
// follows from the data folder, so the tasks go on after a restart, under another leader, and in a
// restored backup.

const (
	// erasureTick is the time between two looks at the state.
	erasureTick = 500 * time.Millisecond
	// erasureRest is the pause after a round, as a multiple of the time that the round took. So
	// somebody who erases in a loop gets 2 % of a node's time, and one round serves many erasures.
	erasureRest = 50
	// erasureShare: no pause and no wait is longer than this share of quinto.erasure_seconds.
	erasureShare = 8
	// purgeRest is the pause after a step of a purge, as a multiple of the time that it computed.
	purgeRest = 3
	// purgeOps is the number of operations and ids at which a step over the rows of plugins ends.
	purgeOps = 1000
)

// erasureTask removes erased data from one place, in rounds.
type erasureTask struct {
	place string
	// due returns the latest erasure that the place may still have data of; 0: there is none.
	due  func(v *fsm.View) fsm.Revision
	work func(ctx context.Context, r round) error

	since atomic.Int64 // Unix nanoseconds at which work became due; 0: none is
}

// round is the work of a task for the erasures up to one.
type round struct {
	upTo    fsm.Revision
	applied uint64 // an entry at which that erasure was due
	late    bool   // it has waited for long enough
}

func (n *Node) newErasureTasks() []*erasureTask {
	return []*erasureTask{
		{place: "state", due: n.purgeDue, work: n.purge},
		{place: "store", due: n.storeDue, work: func(ctx context.Context, r round) error {
			return n.store.Scrub(ctx, uint64(r.upTo), func() error { return n.indexes.Scrub(ctx, n.config.Store.Erasure/erasureShare) })
		}},
		{place: "log", due: n.logDue, work: func(_ context.Context, r round) error {
			return n.cluster.ScrubLog(r.applied, uint64(r.upTo), r.late)
		}},
	}
}

// runErasureTask does the rounds of a task. A round that fails is tried again as it is, so that
// later erasures cannot keep it from ending.
func (n *Node) runErasureTask(ctx context.Context, c *erasureTask) {
	longest := n.config.Store.Erasure / erasureShare
	var r round
	var next, warned time.Time
	for wait.Sleep(n.ctx, erasureTick) {
		v, err := n.state.View()
		if err != nil {
			continue
		}
		now := round{upTo: c.due(v), applied: v.Applied()}
		v.Close()
		if now.upTo == 0 {
			c.since.Store(0)
			r = round{}
			continue
		}
		begun := time.Now()
		if c.since.CompareAndSwap(0, begun.UnixNano()); begun.Before(next) {
			continue
		}
		if r.upTo == 0 {
			r = now
		}
		r.late = c.waiting() > longest
		err = c.work(ctx, r)
		next = time.Now().Add(min(erasureRest*time.Since(begun), longest))
		switch {
		case err == nil:
			n.log.Debug("erased data are removed", "from", c.place, "revision", r.upTo, "took", time.Since(begun))
			c.since.Store(0)
			r = round{}
		case r.late && ctx.Err() == nil && time.Since(warned) > longest:
			n.log.Warn("erased data cannot be removed yet", "from", c.place, "error", err)
			warned = time.Now()
		}
	}
}

// waiting returns for how long work has been due.
func (c *erasureTask) waiting() time.Duration {
	if since := c.since.Load(); since != 0 {
		return time.Since(time.Unix(0, since))
	}
	return 0
}

func (n *Node) erasureMetrics() []plugins.Metric {
	var longest time.Duration
	for _, c := range n.erasures {
		longest = max(longest, c.waiting())
	}
	return []plugins.Metric{gauge("erasure.pending_seconds", "For how long this node has had erased data to remove from its state, its store or its log.", longest.Seconds())}
}

func (n *Node) purgeDue(v *fsm.View) fsm.Revision {
	if erased, _ := v.Erasures(); v.Erasing() && n.cluster.IsLeader() {
		return erased
	}
	return 0
}

func (n *Node) storeDue(v *fsm.View) fsm.Revision {
	_, purged := v.Erasures()
	if purged == 0 {
		return 0
	}
	if scrubbed, err := n.store.Scrubbed(); err == nil && scrubbed == uint64(purged) {
		return 0
	}
	return purged
}

func (n *Node) logDue(v *fsm.View) fsm.Revision {
	if _, purged := v.Erasures(); n.cluster.ScrubbedLog() != uint64(purged) {
		return purged
	}
	return 0
}

// purge removes from the rows of the state what erasures cover. The order matters: the first pass
// adds marks, and the last one deletes them.
func (n *Node) purge(_ context.Context, r round) error {
	ofPlugins := &copies{erasers: append([]plugins.Eraser{links.Eraser{Rules: included[links.Rules](n.plugins)}}, n.plugins.Erasers...)}
	for _, step := range []func(*fsm.View) (fsm.Txn, bool, error){
		new(earlierTrees).step,
		func(v *fsm.View) (_ fsm.Txn, _ bool, err error) {
			defer n.survive(&err)
			return ofPlugins.step(v)
		},
		dispatch.ErasedDeadLetters,
		new(leftovers).step,
		(&fsm.Purge{UpTo: r.upTo}).Step,
	} {
		if err := n.pass(purgeRest, step); err != nil {
			return err
		}
	}
	return nil
}

// earlierTrees is a pass that finds the trees that a user had deleted himself before he was erased.
// They count like those that the erasure deleted.
type earlierTrees struct{ after fsm.Revision }

func (p *earlierTrees) step(v *fsm.View) (t fsm.Txn, more bool, err error) {
	latest, _ := v.Erasures()
	left := fsm.SweepRows
	var failed error
	err = v.Events(max(p.after, v.EventFloor()), func(e *fsm.Event) bool {
		if e.Action == fsm.ActionDeleteTree {
			var erased bool // without a path, only the rule of the only writer counts
			if erased, failed = v.Erased("", e.Revision, e.OldACL); erased {
				t.Ops = append(t.Ops, fsm.Op{Type: fsm.OpErase, Name: e.OldACL.Map()["write"][0], Members: []string{string(e.Path)}, Revision: e.Revision})
			}
		}
		p.after, left = e.Revision, left-1
		return failed == nil && left > 0 && e.Revision < latest
	})
	return t, left == 0, errors.Join(err, failed)
}

// leftovers is a pass over the rows that cascades leave, which name deleted objects. The dispatcher
// sweeps them too, but perhaps only after the store was scrubbed.
type leftovers struct{ from []byte }

func (p *leftovers) step(v *fsm.View) (t fsm.Txn, more bool, err error) {
	var at []byte
	if at, p.from, err = v.Sweep(p.from, false); at != nil {
		t.Ops = []fsm.Op{{Type: fsm.OpSweep, Value: at}}
	}
	return t, p.from != nil, err
}

// copies is a pass over the rows of erasers. It repeats a step that had something to write, because
// the transaction may have lost to another one.
type copies struct {
	erasers []plugins.Eraser
	list    fsm.Path      // where to go on
	from    *fsm.Position // in that list; nil: at its beginning
}

func (p *copies) step(v *fsm.View) (t fsm.Txn, more bool, err error) {
	v.Record()
	list, from, left, size := p.list, p.from, fsm.SweepRows, 0
	var failed error
	err = v.ListsFrom(list, func(next fsm.Path, _ fsm.ListInfo) bool {
		if next != list {
			list, from = next, nil
		}
		if i := slices.IndexFunc(p.erasers, func(e plugins.Eraser) bool { return e.Copies(list) }); i >= 0 {
			var bad error
			failed = v.Scan(list, fsm.ScanOptions{Start: from}, func(row *fsm.Object) bool {
				var ops []fsm.Op
				if ops, bad = p.erasers[i].Erase(v, row); len(ops) > 0 && bad == nil {
					_, bad = v.Get(row.Path) // so that the transaction compares it
				}
				for _, op := range ops {
					t.Ops, size = append(t.Ops, op), size+1+len(op.Members)+len(op.Data)/purgeOps
				}
				from, left = &fsm.Position{LastModified: row.LastModified, ID: row.Path.ID() + "\x00"}, left-1
				return bad == nil && left > 0 && size < purgeOps
			})
			failed = errors.Join(failed, bad)
		}
		left--
		return failed == nil && left > 0 && size < purgeOps
	})
	if t.Compares, t.Quiet = v.Reads(), true; !t.Changes() {
		p.list, p.from = list, from
	}
	return t, left <= 0 || t.Changes(), errors.Join(err, failed)
}
