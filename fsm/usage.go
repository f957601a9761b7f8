package fsm

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"maps"
	"slices"
	"strings"

	"google.golang.org/protobuf/encoding/protowire"
)

// For quotas, the state can count what each scope contains. A scope is a collection or a bucket,
// named by its path, or a user, who stands for all buckets that he has created.
//
// Counting slows down writes, so it only begins with OpCountUsage. Sweeps then count what was there
// before. At any time, an object is counted if the key of its row is below meta.UsageTo.

// usageRow is what is stored about a scope.
type usageRow struct {
	used      Usage
	changes   uint64     // how often used has changed, for CompareUsage
	rates     indexRates // of a collection
	creator   string     // of a bucket: a user, or noCreator
	deletedBy string     // of a deleted bucket: the scope for which its tombstone counts
	trimmedTo Timestamp  // of a bucket: its history has no older entries; 0: not known
}

// deletedScope returns the scope for what a user cannot delete: Stored has the tombstones of his
// buckets, and Items the groups that were deleted in them. These outlast an erasure, so the scope
// does not name the user.
func deletedScope(user string) string {
	sum := sha256.Sum256([]byte(user))
	return "#" + hex.EncodeToString(sum[:16])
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
	usageFieldBytes     protowire.Number = 1 // and the next two measures
	usageFieldChanges   protowire.Number = 4
	usageFieldCreator   protowire.Number = 5
	usageFieldStored    protowire.Number = 6 // and the next two measures
	usageFieldUnits     protowire.Number = 9
	usageFieldCopies    protowire.Number = 10
	usageFieldDeletedBy protowire.Number = 11
	usageFieldTrimmedTo protowire.Number = 12
)

// numbers returns the whole numbers of u by their fields.
func (u *usageRow) numbers() [usageFieldTrimmedTo + 1]*int64 {
	return [...]*int64{usageFieldBytes: &u.used[Bytes], &u.used[Items], &u.used[Buckets],
		usageFieldStored: &u.used[Stored], &u.used[History], &u.used[indexed],
		usageFieldUnits: &u.rates.units, usageFieldCopies: &u.rates.copies, usageFieldTrimmedTo: (*int64)(&u.trimmedTo)}
}

func encodeUsage(u *usageRow) []byte {
	b := append(make([]byte, 0, 64+len(u.creator)), rowFormat)
	for num, n := range u.numbers() {
		if n != nil && *n != 0 {
			b = appendUint(b, protowire.Number(num), uint64(*n))
		}
	}
	b = appendString(appendUint(b, usageFieldChanges, u.changes), usageFieldCreator, u.creator)
	if u.deletedBy != "" {
		b = appendString(b, usageFieldDeletedBy, u.deletedBy)
	}
	return b
}

func readUsage(r getter, scope string) (u usageRow, err error) {
	v, found, err := readCopy(r, key(spaceUsage, scope))
	if err != nil || !found {
		return u, err
	}
	if len(v) == 0 || v[0] != rowFormat {
		return u, formatError("usage", v)
	}
	numbers := u.numbers()
	err = EachField(v[1:], func(num protowire.Number, b []byte, n uint64) error {
		switch {
		case num == usageFieldChanges:
			u.changes = n
		case num == usageFieldCreator:
			u.creator = string(b)
		case num == usageFieldDeletedBy:
			u.deletedBy = string(b)
		case int(num) < len(numbers) && numbers[num] != nil:
			*numbers[num] = int64(n)
		default:
			return unknownField("usage", num)
		}
		return nil
	})
	return u, err
}

func (v *View) usageRow(scope string) (usageRow, error) {
	if u, ok := v.hot.usageRow(scope, v.meta.Index); ok {
		return u, nil
	}
	return readUsage(v.snap, scope)
}

// Usage returns what is counted for a scope. For a bucket, creator is the user for whom it counts,
// or "". What it returns does not become part of a decision: see Tally.
func (v *View) Usage(scope string) (used Usage, creator string, err error) {
	u, err := v.usageRow(scope)
	return u.used, u.user(), err
}

// CountsUsage reports whether an OpCountUsage was applied.
func (v *View) CountsUsage() bool { return v.meta.UsageTo != "" }

// objectsEnd is meta.UsageTo once all objects are counted.
const objectsEnd = string(spaceIndex + 1)

// countedBytes is how much one step counts, in bytes; the last object may exceed it.
const countedBytes = 1 << 20

// uncounted reports whether sweeps still have to count older objects.
func (m *meta) uncounted() bool { return m.UsageTo != "" && m.UsageTo < objectsEnd }

// openUsage is a usageRow that a batch has read.
type openUsage struct {
	usageRow
	changed bool // writeUsage has to write it
}

// usageRow returns the row of a scope, also after an error. Who changes it sets changed.
func (a *applier) usageRow(scope string) (u *openUsage, err error) {
	if u = a.usage[scope]; u != nil {
		return u, nil
	}
	u = &openUsage{}
	var known bool
	if u.usageRow, known = a.hot.usageRow(scope, a.hot.entry); !known || a.rangesDeleted {
		u.usageRow, err = readUsage(a.writes, scope)
	}
	a.usage[scope] = u
	return u, err
}

// writeUsage writes the rows that the batch has changed.
func (a *applier) writeUsage() (err error) {
	for scope, u := range a.usage { // in any order: the keys differ
		switch {
		case !u.changed:
		case u.usageRow == usageRow{}:
			err = errors.Join(err, a.writes.delete(key(spaceUsage, scope)))
		default:
			err = errors.Join(err, a.set(key(spaceUsage, scope), encodeUsage(&u.usageRow)))
		}
	}
	return err
}

