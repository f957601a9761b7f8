package fsm

import (
	"bytes"
	"cmp"
	"errors"
	"slices"
)

// A history takes the room that a quota leaves, and gives it back when it is needed. Apply chooses
// the entries, so writers do not conflict over them, and a write is never refused for a history.

const (
	// maxTrimmedRows bounds the entries that one transaction trims.
	maxTrimmedRows = 10_000
	// A trim frees up to trimAhead more bytes than it must, so that most writes need none.
	trimAhead = 64 << 10
	// maxTrimmedBuckets is how many buckets of a user are looked at for the longest history.
	maxTrimmedBuckets = 256
)

// noteHeld notes in a new entry how large the versions are that it holds.
func (a *applier) noteHeld(o *Object) error {
	if a.meta.UsageTo == "" {
		return nil
	}
	for _, of := range append([]Ref{*o.Of}, o.above...) {
		if of.Deleted {
			continue
		}
		at, err := a.index(of.Path)
		if err != nil {
			return err
		}
		row, closer, err := a.writes.Get(at.objectKey(of.Path))
		if err != nil {
			return err
		}
		o.held += int64(len(row) + len(of.Path) + rowBytes)
		if err := closer.Close(); err != nil {
			return err
		}
	}
	return nil
}

// trimHistories applies OpTrimHistory.
func (a *applier) trimHistories(op *Op) error {
	scope, limit := cmp.Or(op.Name, string(op.Path)), int64(op.Revision)
	u, err := a.usageRow(scope)
	if err != nil || a.meta.uncounted() || u.used[History] == 0 || u.used[Stored]+u.used[History] <= limit {
		return err
	}
	buckets := []Path{op.Path}
	if op.Name != "" {
		buckets, err = a.longestHistories(op.Name, op.Path)
	}
	limit -= min(trimAhead, limit/16)
	for i := 0; i < len(buckets) && err == nil; i++ {
		err = a.trimHistory(buckets[i], u.used[Stored]+u.used[History]-limit)
	}
	return err
}

// longestHistories returns buckets of a user in the order in which they are trimmed. The one that
// was written comes first, unless its history is shorter than the average. Otherwise one old bucket
// could leave no room for the history of any other.
func (a *applier) longestHistories(user string, written Path) ([]Path, error) {
	prefix := grantPrefix(bucketList, user) // a creator can write his buckets, unless he gives that up
	it, err := a.writes.newIter(prefix, prefixEnd(prefix))
	if err != nil {
		return nil, err
	}
	all := []Path{written}
	for ok := it.First(); ok && len(all) < maxTrimmedBuckets; ok = it.Next() {
		if p := bucketList.Child(string(it.Key()[len(prefix)+8:])); p != written {
			all = append(all, p)
		}
	}
	err = it.Close()
	sizes, total := map[Path]int64{}, int64(0)
	all = slices.DeleteFunc(all, func(p Path) bool {
		u, failed := a.usageRow(string(p))
		if err = errors.Join(err, failed); u.user() == user {
			sizes[p], total = u.used[History], total+u.used[History]
		}
		return sizes[p] == 0
	})
	if sizes[written]*int64(len(all)) >= total {
		sizes[written] = total + 1
	}
	slices.SortStableFunc(all, func(p, q Path) int { return cmp.Compare(sizes[q], sizes[p]) })
	return all, err
}

// trimHistory deletes the oldest rows of a bucket's history until so many bytes are free. The
// tombstones of entries go too.
func (a *applier) trimHistory(bucket Path, excess int64) error {
	u, err := a.usageRow(string(bucket))
	if err != nil || excess <= 0 || u.used[History] == 0 {
		return err
	}
	list := bucket.Child(HistoryName)
	l, err := a.list(list)
	if err != nil {
		return err
	}
	prefix := keyAt(spaceObject, list, l.begun)
	start := prefix
	if u.trimmedTo != 0 { // the store is slow to pass over deleted rows
		start = appendTime(bytes.Clone(prefix), u.trimmedTo)
	}
	it, err := a.writes.newIter(start, prefixEnd(prefix))
	if err != nil {
		return err
	}
	drop := Op{Path: list}
	var tombstones []Path
	ok := it.First()
	for ; ok && err == nil && excess > 0 && a.trimmed < maxTrimmedRows; ok = it.Next() {
		var o Object
		if err = scanned(&o, list, it, true); o.Deleted {
			tombstones = append(tombstones, o.Path)
		} else {
			drop.Members = append(drop.Members, o.Path.ID())
		}
		excess, u.trimmedTo = excess-usageOf(&o)[History], o.LastModified
		a.trimmed++
	}
	if u.changed = true; !ok {
		u.trimmedTo = 0 // an import may have added older entries
	}
	err = errors.Join(err, it.Close())
	for _, p := range tombstones {
		err = errors.Join(err, a.dropTombstone(p))
	}
	if tombstones != nil {
		a.next(l)
	}
	return errors.Join(err, a.dropSystemRows(&drop))
}
