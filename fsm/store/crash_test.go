package store

import (
	"bytes"
	"encoding/hex"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
)

// The nine crash points, and which snapshot a restart must find: the old state has the entries
// 1 to 5 and a snapshot at 5. Later there is the installed snapshot, or the next local one.
var crashPoints = []struct {
	name string
	snap uint64 // index of the snapshot after the restart
}{
	{"recv_start", 5},
	{"recv_done", 5},
	{"mid_unpack", 5},
	{"before_swap", 5},
	{"during_swap", 5},
	{"after_swap", 20},
	{"after_restore", 20},
	{"after_flush", 5},
	{"after_meta", 8},
}

// crashScenario runs up to the given point: a local snapshot at 5, and then either a local one
// at 8 or the installation of one at 20. It must not reach its end.
func crashScenario(t testing.TB, fs vfs.FS, dir, point string, data []byte, crash func()) {
	o := testOptions(fs, dir)
	armed := false
	o.Crash = func(p string) {
		if armed && p == point {
			crash()
		}
	}
	s, err := Open(o)
	check(t, err)
	apply(t, s, 1, 5, "old")
	snapshot(t, s, 5, 1)
	apply(t, s, 6, 8, "old")
	armed = true
	if strings.HasPrefix(point, "after_flush") || strings.HasPrefix(point, "after_meta") {
		snapshot(t, s, 8, 1)
	} else {
		check(t, restore(t, s, 20, 2, data))
	}
	check(t, s.Close())
}

// verifyAfterCrash opens what the crash left. The state must be complete, either old or new,
// without leftover files, and able to go on.
func verifyAfterCrash(t *testing.T, fs vfs.FS, dir, point string, snap uint64, data []byte) {
	t.Helper()
	s := mustOpen(t, testOptions(fs, dir))
	if got := listed(t, s); got != snap {
		t.Fatalf("%s: snapshot %d, want %d", point, got, snap)
	}
	// Raft replays what is above the applied index.
	got, tag := entries(t, s), "old"
	if snap == 20 {
		tag = "new"
	}
	if got != want(1, s.Applied(), tag) || s.Applied() < snap {
		t.Fatalf("%s: applied %d, entries %s", point, s.Applied(), got)
	}
	if got := strings.Fields(names(t, fs, dir)); len(got) != 2 || got[0] != currentName || !strings.HasPrefix(got[1], dbPrefix) {
		t.Fatalf("%s: leftovers: %v", point, got)
	}
	check(t, restore(t, s, 20, 2, data)) // the leader sends it again
	apply(t, s, 21, 22, "new")
	snapshot(t, s, 22, 2)
	mustClose(t, s)
	s = mustOpen(t, testOptions(fs, dir))
	if got := entries(t, s); got != want(1, 22, "new") {
		t.Fatalf("%s: %s", point, got)
	}
}

const (
	crashDirEnv   = "QUINTO_STORE_CRASH_DIR"
	crashPointEnv = "QUINTO_STORE_CRASH_POINT"
)

// TestCrashChild is the process that TestKilledAtEachPoint starts.
func TestCrashChild(t *testing.T) {
	dir, point := os.Getenv(crashDirEnv), os.Getenv(crashPointEnv)
	if dir == "" {
		t.Skip("runs as a child only")
	}
	text, err := os.ReadFile(filepath.Join(dir, "stream"))
	check(t, err)
	data, err := hex.DecodeString(string(text))
	check(t, err)
	crashScenario(t, nil, filepath.Join(dir, testDir), point, data, func() {
		_ = syscall.Kill(os.Getpid(), syscall.SIGKILL)
		select {} // the signal is on its way
	})
	t.Fatal("the crash point was not reached")
}

// SIGKILL at each crash point, on a real file system.
func TestKilledAtEachPoint(t *testing.T) {
	_, data := stream(t, newSource(t, 20))
	for _, p := range crashPoints {
		dir := t.TempDir()
		check(t, os.WriteFile(filepath.Join(dir, "stream"), []byte(hex.EncodeToString(data)), 0o600))
		cmd := exec.Command(os.Args[0], "-test.run=^TestCrashChild$", "-test.timeout=60s")
		cmd.Env = append(os.Environ(), crashDirEnv+"="+dir, crashPointEnv+"="+p.name)
		out, err := cmd.CombinedOutput()
		status, ok := cmd.ProcessState.Sys().(syscall.WaitStatus)
		if err == nil || !ok || !status.Signaled() || status.Signal() != syscall.SIGKILL {
			t.Fatalf("%s: the child was not killed: %v\n%s", p.name, err, out)
		}
		verifyAfterCrash(t, vfs.Default, filepath.Join(dir, testDir), p.name, p.snap, data)
	}
}

// A power cut at each crash point: what was not synced is lost, completely or at random.
func TestPowerCutAtEachPoint(t *testing.T) {
	_, data := stream(t, newSource(t, 20))
	for _, p := range crashPoints {
		for seed := range uint64(8) {
			cfg := vfs.CrashCloneCfg{}
			if seed > 0 {
				cfg = vfs.CrashCloneCfg{UnsyncedDataPercent: 50, RNG: rand.New(rand.NewPCG(seed, 1))}
			}
			fs := vfs.NewCrashableMem()
			var left *vfs.MemFS
			crashScenario(t, fs, testDir, p.name, data, func() { left = fs.CrashClone(cfg) })
			if left == nil {
				t.Fatalf("%s was not reached", p.name)
			}
			verifyAfterCrash(t, left, testDir, fmt.Sprintf("%s, seed %d", p.name, seed), p.snap, data)
		}
	}
}

