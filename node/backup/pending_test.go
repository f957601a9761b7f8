package backup

import (
	"bytes"
	"context"
	"errors"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/iotest"
	"time"
)

// slowPlace takes all bytes of an archive and returns err, but stores them only when arrive is called.
type slowPlace struct {
	Storage
	sent   func()
	err    error
	arrive func() error
}

func (s *slowPlace) Put(ctx context.Context, name string, r io.Reader, size int64) error {
	data, err := io.ReadAll(r)
	if err != nil {
		return err
	}
	s.arrive = func() error { return s.Storage.Put(ctx, name, bytes.NewReader(data), size) }
	s.sent()
	return s.err
}

// twoLeaders share a place that has two files. The former one has an archive that names one of them.
type twoLeaders struct {
	t      *testing.T
	dir    *Folder
	slow   *slowPlace
	next   *FileArchive
	listed func() // runs once, when next has listed the archives
	name   string
	data   []byte
	store  func(context.Context, io.Reader) error
}

// withTwoLeaders runs a test with and without encryption.
func withTwoLeaders(t *testing.T, test func(*testing.T, *twoLeaders)) {
	for name, keys := range map[string]Keys{"plain": {}, "encrypted": {To: newKeys(t).To}} {
		t.Run(name, func(t *testing.T) {
			l, all := &twoLeaders{t: t, dir: &Folder{t.TempDir()}}, texts{}
			l.slow = &slowPlace{Storage: l.dir, sent: func() {}, err: context.Canceled}
			l.next = NewFileArchive(WithKeys(onList{l.dir, filepath.Base(l.dir.Dir), &l.listed}, keys), segmentCluster)
			former, list := NewFileArchive(WithKeys(Fenced(l.slow), keys), segmentCluster), all.add("of the archive", "of nothing")
			_, _, err := former.Fill(t.Context(), list, all.open)
			check(t, err)
			l.name, l.data = archiveNaming(t, former, list[:1])
			l.store = func(ctx context.Context, r io.Reader) error {
				_, err := former.StoreArchive(ctx, l.name, r, list[:1])
				return err
			}
			test(t, l)
		})
	}
}

// interrupt sends the whole archive, without learning what became of it.
func (l *twoLeaders) interrupt() {
	l.t.Helper()
	if err := l.store(l.t.Context(), bytes.NewReader(l.data)); !errors.Is(err, context.Canceled) {
		l.t.Fatal(err)
	}
}

// prune lets the next leader prune, some time after the archive was begun.
func (l *twoLeaders) prune(after time.Duration, want int) {
	l.t.Helper()
	made, _ := MadeAt(l.name)
	l.next.now = func() time.Time { return made.Add(after) }
	if removed, err := l.next.Prune(l.t.Context()); removed != want || err != nil {
		l.t.Errorf("removed %d, want %d: %v", removed, want, err)
	}
}

func (l *twoLeaders) nonePending() {
	l.t.Helper()
	left := slices.Collect(maps.Keys(contents(l.t, l.dir.Dir)))
	if slices.ContainsFunc(left, func(path string) bool { return strings.HasPrefix(path, filepath.Join(l.dir.Dir, pendingFolder)) }) {
		l.t.Errorf("still pending: %v", left)
	}
}

// The former leader has stalled or stopped, and its archive is still on the way.
func TestLateArchiveHasItsFiles(t *testing.T) {
	withTwoLeaders(t, func(t *testing.T, l *twoLeaders) {
		l.interrupt()
		l.prune(pendingFor, 1)
		check(t, l.slow.arrive())
		check(t, l.next.Check(t.Context(), l.name))
		l.prune(pendingFor+time.Second, 0)
		l.nonePending()
	})
}

// A leader that is confirmed before its announcement is stored can be replaced in between.
func TestFenceIsAskedAfterTheAnnouncement(t *testing.T) {
	withTwoLeaders(t, func(t *testing.T, l *twoLeaders) {
		var announced error
		_ = l.store(WithFence(t.Context(), func(ctx context.Context) error {
			_, announced = readManifest(ctx, l.dir.Below(pendingFolder), l.name)
			return nil
		}), bytes.NewReader(l.data))
		check(t, announced)
	})
}

func TestArchiveArrivesDuringPrune(t *testing.T) {
	withTwoLeaders(t, func(t *testing.T, l *twoLeaders) {
		l.interrupt()
		l.listed = func() { check(t, errors.Join(l.slow.arrive(), l.next.endPending(t.Context(), l.name))) }
		l.prune(0, 1)
		check(t, l.next.Check(t.Context(), l.name))
	})
}

func TestPendingArchiveDoesNotKeepFilesForEver(t *testing.T) {
	for _, after := range []time.Duration{pendingFor + time.Second, -pendingFor - time.Second} { // a clock was wrong
		withTwoLeaders(t, func(_ *testing.T, l *twoLeaders) {
			l.interrupt()
			l.prune(after, 2)
			l.nonePending()
		})
	}
	withTwoLeaders(t, func(t *testing.T, l *twoLeaders) {
		l.interrupt()
		check(t, os.Truncate(filepath.Join(l.dir.Dir, pendingFolder, ManifestFolder, l.name), 0))
		l.prune(0, 2)
	})
}

func TestArchiveWithAKnownOutcomeIsNotPending(t *testing.T) {
	withTwoLeaders(t, func(t *testing.T, l *twoLeaders) {
		cut := io.MultiReader(bytes.NewReader(l.data[:len(l.data)-1]), iotest.ErrReader(context.Canceled))
		if err := l.store(t.Context(), cut); err == nil {
			t.Error("a part of an archive was stored")
		}
		l.nonePending()
		l.slow.sent, l.slow.err = func() { check(t, l.slow.arrive()) }, nil
		check(t, l.store(t.Context(), bytes.NewReader(l.data)))
		l.nonePending()
	})
}
