package main

import (
	"errors"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"github.com/hashicorp/raft"
)

// disk is the disk of a simulated machine, with the files of the store and the Raft log. After a
// crash, some or all of the data that was not synced is lost.
//
// The log is not a file. Both libraries that quinto uses for it write through the operating
// system, bolt with a memory map, so a simulation cannot get between them and the disk.
// scripts/faults tests them: there, a power cut is a copy of the disk's image. This file only
// simulates their contract with Raft. Data is durable when StoreLogs or Set has returned. Of
// data that they were still writing, the beginning may be there.
type disk struct {
	mu   sync.Mutex
	rand *rand.Rand
	mem  *vfs.MemFS
	log  *logFile
	sync time.Duration // average time for a sync of the log

	hang    chan struct{} // closed when the disk continues; nil: it does not hang
	slow    time.Time     // until then, writes to tables wait
	failing bool          // writes fail
	full    bool
}

func newDisk(seed, number uint64, sync time.Duration) *disk {
	return &disk{rand: rand.New(rand.NewPCG(seed, 1000+number)), mem: vfs.NewCrashableMem(), sync: sync,
		log: &logFile{entries: map[uint64]raft.Log{}, keys: map[string][]byte{}, cut: make(chan struct{})}}
}

// crash loses data that was not synced. If the old process still writes, that has no effect. The
// log is copied first, because the store must never have more than the log.
func (d *disk) crash() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.log = d.log.crash(d.rand)
	d.mem = d.mem.CrashClone(vfs.CrashCloneCfg{UnsyncedDataPercent: []int{0, 0, 30, 100}[d.rand.IntN(4)], RNG: d.rand})
}

// set changes the behaviour of the disk.
func (d *disk) set(change func(*disk)) {
	d.mu.Lock()
	defer d.mu.Unlock()
	change(d)
}

// hangs makes the disk hang until the result is called.
func (d *disk) hangs() (release func()) {
	c := make(chan struct{})
	d.set(func(d *disk) { d.hang = c })
	return func() {
		d.set(func(d *disk) { d.hang = nil })
		close(c)
	}
}

// free returns the free space, for Config.FreeBytes.
func (d *disk) free() (uint64, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.full {
		return 0, nil
	}
	return 1 << 40, nil
}

var errDisk = errors.New("simulated error of the disk")

// files returns the file system for one boot.
func (d *disk) files(dead <-chan struct{}) vfs.FS {
	return errorfs.Wrap(betweenCrashes{d.mem, &d.mu}, errorfs.InjectorFunc(func(op errorfs.Op) error {
		if op.Kind.ReadOrWrite() == errorfs.OpIsRead || op.Kind == errorfs.OpFileClose || op.Kind == errorfs.OpLock {
			return nil
		}
		d.mu.Lock()
		hang, slow, failing, full := d.hang, time.Until(d.slow), d.failing, d.full
		d.mu.Unlock()
		if hang != nil {
			select {
			case <-hang:
			case <-dead:
			}
		}
		if slow > 0 && strings.HasSuffix(op.Path, ".sst") {
			select {
			case <-time.After(slow):
			case <-dead:
			}
		}
		// If Pebble cannot write its manifest, it ends the process, and so the simulation.
		// Therefore only tables and received snapshots fail.
		table := strings.HasSuffix(op.Path, ".sst") || strings.Contains(op.Path, "incoming")
		grows := op.Kind == errorfs.OpCreate || op.Kind == errorfs.OpFileWrite || op.Kind == errorfs.OpFileSync || op.Kind == errorfs.OpFileSyncTo || op.Kind == errorfs.OpFileSyncData
		select {
		case <-dead:
			return nil
		default:
		}
		switch {
		case !table || !grows:
			return nil
		case full:
			return syscall.ENOSPC
		case failing:
			return errDisk
		}
		return nil
	}))
}

// betweenCrashes keeps a crash out of the three methods of vfs.MemFS that take its read lock twice.
// CrashClone asks for the write lock, so between the two it would wait for ever, and so would they.
type betweenCrashes struct {
	vfs.FS
	mu *sync.Mutex // held during a crash
}

// Link implements vfs.FS.
func (fs betweenCrashes) Link(from, to string) error {
	fs.mu.Lock()
	defer fs.mu.Unlock()
	return fs.FS.Link(from, to)
}

// Lock implements vfs.FS.
func (fs betweenCrashes) Lock(name string) (io.Closer, error) {
	fs.mu.Lock()
	defer fs.mu.Unlock()
	return fs.FS.Lock(name)
}

// ReuseForWrite implements vfs.FS.
func (fs betweenCrashes) ReuseForWrite(from, to string, category vfs.DiskWriteCategory) (vfs.File, error) {
	fs.mu.Lock()
	defer fs.mu.Unlock()
	return fs.FS.ReuseForWrite(from, to, category)
}

// logFile is the durable Raft log of a machine.
type logFile struct {
	mu      sync.Mutex
	entries map[uint64]raft.Log
	first   uint64
	last    uint64
	keys    map[string][]byte
	writing []*raft.Log
	fails   int // number of appends that will still fail, after the end of the log was deleted
	dead    bool
	cut     chan struct{} // closed with dead
}

