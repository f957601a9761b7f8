package fsm

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"

	"github.com/cockroachdb/pebble/v2"
)

// getter reads a row from the store, from a snapshot, or from writes that are not committed
// yet.
type getter interface {
	Get(k []byte) ([]byte, io.Closer, error)
}

// source is a getter that also reads ranges, for what both Apply and Views do.
type source interface {
	getter
	// newIter returns an iterator over [start, end), which the caller closes.
	newIter(start, end []byte) (*pebble.Iterator, error)
}

// snapshotSource is the source of a View.
type snapshotSource struct{ *pebble.Snapshot }

func (s snapshotSource) newIter(start, end []byte) (*pebble.Iterator, error) {
	return s.NewIter(&pebble.IterOptions{LowerBound: start, UpperBound: end})
}

// readCopy reads k and copies the value out of the store's memory.
func readCopy(r getter, k []byte) ([]byte, bool, error) {
	v, closer, err := r.Get(k)
	if errors.Is(err, pebble.ErrNotFound) {
		return nil, false, nil
	}
	if err != nil {
		return nil, false, err
	}
	v = bytes.Clone(v)
	return v, true, closer.Close()
}

// eachRow calls f for the rows of [start, end), until f returns false. k and row are only valid
// during the call.
func eachRow(s source, start, end []byte, f func(k, row []byte) (bool, error)) error {
	it, err := s.newIter(start, end)
	if err != nil {
		return err
	}
	for ok := it.First(); ok; ok = it.Next() {
		if more, err := f(it.Key(), it.Value()); err != nil || !more {
			return errors.Join(err, it.Close())
		}
	}
	return it.Close()
}

// indexRow is the row that says where the row of an object is.
type indexRow struct {
	LastModified Timestamp
	Revision     Revision
	Deleted      bool
	entry        entryRef // of the history, about this version

	// These are not in the value of the row.
	list    Revision // the number of the list
	implied bool     // there is no such row: the id says where the object is
}

const (
	indexFormat byte = 1
	indexBytes       = 1 + 8 + 8 + 1 // and 8 for the time of an entry
)

func encodeIndex(e indexRow) []byte {
	b := append(make([]byte, 0, indexBytes+8), indexFormat)
	b = binary.BigEndian.AppendUint64(b, uint64(e.LastModified))
	b = binary.BigEndian.AppendUint64(b, uint64(e.Revision))
	if b = append(b, byte(count(e.Deleted))); e.entry.exists {
		b = binary.BigEndian.AppendUint64(b, uint64(e.entry.time))
	}
	return b
}

func decodeIndex(v []byte, list Revision) (indexRow, error) {
	if len(v) != indexBytes && len(v) != indexBytes+8 || v[0] != indexFormat {
		return indexRow{}, formatError("index", v)
	}
	e := indexRow{
		LastModified: Timestamp(binary.BigEndian.Uint64(v[1:])),
		Revision:     Revision(binary.BigEndian.Uint64(v[9:])),
		Deleted:      v[17] != 0,
		list:         list,
	}
	if len(v) > indexBytes {
		e.entry = entryRef{true, Timestamp(binary.BigEndian.Uint64(v[indexBytes:]))}
	}
	return e, nil
}

// objectKey returns the key of the object at p, if e is its index row.
func (e *indexRow) objectKey(p Path) []byte {
	return objectKey(p.List(), e.list, e.LastModified, p.ID())
}

// readIndex finds the object or tombstone at p in the list with this number. It returns a zero row
// if there is none.
func readIndex(r getter, p Path, list Revision) (indexRow, error) {
	if list == 0 {
		return indexRow{}, nil
	}
	if isByID(p) {
		return impliedIndex(r, p, list, ByIDTime)
	}
	v, closer, err := r.Get(indexKey(p, list))
	if errors.Is(err, pebble.ErrNotFound) {
		return findEntry(r, p, list)
	}
	if err != nil {
		return indexRow{}, err
	}
	e, err := decodeIndex(v, list)
	return e, errors.Join(err, closer.Close())
}

// impliedIndex is readIndex for an object that has no index row, because its time is known.
func impliedIndex(r getter, p Path, list Revision, t Timestamp) (indexRow, error) {
	at := indexRow{LastModified: t, list: list, implied: true}
	row, found, err := readCopy(r, at.objectKey(p))
	if err != nil || !found {
		return indexRow{}, err
	}
	var o Object
	err = decodeObject(row, &o)
	at.Revision, at.Deleted = o.Revision, o.Deleted
	return at, err
}

// readObject reads the object that an index row leads to, and returns its row too.
func readObject(r getter, p Path, at *indexRow) (o Object, row []byte, err error) {
	o = Object{Path: p, LastModified: at.LastModified}
	row, found, err := readCopy(r, at.objectKey(p))
	if err == nil && !found {
		err = fmt.Errorf("%w: %s has an index row and no object", ErrCorrupt, p)
	}
	if err == nil {
		err = decodeObject(row, &o)
	}
	return o, row, err
}

func readList(r getter, p Path) (l ListInfo, err error) {
	v, found, err := readCopy(r, key(spaceList, string(p)))
	if err == nil && found {
		err = decodeList(v, &l)
	}
	return l, err
}
