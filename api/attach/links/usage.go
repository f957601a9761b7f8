package links

import (
	"fmt"

	"quinto/fsm"
	"quinto/fsm/canon"
)

// Account is what has a quota: a user or a bucket. Its list is a ledger. Each transaction adds a row
// of its own with the bytes that it adds or frees, so no two conflict. Sweep folds old rows into one.
type Account string

const (
	usage  = Root + "/usage"
	fences = Root + "/fences/entries"
	// totalID is the row that older ones were folded into. It is the oldest of its list.
	totalID = "total"
)

// User returns the account of a user; "": that of all anonymous users.
func User(id string) Account { return Account("user " + id) }

// Bucket returns the account of the bucket of a record.
func Bucket(record fsm.Path) Account { return Account("bucket " + record.Parent().Parent().ID()) }

func (a Account) list() fsm.Path { return usage.Child(digest(string(a))) }

// Used returns the bytes of all files of the account. They do not become part of a decision.
func (a Account) Used(r fsm.Reader) (bytes int64, err error) {
	// Backwards and no further than the total, because the store is slow to skip deleted rows.
	err = r.Scan(a.list(), fsm.ScanOptions{Reverse: true, Borrow: true}, func(o *fsm.Object) bool {
		bytes += amount(o)
		return o.Path.ID() != totalID
	})
	return bytes, err
}

// sideBySide is how many uploads of one size have to fit into what is left of a quota, for them to
// be committed without regard to each other.
const sideBySide = 128

// Guard keeps uploads that are decided at the same time from passing a quota together. left is the
// quota less Used on v, which has to record what is read.
//
// Each upload compares the fence of the account. One that takes a small part of what is left does no
// more. Any other moves the fence and compares the ledger, so it conflicts with all others.
func (c *Change) Guard(v *fsm.View, a Account, left int64) error {
	if c.Adds(a) <= 0 {
		return nil
	}
	fence := fences.Child(a.list().ID())
	if _, err := v.Get(fence); err != nil || c.Adds(a) <= left/sideBySide {
		return err
	}
	c.puts = append(c.puts, fsm.Op{Type: fsm.OpPutSystemRow, Path: fence, Data: []byte("{}")})
	return v.RequireList(a.list())
}

func putAmount(p fsm.Path, bytes int64) fsm.Op {
	return fsm.Op{Type: fsm.OpPutSystemRow, Path: p, Data: fmt.Appendf(nil, `{"bytes":%d}`, bytes)}
}

func amount(o *fsm.Object) int64 {
	v, _ := canon.Value(o.Data).Get("bytes")
	n, _ := v.Int()
	return n
}
