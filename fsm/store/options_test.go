package store

import (
	"testing"
	"testing/synctest"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
)

// Bodies were rewritten along with the random ids in the same table.
func TestLargeSpacesShareNoTable(t *testing.T) {
	h := mustOpen(t, Options{FS: vfs.NewMem(), Dir: "store"}).Acquire()
	defer h.Release()
	b := h.db.NewBatch()
	for space := range byte(2 * ownTables) {
		check(t, b.Set([]byte{space, 'k'}, make([]byte, flushedTableBytes/ownTables), nil))
	}
	check(t, b.Commit(pebble.NoSync))
	check(t, h.db.Flush())
	tables, err := tablesOf(h.db)
	check(t, err)
	for i := range tables {
		first, last := tables[i].Smallest.UserKey[0], tables[i].Largest.UserKey[0]
		if (first == last) != (first < ownTables) {
			t.Errorf("a table has the spaces %d to %d", first, last)
		}
	}
}

// A node that is short of space flushes every few seconds.
func TestSmallFlushesLeaveFewTables(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		db := mustOpen(t, Options{FS: vfs.NewMem(), Dir: "store"}).live.db
		for i := range byte(100) {
			for _, key := range [][]byte{{0, 'k'}, {1, i}, {4, i}, {10, 'k'}} {
				check(t, db.Set(key, nil, pebble.NoSync))
			}
			check(t, db.Flush())
			synctest.Wait()
		}
		if n := db.Metrics().Total().TablesCount; n > l0CompactionThreshold {
			t.Errorf("%d tables", n)
		}
	})
}
