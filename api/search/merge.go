package search

import (
	"cmp"
	"container/heap"
	"errors"
	"slices"
	"strings"

	"quinto/api/auth"
	"quinto/api/plan"
	"quinto/api/query/words"
	"quinto/fsm"
)

const (
	// minRows is how many records are first read from a list before it is the turn of the next one.
	// The number doubles each time, up to maxRows.
	minRows, maxRows = 32, 1024
	// maxStepBytes ends such a step earlier.
	maxStepBytes = 1 << 20
	// maxNamed is how many lists with records for the user alone are remembered. If there are more,
	// all lists are searched for them.
	maxNamed = 10_000
	// matchWork is the cost of a first look at a record, as a multiple of its size, and wordsWork that
	// of finding all its words.
	matchWork, wordsWork = 2, 8
)

// merge reads many lists, the newest records of all of them first.
type merge struct {
	*Search
	view  *fsm.View
	plan  *plan.Plan
	who   *auth.Identity
	found func(hit []byte)

	places   []*source // a heap: the list with the newest record that was not read
	hits     []hit     // found, but a list can still have newer ones; sorted
	shown    int
	bytes    int
	searched int
	text     words.Text // only saves allocations

	named      map[fsm.Path]bool // lists that may have records for the user alone
	namedKnown bool              // named is complete
	namedRead  bool
}

// source is a list, and how far it was read: all records are done that are later than at, and those
// at that time whose id is not below id. If id is "", none of that time is.
type source struct {
	list   fsm.Path
	at     fsm.Timestamp
	id     string
	shared *plan.Sharing
	fields *words.Fields // of the text index; nil: there is none
	rows   int           // to read in the next step
	read   bool          // at and id are those of a record
}

// hit is a record that was found.
type hit struct {
	at   fsm.Timestamp
	list fsm.Path
	id   string
	json []byte
}

func (h *hit) compare(o *hit) int {
	return cmp.Or(cmp.Compare(o.at, h.at), cmp.Compare(h.list, o.list), cmp.Compare(o.id, h.id))
}

// Len, Less, Swap, Push and Pop implement heap.Interface.
func (m *merge) Len() int { return len(m.places) }

// Less implements heap.Interface.
func (m *merge) Less(i, j int) bool {
	a, b := m.places[i], m.places[j]
	return a.at > b.at || a.at == b.at && a.list < b.list
}

// Swap implements heap.Interface.
func (m *merge) Swap(i, j int) { m.places[i], m.places[j] = m.places[j], m.places[i] }

// Push implements heap.Interface.
func (m *merge) Push(x any) { m.places = append(m.places, x.(*source)) }

// Pop implements heap.Interface.
func (m *merge) Pop() any {
	last := m.places[len(m.places)-1]
	m.places = m.places[:len(m.places)-1]
	return last
}

// open finds the lists between at.First and at.Last that the user may read. If these are too many,
// or half of the time is over, it sets at.Last.
func (m *merge) open(at *place, over func() bool) error {
	m.places = m.places[:0]
	var failed error
	read := 0
	err := m.view.ListsFrom(at.First, func(list fsm.Path, l fsm.ListInfo) bool {
		if at.Last != "" && list >= at.Last {
			return false
		}
		if read++; at.Last == "" && read > 1 && (len(m.places) >= m.lists || read%256 == 0 && over()) {
			at.Last = list
			return false
		}
		if l.Count == 0 || !strings.HasSuffix(string(list), "/records") {
			return true
		}
		var s *source
		if s, failed = m.source(list); s != nil {
			s.goOn(at, l.Timestamp)
			m.places = append(m.places, s)
		}
		return failed == nil
	})
	heap.Init(m)
	return errors.Join(err, failed)
}

// source returns a list if the user may read any of it; otherwise nil.
func (m *merge) source(list fsm.Path) (*source, error) {
	rt, ok := m.planner.Table().Route(string(list))
	if !ok || rt.Object || rt.Kind.Name != "record" {
		return nil, nil
	}
	shared, err := m.plan.ReadsList(m.who, rt)
	if err != nil {
		return nil, err
	}
	if shared != nil {
		if may, err := m.mayShare(list); err != nil || !may {
			return nil, err
		}
	}
	s := &source{list: list, shared: shared, rows: min(minRows, m.mostRows)}
	_, s.fields, err = m.plan.TextIndex(list)
	return s, err
}

// mayShare reports whether a list may have records that name the user in their own permissions.
func (m *merge) mayShare(list fsm.Path) (bool, error) {
	if !m.namedRead {
		m.namedRead, m.named = true, map[fsm.Path]bool{}
		err := m.view.ListsNaming(m.who.All(), func(list fsm.Path) bool {
			m.named[list] = true
			return len(m.named) <= maxNamed
		})
		if err != nil {
			return false, err
		}
		m.namedKnown = len(m.named) <= maxNamed
	}
	return !m.namedKnown || m.named[list], nil
}

