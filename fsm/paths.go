package fsm

import (
	"bytes"

	"github.com/cespare/xxhash/v2"
	"github.com/cockroachdb/pebble/v2"
)

// pathFilter tells that an object does not exist without a look into the store. For a new id,
// that look goes through every level of the store in vain, and was a fifth of the store's work
// for a record whose id the client had chosen. The filter is built in the background, after
// pathsMinMissed such looks. The lock of hot guards it.
type pathFilter struct {
	missed int // lookups that found nothing
	begun  bool
	ready  bool
	off    bool   // there are too many paths
	entry  uint64 // when ready: the first state that it is valid for
	left   int    // room in the last filter
	gens   []bloom
}

// Sizes of a pathFilter.
const (
	pathsMinMissed = 1000
	pathsFirst     = 64 << 10 // paths in the first filter; each next one has room for twice as many
	pathsMax       = 64 << 20 // in all filters together: 128 MiB
	pathsChunk     = 1000     // rows that are read at once, and added under one lock
)

func (s *pathFilter) has(p uint64) bool {
	for i := len(s.gens) - 1; i >= 0; i-- { // the last has most of them
		if s.gens[i].has(p) {
			return true
		}
	}
	return false
}

// add adds a path. The bits of deleted paths stay, so when all filters are full, they are built
// again. If they were full before they were ready, they stay off.
func (s *pathFilter) add(p uint64) {
	if !s.begun || s.off || s.has(p) {
		return
	}
	if s.left == 0 {
		n := pathsFirst << len(s.gens)
		if n >= pathsMax {
			*s = pathFilter{begun: !s.ready, off: !s.ready}
			return
		}
		s.gens, s.left = append(s.gens, newBloom(n)), n
	}
	s.gens[len(s.gens)-1].add(p)
	s.left--
}

func hashPath(p Path) uint64 { return xxhash.Sum64String(string(p)) }

// absent reports that there is nothing at p in the state after entry. If it returns false,
// there may be something.
func (h *hot) absent(p Path, entry uint64) bool {
	h.mu.RLock()
	defer h.mu.RUnlock()
	// An older state may have objects that were deleted before the filter was ready.
	return h.paths.ready && h.paths.entry <= entry && !h.paths.has(hashPath(p))
}

// beginPaths reports, once, that it is time to build the filter.
func (h *hot) beginPaths() bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.paths.begun || h.paths.missed < pathsMinMissed {
		return false
	}
	h.paths.begun = true
	return true
}

// fillPaths reads the paths of all objects, while commits add the new ones. It holds the store
// for short moments only, and ends when the store is closed or replaced.
func (f *FSM) fillPaths(h *hot) {
	for start := []byte{spaceIndex}; start != nil; {
		start = f.fillSome(h, start)
	}
}

// fillSome reads some rows from start on, and returns where to go on, or nil at the end.
func (f *FSM) fillSome(h *hot, start []byte) []byte {
	handle := f.store.Acquire()
	if handle == nil {
		return nil
	}
	defer handle.Release()
	f.stateMu.RLock()
	same := f.hot == h && f.db == handle.DB()
	f.stateMu.RUnlock()
	if !same {
		return nil
	}
	it, err := handle.DB().NewIter(&pebble.IterOptions{LowerBound: start, UpperBound: []byte{spaceIndex + 1}})
	if err != nil {
		return nil // the next request that reads the store reports it
	}
	found, next, p := make([]uint64, 0, pathsChunk), []byte(nil), []byte(nil)
	for ok := it.First(); ok; ok = it.Next() {
		if len(found) == pathsChunk {
			next = bytes.Clone(it.Key())
			break
		}
		list, _, id, _ := splitKeyAt(it.Key()) // the next request that reads a wrong key reports it
		if spaceOf(Path(list)) == spaceIndex {
			_, id, _ = splitObjectKey(it.Key(), Path(list))
		}
		p = append(append(append(p[:0], list...), '/'), id...)
		found = append(found, xxhash.Sum64(p))
	}
	if it.Close() != nil {
		return nil
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, p := range found {
		h.paths.add(p)
	}
	if h.paths.off {
		return nil
	}
	if next == nil {
		// The rows may include those of a commit that hot does not know yet.
		h.paths.ready, h.paths.entry = true, h.entry+1
	}
	return next
}
