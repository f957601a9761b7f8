package raftlog

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"testing"

	"github.com/hashicorp/raft"
)

func must(t *testing.T, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

func openLog(t *testing.T, o Options) (*Log, *Stable) {
	t.Helper()
	logs, stable, err := Open(o)
	must(t, err)
	t.Cleanup(func() { must(t, logs.Close()) })
	return logs, stable
}

// entries returns the entries from one index to another, with about size bytes each.
func entries(from, to, term uint64, size int) (all []*raft.Log) {
	for i := from; i <= to; i++ {
		all = append(all, &raft.Log{Index: i, Term: term, Data: fmt.Appendf(make([]byte, size), "%d of %d", i, term)})
	}
	return all
}

// holds fails unless the file of logs has exactly these entries.
func holds(t *testing.T, logs *Log, want []*raft.Log) {
	t.Helper()
	first, errFirst := logs.FirstIndex()
	last, errLast := logs.LastIndex()
	must(t, errFirst, errLast)
	if first != want[0].Index || last != want[len(want)-1].Index {
		t.Fatalf("the log has %d to %d, want %d to %d", first, last, want[0].Index, want[len(want)-1].Index)
	}
	for _, w := range want {
		var l raft.Log
		if err := logs.read(w.Index, &l); err != nil || l.Term != w.Term || !bytes.Equal(l.Data, w.Data) {
			t.Fatalf("entry %d has term %d, want %d: %v", w.Index, l.Term, w.Term, err)
		}
	}
}

// Appends, truncations, replaced ends, rewrites and restarts in any order leave what a slice has.
func TestLogEqualsAModel(t *testing.T) {
	t.Parallel()
	o := Options{Dir: t.TempDir()}
	logs, _ := openLog(t, o)
	r := rand.New(rand.NewPCG(3, 3))
	model := entries(1, 1, 1, 0)
	must(t, logs.StoreLogs(model))
	for term := uint64(2); term < 150; term++ {
		at := r.IntN(len(model))
		switch r.IntN(6) {
		case 0:
			must(t, logs.DeleteRange(model[0].Index, model[at].Index-1), logs.Shrink(1<<30))
			model = model[at:]
		case 1: // as a new leader does
			from := model[at].Index
			must(t, logs.DeleteRange(from, model[len(model)-1].Index))
			model = append(model[:at], entries(from, from+2, term, 10)...)
			must(t, logs.StoreLogs(model[at:]))
		case 2:
			must(t, logs.Close())
			logs, _ = openLog(t, o)
			must(t, logs.Verify(model[0].Index-1))
		default:
			next := model[len(model)-1].Index + 1
			more := entries(next, next+r.Uint64N(400), term, r.IntN(3000))
			must(t, logs.StoreLogs(more))
			model = append(model, more...)
		}
		holds(t, logs, model)
	}
}

// deletions records the ranges that are deleted.
type deletions struct {
	raft.LogStore
	ranges [][2]uint64
}

func (d *deletions) DeleteRange(from, to uint64) error {
	d.ranges = append(d.ranges, [2]uint64{from, to})
	return d.LogStore.DeleteRange(from, to)
}

// The beginning goes in short steps, so that appends do not wait. The end goes at once, so that a
// crash cannot leave a gap.
func TestOnlyTheBeginningIsDeletedInSteps(t *testing.T) {
	d := &deletions{LogStore: raft.NewInmemStore()}
	logs := newLog(d, &Options{})
	must(t, logs.StoreLogs(entries(1, 3000, 1, 0)), logs.DeleteRange(1, 1100), logs.DeleteRange(1500, 3000))
	if want := [][2]uint64{{1, 512}, {513, 1024}, {1025, 1100}, {1500, 3000}}; !slices.Equal(d.ranges, want) {
		t.Errorf("deleted %v, want %v", d.ranges, want)
	}
}

// failingAppend fails once. With stored, the entries are there all the same, as they are in bolt
// when its last sync fails.
type failingAppend struct {
	raft.LogStore
	stored bool
	calls  int
}

func (f *failingAppend) StoreLogs(logs []*raft.Log) error {
	if f.calls++; f.calls > 1 {
		return f.LogStore.StoreLogs(logs)
	}
	if f.stored {
		return errors.Join(syscall.EIO, f.LogStore.StoreLogs(logs))
	}
	return syscall.EIO
}

// Raft is told that an append has failed only if the log does not have its entries.
func TestFailedAppendLeavesNoEntries(t *testing.T) {
	for stored, calls := range map[bool]int{false: 1, true: 2} {
		f := &failingAppend{LogStore: raft.NewInmemStore(), stored: stored}
		if err := newLog(f, &Options{}).StoreLogs(entries(1, 3, 1, 0)); (err == nil) != stored || f.calls != calls {
			t.Errorf("stored %v: %v after %d attempts", stored, err, f.calls)
		}
	}
}

// A leader goes by a new list of members even if it could not store it. After the next election
// another entry took that index, and the leader counted a voter that nobody else knew of.
func TestAppendOfMembersDoesNotFail(t *testing.T) {
	f := &failingAppend{LogStore: raft.NewInmemStore()}
	members := &raft.Log{Index: 1, Term: 1, Type: raft.LogConfiguration}
	if err := newLog(f, &Options{}).StoreLog(members); err != nil || f.calls != 2 {
		t.Errorf("%v after %d attempts", err, f.calls)
	}
}

// Shrink frees the space of removed entries, and keeps the vote and what is appended meanwhile.
func TestShrinkGivesSpaceBack(t *testing.T) {
	t.Parallel()
	o := Options{Dir: t.TempDir()}
	path := filepath.Join(o.Dir, FileName)
	used := func() int64 {
		n, err := boltBytes(path)
		must(t, err)
		return n
	}
	logs, stable := openLog(t, o)
	all := append(entries(1, 100, 1, 100<<10), entries(101, 300, 1, 10)...)
	must(t, logs.StoreLogs(all[:100]), stable.SetUint64([]byte(TermKey), 7), logs.Truncate(95))
	before := used()
	if must(t, logs.Shrink(100<<10)); used() != before {
		t.Error("the log was copied although there is no room for the copy")
	}
	must(t, os.MkdirAll(filepath.Join(path+copySuffix, "obstacle"), 0o700))
	if err := logs.Shrink(1 << 30); err == nil {
		t.Errorf("a copy that cannot be written: %v", err)
	}
	must(t, os.RemoveAll(path+copySuffix), os.WriteFile(path+copySuffix, []byte("left by a crash"), 0o600), logs.Close())
	logs, _ = openLog(t, o)
	shrunk := make(chan error)
	go func() { shrunk <- logs.Shrink(1 << 30) }()
	for _, l := range all[100:] {
		must(t, logs.StoreLog(l))
	}
	if must(t, <-shrunk, logs.Close()); used() > before/5 {
		t.Errorf("%d bytes are left of %d", used(), before)
	}
	logs, stable = openLog(t, o)
	holds(t, logs, all[95:])
	if term, err := stable.GetUint64([]byte(TermKey)); term != 7 {
		t.Errorf("term %d: %v", term, err)
	}
}

// A file that is cut or overwritten while it is open gives an error in words, and no stack trace.
func TestDamageWhileOpenIsReported(t *testing.T) {
	for name, damage := range map[string]func(f *os.File) error{
		"cut": func(f *os.File) error { return f.Truncate(2 * int64(os.Getpagesize())) },
		"zeroes": func(f *os.File) error {
			_, err := f.WriteAt(make([]byte, 1<<20), 2*int64(os.Getpagesize()))
			return err
		},
	} {
		var told error
		o := Options{Dir: t.TempDir(), Failed: func(err error) { told = err }}
		logs, _ := openLog(t, o)
		must(t, logs.StoreLogs(entries(1, 100, 1, 1000)))
		f, err := os.OpenFile(filepath.Join(o.Dir, FileName), os.O_WRONLY, 0)
		must(t, err)
		must(t, damage(f), f.Close())
		logs.Stop() // a failed append is not repeated
		if err := logs.StoreLogs(entries(101, 101, 1, 0)); !errors.Is(err, ErrDamaged) || !errors.Is(told, ErrDamaged) {
			t.Errorf("%s: %v; the node was told: %v", name, err, told)
		}
	}
}
