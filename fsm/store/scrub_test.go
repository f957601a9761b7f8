package store

import (
	"bytes"
	"context"
	"errors"
	"io"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
)

// filesWith returns the files of the database that contain a word.
func filesWith(t *testing.T, s *Store, word string) (found []string) {
	t.Helper()
	dir := s.path(dbName(s.live.n))
	all, err := s.fs.List(dir)
	check(t, err)
	for _, name := range all {
		if f, err := s.fs.Open(s.fs.PathJoin(dir, name)); err == nil { // otherwise it was just deleted
			data, err := io.ReadAll(f)
			if check(t, errors.Join(err, f.Close())); bytes.Contains(data, []byte(word)) {
				found = append(found, name)
			}
		}
	}
	return found
}

// The hard case: a reader has kept a replaced value alive until it was in the lowest level, where no
// compaction comes by. And a deleted key is in the manifest, as the bound of a table.
func TestScrubLeavesNothingThatWasDeleted(t *testing.T) {
	const value, key = "qZ7vXw2KpL9mTb4R", "zJ3nHc8YdF6sGu5E" // these cannot be compressed
	s := mustOpen(t, testOptions(vfs.NewMem(), "s"))
	defer mustClose(t, s)
	db, nothing := s.live.db, func() error { return nil }
	check(t, errors.Join(db.Set([]byte("a"), []byte(value), pebble.NoSync), db.Set([]byte(key), nil, pebble.NoSync)))
	apply(t, s, 1, 500, "x")
	check(t, db.Flush())
	reader := db.NewSnapshot()
	check(t, errors.Join(db.Set([]byte("a"), []byte("new"), pebble.NoSync), db.Delete([]byte(key), pebble.NoSync)))
	check(t, db.Compact(t.Context(), nil, []byte{0xff}, false))

	brief, cancel := context.WithTimeout(t.Context(), 3*scrubPoll)
	defer cancel()
	if err := s.Scrub(brief, 7, nothing); !errors.Is(err, context.DeadlineExceeded) {
		t.Fatalf("a scrub does not wait for a reader: %v", err)
	}
	check(t, reader.Close())
	if mark, _ := s.Scrubbed(); mark != 0 || filesWith(t, s, value) == nil || len(filesWith(t, s, key)) < 2 {
		t.Fatalf("before: mark %d, value in %v, key in %v", mark, filesWith(t, s, value), filesWith(t, s, key))
	}

	check(t, s.Scrub(t.Context(), 7, nothing))
	for end := time.Now().Add(10 * time.Second); filesWith(t, s, value) != nil || filesWith(t, s, key) != nil; time.Sleep(10 * time.Millisecond) {
		if time.Now().After(end) { // Pebble deletes files in the background
			t.Fatalf("the value is in %v, the key in %v", filesWith(t, s, value), filesWith(t, s, key))
		}
	}
	if mark, err := s.Scrubbed(); mark != 7 || err != nil || entries(t, s) != want(1, 500, "x") {
		t.Fatalf("mark %d, %v, or rows have changed", mark, err)
	}
}

// A reader has kept an old value in a table of the last level, in which no other key has room.
func TestScrubRewritesATableWithOneKey(t *testing.T) {
	s := mustOpen(t, Options{Dir: t.TempDir()})
	db := s.live.db
	check(t, db.Set([]byte("\x03list"), []byte("erased"), pebble.NoSync))
	reader := db.NewSnapshot()
	check(t, db.Set([]byte("\x03list"), []byte("new"), pebble.NoSync))
	fill(t, db, "\x01", 20_000, 4<<10) // enough for a level between L0 and the last
	check(t, db.Compact(t.Context(), nil, []byte{0xff}, false))
	check(t, reader.Close())
	before, err := tablesOf(db)
	if err != nil || string(before[len(before)-1].Smallest.UserKey) != "\x03list" {
		t.Fatal("the key has no table of its own:", err)
	}
	check(t, s.Scrub(t.Context(), 1, func() error { return nil }))
	after, err := tablesOf(db)
	check(t, err)
	for i := range after {
		for k := range before {
			if after[i].BackingSSTNum == before[k].BackingSSTNum {
				t.Errorf("the table from %q was not rewritten", after[i].Smallest.UserKey)
			}
		}
	}
}

// An erased key was left as the bound of a span, in a table without rows.
func TestPiecesOfSpansAreDropped(t *testing.T) {
	s := mustOpen(t, Options{FS: vfs.NewMem(), Dir: "store"})
	db := s.live.db
	check(t, db.RangeKeyDelete([]byte("erased"), []byte(afterAll), pebble.NoSync))
	check(t, db.Compact(t.Context(), []byte("e"), []byte("f"), false))
	if db.Metrics().Total().TablesCount == 0 {
		t.Fatal("the span was not moved down")
	}
	check(t, s.dropSpans(t.Context(), s.live))
	tables, err := tablesOf(db)
	check(t, err)
	for i := range tables {
		if string(tables[i].Largest.UserKey) == afterAll {
			t.Errorf("left: %s", tables[i].Smallest)
		}
	}
}