// holdsUsage is holds for the compares of usage.
func (a *applier) holdsUsage(c *Compare) (bool, error) {
	u, err := a.usageRow(c.Key)
	switch c.Kind {
	case CompareUsage:
		return u.changes == uint64(c.Revision), err
	case CompareIndexed:
		return u.used[indexed] <= int64(c.Revision), err
	}
	return u.used[slices.Index(limited[:], c.Kind)] <= int64(c.Revision), err
}

// setCreator notes for whom a bucket counts, unless that is known.
func (a *applier) setCreator(bucket Path, creator string) error {
	u, err := a.usageRow(string(bucket))
	if err != nil || u.creator != "" {
		return err
	}
	u.creator, u.changed = creator, true
	return a.addUsage(u.user(), u.used, 1)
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
	u, err := a.usageRow(scope)
	if err != nil {
		return err
	}
	u.used, u.changed = u.used.plus(more, times), true
	u.changes++
	if scope[0] != '/' && u.used == (Usage{}) { // the user's id does not outlast his buckets
		u.usageRow = usageRow{}
	}
	return a.addUsage(u.user(), more, times)
}

// countRow is called with 1 for each row of an object or a tombstone that is written, and with -1
// for each that is deleted. l is its list.
func (a *applier) countRow(o *Object, l *ListInfo, times int64) (err error) {
	if a.meta.UsageTo == "" {
		return nil
	}
	bucket, collection := Scopes(o.Path)
	if bucket == "" || a.meta.uncounted() && string(objectKey(o.Path.List(), l.begun, o.LastModified, o.Path.ID())) >= a.meta.UsageTo {
		return nil
	}
	var in *usageRow
	switch {
	case collection != "":
		var u *openUsage
		u, err = a.usageRow(string(collection))
		in, u.changed = &u.usageRow, true
	case o.Path == bucket && o.Deleted:
		return a.countDeletedBucket(o, times)
	case o.Deleted && times > 0 && isGroup(o.Path):
		var u *openUsage
		if u, err = a.usageRow(string(bucket)); err == nil && u.user() != "" {
			err = a.addUsage(deletedScope(u.user()), Usage{Items: 1}, 1)
		}
	case o.Path == bucket && times > 0:
		err = a.setCreator(bucket, onlyWriter(o.ACL))
	}
	return errors.Join(err, a.addUsage(string(bucket), charge(in, o, times), 1))
}

// countDeletedBucket is countRow for the tombstone of a bucket. See Tally.checkDeleted.
func (a *applier) countDeletedBucket(o *Object, times int64) error {
	u, err := a.usageRow(string(o.Path))
	if u.changed = true; times > 0 && u.user() != "" {
		u.deletedBy = deletedScope(u.user())
	}
	err = errors.Join(err, a.addUsage(u.deletedBy, usageOf(o), times))
	if times < 0 {
		u.deletedBy = ""
	}
	return err
}

// clearUsage is called when everything under root is deleted.
func (a *applier) clearUsage(root Path) error {
	bucket, collection := Scopes(root)
	if root != bucket && root != collection {
		return nil
	}
	u, err := a.usageRow(string(root))
	if err != nil || u.usageRow == (usageRow{}) {
		return err
	}
	above, used := u.user(), u.used
	u.usageRow, u.changed = usageRow{deletedBy: u.deletedBy}, true
	if root == collection {
		above = string(bucket)
	} else if a.meta.UsageTo != "" {
		maps.DeleteFunc(a.usage, func(scope string, _ *openUsage) bool { return Path(scope).Under(root) })
		err = a.writes.deleteRange(treeSpan(spaceUsage, root))
	}
	return errors.Join(err, a.addUsage(above, used, -1))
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
	start, gap := treeSpan(spaceObject, "/buckets")
	ids, end := treeSpan(spaceIndex, "/buckets") // for the lists ByID
	it, err := a.writes.newIter([]byte(max(a.meta.UsageTo, string(start[:len(start)-1]))), end)
	if err != nil {
		return err
	}
	var rows []Object // the batch is not changed while it is read
	ok, size := it.First(), 0
	for n := 0; ok && err == nil && n < stepRows && size < countedBytes; n++ {
		if it.Key()[0] == spaceObject && string(it.Key()) >= string(gap) {
			ok = it.SeekGE(ids)
			continue
		}
		var name []byte
		var number Revision
		var l *ListInfo
		if name, number, _, err = splitKeyAt(it.Key()); err == nil {
			l, err = a.list(Path(name))
		}
		list := Path(name)
		if bucket, _ := Scopes(list.Child("id")); err != nil || bucket == "" || number != l.begun || it.Key()[0] != spaceOf(list) {
			ok = it.SeekGE(keyAt(it.Key()[0], list, number+1))
			continue
		}
		size += len(it.Value())
		rows = append(rows, Object{})
		err = scanned(&rows[len(rows)-1], list, it, false)
		ok = it.Next()
	}
	if a.meta.UsageTo = objectsEnd; ok {
		a.meta.UsageTo = string(it.Key())
	}
	err = errors.Join(err, it.Close())
	for i := 0; i < len(rows) && err == nil; i++ {
		err = a.countRow(&rows[i], a.lists[rows[i].Path.List()], 1)
	}
	return err
}
