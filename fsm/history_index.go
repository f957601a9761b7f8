package fsm

import (
	"bytes"
	"errors"

	"github.com/cockroachdb/pebble/v2"
)

// History entries are in their list in the order of time. Each entry also has a row under the
// object that it refers to, so that the history of one object can be read without the rest of the
// list.

// historyIndexPrefix is the prefix of the rows of a list's entries that refer to target. With an
// empty target, it is that of entries that refer to nothing.
func historyIndexPrefix(list, target Path) []byte {
	return append(append(listPrefix(spaceHistoryIndex, list), target...), 0)
}

// historyIndexKey is the key of an entry's row.
func historyIndexKey(o *Object) []byte {
	return append(appendTime(historyIndexPrefix(o.Path.List(), o.Of.Path), o.LastModified), o.Path.ID()...)
}

// HistoryOf calls f for the entries of a list that refer to target, in the same way as Scan. It
// returns false, without a call, if the list has imported entries, which refer to nothing.
func (v *View) HistoryOf(list, target Path, o ScanOptions, f func(*Object) bool) (bool, error) {
	alone := historyIndexPrefix(list, "")
	imported := false
	err := v.each(alone, prefixEnd(alone), func([]byte, []byte) (bool, error) { imported = true; return false, nil })
	if err != nil || imported {
		return false, err
	}
	prefix := historyIndexPrefix(list, target)
	bounds := pebble.IterOptions{LowerBound: prefix, UpperBound: prefixEnd(prefix)}
	if o.Start != nil {
		bounds.LowerBound = append(appendTime(bytes.Clone(prefix), o.Start.LastModified), o.Start.ID...)
	}
	if o.End != nil {
		bounds.UpperBound = append(appendTime(bytes.Clone(prefix), o.End.LastModified), o.End.ID...)
	}
	if bytes.Compare(bounds.LowerBound, bounds.UpperBound) >= 0 {
		return true, nil
	}
	it, err := v.snap.NewIter(&bounds)
	if err != nil {
		return true, err
	}
	first, next := it.First, it.Next
	if o.Reverse {
		first, next = it.Last, it.Prev
	}
	goOn := true
	for ok := first(); ok && goOn && err == nil; ok = next() {
		at, id, _ := splitObjectKey(it.Key(), len(prefix))
		goOn, err = v.historyEntry(list, at, string(id), f)
	}
	return true, errors.Join(err, it.Close())
}

// historyEntry reads one entry and passes it to f.
func (v *View) historyEntry(list Path, at Timestamp, id string, f func(*Object) bool) (bool, error) {
	o := Object{Path: list.Child(id), LastModified: at}
	row, found, err := v.read(objectKey(list, at, id))
	if err == nil && !found {
		err = errors.Join(ErrCorrupt, errors.New("an entry is in the index of its object, but has no row of its own"))
	}
	if err == nil {
		err = decodeObject(row, &o)
	}
	if err == nil {
		err = v.addReaders(&o)
	}
	return err == nil && f(&o), err
}
