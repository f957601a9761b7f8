package store

import (
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"runtime/debug"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
)

// badRead spoils one access to a table: the n-th of those that have a function on their stack.
type badRead struct {
	vfs.FS
	function string
	fault    string // "open" and "read" fail, and "flip" changes a bit
	n        *atomic.Int64
}

func (fs badRead) hits(fault string) bool {
	return fs.fault == fault && bytes.Contains(debug.Stack(), []byte(fs.function)) && fs.n.Add(-1) == 0
}

func (fs badRead) Open(name string, options ...vfs.OpenOption) (vfs.File, error) {
	if fs.hits("open") {
		return nil, syscall.EMFILE
	}
	file, err := fs.FS.Open(name, options...)
	if err != nil {
		return nil, err
	}
	return badFile{file, fs}, nil
}

type badFile struct {
	vfs.File
	fs badRead
}

func (f badFile) ReadAt(p []byte, start int64) (int, error) {
	if f.fs.hits("read") {
		return 0, syscall.EIO
	}
	n, err := f.File.ReadAt(p, start)
	if f.fs.hits("flip") {
		p[0] ^= 1
	}
	return n, err
}

const jobOfChild = "QUINTO_TEST_BAD_READ"

func TestABadReadDuringAScrubLosesNoRow(t *testing.T) {
	if job := os.Getenv(jobOfChild); job != "" {
		scrubWithBadRead(t, job)
		return
	}
	spoilEachAccess(t, "open")
	for _, fault := range []string{"read", "flip"} {
		// Pebble's goroutines decide which reads a compaction does, so a round can miss the harmful one.
		for round := 1; !spoilEachAccess(t, fault) && !t.Failed(); round++ {
			if round == 50 {
				t.Fatalf("%s: no child has ended, so the read that unreadable.go guards was not tried", fault)
			}
		}
	}
}

// spoilEachAccess spoils each access of a scrub's compactions in turn, in a child process, and checks
// the rows. It reports whether the store has ended a child.
func spoilEachAccess(t *testing.T, fault string) (ended bool) {
	for n, out := 1, ""; !strings.Contains(out, "no fault is left"); n++ {
		if n > 100 {
			t.Fatalf("%s: too many accesses: %.500s", fault, out)
		}
		o := testOptions(nil, t.TempDir())
		s := mustOpen(t, o)
		apply(t, s, 1, 30, "a")
		snapshot(t, s, 30, 1)
		mustClose(t, s)
		child := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^"+t.Name()+"$")
		child.Env = append(os.Environ(), fmt.Sprintf("%s=%s %d %q", jobOfChild, fault, n, o.Dir))
		text, err := child.CombinedOutput()
		if out = string(text); strings.Contains(out, "exit: ") {
			ended = true
		} else if err != nil {
			t.Fatalf("%s %d: %v: %.500s", fault, n, err, out)
		}
		if s, err = Open(o); err != nil {
			t.Fatalf("%s %d: %v", fault, n, err)
		}
		if got := entries(t, s); got != want(1, 30, "a") {
			t.Errorf("%s %d: left are %q", fault, n, got)
		}
		mustClose(t, s)
	}
	return ended
}

func scrubWithBadRead(t *testing.T, job string) {
	fs, n, dir := badRead{FS: vfs.Default, function: "compactAndWrite", n: new(atomic.Int64)}, int64(0), ""
	_, err := fmt.Sscanf(job, "%s %d %q", &fs.fault, &n, &dir)
	check(t, err)
	o := testOptions(fs, dir)
	o.CacheBytes = 1 // or Pebble's statistics may read a block first, and the compaction would not
	o.Exit = func(why error) { fmt.Println("exit:", why); os.Exit(1) }
	s := mustOpen(t, o)
	fs.n.Store(n)
	if err := s.Scrub(t.Context(), 1, func() error { return nil }); fs.n.Load() > 0 {
		fmt.Println("no fault is left")
		check(t, err)
	}
}

func TestABadReadInACompactionEmptiesNoValueOfAReader(t *testing.T) {
	for n := range int64(3) {
		fs := badRead{vfs.NewMem(), "sstable/valblk", "read", new(atomic.Int64)}
		h := mustOpen(t, testOptions(fs, testDir)).Acquire()
		key, end := []byte("a"), []byte("b")
		check(t, h.db.Set(key, []byte("first"), pebble.NoSync))
		check(t, h.db.Compact(t.Context(), key, end, false))
		check(t, h.db.Set(key, []byte("second"), pebble.NoSync))
		reader := h.db.NewSnapshot()
		check(t, h.db.Set(key, []byte("third"), pebble.NoSync))
		fs.n.Store(n + 1)
		_ = h.db.Compact(t.Context(), key, end, false) // it may fail
		fs.n.Store(0)
		value, closer, err := reader.Get(key)
		check(t, err)
		if string(value) != "second" {
			t.Errorf("read %d: %q", n+1, value)
		}
		check(t, closer.Close())
		check(t, reader.Close())
		h.Release()
	}
}
