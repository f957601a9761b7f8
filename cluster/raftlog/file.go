package raftlog

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"runtime/debug"
	"strconv"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
	"go.etcd.io/bbolt"
	bolterrors "go.etcd.io/bbolt/errors"

	"quinto/internal/disk"
)

const (
	lockWait = time.Second // how long to wait for a file that another process has locked

	// mappedBytes is the address space that is mapped from the start. Each time that bolt outgrows
	// its mapping, appends wait for all readers and copy what they hold.
	mappedBytes = 1 << 30

	// A rewrite must gain minGainBytes. It copies at most maxCopiedBytes, because appends wait.
	minGainBytes   = 1 << 20
	maxCopiedBytes = 32 << 20

	copySuffix = ".new" // of the file that a rewrite is filling
)

// file is the store of raft-boltdb, in a file that can be replaced by a smaller copy while Raft
// uses it.
type file struct {
	path   string
	failed func(error) // may be nil

	mu sync.RWMutex // is held exclusively while db is replaced or closed
	db *raftboltdb.BoltStore
	// named says that the name of the file is on the disk. bolt syncs only its content.
	named atomic.Bool
}

// boltOptions are for a file that is written. With a synced list of free pages, each commit writes
// the whole list, and is seven times slower after a truncation.
func boltOptions(mapped int) *bbolt.Options {
	return &bbolt.Options{NoFreelistSync: true, FreelistType: bbolt.FreelistMapType, InitialMmapSize: mapped, Timeout: lockWait}
}

func (f *file) open() error {
	if err := checkBolt(f.path); err != nil {
		return err
	}
	o := raftboltdb.Options{Path: f.path, BoltOptions: boltOptions(0)}
	if runtime.GOOS != "windows" && strconv.IntSize == 64 { // Windows grows a file to its mapping
		o.BoltOptions = boltOptions(mappedBytes)
	}
	db, err := raftboltdb.New(o)
	if errors.Is(err, syscall.ENOMEM) { // the address space is limited, as by ulimit -v
		o.BoltOptions = boltOptions(0)
		db, err = raftboltdb.New(o)
	}
	if errors.Is(err, bolterrors.ErrTimeout) {
		err = errors.New("in use by another process")
	}
	if err != nil {
		return fmt.Errorf("%q: %w", f.path, err)
	}
	f.db = db
	f.named.Store(false)
	_ = os.Remove(f.path + copySuffix) // of a rewrite that failed or crashed; it only takes space
	return nil
}

func (f *file) close() error {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.db.Close()
}

// shrink replaces the file by a copy without its free pages, if the copy takes at most half of room
// bytes.
func (f *file) shrink(room int64) (err error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	defer f.catch(&err, debug.SetPanicOnFault(true))
	free := int64(f.db.Stats().FreeAlloc)
	if free < minGainBytes {
		return nil
	}
	if all, err := boltBytes(f.path); err != nil || all-free > min(room/2, maxCopiedBytes) {
		return err
	}
	return f.replace()
}

// rewrite is shrink whatever it gains or costs.
func (f *file) rewrite() (err error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	defer f.catch(&err, debug.SetPanicOnFault(true))
	return f.replace()
}

// replace puts a copy without free pages in the place of the file. A crash leaves the old file or
// the new one, which have the same content. The caller holds mu.
func (f *file) replace() error {
	err := f.db.Close()
	if err == nil {
		err = compact(f.path, f.path+copySuffix)
	}
	if err == nil {
		err = os.Rename(f.path+copySuffix, f.path)
	}
	if again := f.open(); again != nil {
		return f.fail(errors.Join(fmt.Errorf("the Raft log cannot be opened again: %w", again), err))
	}
	return err
}

func compact(from, to string) error {
	src, err := bbolt.Open(from, 0o600, &bbolt.Options{ReadOnly: true, Timeout: lockWait})
	if err != nil {
		return err
	}
	dst, err := bbolt.Open(to, 0o600, boltOptions(0))
	if err != nil {
		return errors.Join(err, src.Close())
	}
	return errors.Join(bbolt.Compact(dst, src, 0), dst.Close(), src.Close())
}

func (f *file) fail(err error) error {
	if f.failed != nil {
		f.failed(err)
	}
	return err
}

// catch turns a panic of bolt into ErrDamaged. bolt has no other way to say that its file was cut
// or overwritten while it was open. before is the result of debug.SetPanicOnFault(true).
func (f *file) catch(err *error, before bool) {
	debug.SetPanicOnFault(before)
	if cause := recover(); cause != nil {
		*err = f.fail(fmt.Errorf("%w: %q has changed while it was open: %v", ErrDamaged, f.path, cause))
	}
}

// use runs a call of db.
func use[T any](f *file, call func() (T, error)) (result T, err error) {
	f.mu.RLock()
	defer f.mu.RUnlock()
	defer f.catch(&err, debug.SetPanicOnFault(true))
	return call()
}

// write runs a change. Nothing is promised in a file whose name a loss of power could take back.
func (f *file) write(change func() error) error {
	_, err := use(f, func() (any, error) {
		if !f.named.Load() {
			if err := disk.SyncDir(filepath.Dir(f.path)); err != nil {
				return nil, err
			}
			f.named.Store(true)
		}
		return nil, change()
	})
	return err
}

// FirstIndex is part of raft.LogStore.
func (f *file) FirstIndex() (uint64, error) {
	return use(f, func() (uint64, error) { return f.db.FirstIndex() })
}

// LastIndex is part of raft.LogStore.
func (f *file) LastIndex() (uint64, error) {
	return use(f, func() (uint64, error) { return f.db.LastIndex() })
}

// GetLog is part of raft.LogStore.
func (f *file) GetLog(index uint64, l *raft.Log) error {
	_, err := use(f, func() (any, error) { return nil, f.db.GetLog(index, l) })
	return err
}

// StoreLog is part of raft.LogStore.
func (f *file) StoreLog(l *raft.Log) error { return f.StoreLogs([]*raft.Log{l}) }

// StoreLogs is part of raft.LogStore.
func (f *file) StoreLogs(logs []*raft.Log) error {
	return f.write(func() error { return f.db.StoreLogs(logs) })
}

// DeleteRange is part of raft.LogStore.
func (f *file) DeleteRange(from, to uint64) error {
	return f.write(func() error { return f.db.DeleteRange(from, to) })
}

// Set is part of raft.StableStore.
func (f *file) Set(key, val []byte) error {
	return f.write(func() error { return f.db.Set(key, val) })
}

// Get is part of raft.StableStore.
func (f *file) Get(key []byte) ([]byte, error) {
	return use(f, func() ([]byte, error) { return f.db.Get(key) })
}
