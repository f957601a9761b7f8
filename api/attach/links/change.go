package links

import (
	"crypto/rand"
	"maps"
	"slices"
	"strconv"

	"quinto/fsm"
	"quinto/fsm/canon"
)

// Change collects what one transaction does to the rows. The zero value does nothing. The
// transaction has to compare the rows that were read for it (fsm.View.Record).
type Change struct {
	drops map[fsm.Path][]string // ids by list
	puts  []fsm.Op
	bytes map[Account]int64
}

// minKeptBytes is the least that a Kept file counts for: a block of the disk. No record stands for
// it, so nothing else would bound the number of tiny ones.
const minKeptBytes = 4 << 10

// Link makes a file that of its record. What At and Of return for its location and its record has
// to be unlinked.
func (c *Change) Link(row *Row) {
	c.putRow(locationPath(row.Location), row)
	c.putRow(recordPath(row.Record), row)
	if row.Small {
		c.puts = append(c.puts, fsm.Op{Type: fsm.OpPutSystemRow, Path: smallFiles.Child(row.File), Data: []byte(row.Content)})
	}
	c.count(row, row.Size)
}

// Keep adds a file that is Kept. Its location has to be free.
func (c *Change) Keep(row *Row) {
	c.putRow(locationPath(row.Location), row)
	c.count(row, max(row.Size, minKeptBytes))
}

// Unlink takes a file that Of returned from its record. With keep it stays at its location.
func (c *Change) Unlink(row *Row, keep bool) {
	c.drop(recordPath(row.Record))
	if c.count(row, max(0, minKeptBytes-row.Size)); !keep {
		c.Forget(row)
	}
}

// Relink makes a file that is Kept that of its record again, which must have none.
func (c *Change) Relink(row *Row) {
	c.putRow(locationPath(row.Location), row) // so that it belongs to the present collection
	c.putRow(recordPath(row.Record), row)
	c.count(row, -max(0, minKeptBytes-row.Size))
}

// Forget removes a file that is Kept.
func (c *Change) Forget(row *Row) {
	if c.drop(locationPath(row.Location)); row.Small {
		c.drop(smallFiles.Child(row.File))
	}
	c.count(row, -max(row.Size, minKeptBytes))
}

func (c *Change) putRow(p fsm.Path, row *Row) {
	c.puts = append(c.puts, fsm.Op{Type: fsm.OpPutSystemRow, Path: p, Data: row.encode()})
}

func (c *Change) drop(p fsm.Path) {
	if c.drops == nil {
		c.drops = map[fsm.Path][]string{}
	}
	c.drops[p.List()] = append(c.drops[p.List()], p.ID())
}

func (c *Change) count(row *Row, bytes int64) {
	if c.bytes == nil {
		c.bytes = map[Account]int64{}
	}
	c.bytes[User(row.User)] += bytes
	c.bytes[Bucket(row.Record)] += bytes
}

// Adds returns the bytes that the change adds to an account. They may be negative.
func (c *Change) Adds(a Account) int64 { return c.bytes[a] }

// Ops returns the operations: two or three for each Link, and one for each list and account that is
// concerned. They have to come after those that create the records.
func (c *Change) Ops() (ops []fsm.Op) {
	if c.drops == nil && c.puts == nil { // every request asks
		return nil
	}
	for _, list := range slices.Sorted(maps.Keys(c.drops)) {
		ops = append(ops, fsm.Op{Type: fsm.OpDropSystemRows, Path: list, Members: c.drops[list]})
	}
	ops = append(ops, c.puts...)
	for _, a := range slices.Sorted(maps.Keys(c.bytes)) {
		if c.bytes[a] != 0 {
			ops = append(ops, putAmount(a.list().Child(rand.Text()), c.bytes[a]))
		}
	}
	return ops
}

func (row *Row) encode() []byte {
	var b canon.ObjectBuilder
	text := func(name, value string) { b.Add(name, canon.AppendString(nil, value)) }
	text("location", row.Location)
	text("file", row.File)
	b.Add("size", strconv.AppendInt(nil, row.Size, 10))
	text("type", row.Type)
	text("filename", row.Filename)
	text("record", string(row.Record))
	text("user", row.User)
	if row.Small {
		b.Add("small", canon.Value("true"))
	}
	return b.Value()
}
