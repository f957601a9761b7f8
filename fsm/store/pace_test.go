package store

import (
	"runtime"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
)

func TestCompactionsPauseOnlyWhileTheyKeepUp(t *testing.T) {
	for _, c := range []struct {
		cores, l0 int
		debt      uint64
		want      float64
	}{{2, 0, 0, 3}, {2, 8, 0, 3}, {2, 12, 0, 1.5}, {2, 16, 0, 0}, {2, 99, 0, 0}, {2, 0, secondAtDebt, 0}, {4, 0, 0, 1}, {64, 99, 0, 0}} {
		if got := pauseFactor(c.cores, c.l0, c.debt); got != c.want {
			t.Errorf("%+v: %v", c, got)
		}
	}
}

func TestOnlyCompactionsOfAStoreInUsePause(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(2))
	s := mustOpen(t, Options{FS: vfs.NewMem(), Dir: "db"})
	synctest.Test(t, func(t *testing.T) {
		for _, c := range []struct {
			category   vfs.DiskWriteCategory
			used       bool
			work, want time.Duration
		}{
			{compactionFiles, true, paceWork, 3 * paceWork},
			{compactionFiles, true, time.Hour, 3 * paceMaxWork},
			{compactionFiles, true, paceWork / 2, 0},
			{compactionFiles, false, paceWork, 0},
			{"pebble-memtable-flush", true, paceWork, 0},
		} {
			file, err := s.live.paced.Create("file", c.category)
			if err != nil {
				t.Fatal(err)
			}
			s.used.Store(c.used)
			time.Sleep(c.work)
			begun := time.Now()
			if _, err := file.Write([]byte("x")); err != nil || time.Since(begun) != c.want || file.Close() != nil {
				t.Errorf("%+v: paused for %s, %v", c, time.Since(begun), err)
			}
		}
	})
}

type compactionSpy struct {
	vfs.FS
	seen atomic.Bool
}

func (fs *compactionSpy) Create(name string, category vfs.DiskWriteCategory) (vfs.File, error) {
	fs.seen.CompareAndSwap(false, category == compactionFiles)
	return fs.FS.Create(name, category)
}

// Pebble does not export the name, so a new release could end all pauses unnoticed.
func TestPebbleNamesTheFilesOfCompactions(t *testing.T) {
	spy := &compactionSpy{FS: vfs.NewMem()}
	db := mustOpen(t, Options{FS: spy, Dir: "db"}).live.db
	for range 2 {
		if err := db.Set([]byte("k"), nil, pebble.NoSync); err != nil || db.Flush() != nil {
			t.Fatal("no table was written:", err)
		}
	}
	if err := db.Compact(t.Context(), []byte("a"), []byte("z"), false); err != nil || !spy.seen.Load() {
		t.Fatalf("no file of %q: %v", compactionFiles, err)
	}
}

// slowCompactions is a disk on which the file of a compaction takes a minute.
type slowCompactions struct{ vfs.FS }

func (fs slowCompactions) Create(name string, category vfs.DiskWriteCategory) (vfs.File, error) {
	if category == compactionFiles {
		time.Sleep(time.Minute)
	}
	return fs.FS.Create(name, category)
}

// After a crash in a bulk load, a start took 9 s instead of 1.
func TestOpenWaitsForNoCompaction(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fs := vfs.NewCrashableMem()
		db := mustOpen(t, Options{FS: slowCompactions{fs}, Dir: "db"}).live.db
		for range 2 * l0CompactionThreshold {
			check(t, db.Set([]byte("k"), nil, pebble.NoSync))
			check(t, db.Flush())
		}
		begun := time.Now()
		db = mustOpen(t, Options{FS: slowCompactions{fs.CrashClone(vfs.CrashCloneCfg{})}, Dir: "db",
			OnEvent: func(e Event) { t.Errorf("reported: %v", e.Err) }}).live.db
		if took := time.Since(begun); took >= time.Minute {
			t.Errorf("waited for %v", took)
		}
		if n := db.Metrics().Compact.FailedCount; n > 0 { // Pebble avoids their keys for 30 s
			t.Errorf("%d compactions count as failed", n)
		}
		time.Sleep(5 * time.Minute)
		if left := db.Metrics().Levels[0].Sublevels; left >= l0CompactionThreshold {
			t.Errorf("%d levels of L0 are still not compacted", left)
		}
	})
}
