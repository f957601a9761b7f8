package live

import (
	"hash/maphash"
	"maps"
	"slices"
	"sync"

	"quinto/api/live/watch"
	"quinto/fsm"
)

const (
	// segmentRevisions is how many revisions are indexed together, which takes a few ms.
	segmentRevisions = 4096
	// maxSegments limits the index to the newest million revisions. It takes 4 bytes for each, and up to
	// 130 if each is in another bucket. Older events are read one by one.
	maxSegments = 256
	// seekRevisions is how many events are read sooner than the next one is looked up.
	seekRevisions = 16
)

// eventIndex knows the revisions of each topic. So the log is read once for all streams that resume,
// and each of them then reads only its own events. It is made when it is needed. The zero value is ready.
type eventIndex struct {
	mu       sync.Mutex
	history  string
	purged   fsm.Revision              // an erasure removes events that an older view still has
	segments map[fsm.Revision]*segment // by the revision after which they begin
}

// segment has the events after from, up to to.
type segment struct {
	mu             sync.Mutex
	base, from, to fsm.Revision
	offsets        map[uint64][]uint16 // from base, by the hash of a topic
}

var topicSeed = maphash.MakeSeed()

// segment returns the one that has the next revision after at; nil: it is too old.
func (x *eventIndex) segment(v *fsm.View, at fsm.Revision) *segment {
	old := func(base fsm.Revision, _ *segment) bool {
		return base+maxSegments*segmentRevisions < v.Revision() || base+segmentRevisions <= v.EventFloor()
	}
	base, history := at-at%segmentRevisions, history(v)
	x.mu.Lock()
	defer x.mu.Unlock()
	if x.history != history || x.purged != v.PurgedEvent() {
		x.history, x.purged, x.segments = history, v.PurgedEvent(), map[fsm.Revision]*segment{}
	}
	if x.segments[base] == nil && !old(base, nil) {
		maps.DeleteFunc(x.segments, old)
		x.segments[base] = &segment{base: base, from: base, to: base, offsets: map[uint64][]uint16{}}
	}
	return x.segments[base]
}

// extend adds the events of v up to a revision. The caller holds the lock.
func (s *segment) extend(v *fsm.View, to fsm.Revision) error {
	if s.to < v.EventFloor() {
		s.from, s.to = v.EventFloor(), v.EventFloor()
	}
	if s.to >= to {
		return nil
	}
	var topics []watch.Topic
	err := v.For(nil).Events(s.to, func(e *fsm.Event) bool { // others wait, so it must not yield
		if e.Revision > to {
			return false
		}
		topics = watch.TopicsOf(topics[:0], e)
		for _, t := range topics {
			key := maphash.Comparable(topicSeed, t)
			s.offsets[key] = append(s.offsets[key], uint16(e.Revision-s.base))
		}
		return true
	})
	if err == nil {
		s.to = to
	}
	return err
}

// find returns the revisions of some topics after from, up to to, sorted. known is false if the segment
// cannot tell.
func (s *segment) find(v *fsm.View, topics []watch.Topic, from, to fsm.Revision) (found []fsm.Revision, known bool) {
	if s == nil {
		return nil, false
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.extend(v, to) != nil || from < s.from { // the caller meets the error when it reads the log
		return nil, false
	}
	for _, t := range topics {
		for _, offset := range s.offsets[maphash.Comparable(topicSeed, t)] {
			if r := s.base + fsm.Revision(offset); from < r && r <= to {
				found = append(found, r)
			}
		}
	}
	slices.Sort(found)
	return found, true
}

// events is v.Events without most of the events that cannot concern w.
func (h *Hub) events(w *watch.Watch, v *fsm.View, after fsm.Revision, f func(*fsm.Event) bool) error {
	topics, err := w.Topics(v, after)
	if err != nil || topics == nil || after < v.EventFloor() {
		return v.Events(after, f)
	}
	more := true
	for after < v.Revision() && more && err == nil {
		end := min(after-after%segmentRevisions+segmentRevisions, v.Revision())
		found, known := h.index.segment(v, after).find(v, topics, after, end)
		if !known {
			return v.Events(after, f)
		}
		for len(found) > 0 && more && err == nil {
			n := 1
			for n < len(found) && found[n]-found[n-1] <= seekRevisions {
				n++
			}
			err = v.Events(found[0]-1, func(e *fsm.Event) bool {
				if _, wanted := slices.BinarySearch(found[:n], e.Revision); wanted {
					more = f(e)
				}
				return more && e.Revision < found[n-1]
			})
			found = found[n:]
		}
		after = end
	}
	return err
}
