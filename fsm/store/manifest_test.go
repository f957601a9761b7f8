package store

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/cockroachdb/pebble/v2"
)

// A node once started with a manifest that was cut after its first record. It saw none of its rows,
// wrote others with the same sequence numbers, and ended up with another state than its peers.
func TestCutManifestHidesNoRows(t *testing.T) {
	saved := t.TempDir()
	for _, key := range []string{"a", "b"} { // the second start begins a manifest that lists a table
		s, err := Open(Options{Dir: saved})
		if err != nil {
			t.Fatal(err)
		}
		if s.live.db.Set([]byte(key), nil, pebble.NoSync) != nil || s.Flush() != nil || s.Close() != nil {
			t.Fatal("no table was written")
		}
	}
	names, err := filepath.Glob(filepath.Join(saved, "*", "MANIFEST-*"))
	if err != nil || len(names) == 0 {
		t.Fatal("no manifest:", err)
	}
	name := names[len(names)-1]
	whole, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	for size := len(whole); size > 0; size -= 8 {
		dir := t.TempDir()
		if os.CopyFS(dir, os.DirFS(saved)) != nil || os.Truncate(dir+name[len(saved):], int64(size)) != nil {
			t.Fatal("no copy was made")
		}
		s, err := Open(Options{Dir: dir})
		if err != nil {
			if size == len(whole) {
				t.Fatal(err)
			}
			continue
		}
		if _, closer, err := s.live.db.Get([]byte("a")); err == nil {
			_ = closer.Close()
		} else if s.live.db.Metrics().Total().TablesCount > 0 {
			t.Errorf("%d of %d bytes: the store opens, and hides the rows of its table: %v", size, len(whole), err)
		}
		if err := s.Close(); err != nil {
			t.Fatal(err)
		}
	}
}

// Pebble takes a wrong checksum for the end of the manifest, and deletes the tables that follow it.
func TestAStartThatRefusesAManifestDeletesNoTable(t *testing.T) {
	for n := uint64(1); n <= 3; n++ {
		o := testOptions(nil, t.TempDir())
		s := mustOpen(t, o)
		for i := range n {
			apply(t, s, 10*i+1, 10*i+10, "a")
			snapshot(t, s, 10*i+10, 1)
		}
		mustClose(t, s)
		names, err := filepath.Glob(filepath.Join(o.Dir, "*", "MANIFEST-*"))
		check(t, err)
		name := names[len(names)-1]
		flip := func() {
			data, err := os.ReadFile(name)
			check(t, err)
			data[len(data)-1] ^= 1
			check(t, os.WriteFile(name, data, 0o600))
		}
		flip()
		if s, err := Open(o); err == nil {
			mustClose(t, s) // the last record was that of a compaction, and the older tables were still there
			continue
		}
		flip()
		if got := entries(t, mustOpen(t, o)); got != want(1, 10*n, "a") {
			t.Errorf("%d tables: left are %q", n, got)
		}
	}
}
