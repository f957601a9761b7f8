package store

import (
	"testing"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
)

// Bodies were rewritten along with the random ids in the same table.
func TestLargeSpacesShareNoTable(t *testing.T) {
	h := mustOpen(t, testOptions(vfs.NewMem(), "store")).Acquire()
	defer h.Release()
	for space := range byte(2 * ownTables) {
		check(t, h.db.Set([]byte{space, 'k'}, nil, pebble.NoSync))
	}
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
