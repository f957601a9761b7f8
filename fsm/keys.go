package fsm

import (
	"bytes"
	"encoding/binary"
)

// The key spaces of the state. A key is the byte of its space, then names without NULs, each
// ended by a NUL, then numbers of fixed width. Space 0x00 belongs to fsm/store, for what a node
// does not replicate. The numbers are permanent.
const (
	spaceObject    byte = 0x01 // list NUL number time id → object: one sequential read serves lists, pages and _since
	spaceIndex     byte = 0x02 // list NUL number id → indexRow; also the objects of lists ByID
	spaceList      byte = 0x03 // list → ListInfo, with the number of the list
	spaceJournal   byte = 0x04 // revision → the events of a transaction, and its answer
	spaceVersion   byte = 0x05 // revision → an object that has left its list
	spaceRequest   byte = 0x06 // id of a request, if it names no revision → revision of its row in the journal
	spaceTree      byte = 0x07 // root NUL revision → how far the rows of a deleted tree are swept
	spaceNotifier  byte = 0x08 // name → notifier
	spaceSetting   byte = 0x09 // name → value
	spaceMeta      byte = 0x0a // one key: revision, cluster id, floors, counts, state hash
	spaceMember    byte = 0x0b // member NUL revision path → nothing
	spaceMembers   byte = 0x0c // path → members, and the revisions at which they joined
	spaceMemberAt  byte = 0x0d // member → revision at which it last left a group
	spaceHold      byte = 0x0e // path NUL revision → hold: the entries of a history that need a version
	spaceGrant     byte = 0x0f // list NUL principal NUL revision id → the principal's permissions on the object
	spaceGrantList byte = 0x10 // principal NUL list → nothing: objects in the list may name the principal
	spaceUsage     byte = 0x11 // collection, bucket or user → what it contains, and the creator of a bucket
	spaceErasure   byte = 0x12 // user or path → revision before which its past is erased, until that is purged
	spaceEnd       byte = 0x13
)

func key(space byte, name string) []byte {
	return append(append(make([]byte, 0, len(name)+1), space), name...)
}

// keyRevision returns a key that is only a revision.
func keyRevision(space byte, r Revision) []byte {
	return binary.BigEndian.AppendUint64(append(make([]byte, 0, 9), space), uint64(r))
}

func listPrefix(space byte, list Path) []byte {
	b := append(make([]byte, 0, len(list)+64), space)
	return append(append(b, list...), 0)
}

// keyAt returns a key of a path and a revision. With the number of a list, it is how the keys of the
// list's objects and ids begin. The number is the revision that created the list, so a new list
// does not meet the rows that an earlier one of its name has left.
func keyAt(space byte, p Path, r Revision) []byte {
	return binary.BigEndian.AppendUint64(listPrefix(space, p), uint64(r))
}

// splitKeyAt splits a key that begins as keyAt makes it.
func splitKeyAt(k []byte) (p []byte, r Revision, rest []byte, err error) {
	p, rest, _ = bytes.Cut(k[1:], []byte{0})
	if len(rest) < 8 {
		return nil, 0, nil, formatError("key", k)
	}
	return p, Revision(binary.BigEndian.Uint64(rest)), rest[8:], nil
}

// lastRevision returns the revision that ends a key.
func lastRevision(k []byte) Revision { return Revision(binary.BigEndian.Uint64(k[len(k)-8:])) }

// appendTime appends t so that bytes sort like numbers: it flips the sign bit.
func appendTime(b []byte, t Timestamp) []byte {
	return binary.BigEndian.AppendUint64(b, uint64(t)^(1<<63))
}

func objectKey(list Path, number Revision, t Timestamp, id string) []byte {
	return append(appendTime(keyAt(spaceOf(list), list, number), t), id...)
}

func indexKey(p Path, number Revision) []byte {
	return append(keyAt(spaceIndex, p.List(), number), p.ID()...)
}

func metaKey() []byte { return []byte{spaceMeta} }

// splitObjectKey returns the time and the id in an objectKey of a list. ok is false if k is not one.
func splitObjectKey(k []byte, list Path) (t Timestamp, id []byte, ok bool) {
	prefix := 1 + len(list) + 1 + 8
	if len(k) < prefix+8 {
		return 0, nil, false
	}
	return Timestamp(binary.BigEndian.Uint64(k[prefix:]) ^ (1 << 63)), k[prefix+8:], true
}

// treeSpan returns the range of keys in space that are under root: their names begin with root
// and a slash.
func treeSpan(space byte, root Path) (start, end []byte) {
	start = key(space, string(root)+"/")
	return start, prefixEnd(start)
}

// prefixEnd returns the smallest key above all keys that begin with prefix.
func prefixEnd(prefix []byte) []byte {
	end := bytes.Clone(prefix)
	for i := len(end) - 1; i >= 0; i-- {
		if end[i]++; end[i] != 0 {
			return end[:i+1]
		}
	}
	return nil
}
