package fsm

import (
	"bytes"
	"cmp"
	"errors"
	"strings"

	"google.golang.org/protobuf/encoding/protowire"
)

// For quotas, the state can count what each scope contains. A scope is a collection or a bucket,
// named by its path, or a user, who stands for all buckets that he has created.
//
// Counting slows down writes, so it only begins with OpCountUsage. Sweeps then count what was there
// before. At any time, an object is counted if the key of its row is below meta.UsageTo.

// Measure is something that a Usage counts. Numbers are permanent.
type Measure uint8

// The measures.
const (
	Bytes   Measure = 0 // of buckets, groups, collections and records: see Size
	Items   Measure = 1 // records
	Buckets Measure = 2
)

// Usage has a number for each Measure.
type Usage [3]int64

// plus returns u with times the numbers of more.
func (u Usage) plus(more Usage, times int64) Usage {
	for m := range u {
		u[m] += times * more[m]
	}
	return u
}

// Size returns the bytes of an object as Kinto's quotas count them: its JSON with the id and a
// last_modified of 13 digits.
func Size(p Path, data []byte) int64 {
	size := len(data) + len(p.ID()) + len(`"id":"","last_modified":1234567890123`)
	if len(data) > len("{}") {
		size += len(",")
	}
	return int64(size)
}

// Scopes returns the bucket and the collection for which the object at p counts. collection is ""
// for buckets and groups. Both are "" for objects of other kinds, which do not count.
func Scopes(p Path) (bucket, collection Path) {
	if !p.Under("/buckets") {
		return "", ""
	}
	switch depth, plural := p.Depth(), p.List().ID(); {
	case depth == 2:
		return p, ""
	case depth == 4 && plural == "groups":
		return p.Parent(), ""
	case depth == 4 && plural == "collections":
		return p.Parent(), p
	case depth == 6 && plural == "records" && p.Parent().List().ID() == "collections":
		return p.Parent().Parent(), p.Parent()
	}
	return "", ""
}

// usageOf returns what an object adds to its scopes.
func usageOf(p Path, data []byte) Usage {
	return Usage{Bytes: Size(p, data), Items: count(p.Depth() == 6), Buckets: count(p.Depth() == 2)}
}

// usageRow is what is stored about a scope.
type usageRow struct {
	used    Usage
	changes uint64 // how often used has changed, for CompareUsage
	creator string // of a bucket: a user, or noCreator
}

// noCreator is the creator of a bucket that counts for no user.
const noCreator = "-"

// user returns the user for whom a bucket counts, or "".
func (u *usageRow) user() string {
	if u.creator == noCreator {
		return ""
	}
	return u.creator
}

const (
	usageFieldBytes   protowire.Number = 1
	usageFieldItems   protowire.Number = 2
	usageFieldBuckets protowire.Number = 3
	usageFieldChanges protowire.Number = 4
	usageFieldCreator protowire.Number = 5
)

func encodeUsage(u *usageRow) []byte {
	b := append(make([]byte, 0, 32+len(u.creator)), rowFormat)
	for m, n := range u.used {
		b = appendUint(b, usageFieldBytes+protowire.Number(m), uint64(n))
	}
	return appendString(appendUint(b, usageFieldChanges, u.changes), usageFieldCreator, u.creator)
}

func readUsage(r getter, scope string) (u usageRow, err error) {
	v, found, err := readCopy(r, key(spaceUsage, scope))
	if err != nil || !found {
		return u, err
	}
	if len(v) == 0 || v[0] != rowFormat {
		return u, formatError("usage", v)
	}
	err = EachField(v[1:], func(num protowire.Number, b []byte, n uint64) error {
		switch num {
		case usageFieldBytes, usageFieldItems, usageFieldBuckets:
			u.used[num-usageFieldBytes] = int64(n)
		case usageFieldChanges:
			u.changes = n
		case usageFieldCreator:
			u.creator = string(b)
		default:
			return unknownField("usage", num)
		}
		return nil
	})
	return u, err
}

// Usage returns what is counted for a scope. For a bucket, creator is the user for whom it counts,
// or "". What it returns does not become part of a decision: see Tally.
func (v *View) Usage(scope string) (used Usage, creator string, err error) {
	u, err := readUsage(v.snap, scope)
	return u.used, u.user(), err
}

// CountsUsage reports whether an OpCountUsage was applied.
func (v *View) CountsUsage() bool { return v.meta.UsageTo != "" }

// objectsEnd is meta.UsageTo once all objects are counted.
const objectsEnd = string(spaceObject + 1)

// countedBytes is how much one step counts, in bytes; the last object may exceed it.
const countedBytes = 1 << 20

// uncounted reports whether sweeps still have to count older objects.
func (m *meta) uncounted() bool { return m.UsageTo != "" && m.UsageTo < objectsEnd }

