package files

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"io"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"go.uber.org/goleak"

	"quinto/cluster"
	"quinto/fsm"
	"quinto/fsm/store"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

const (
	rows  fsm.Path = "/files/test/entries"
	large          = 2*blockBytes + 1000
)

// disk is a file system that can lose power, be full and fail.
type disk struct {
	*vfs.MemFS
	used   atomic.Int64 // of 1 GiB
	broken atomic.Bool
}

func newDisk() *disk { return &disk{MemFS: vfs.NewCrashableMem()} }

func (d *disk) GetDiskUsage(string) (vfs.DiskUsage, error) {
	return vfs.DiskUsage{AvailBytes: uint64(1<<30 - d.used.Load())}, nil
}

func (d *disk) Create(name string, c vfs.DiskWriteCategory) (vfs.File, error) {
	if d.broken.Load() {
		return nil, syscall.EROFS
	}
	return d.MemFS.Create(name, c)
}

func (d *disk) fill() { d.used.Store(1 << 30) }

func folderOn(t testing.TB, fs vfs.FS) *Folder {
	t.Helper()
	d, err := OpenFolder("/files", FolderOptions{FS: fs, Reserve: 1000})
	must(t, err)
	return d
}

// survives reports whether f would be whole after a loss of power now.
func (d *disk) survives(t testing.TB, f File) bool {
	_, err := contents(folderOn(t, d.CrashClone(vfs.CrashCloneCfg{})).Open(f))
	return err == nil
}

// member is one of three Stores that call each other directly, and share a real log and state.
// Package cluster tests the transport between them, and scripts/faults everything together.
type member struct {
	*Store
	t      testing.TB
	log    *cluster.Node
	disk   *disk
	all    map[string]*member
	down   atomic.Bool
	blocks atomic.Int64 // that it still sends; negative: all
	zone   []string
}

// transport is the Cluster of a member.
type transport struct {
	*cluster.Node
	name string
	m    *member
}

func (w transport) Name() string                         { return w.name }
func (transport) MemberNames() (voters, others []string) { return []string{"a", "b", "c"}, nil }

func (w transport) LockVoters(ctx context.Context) ([]string, <-chan struct{}, func(), error) {
	_, lost, release, err := w.Node.LockVoters(ctx)
	voters, _ := w.MemberNames()
	return voters, lost, release, err
}

func (w transport) View(ctx context.Context, f fsm.Freshness) (*fsm.View, error) {
	if w.m.down.Load() && f.Level == fsm.Linearizable {
		return nil, fsm.ErrNoLeader
	}
	return w.Node.View(ctx, f)
}

func (w transport) CallFiles(ctx context.Context, name string, request []byte) ([]byte, error) {
	if w.m.all[name].down.Load() {
		return nil, io.EOF
	}
	return w.m.all[name].Answer(ctx, request)
}

func (w transport) ReadBlock(_ context.Context, name string, request, into []byte) (bool, error) {
	to := w.m.all[name]
	if to.down.Load() || to.blocks.Load() == 0 {
		return false, io.EOF
	}
	to.blocks.Add(-1)
	return to.Block(request, into)
}

func (w transport) Neighbours() []string { return w.m.zone }

func (w transport) StreamBlocks(ctx context.Context, name string, size int64, request func(int64) []byte) (io.ReadCloser, error) {
	var all bytes.Buffer
	for at := int64(0); at < size; at += blockBytes {
		block := make([]byte, min(size-at, blockBytes))
		if found, _ := w.ReadBlock(ctx, name, request(at), block); !found {
			break
		}
		all.Write(block)
	}
	return io.NopCloser(&all), nil
}

