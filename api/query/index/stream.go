package index

import (
	"bytes"
	"slices"

	"github.com/cockroachdb/pebble/v2"
)

// A stream has the times at which a list may have matches. Times are nearly always unique, so they
// stand for objects, and any two streams can be combined. Streams always run upwards: a Reader that
// goes from new to old flips the bits of all times.
type stream interface {
	// next returns the first time that is not below at, or false. at never falls from call to
	// call. A stream that does not know yet returns at.
	next(at moment) (moment, bool)
}

// anyOf has the times of all its streams.
type anyOf []stream

func (all anyOf) next(at moment) (first moment, found bool) {
	for _, s := range all {
		if m, ok := s.next(at); ok && (!found || m < first) {
			first, found = m, true
		}
	}
	return first, found
}

// allOf has the times that each of its streams has. They take turns to skip ahead, so the work
// depends on the shortest, and nobody needs to know which one that is.
type allOf struct {
	streams []stream
	at      moment // how far they are
}

func (a *allOf) next(at moment) (moment, bool) {
	a.at = max(a.at, at)
	for i, agree := 0, 0; agree < len(a.streams); i = (i + 1) % len(a.streams) {
		m, ok := a.streams[i].next(a.at)
		if !ok {
			return 0, false
		}
		if agree++; m != a.at {
			a.at, agree = m, 1
		}
	}
	return a.at, true
}

// walker is the stream of the keys that have a time after a prefix.
type walker struct {
	r      *Reader
	it     *pebble.Iterator
	prefix []byte
	at     moment
	valid  bool
	begun  bool
	far    int // how many moves in a row were seeks
}

// nearRows is how many rows are read in the time of one seek.
const nearRows = 12

// walk returns the keys with a prefix whose times are within the Reader's bounds and, as they are
// stored, not before oldest.
func (r *Reader) walk(prefix []byte, oldest moment) *walker {
	first, last := r.stored()
	if first = max(first, oldest); first > last {
		return &walker{begun: true}
	}
	it := r.iterate(first.key(prefix), after(last.key(prefix)))
	return &walker{r: r, it: it, prefix: prefix, begun: it == nil}
}

func (w *walker) next(at moment) (moment, bool) {
	if w.begun && (!w.valid || w.at >= at) {
		return w.at, w.valid
	}
	steps := 1
	if w.far < 2 || w.far%8 == 0 { // after some long jumps, expect more of them
		steps = nearRows
	}
	for ; w.begun && steps > 0; steps-- {
		if !w.step() || w.at >= at {
			w.far = 0
			return w.at, w.valid
		}
	}
	w.begun = true
	w.far++
	if key := (at ^ w.r.flip).key(w.prefix); w.r.flip == 0 {
		w.arrive(w.it.SeekGE(key), seekWork)
	} else {
		w.arrive(w.it.SeekLT(after(key)), seekWork)
	}
	return w.at, w.valid
}

func (w *walker) step() bool { return w.arrive(step(w.it, w.r.flip != 0), rowWork) }

func (w *walker) arrive(ok bool, work int) bool {
	if w.valid = w.r.moved(w.it, ok, work); w.valid {
		w.at = readMoment(w.it.Key()[len(w.prefix):]) ^ w.r.flip
	}
	return w.valid
}

func (w *walker) has(at moment) bool {
	m, ok := w.next(at)
	return ok && m == at
}

func step(it *pebble.Iterator, backwards bool) bool {
	if backwards {
		return it.Prev()
	}
	return it.Next()
}

// cursor reads the rows in some ranges of keys.
type cursor struct {
	r      *Reader
	it     *pebble.Iterator
	spans  []span
	inside bool // it stands in the first span
}

func (r *Reader) cursor(x *index, spans []span) *cursor {
	return &cursor{r: r, it: r.iterate(x.prefix, after(x.prefix)), spans: slices.Clone(spans)}
}

// next moves to the next row, and returns false if there is none.
func (c *cursor) next() bool {
	for ; len(c.spans) > 0 && c.r.err == nil; c.spans = c.spans[1:] {
		if c.inside {
			c.inside = c.r.moved(c.it, c.it.Next(), rowWork)
		} else if s := c.spans[0]; bytes.Compare(s.from, s.to) < 0 {
			c.it.SetBounds(s.from, s.to) // or it would read on through deleted rows
			c.inside = c.r.moved(c.it, c.it.First(), seekWork)
		}
		if c.inside {
			return true
		}
	}
	return false
}

// skip leaves out the rows with a prefix, which the current one has.
func (c *cursor) skip(prefix []byte) { c.spans[0].from, c.inside = after(prefix), false }

// values returns the times of the rows that a allows. The rows of one tuple are in the order of
// time, so a few tuples are read side by side.
func (r *Reader) values(a *access) stream {
	spans := a.keys(partValues, len(a.Fields))
	most := min(r.sizes.merged, max(1, maxIterators-len(r.open)))
	if len(spans) > most || !allSingle(spans) {
		c := &collector{cursor: r.cursor(a.index, spans), access: a}
		if c.collect(r.sizes.glance + len(spans)); c.done {
			return c
		}
		var few bool
		if spans, few = r.tuples(a, spans, most); !few {
			return c
		}
	}
	var all anyOf
	for _, s := range spans {
		all = append(all, r.walk(s.from, 0))
	}
	return all
}

// tuples returns the keys of each tuple that a allows, if spans have no more than most.
func (r *Reader) tuples(a *access, spans []span, most int) (found []span, few bool) {
	for c := r.cursor(a.index, spans); c.next(); most-- {
		if most == 0 {
			return nil, false
		}
		row := a.split(c.it.Key(), c.it.Value())
		prefix := a.key(partValues, row.tuple)
		if a.allows(&row) {
			found = append(found, spanOf(prefix))
		}
		c.skip(prefix)
	}
	return found, true
}

// collector is the stream of rows that are not in the order of time, such as those of a range. It
// has to read them all before it can leave anything out. If they are many, a scan fills a page
// sooner. So the two race: each object that is scanned pays for a few rows.
type collector struct {
	cursor *cursor
	access *access
	times  []moment
	done   bool
}

const rowsPerObject = 8

func (c *collector) collect(rows int) {
	for r := c.cursor.r; rows > 0 && !c.done && r.collected < r.sizes.collected; rows-- {
		if c.done = !c.cursor.next(); c.done {
			slices.Sort(c.times)
			return
		}
		row := c.access.split(c.cursor.it.Key(), c.cursor.it.Value())
		if r.within(row.place) && c.access.allows(&row) {
			c.times = append(c.times, readMoment(row.place)^r.flip)
			r.collected++
		}
	}
}

func (c *collector) next(at moment) (moment, bool) {
	if c.collect(rowsPerObject); !c.done {
		return at, true
	}
	i, _ := slices.BinarySearch(c.times, at)
	if c.times = c.times[i:]; len(c.times) == 0 {
		return 0, false
	}
	return c.times[0], true
}