// The control for TestPowerCutAtEachPoint: a Persist that does not flush must be noticed.
func TestPowerCutWithoutFlushIsCaught(t *testing.T) {
	fs := vfs.NewCrashableMem()
	s := mustOpen(t, testOptions(fs, testDir))
	apply(t, s, 1, 8, "old")
	h := s.Acquire()
	sink := create(t, s, 8, 1)
	check(t, sink.(*snapshotSink).markLocal(h.n))
	check(t, sink.Close())
	h.Release()
	if _, err := Open(testOptions(fs.CrashClone(vfs.CrashCloneCfg{}), testDir)); err == nil {
		t.Fatal("a lost state was accepted")
	}
}

// Power cuts at random moments, while entries are applied, flushed and put into snapshots.
func TestPowerCutAtRandomMoments(t *testing.T) {
	rng := rand.New(rand.NewPCG(7, 7))
	fs := vfs.NewCrashableMem()
	pad := strings.Repeat("x", 2000) // so that memtables fill up
	for round := range 12 {
		s, err := Open(testOptions(fs, testDir))
		if err != nil {
			t.Fatalf("round %d: %v", round, err)
		}
		if got := entries(t, s); got != want(1, s.Applied(), pad) {
			t.Fatalf("round %d: applied %d does not match the entries", round, s.Applied())
		}
		var left *vfs.MemFS
		cut := 1 + rng.IntN(400)
		for i := range 400 {
			next := s.Applied() + 1
			apply(t, s, next, next, pad)
			if rng.IntN(50) == 0 {
				snapshot(t, s, next, 1)
			}
			if i == cut {
				left = fs.CrashClone(vfs.CrashCloneCfg{UnsyncedDataPercent: 30, RNG: rng})
			}
		}
		mustClose(t, s)
		if left != nil {
			fs = left
		}
	}
}

// After such a start, Pebble's next one begins no manifest, and its checkpoints had an empty one.
func TestASnapshotCanBeSentAfterAStartThatFailedHalfway(t *testing.T) {
	disk := vfs.NewMem()
	s := mustOpen(t, testOptions(disk, testDir))
	apply(t, s, 1, 5, "a")
	snapshot(t, s, 5, 1)
	mustClose(t, s)
	if _, err := Open(testOptions(errorfs.Wrap(disk, errorfs.InjectorFunc(func(op errorfs.Op) error {
		if op.Kind.ReadOrWrite() == errorfs.OpIsWrite && op.Kind != errorfs.OpRemove && strings.HasSuffix(op.Path, ".log") {
			return syscall.ENOSPC
		}
		return nil
	})), testDir)); err == nil {
		t.Fatal("the start has not failed")
	}
	meta, data := stream(t, mustOpen(t, testOptions(disk, testDir)))
	follower := mustOpen(t, testOptions(vfs.NewMem(), testDir))
	check(t, follower.install(bytes.NewReader(data), meta, func(*Handle) error { return nil }))
	if got := entries(t, follower); got != want(1, 5, "a") {
		t.Error(got)
	}
}

// An install has renamed CURRENT, but not synced that. The next start removes the old database, and
// only this removal reaches the disk.
func TestTheOldDatabaseStaysUntilTheSwitchIsDurable(t *testing.T) {
	leader := mustOpen(t, testOptions(vfs.NewMem(), testDir))
	apply(t, leader, 1, 9, "a")
	snapshot(t, leader, 9, 1)
	meta, data := stream(t, leader)
	var failing atomic.Bool
	var left *vfs.MemFS
	disk := vfs.NewCrashableMem()
	o := testOptions(errorfs.Wrap(disk, errorfs.InjectorFunc(func(op errorfs.Op) error {
		if op.Kind == errorfs.OpFileSync && op.Path == testDir && failing.Load() {
			return syscall.EIO
		} else if op.Kind == errorfs.OpRemoveAll && strings.HasSuffix(op.Path, dbName(1)) {
			left = disk.CrashClone(vfs.CrashCloneCfg{})
			return left.RemoveAll(op.Path)
		}
		return nil
	})), testDir)
	o.Crash = func(point string) { failing.CompareAndSwap(false, point == "during_swap") }
	s := mustOpen(t, o)
	apply(t, s, 1, 5, "a")
	snapshot(t, s, 5, 1)
	if err := s.install(bytes.NewReader(data), meta, func(*Handle) error { return nil }); !errors.Is(err, ErrBroken) {
		t.Fatal(err)
	}
	mustClose(t, s)
	failing.Store(false)
	mustClose(t, mustOpen(t, o))
	if got := entries(t, mustOpen(t, testOptions(left, testDir))); got != want(1, 9, "a") {
		t.Error(got)
	}
}

// The first start was killed after it had made the folders, and before it had synced their names.
func TestFoldersOfAnInterruptedFirstStartOutliveAPowerCut(t *testing.T) {
	const dir = "/var/quinto/db"
	disk := vfs.NewCrashableMem()
	check(t, disk.MkdirAll(dir, dirMode))
	s := mustOpen(t, testOptions(disk, dir))
	apply(t, s, 1, 5, "a")
	snapshot(t, s, 5, 1)
	if got := entries(t, mustOpen(t, testOptions(disk.CrashClone(vfs.CrashCloneCfg{}), dir))); got != want(1, 5, "a") {
		t.Errorf("left are %q", got)
	}
}
