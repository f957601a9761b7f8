package index

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"iter"
	"math"
	"math/rand/v2"
	"slices"

	"quinto/fsm"
)

// Shrink makes the thresholds so small that some dozen records reach them.
func (k *Manager) Shrink(r *rand.Rand) {
	k.sizes = sizes{step: 2 + r.IntN(30), work: 1 << r.IntN(13), pending: 1 << r.IntN(7), history: 3, segment: 100 + r.IntN(900), tail: 1 + r.IntN(3),
		marks: 1 + r.IntN(8), merged: 1 + r.IntN(8), glance: 1 << r.IntN(8), collected: 4 << r.IntN(8), run: 1 + r.IntN(4)}
}

// Workers lets a test say when the workers of a Manager take a step.
type Workers struct {
	next [workers]func() (bool, bool)
	stop [workers]func()
	Err  error
}

func (k *Manager) Workers() *Workers {
	all := &Workers{}
	for role := range workers {
		all.next[role], all.stop[role] = iter.Pull(func(yield func(busy bool) bool) {
			w := &worker{Manager: k, role: role, rest: func() (bool, error) {
				if !yield(true) {
					return false, context.Canceled
				}
				return false, nil
			}}
			for all.Err == nil {
				select {
				case <-k.queues[role].wake:
					all.Err = w.round()
				default:
					if !yield(false) {
						return
					}
				}
			}
		})
	}
	return all
}

// Step reports whether one of the two workers had something to do.
func (w *Workers) Step(role int) bool {
	busy, _ := w.next[role]()
	return busy
}

func (w *Workers) Stop() {
	for _, stop := range w.stop {
		stop()
	}
}

func (k *Manager) CheckSome(seed uint64) error {
	return (&worker{Manager: k, rest: func() (bool, error) { return true, nil }}).checkSome(seed)
}

// CheckAll checks all records, and that each row belongs to an index or a segment that is known.
func CheckAll(v *fsm.View) (failed error) {
	var known [][]byte
	err := eachRow(v, []byte{spaceCatalog}, []byte{spaceCatalog + 1}, func(k, _ []byte) bool {
		list := fsm.Path(k[1 : len(k)-1])
		_, failed = check(v, list, 0, math.MaxInt)
		c, _ := readCatalog(v, list)
		if c.behind() {
			known = append(known, pendingKey(list, nil))
		}
		for _, x := range c {
			known = append(known, x.key(partValues), x.key(partCounts), x.key(partSegments), x.key(partGone), x.key(partLate))
			all, _, _ := x.segments(v)
			for _, s := range all {
				known = append(known, x.wordKey(s.number, ""))
			}
			for _, n := range slices.Concat(x.Loose[:]...) {
				known = append(known, x.wordKey(n, ""))
			}
		}
		return failed == nil
	})
	err = errors.Join(err, eachRow(v, []byte{spaceRows}, []byte{spaceRows + 1}, func(k, _ []byte) bool {
		if !slices.ContainsFunc(known, func(prefix []byte) bool { return bytes.HasPrefix(k, prefix) }) {
			failed = fmt.Errorf("the row %q belongs to nothing", k)
		}
		return failed == nil
	}))
	return errors.Join(err, failed)
}
