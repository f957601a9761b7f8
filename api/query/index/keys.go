package index

import (
	"bytes"
	"encoding/binary"
	"errors"
	"slices"

	"github.com/cockroachdb/pebble/v2"

	"quinto/fsm"
)

// format is the version of all rows. A node that finds another one builds its indexes again, so it
// must be raised with any change to them.
const format = 2

// The key spaces.
const (
	spaceRows    = fsm.FirstDerivedSpace        // list NUL, number of the index, part, …; see also pendingKey
	spaceCatalog = fsm.FirstDerivedSpace + 0x01 // list NUL → its indexes, and how far they are built
	spaceSerial  = fsm.FirstDerivedSpace + 0x0e // one key → the last number of an index or a segment
	spaceStamp   = fsm.FirstDerivedSpace + 0x0f // one key → the formats, and the hash of the state that the rows agree with
)

// The parts of an index.
const (
	partValues   byte = 1 // values, time, id → the lengths of the values
	partCounts   byte = 2 // values → the lengths of the values, the number of records; of a text index: part → its new marks
	partSegments byte = 3 // last time → a segment of a text index
	partWords    byte = 4 // number of a segment, word → postings
	partGone     byte = 5 // time → revision at which a record with this time was replaced or deleted
	partLate     byte = 6 // time → revision at which a record got this time, which lay in the past
)

// timeBytes is the length of a time in a key.
const timeBytes = 8

func listKey(space byte, list fsm.Path) []byte {
	return append(append(append(make([]byte, 0, len(list)+8), space), list...), 0)
}

// A moment is a last_modified as it is in keys: unsigned, in the same order.
type moment uint64

const lastMoment = ^moment(0)

func momentOf(t fsm.Timestamp) moment { return moment(t) ^ 1<<63 }

func (m moment) time() fsm.Timestamp { return fsm.Timestamp(m ^ 1<<63) }

func readMoment(b []byte) moment { return moment(binary.BigEndian.Uint64(b)) }

// key returns prefix followed by m.
func (m moment) key(prefix []byte) []byte {
	return binary.BigEndian.AppendUint64(slices.Clip(prefix), uint64(m))
}

// placeOf returns the time and the id of o, as they end its keys.
func placeOf(o *fsm.Object) []byte {
	id := o.Path.ID()
	return fsm.Position{LastModified: o.LastModified, ID: id}.AppendKey(make([]byte, 0, timeBytes+len(id)))
}

// after returns the smallest key above all that begin with prefix, whose first byte is not ff.
func after(prefix []byte) []byte {
	n := len(prefix)
	for prefix[n-1] == 0xff {
		n--
	}
	end := bytes.Clone(prefix[:n])
	end[n-1]++
	return end
}

// rows are the rows of a View or of a Batch.
type rows interface {
	Row(k []byte) ([]byte, bool, error)
	Rows(start, end []byte) (*pebble.Iterator, error)
}

// eachRow calls f for the rows of [start, end), until it returns false. k and v are only valid
// during the call.
func eachRow(r rows, start, end []byte, f func(k, v []byte) bool) error {
	it, err := r.Rows(start, end)
	if err != nil {
		return err
	}
	for ok := it.First(); ok && f(it.Key(), it.Value()); {
		ok = it.Next()
	}
	return it.Close()
}

// countRows counts the rows of [start, end), up to most.
func countRows(r rows, start, end []byte, most int) (n int, err error) {
	err = eachRow(r, start, end, func(_, _ []byte) bool { n++; return n < most })
	return n, err
}

// nextSerial returns a number that no index or segment of this store has had.
func nextSerial(b fsm.Batch) (uint64, error) {
	v, _, err := b.Row([]byte{spaceSerial})
	n, _ := binary.Uvarint(v)
	return n + 1, errors.Join(err, b.Set([]byte{spaceSerial}, binary.AppendUvarint(nil, n+1)))
}
