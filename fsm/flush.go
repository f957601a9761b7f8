package fsm

import (
	"errors"
	"strings"
)

// flush deletes all objects, tombstones, lists and memberships, however many there are, in one
// revision with one event (Kinto's POST /__flush__). It keeps what does not belong to clients:
// the cluster id, cursors, remembered requests, settings that the operation does not name, and,
// until they are trimmed, older events with their bodies. The timestamps of root lists go on
// rising, so that a client with an old one learns that there is something new.
func (a *applier) flush(t *Txn, i int) error {
	roots, err := a.rootLists()
	if err != nil {
		return err
	}
	a.meta.Revision++
	r := a.meta.Revision
	a.rangesDeleted = true
	a.forgetGrantLists()
	err = errors.Join(a.clearDerived(""), a.leaveGroups("", r), a.leaveTree("", r))
	for _, space := range []byte{spaceList, spaceMember, spaceMembers, spaceGrant, spaceGrantList, spaceUsage} {
		err = errors.Join(err, a.writes.deleteRange([]byte{space}, []byte{space + 1}))
	}
	for _, prefix := range t.Ops[i].Members {
		start := key(spaceSetting, prefix)
		err = errors.Join(err, a.writes.deleteRange(start, prefixEnd(start)))
	}
	clear(a.known)
	clear(a.lists)
	clear(a.usage)
	for p, l := range roots {
		if l = l.flushed(p, t.Now); l != (ListInfo{}) {
			a.changed(&l, r)
			a.lists[p] = &l
		}
	}
	a.event(t, i, &Object{Revision: r, LastModified: t.Now}, &Object{}, Event{Action: ActionFlush})
	return err
}

// bucketList is the root list that every server has.
const bucketList Path = "/buckets"

// flushed returns what a flush leaves of the root list p. One that was never touched stays
// untouched, except that of the buckets, which has a timestamp after any flush of Kinto.
func (l ListInfo) flushed(p Path, now Timestamp) ListInfo {
	if l.Timestamp == 0 && l.Revision == 0 && p != bucketList {
		return ListInfo{}
	}
	return ListInfo{Timestamp: max(now, l.Timestamp+1)}
}

// rootLists reads the lists that are not in an object. It skips all others, because there can
// be many.
func (a *applier) rootLists() (map[Path]ListInfo, error) {
	roots := map[Path]ListInfo{bucketList: {}}
	it, err := a.writes.newIter([]byte{spaceList}, []byte{spaceList + 1})
	if err != nil {
		return nil, err
	}
	for ok := it.First(); ok; {
		p := Path(it.Key()[1:])
		if root, _, below := strings.Cut(string(p[1:]), "/"); below {
			ok = it.SeekGE(prefixEnd(key(spaceList, "/"+root+"/")))
			continue
		}
		var l ListInfo
		if err := decodeList(it.Value(), &l); err != nil {
			return nil, errors.Join(err, it.Close())
		}
		roots[p] = l
		ok = it.Next()
	}
	for p, l := range a.lists { // not written yet
		if p.Depth() == 1 {
			roots[p] = *l
		}
	}
	return roots, it.Close()
}