// trio returns three members that do nothing in the background. Their sweeps spare nothing for its age.
func trio(t *testing.T) (a, b, c *member) {
	t.Parallel()
	db, err := store.Open(store.Options{Dir: "state", FS: vfs.NewMem()})
	must(t, err)
	state, err := fsm.Open(db)
	must(t, err)
	log, err := cluster.Open(cluster.Config{Name: "log", Memory: true}, state, db)
	must(t, err)
	t.Cleanup(func() { must(t, errors.Join(log.Shutdown(context.Background()), db.Close())) })
	must(t, log.Start())
	must(t, log.WaitReady(t.Context()))
	waitFor(t, "the feature level", func() bool { return state.FeatureLevel() == fsm.FeatureCurrent })
	all := map[string]*member{}
	for _, name := range []string{"a", "b", "c"} {
		m := &member{t: t, log: log, disk: newDisk(), all: all}
		m.blocks.Store(-1)
		m.Store = New(Options{Folder: folderOn(t, m.disk), Cluster: transport{log, name, m}, SweepEvery: -time.Hour, GoneFor: -time.Hour,
			Lists: []fsm.Path{rows}, Uses: func(row *fsm.Object) ([]Use, error) {
				uses := make([]Use, 1)
				return uses, json.Unmarshal(row.Data, &uses[0])
			}})
		t.Cleanup(m.Close)
		all[name] = m
	}
	return all["a"], all["b"], all["c"]
}

// put stores random bytes on m, and copies on others.
func (m *member) put(size int, others ...*member) (File, []byte) {
	data := make([]byte, size)
	_, _ = rand.Read(data)
	f, err := m.Put(m.t.Context(), bytes.NewReader(data), -1)
	must(m.t, err)
	for _, o := range others {
		must(m.t, o.PutAs(m.t.Context(), f, bytes.NewReader(data)))
	}
	return f, data
}

func (m *member) propose(ops ...fsm.Op) {
	_, err := m.log.Propose(m.t.Context(), fsm.Txn{Now: 1000, Ops: ops})
	must(m.t, err)
}

// link makes the state name files.
func (m *member) link(files ...File) {
	var ops []fsm.Op
	for _, f := range files {
		row, err := json.Marshal(Use{File: f, Record: "/r"})
		must(m.t, err)
		ops = append(ops, fsm.Op{Type: fsm.OpPutSystemRow, Path: rows.Child(f.Name), Data: row})
	}
	m.propose(ops...)
}

func (m *member) unlink(f File) {
	m.propose(fsm.Op{Type: fsm.OpDropSystemRows, Path: rows, Members: []string{f.Name}})
}

func (m *member) sweep(times int) {
	for range times {
		must(m.t, m.Sweep(m.t.Context()))
	}
}

func (m *member) read(f File) ([]byte, error) { return contents(m.Open(m.t.Context(), f, 0, -1)) }

// good reports whether m has a copy of its own with the right bytes.
func (m *member) good(f File) bool {
	_, err := contents(m.folder.Open(f))
	return err == nil
}

// flip changes a bit of m's copy.
func (m *member) flip(f File, data []byte) {
	w, err := m.disk.OpenReadWrite(m.folder.path(partHeld, f.Name), vfs.WriteCategoryUnspecified)
	must(m.t, err)
	_, err = w.WriteAt([]byte{data[0] ^ 1}, 0)
	must(m.t, errors.Join(err, w.Close()))
}

func contents(r io.ReadCloser, err error) ([]byte, error) {
	if err != nil {
		return nil, err
	}
	b, err := io.ReadAll(r)
	return b, errors.Join(err, r.Close())
}

func must(t testing.TB, err error) {
	t.Helper()
	is(t, err, nil)
}

func is(t testing.TB, err, want error) {
	t.Helper()
	if !errors.Is(err, want) {
		t.Fatalf("error %v, want %v", err, want)
	}
}

func expect(t testing.TB, ok bool, format string, args ...any) {
	t.Helper()
	if !ok {
		t.Fatalf(format, args...)
	}
}

func waitFor(t testing.TB, what string, ok func() bool) {
	t.Helper()
	for end := time.Now().Add(time.Minute); !ok(); time.Sleep(5 * time.Millisecond) {
		expect(t, time.Now().Before(end), "waited too long for %s", what)
	}
}
