package store

import (
	"io"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"
)

// The checksum of a stream covers what was read, so it cannot show damage that was on the disk before.
func TestADamagedTableGetsIntoNoBackupAndNoSnapshot(t *testing.T) {
	var reported atomic.Bool
	o := testOptions(nil, t.TempDir())
	o.CacheBytes, o.OnEvent = 1, func(e Event) { reported.CompareAndSwap(false, e.Kind == EventCorruption) }
	s := mustOpen(t, o)
	apply(t, s, 1, 20000, "a")
	h := s.Acquire()
	defer h.Release()
	check(t, h.db.Compact(t.Context(), []byte{0}, []byte(afterAll), false))
	snapshot(t, s, 20000, 1)
	tables, err := tablesOf(h.db)
	check(t, err)
	name := filepath.Join(o.Dir, dbName(1), tables[len(tables)-1].FileNum.String()+".sst")
	data, err := os.ReadFile(name)
	check(t, err)
	data[len(data)/2] ^= 1
	file, err := os.OpenFile(name, os.O_WRONLY, 0)
	check(t, err)
	_, err = file.Write(data)
	check(t, err)
	check(t, file.Close())

	_, backup, err := s.OpenBackup()
	check(t, err)
	meta, _ := s.SnapshotMeta()
	_, replica, err := s.Snapshots().Open(meta.ID)
	check(t, err)
	for name, stream := range map[string]io.ReadCloser{"backup": backup, "snapshot": replica} {
		if _, err := io.Copy(io.Discard, stream); err == nil || !reported.Swap(false) {
			t.Errorf("%s: %v, and no event", name, err)
		}
		check(t, stream.Close())
	}
}