// crash returns what is left after a crash. The old logFile accepts no more writes.
func (f *logFile) crash(r *rand.Rand) *logFile {
	f.mu.Lock()
	defer f.mu.Unlock()
	left := &logFile{entries: maps.Clone(f.entries), first: f.first, last: f.last, keys: maps.Clone(f.keys), cut: make(chan struct{})}
	if len(f.writing) > 0 {
		left.add(f.writing[:r.IntN(len(f.writing)+1)])
	}
	f.dead = true
	close(f.cut)
	return left
}

func (f *logFile) add(logs []*raft.Log) {
	for _, l := range logs {
		f.entries[l.Index] = *l
		f.last = max(f.last, l.Index)
		if f.first == 0 || l.Index < f.first {
			f.first = l.Index
		}
	}
}

// raftLog is the log as one boot of the machine uses it.
type raftLog struct {
	d *disk
	f *logFile
}

// write takes as long as a sync of the disk.
func (r raftLog) write() error {
	r.d.mu.Lock()
	hang, failing, full := r.d.hang, r.d.failing, r.d.full
	pause := time.Duration(0)
	if r.d.sync > 0 {
		pause = time.Duration(r.d.rand.Int64N(2 * int64(r.d.sync)))
	}
	r.d.mu.Unlock()
	if pause > 0 {
		time.Sleep(pause)
	}
	if hang != nil {
		select {
		case <-hang:
		case <-r.f.cut:
		}
	}
	switch {
	case full:
		return syscall.ENOSPC
	case failing:
		return errDisk
	}
	return nil
}

// FirstIndex implements raft.LogStore.
func (r raftLog) FirstIndex() (uint64, error) {
	r.f.mu.Lock()
	defer r.f.mu.Unlock()
	return r.f.first, nil
}

// LastIndex implements raft.LogStore.
func (r raftLog) LastIndex() (uint64, error) {
	r.f.mu.Lock()
	defer r.f.mu.Unlock()
	return r.f.last, nil
}

// GetLog implements raft.LogStore.
func (r raftLog) GetLog(index uint64, l *raft.Log) error {
	r.f.mu.Lock()
	defer r.f.mu.Unlock()
	have, ok := r.f.entries[index]
	if !ok {
		return raft.ErrLogNotFound
	}
	*l = have
	return nil
}

// StoreLog implements raft.LogStore.
func (r raftLog) StoreLog(l *raft.Log) error { return r.StoreLogs([]*raft.Log{l}) }

// StoreLogs implements raft.LogStore.
func (r raftLog) StoreLogs(logs []*raft.Log) error {
	r.f.mu.Lock()
	r.f.writing = logs
	r.f.mu.Unlock()
	err := r.write()
	r.f.mu.Lock()
	defer r.f.mu.Unlock()
	r.f.writing = nil
	if r.f.dead {
		return errDead
	}
	if r.f.fails > 0 {
		r.f.fails--
		return errDisk
	}
	if err == nil {
		r.f.add(logs)
	}
	return err
}

// DeleteRange implements raft.LogStore.
func (r raftLog) DeleteRange(from, to uint64) error {
	if err := r.write(); err != nil {
		return err
	}
	r.d.mu.Lock()
	fails := r.d.rand.IntN(4)
	r.d.mu.Unlock()
	r.f.mu.Lock()
	defer r.f.mu.Unlock()
	if r.f.dead {
		return errDead
	}
	f := r.f
	if to >= f.last {
		f.fails = fails // Raft cannot handle that: see append in cluster/raftlog
	}
	for i := from; i <= to; i++ {
		delete(f.entries, i)
	}
	if from <= f.first {
		f.first = to + 1
	}
	if to >= f.last {
		f.last = from - 1
	}
	if f.first > f.last {
		f.first, f.last = 0, 0
	}
	return nil
}

var errNoKey = errors.New("not found") // Raft compares the text

// Set implements raft.StableStore. If it fails in a real node, Raft panics and the process ends.
// A process that has already ended gets no error.
func (r raftLog) Set(key, value []byte) error {
	_ = r.write() // may hang, but never fails: see above
	r.f.mu.Lock()
	defer r.f.mu.Unlock()
	if !r.f.dead {
		r.f.keys[string(key)] = append([]byte(nil), value...)
	}
	return nil
}

// Get implements raft.StableStore.
func (r raftLog) Get(key []byte) ([]byte, error) {
	r.f.mu.Lock()
	defer r.f.mu.Unlock()
	v, ok := r.f.keys[string(key)]
	if !ok {
		return nil, errNoKey
	}
	return append([]byte(nil), v...), nil
}

// SetUint64 implements raft.StableStore.
func (r raftLog) SetUint64(key []byte, value uint64) error {
	return r.Set(key, fmt.Appendf(nil, "%d", value))
}

// GetUint64 implements raft.StableStore.
func (r raftLog) GetUint64(key []byte) (uint64, error) {
	text, err := r.Get(key)
	if err != nil {
		return 0, err
	}
	var v uint64
	_, err = fmt.Sscan(string(text), &v)
	return v, err
}