// holdsUsage is holds for the compares of usage.
func (a *applier) holdsUsage(c *Compare) (bool, error) {
	u, err := readUsage(a.writes, c.Key)
	if c.Kind == CompareUsage {
		return u.changes == uint64(c.Revision), err
	}
	return u.used[c.Kind-CompareBytes] <= int64(c.Revision), err
}

// setCreator notes for whom a bucket counts, unless that is known.
func (a *applier) setCreator(bucket Path, creator string) error {
	u, err := readUsage(a.writes, string(bucket))
	if err != nil || u.creator != "" {
		return err
	}
	u.creator = creator
	return errors.Join(a.set(key(spaceUsage, string(bucket)), encodeUsage(&u)), a.addUsage(u.user(), u.used, 1))
}

// onlyWriter stands in for the creator of an imported bucket. With several writers nobody is
// charged, because anybody can name another user in the permissions of his own bucket.
func onlyWriter(acl ACL) string {
	if writers := acl.Map()["write"]; len(writers) == 1 && !strings.HasPrefix(writers[0], "/") {
		return cmp.Or(writers[0], noCreator)
	}
	return noCreator
}

// addUsage changes the numbers of a scope, and those of a bucket's creator.
func (a *applier) addUsage(scope string, more Usage, times int64) error {
	if scope == "" || more == (Usage{}) {
		return nil
	}
	u, err := readUsage(a.writes, scope)
	if err != nil {
		return err
	}
	u.used = u.used.plus(more, times)
	u.changes++
	if scope[0] != '/' && u.used == (Usage{}) { // the user's id does not outlast his buckets
		return a.writes.delete(key(spaceUsage, scope))
	}
	return errors.Join(a.set(key(spaceUsage, scope), encodeUsage(&u)), a.addUsage(u.user(), more, times))
}

// countRow is called with 1 for each row of an object that is written, and with -1 for each that is
// deleted.
func (a *applier) countRow(o *Object, times int64) (err error) {
	if a.meta.UsageTo == "" || o.Deleted {
		return nil
	}
	bucket, collection := Scopes(o.Path)
	if bucket == "" || a.meta.uncounted() && string(objectKey(o.Path.List(), o.LastModified, o.Path.ID())) >= a.meta.UsageTo {
		return nil
	}
	if o.Path == bucket && times > 0 {
		err = a.setCreator(bucket, onlyWriter(o.ACL))
	}
	used := usageOf(o.Path, o.Data)
	return errors.Join(err, a.addUsage(string(collection), used, times), a.addUsage(string(bucket), used, times))
}

// clearUsage is called when everything under root is deleted.
func (a *applier) clearUsage(root Path) error {
	bucket, collection := Scopes(root)
	if root != bucket && root != collection {
		return nil
	}
	u, err := readUsage(a.writes, string(root))
	if err != nil || u == (usageRow{}) {
		return err
	}
	above := u.user()
	if root == collection {
		above = string(bucket)
	} else if a.meta.UsageTo != "" {
		err = a.writes.deleteRange(treeSpan(spaceUsage, root))
	}
	return errors.Join(err, a.addUsage(above, u.used, -1), a.writes.delete(key(spaceUsage, string(root))))
}

// beginUsage applies OpCountUsage. A small state is counted at once.
func (a *applier) beginUsage() error {
	if a.meta.UsageTo != "" {
		return nil
	}
	return a.countOldRows()
}

// countOldRows counts up to SweepRows objects, and stops after countedBytes of them.
func (a *applier) countOldRows() error {
	start, end := treeSpan(spaceObject, "/buckets")
	it, err := a.writes.newIter([]byte(max(a.meta.UsageTo, string(start[:len(start)-1]))), end)
	if err != nil {
		return err
	}
	var rows []Object // the batch is not changed while it is read
	ok, size := it.First(), 0
	for n := 0; ok && err == nil && n < SweepRows && size < countedBytes; n++ {
		list, _, _ := bytes.Cut(it.Key()[1:], []byte{0})
		if bucket, _ := Scopes(Path(list).Child("id")); bucket == "" {
			ok = it.SeekGE(prefixEnd(listPrefix(spaceObject, Path(list))))
			continue
		}
		size += len(it.Value())
		rows = append(rows, Object{})
		err = scanned(&rows[len(rows)-1], Path(list), it, len(list)+2, false)
		ok = it.Next()
	}
	if a.meta.UsageTo = objectsEnd; ok {
		a.meta.UsageTo = string(it.Key())
	}
	err = errors.Join(err, it.Close())
	for i := 0; i < len(rows) && err == nil; i++ {
		err = a.countRow(&rows[i], 1)
	}
	return err
}
