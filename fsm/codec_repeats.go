package fsm

import (
	"bytes"
	"fmt"

	"google.golang.org/protobuf/encoding/protowire"
)

// The operations of a batch have much in common, and each is compared at its own path. In the log,
// an operation leaves out what it repeats.

const (
	// minShared is the least that a path leaves out, in bytes. So the log has each root list by name,
	// and a reader can skip an entry by a search for it.
	minShared = 12
	// maxSame is the most that is left out as the same, in bytes, so that a small entry cannot stand
	// for very many.
	maxSame = 512
)

// earlierOps is what the operations of a transaction so far let the next one leave out.
type earlierOps struct {
	user string
	path Path
	// Of the last operation that had them, for entries of a history and for all others. At first the
	// ACL is the OwnACL of the user.
	data [2][]byte
	acl  [2]ACL
}

// kind returns the place of o in data and acl.
func (o *Op) kind() int64 { return count(o.Type == OpAppendHistory) }

func (e *earlierOps) lastACL(o *Op) ACL {
	if e.acl[o.kind()] == nil {
		e.acl[o.kind()] = OwnACL(e.user)
	}
	return e.acl[o.kind()]
}

func (e *earlierOps) note(o *Op) {
	if o.Path != "" {
		e.path = o.Path
	}
	if len(o.Data) > 0 {
		e.data[o.kind()] = o.Data
	}
	if len(o.ACL) > 0 {
		e.acl[o.kind()] = o.ACL
	}
}

// append appends the path, the data and the permissions of o.
func (e *earlierOps) append(b []byte, o *Op) []byte {
	path := o.Path
	if n := sharedBytes(e.path, path); n >= minShared {
		b, path = appendUint(b, opFieldShared, uint64(n)), path[n:]
	}
	b = appendSome(b, opFieldPath, path)
	same := func(a, b []byte) bool { return len(a) > 0 && len(a) <= maxSame && bytes.Equal(a, b) }
	if same(o.Data, e.data[o.kind()]) {
		b = appendFlag(b, opFieldSameData, true)
	} else if o.Data != nil {
		b = appendBytes(b, opFieldData, o.Data)
	}
	if len(o.ACL) > 0 && same(o.ACL, e.lastACL(o)) {
		b = appendFlag(b, opFieldSameACL, true)
	} else {
		b = appendSome(b, opFieldACL, o.ACL)
	}
	e.note(o)
	return b
}

// decode reads a field that stands for something earlier.
func (e *earlierOps) decode(o *Op, num protowire.Number, n uint64) error {
	switch {
	case num == opFieldSameData:
		o.Data = e.data[o.kind()]
	case num == opFieldSameACL:
		o.ACL = e.lastACL(o)
	case n > uint64(len(e.path)):
		return fmt.Errorf("%w: a path with %d bytes of the last one", ErrCorrupt, n)
	default:
		o.Path = e.path[:n]
	}
	return nil
}

// splitCompares returns, for each operation, the compare of its path that it carries, or nil. rest has
// the other compares.
func (t *Txn) splitCompares() (rest, expects []*Compare) {
	first := make(map[Path]int, len(t.Ops))
	for i := len(t.Ops) - 1; i >= 0; i-- {
		first[t.Ops[i].Path] = i
	}
	rest, expects = make([]*Compare, 0, 8), make([]*Compare, len(t.Ops))
	for n := range t.Compares {
		c := &t.Compares[n]
		if i, ok := first[Path(c.Key)]; ok && c.Kind == CompareObject && expects[i] == nil {
			expects[i] = c
		} else {
			rest = append(rest, c)
		}
	}
	return rest, expects
}
