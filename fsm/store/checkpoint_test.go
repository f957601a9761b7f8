package store

import (
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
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

// streamWith returns a snapshot of a store, and calls before for each read of the check of a table.
func streamWith(t *testing.T, onEvent func(Event), before func() error) io.Reader {
	o := testOptions(errorfs.Wrap(vfs.NewMem(), errorfs.InjectorFunc(func(op errorfs.Op) error {
		if op.Kind == errorfs.OpFileReadAt && strings.Contains(op.Path, ckptPrefix) {
			return before()
		}
		return nil
	})), testDir)
	o.OnEvent = onEvent
	s := mustOpen(t, o)
	apply(t, s, 1, 100, "a")
	snapshot(t, s, 100, 1)
	_, stream, err := s.Snapshots().Open("any")
	check(t, err)
	t.Cleanup(func() { check(t, stream.Close()) })
	return stream
}

// A follower gives up after a few seconds of silence, and a slow disk needs longer for a large table.
func TestAStreamDoesNotWaitForTheCheckOfATable(t *testing.T) {
	ctx, sent := context.WithTimeout(t.Context(), 10*time.Second)
	defer sent()
	stream := streamWith(t, nil, func() error { <-ctx.Done(); return nil })
	_, err := io.CopyN(io.Discard, stream, headerBytes+500) // tables come first
	check(t, errors.Join(err, ctx.Err()))
	sent()
	_, err = io.Copy(io.Discard, stream)
	check(t, err)
}

// That is how a bad sector shows, or a wrong checksum of the file system.
func TestATableThatTheDiskCannotReadCountsAsDamaged(t *testing.T) {
	var reported atomic.Bool
	stream := streamWith(t, func(e Event) { reported.CompareAndSwap(false, e.Kind == EventCorruption) }, func() error { return syscall.EIO })
	for range 2 { // a reader that tries again must not get the rest
		if _, err := io.Copy(io.Discard, stream); !errors.Is(err, syscall.EIO) || !reported.Load() {
			t.Errorf("%v, reported: %v", err, reported.Load())
		}
	}
}
