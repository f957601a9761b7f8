package store

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"runtime/debug"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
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
		return nil, syscall.EIO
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
	for _, fault := range []string{"open", "read", "flip"} {
		// Tables are often open already, so that no such fault is met.
		if ended := spoilEachAccess(t, fault); !ended && fault != "open" {
			t.Errorf("%s: no child has ended", fault)
		}
	}
}

// fatalCounter lets the process go on.
type fatalCounter struct {
	quietLogger
	calls atomic.Int64
}

func (l *fatalCounter) Fatalf(string, ...any) { l.calls.Add(1) }

// A compaction that needs a table while a reader opens it gets that reader's error.
func TestABadReadOfAnybodyIsFatalOnlyWhileTheTableIsCompacted(t *testing.T) {
	var db *pebble.DB
	var compacting atomic.Bool
	log, key := new(fatalCounter), []byte("a")
	fs := badRead{vfs.NewMem(), "pebble/v2.(*DB).Get", "read", new(atomic.Int64)}
	failRead := func(when string, want int64) {
		fs.n.Store(1)
		if _, _, err := db.Get(key); !errors.Is(err, syscall.EIO) || log.calls.Swap(0) != want {
			t.Errorf("%s: %v, and not %d fatal errors", when, err, want)
		}
	}
	s := mustOpen(t, Options{FS: vfs.NewMem(), Dir: testDir, CacheBytes: 1})
	o := s.pebbleOptions(false)
	o.Logger, o.FS = log, errorfs.Wrap(fs, errorfs.InjectorFunc(func(op errorfs.Op) error {
		if op.Kind == errorfs.OpCreate && strings.HasSuffix(op.Path, ".sst") && compacting.Swap(false) {
			failRead("during the compaction", 1)
		}
		return nil
	}))
	guardReads(o)
	db, err := pebble.Open(testDir, o)
	check(t, err)
	defer func() { check(t, db.Close()) }()
	check(t, errors.Join(db.Set(key, nil, pebble.NoSync), db.Compact(t.Context(), key, []byte("b"), false)))
	failRead("after the table was moved", 0)
	check(t, errors.Join(db.Set(key, nil, pebble.NoSync), db.Flush()))
	failRead("before the compaction", 0)
	compacting.Store(true)
	check(t, db.Compact(t.Context(), key, []byte("b"), false))
	if compacting.Load() {
		t.Error("the compaction has written no table")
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

// noFiles has no descriptor for a table: never for reading ahead, and otherwise as often as left says.
type noFiles struct {
	vfs.FS
	left *atomic.Int64
}

func (fs noFiles) Open(name string, options ...vfs.OpenOption) (vfs.File, error) {
	if slices.Contains(options, vfs.SequentialReadsOption) && strings.HasSuffix(name, ".sst") ||
		bytes.Contains(debug.Stack(), []byte("compactAndWrite")) && fs.left.Add(-1) >= 0 {
		return nil, &os.PathError{Op: "open", Path: name, Err: syscall.EMFILE}
	}
	return fs.FS.Open(name, options...)
}

func TestACompactionOutlastsAShortLackOfDescriptors(t *testing.T) {
	fs, log := noFiles{vfs.NewMem(), new(atomic.Int64)}, new(fatalCounter)
	o := mustOpen(t, testOptions(vfs.NewMem(), testDir)).pebbleOptions(false)
	o.Logger, o.FS, o.DisableTableStats = log, fs, true // statistics would open the tables first
	guardReads(o)
	db, err := pebble.Open(testDir, o)
	check(t, err)
	defer func() { check(t, db.Close()) }()
	fs.left.Store(3)
	for range 2 {
		check(t, errors.Join(db.Set([]byte("a"), nil, pebble.NoSync), db.Flush()))
	}
	if err := db.Compact(t.Context(), []byte("a"), []byte("b"), false); err != nil || log.calls.Load() > 0 || fs.left.Load() > 0 {
		t.Errorf("%v, %d fatal errors, %d faults left", err, log.calls.Load(), fs.left.Load())
	}
}
