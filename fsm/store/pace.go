package store

import (
	"runtime"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
)

// Pebble compacts as fast as it can. That takes a whole core for seconds, and on all nodes at
// about the same time, because they store the same writes. So compactions pause between short
// pieces of work, as long as they keep up and the store is in use.
const (
	paceCores    = 8                      // a compaction gets one core in this many
	paceWork     = 2 * time.Millisecond   // between two pauses
	paceMaxWork  = 100 * time.Millisecond // a longer piece waited for the disk, which needs no pause
	paceFullAtL0 = 8                      // levels of L0 from which the pauses get shorter
	paceNoneAtL0 = 16                     // levels of L0 from which there are none

	// A compaction fails before it takes the last spareBytes of the disk. Without them, deletions
	// could not reach the Raft log, and Pebble would end the process at its next manifest.
	spareBytes     = 8 << 20
	spareStepBytes = 1 << 20 // written between two looks at the disk

	compactionFiles vfs.DiskWriteCategory = "pebble-compaction"
)

// pauseFactor returns how many times as long as it has worked a compaction pauses. l0 is the
// number of levels in L0, and debt the bytes that compactions still have to process.
func pauseFactor(cores, l0 int, debt uint64) float64 {
	slack := min(1, float64(paceNoneAtL0-l0)/(paceNoneAtL0-paceFullAtL0))
	if slack <= 0 || cores >= paceCores || debt >= secondAtDebt {
		return 0
	}
	return slack * (paceCores/float64(cores) - 1)
}

// pacedFS slows compactions down where they write their files. Flushes are never slowed down,
// because writes wait for them.
type pacedFS struct {
	vfs.FS
	// db is nil while the database opens or closes. Both wait for compactions.
	db atomic.Pointer[pebble.DB]
	// used says that somebody has read or written since the last pause.
	used *atomic.Bool
}

// Unwrap implements vfs.FS.
func (fs *pacedFS) Unwrap() vfs.FS { return fs.FS }

// Create implements vfs.FS. It cancels a compaction that would keep the database from opening or
// closing, for seconds. Pebble has no switch for that, but it tries again.
func (fs *pacedFS) Create(name string, category vfs.DiskWriteCategory) (vfs.File, error) {
	db := fs.db.Load()
	if category == compactionFiles && db == nil {
		return nil, pebble.ErrCancelledCompaction
	}
	file, err := fs.FS.Create(name, category)
	if err != nil || category != compactionFiles {
		return file, err
	}
	m := db.Metrics() // a compaction holds no lock while it writes, and Close waits for it
	cores := min(runtime.GOMAXPROCS(0), runtime.NumCPU())
	factor := pauseFactor(cores, int(m.Levels[0].Sublevels), m.Compact.EstimatedDebt)
	return &pacedFile{File: file, fs: fs, dir: fs.PathDir(name), factor: factor, since: time.Now()}, nil
}

type pacedFile struct {
	vfs.File
	fs      *pacedFS
	dir     string
	allowed int // bytes that may be written before the next look at the disk
	factor  float64
	since   time.Time // the end of the last pause
}

// Write implements io.Writer.
func (f *pacedFile) Write(p []byte) (int, error) {
	if f.allowed -= len(p); f.allowed < 0 {
		if use, err := f.fs.GetDiskUsage(f.dir); err == nil && use.AvailBytes < spareBytes+uint64(len(p)) {
			return 0, syscall.ENOSPC
		}
		f.allowed = spareStepBytes
	}
	if worked := time.Since(f.since); worked >= paceWork {
		if f.fs.db.Load() != nil && f.fs.used.Swap(false) {
			time.Sleep(time.Duration(f.factor * float64(min(worked, paceMaxWork))))
		}
		f.since = time.Now()
	}
	return f.File.Write(p)
}
