package fsm

import "slices"

// recent tells that a path or a request id was certainly not written after a revision, without a
// look into the store. For something new, that look goes through every level in vain. It only knows
// what has happened since the start, so a node reads nothing for it. Where it cannot tell, the store
// gives the same answer. The lock of hot guards it.
type recent struct {
	generations []generation // the oldest first
	left        int          // room in the last one
}

// generation has the hashes of what was written after a revision, until the next one began.
type generation struct {
	after  Revision
	hashes bloom
}

// The size of a recent: 2 MiB at most.
const (
	generationHashes = 16 << 10
	maxGenerations   = 64
)

// span is the revisions above after, up to last.
type span struct{ after, last Revision }

// begin is called before the hashes of a batch are added, with the revision before that batch.
func (r *recent) begin(at Revision) {
	if r.left > 0 {
		return
	}
	if len(r.generations) == maxGenerations {
		r.generations = slices.Delete(r.generations, 0, 1)
	}
	r.generations, r.left = append(r.generations, generation{at, newBloom(generationHashes)}), generationHashes
}

func (r *recent) add(hash uint64) {
	r.generations[len(r.generations)-1].hashes.add(hash)
	r.left--
}

// written returns the spans after a revision in which something with this hash may have been
// written, up to the last commit, the oldest first. For something new there are nearly always none.
func (h *hot) written(hash uint64, after Revision) (spans []span) {
	h.mu.RLock()
	defer h.mu.RUnlock()
	last := h.revision
	for i := len(h.recent.generations) - 1; i >= 0 && last > after; i-- {
		g := &h.recent.generations[i]
		if g.hashes.has(hash) {
			spans = append(spans, span{max(g.after, after), last})
		}
		last = g.after
	}
	if last > after {
		spans = append(spans, span{after, last})
	}
	slices.Reverse(spans)
	return spans
}
