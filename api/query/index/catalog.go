package index

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"slices"

	"quinto/api/query/fieldpath"
	"quinto/fsm"
	"quinto/fsm/canon"
)

// MaxElements is the length of the longest array whose elements are indexed. A record with a
// longer one is a candidate for every element. So is one whose rows would take more than its quota
// is charged: see fsm.EachUnits.
const MaxElements = 64

// index is an index as this node has it. It is right for its own Def, even if the collection
// declares something else by now.
type index struct {
	Def
	Number uint64 `json:"number"`
	Ready  bool   `json:"ready,omitempty"`
	Behind bool   `json:"behind,omitempty"` // the list has pending rows
	Built  int64  `json:"built,omitempty"`  // objects that were read to build it
	// Cursor is a place in the list. Until an index of values is Ready, objects up to this place
	// have rows, and those behind it have none.
	Cursor []byte `json:"cursor,omitempty"`
	// Horizon is the time up to which a text index may have postings.
	Horizon moment `json:"horizon,omitempty"`
	// Loose has, for each worker, the segments that have postings but are not in use.
	Loose [workers][]uint64 `json:"loose,omitzero"`

	list   fsm.Path
	prefix []byte           // of all its keys
	paths  []fieldpath.Path // of the Fields
}

// catalog is the indexes of one list.
type catalog []*index

func readCatalog(r rows, list fsm.Path) (catalog, error) {
	v, found, err := r.Row(listKey(spaceCatalog, list))
	if err != nil || !found {
		return nil, err
	}
	var c catalog
	if err := json.Unmarshal(v, &c); err != nil {
		return nil, fmt.Errorf("%w: indexes of %s: %w", fsm.ErrCorrupt, list, err)
	}
	for _, x := range c {
		x.list, x.prefix = list, binary.AppendUvarint(listKey(spaceRows, list), x.Number)
		for _, field := range x.Fields {
			x.paths = append(x.paths, fieldpath.Of(field))
		}
	}
	return c, nil
}

// find returns the first index for which is returns true, or nil.
func (c catalog) find(is func(*index) bool) *index {
	if i := slices.IndexFunc(c, is); i >= 0 {
		return c[i]
	}
	return nil
}

// of returns the index that d declares, or nil.
func (c catalog) of(d Def) *index { return c.find(func(x *index) bool { return x.is(d) }) }

func (x *index) is(d Def) bool {
	return x.Name == d.Name && x.Each == d.Each && x.Count == d.Count && slices.Equal(x.Fields, d.Fields) && slices.Equal(x.Text, d.Text)
}

func (x *index) isText() bool { return x.Text != nil }

// searchWork returns the work of finding the values of an object, in rows: its data is read once for
// each part of each name.
func (x *index) searchWork(o *fsm.Object) int {
	passes := 0
	for _, path := range x.paths {
		passes += len(path.Steps)
	}
	return passes * len(o.Data) / dataBytesPerRow
}

// mostRows returns about how much work the rows of one object can be.
func (x *index) mostRows() int {
	rows := 1
	if x.Each {
		rows = MaxElements
	}
	if x.Count {
		rows *= 1 + countWork
	}
	return rows
}

// key returns a key in a part of the index, or the beginning of some.
func (x *index) key(part byte, pieces ...[]byte) []byte {
	size := len(x.prefix) + 1
	for _, p := range pieces {
		size += len(p)
	}
	k := append(append(make([]byte, 0, size), x.prefix...), part)
	for _, p := range pieces {
		k = append(k, p...)
	}
	return k
}

// covers reports whether an object at this place has rows in an index of values.
func (x *index) covers(place []byte) bool { return x.Ready || bytes.Compare(place, x.Cursor) <= 0 }

// progress returns how much of the index is built, in percent.
func (x *index) progress(l *fsm.ListInfo) int {
	if x.Ready && !x.Behind {
		return 100
	}
	return int(min(99, 100*x.Built/max(1, l.Count+l.Tombstones)))
}

// tuple is the values of one row: their encodings in a row, and for each its length minus one.
type tuple struct{ values, lengths []byte }

// tuples returns the values under which an object is in the index, each once.
func (x *index) tuples(o *fsm.Object) []tuple {
	if !x.Each {
		return []tuple{x.tupleFrom(o, 0)}
	}
	var elements [][]byte
	x.value(o, 0).Elements(func(e canon.Value) bool {
		elements = append(elements, encode(e))
		return len(elements) <= MaxElements
	})
	long := len(elements) > MaxElements
	slices.SortFunc(elements, bytes.Compare)
	elements = slices.CompactFunc(elements, bytes.Equal)
	rest, all, size := x.tupleFrom(o, 1), make([]tuple, 0, len(elements)), 0
	for _, e := range elements {
		size += len(e) + len(rest.values) + timeBytes + len(o.Path.ID())
	}
	if long || size > fsm.EachUnits*fsm.IndexUnit(o) {
		elements = [][]byte{tooMany}
	}
	for _, e := range elements {
		all = append(all, tuple{slices.Concat(e, rest.values), append([]byte{byte(len(e) - 1)}, rest.lengths...)})
	}
	return all
}

func (x *index) tupleFrom(o *fsm.Object, first int) (t tuple) {
	for i := first; i < len(x.Fields); i++ {
		e := encode(x.value(o, i))
		t.values, t.lengths = append(t.values, e...), append(t.lengths, byte(len(e)-1))
	}
	return t
}

// value returns the i-th field of an object as a query sees it.
func (x *index) value(o *fsm.Object, i int) canon.Value {
	switch {
	case x.Fields[i] == fieldID:
		return canon.AppendString(nil, o.Path.ID())
	case o.Of != nil && o.Of.Path != "":
		return entryValue(o.Of.Path, x.Fields[i])
	}
	return x.paths[i].In(o.Data)
}

// row is the key of a row of values or counts, taken apart. It points into the key.
type row struct {
	values [MaxFields][]byte
	tuple  []byte // all values
	place  []byte // empty for a count
}

func (x *index) split(k, v []byte) (r row) {
	k = k[len(x.prefix)+1:]
	at := 0
	for i := range x.Fields {
		end := at + int(v[i]) + 1
		r.values[i], at = k[at:end], end
	}
	r.tuple, r.place = k[:at], k[at:]
	return r
}
