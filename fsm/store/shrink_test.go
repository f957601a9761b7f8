package store

import (
	"crypto/rand"
	"errors"
	"syscall"
	"testing"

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