// goOn sets where the list is read from. newest is the time of its newest record.
func (s *source) goOn(from *place, newest fsm.Timestamp) {
	s.at = newest
	if !from.Begun || from.At > newest {
		return
	}
	switch s.at = from.At; {
	case s.list == from.List:
		s.id = from.ID
	case s.list < from.List:
		s.at--
	}
}

// full reports whether the answer has enough hits.
func (m *merge) full() bool { return m.shown >= m.limit || m.bytes >= MaxBytes }

// run reads the lists until they end, the answer is full, or the time is over. at is then the place
// to go on from. When the time is over, run still goes on to the next record: from a place without
// one, the next request might only get to another such place.
func (m *merge) run(at *place, over func() bool) error {
	for len(m.places) > 0 {
		first := m.places[0]
		at.Begun, at.At, at.List, at.ID = true, first.at, first.list, first.id
		if over() {
			if first.read {
				return nil
			}
			first.rows = 1
		}
		more, err := m.step(first)
		if err != nil {
			return err
		}
		if more {
			heap.Fix(m, 0)
		} else {
			heap.Pop(m)
		}
		if m.show(at); m.full() {
			return nil
		}
	}
	return nil
}

// show passes on the hits that are newer than everything that was not read.
func (m *merge) show(at *place) {
	for len(m.hits) > 0 && !m.full() {
		h := &m.hits[0]
		if len(m.places) > 0 {
			if next := m.places[0]; h.at < next.at || h.at == next.at && h.list > next.list {
				return
			}
		}
		m.found(h.json)
		m.shown++
		m.bytes += len(h.json)
		at.At, at.List, at.ID = h.at, h.list, h.id
		m.hits = slices.Delete(m.hits, 0, 1)
	}
}

// step reads some records of a list, and reports whether there are more.
func (m *merge) step(s *source) (more bool, err error) {
	end := fsm.Position{LastModified: s.at, ID: s.id}
	if s.id == "" {
		end.LastModified++
	}
	rows, bytes := 0, 0
	err = m.scan(s, fsm.ScanOptions{End: &end, Reverse: true, Tombstones: true, Borrow: true}, func(o *fsm.Object) bool {
		if more = rows >= s.rows || bytes >= maxStepBytes; more {
			return false
		}
		rows++
		bytes += len(o.Data)
		s.at, s.id, s.read = o.LastModified, o.Path.ID(), true
		if !o.Deleted && s.shared.Includes(o) {
			m.searched++
			m.look(s, o)
		}
		return m.view.Work().Spend(matchWork*len(o.Data)) == nil
	})
	s.rows = min(2*s.rows, m.mostRows)
	return more, errors.Join(err, m.view.Work().Spend(0), m.who.Err())
}

// scan reads the records of a list that may have the words.
func (m *merge) scan(s *source, bounds fsm.ScanOptions, f func(*fsm.Object) bool) error {
	if s.fields != nil {
		if ok, err := m.plan.ScanWords(s.list, s.shared, m.indexed, bounds, f); ok || err != nil {
			return err
		}
	}
	return m.view.Scan(s.list, bounds, f)
}

// match reports whether a record has the words, and which words to show in it. That depends on
// whether an index is declared, not on whether it is built: all nodes find the same.
func (m *merge) match(s *source, o *fsm.Object) (*words.Query, bool) {
	if s.fields == nil {
		if !m.anywhere.Possible(&m.text, o.Path.ID(), o.Data) {
			return nil, false
		}
		_ = m.view.Work().Spend(wordsWork * len(o.Data)) // step asks for the error
		return m.anywhere, m.anywhere.MatchAll(&m.text, o.Path.ID(), o.Data)
	}
	_ = m.view.Work().Spend(s.fields.Passes() * len(o.Data)) // step asks for the error
	m.text.Reset()
	m.text.Read(s.fields, o.Data)
	return m.indexed, m.indexed.Match(&m.text)
}

// look adds a record to the hits if it has the words. No more hits are kept than the answer can have.
func (m *merge) look(s *source, o *fsm.Object) {
	found, ok := m.match(s, o)
	if !ok {
		return
	}
	h := hit{at: o.LastModified, list: s.list, id: o.Path.ID()}
	i, _ := slices.BinarySearchFunc(m.hits, &h, func(one hit, h *hit) int { return one.compare(h) })
	if i >= m.limit-m.shown {
		return
	}
	h.json = appendHit(nil, found, o)
	m.hits = slices.Insert(m.hits, i, h)
	m.hits = m.hits[:min(len(m.hits), m.limit-m.shown)]
}
