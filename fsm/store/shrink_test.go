package store

import (
	"crypto/rand"
	"errors"
	"fmt"
	"syscall"
	"testing"
	"testing/synctest"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
)

// Deleted keys that share their files with others take no space after Shrink. A database that may
// not fit into the room is left alone.
func TestShrinkFreesDeletedKeys(t *testing.T) {
	o := testOptions(vfs.NewMem(), "store")
	o.MemTableBytes = 0
	s := mustOpen(t, o)
	defer mustClose(t, s)
	h := s.Acquire()
	defer h.Release()
	noise := make([]byte, 64<<10)
	for i := range 128 {
		rand.Read(noise)
		check(t, h.db.Set([]byte{'d', byte(i)}, noise, pebble.NoSync))
	}
	apply(t, s, 1, 10, "kept")
	check(t, s.Flush())
	check(t, s.Shrink(t.Context(), 2*spareBytes+2<<20))
	if n := s.Stats().Compactions; n != 0 {
		t.Errorf("%d compactions without room for them", n)
	}
	check(t, h.db.DeleteRange([]byte("d"), []byte("e"), pebble.NoSync))
	check(t, s.Shrink(t.Context(), 2*spareBytes+2<<20))
	if size := h.db.Metrics().Total().TablesSize; size > 64<<10 || entries(t, s) != want(1, 10, "kept") {
		t.Errorf("%d bytes are left, with %s", size, entries(t, s))
	}
}

// nearlyFull is a disk that has only the spare bytes left.
type nearlyFull struct{ vfs.FS }

func (nearlyFull) GetDiskUsage(string) (vfs.DiskUsage, error) {
	return vfs.DiskUsage{AvailBytes: spareBytes}, nil
}

// The last bytes of a disk are for flushes and the log. A compaction fails instead of taking them.
func TestCompactionLeavesSpareBytes(t *testing.T) {
	s := mustOpen(t, testOptions(nearlyFull{vfs.NewMem()}, "store"))
	defer mustClose(t, s)
	h := s.Acquire()
	defer h.Release()
	for i := range uint64(2) {
		apply(t, s, 10*i+1, 10*i+10, "kept")
		check(t, s.Flush())
	}
	if err := h.db.Compact(t.Context(), nil, []byte{0xff}, false); !errors.Is(err, syscall.ENOSPC) || entries(t, s) != want(1, 20, "kept") {
		t.Errorf("%v, with %s", err, entries(t, s))
	}
}

// fill flushes so many rows of 4 KiB, of which only the first noise bytes do not compress.
func fill(t *testing.T, db *pebble.DB, prefix string, rows, noise int) {
	t.Helper()
	value := make([]byte, 4<<10)
	for i := range rows {
		rand.Read(value[:noise])
		check(t, db.Set(fmt.Appendf(nil, "%s%06d", prefix, i), value, pebble.NoSync))
	}
	check(t, db.Flush())
}

// Appended bodies overlap nothing. The small flushes of a full disk have to take them out of L0.
func TestDeadTablesLeaveL0(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		db := mustOpen(t, Options{FS: vfs.NewMem(), Dir: "store"}).live.db
		fill(t, db, "\x01a", 2000, 4<<10)
		before := db.Metrics().Total().TablesSize
		fill(t, db, "\x01m", 2000, 4<<10)
		check(t, db.DeleteRange([]byte("\x01m"), []byte("\x01n"), pebble.NoSync))
		for range l0CompactionThreshold {
			check(t, db.Set([]byte("\x00k"), nil, pebble.NoSync))
			fill(t, db, "\x0a", 1, 0)
			synctest.Wait()
		}
		if left := db.Metrics().Total().TablesSize - before; left > 64<<10 {
			t.Errorf("%d deleted bytes are left", left)
		}
	})
}

func TestShrinkFreesCompressedRowsOnce(t *testing.T) {
	s := mustOpen(t, Options{FS: vfs.NewMem(), Dir: "store"})
	db := s.live.db
	fill(t, db, "\x01", 2000, 1<<10)
	before := db.Metrics().Total().TablesSize
	check(t, db.DeleteRange([]byte("\x01"), []byte("\x01001000"), pebble.NoSync))
	check(t, s.Shrink(t.Context(), 64<<20))
	if after := db.Metrics().Total().TablesSize; after > before*2/3 {
		t.Errorf("half was deleted: %d bytes, then %d", before, after)
	}
	fill(t, db, "\x01", 1, 0)
	done := s.Stats().Compactions
	if check(t, s.Shrink(t.Context(), 64<<20)); s.Stats().Compactions != done {
		t.Error("compacted for nothing")
	}
}
