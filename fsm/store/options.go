package store

import (
	"bytes"
	"fmt"
	"runtime/debug"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/bloom"
	"github.com/cockroachdb/pebble/v2/sstable"
	"github.com/cockroachdb/pebble/v2/vfs"
)

// FormatMajorVersion pins Pebble's format on disk, so that an upgrade of the library does not
// change the files. Raise it only when every node of a cluster can read the new format. A
// format whose migration compacts would never open: see pacedFS.Create.
const FormatMajorVersion = pebble.FormatTableFormatV6

// Defaults and fixed settings, from measurements with a million records of 300 bytes.
const (
	// DefaultCacheBytes is the size of the block cache, which the live database shares with one
	// that is being installed. With 128 MiB, a node with a million small records needs well
	// below 500 MB.
	DefaultCacheBytes int64 = 128 << 20
	// DefaultMemTableBytes is the size at which a memtable is flushed. What a crash loses is
	// replayed from the Raft log.
	DefaultMemTableBytes uint64 = 32 << 20
	// DefaultFlushTimeout bounds how long Persist and Install wait for a flush.
	DefaultFlushTimeout = 30 * time.Second
	// CloseTimeout bounds how long Close waits for handles that others use.
	CloseTimeout = 10 * time.Second

	// Each block has an entry in its table's index, and reads are only fast while all indexes are in
	// the cache. For ten million records they take 12 MB; with blocks of 4 KiB it was 68 MB.
	blockBytes            = 16 << 10
	indexBlockBytes       = 256 << 10 // one level of index: with a second one, a read took 15 % longer
	bloomBitsPerKey       = 10
	memTableStopThreshold = 4    // memtables queued before writes stall
	l0StopWritesThreshold = 1000 // Apply must not wait for compactions

	// Scrub needs a new manifest, which cannot be asked for. With this size, Pebble begins one
	// whenever it has logged more changes than there are tables.
	manifestBytes = 1

	// Some of what is written is soon deleted: the journal. Later compactions find more
	// of it gone. That saves a fifth of the cost of a batch, and a sixth of a create.
	// Compactions run one at a time, unless they fall behind, because writers notice a second
	// one on few cores.
	l0CompactionThreshold = 8
	maxCompactions        = 2
	secondAtL0            = 20 // levels of L0
	secondAtDebt          = 4 << 30

	// Many tables move down the levels as they were flushed, so their size decides how many there are.
	flushedTableBytes = 4 << 20
	// Tables that overlap nothing stay in L0 until there are so many, with all that is deleted in them.
	l0Tables = 64
	// ownTables is how many key spaces, from 00 on, share no table with another: the large ones.
	ownTables = 5
)

// Options configure Open. Every field except Dir may be zero.
type Options struct {
	// FS has all files. nil is the operating system's file system; vfs.NewMem() keeps
	// everything in memory.
	FS vfs.FS
	// Dir is the directory of the store. It is created if it does not exist.
	Dir string
	// CacheBytes is the size of the block cache; 0 means DefaultCacheBytes.
	CacheBytes int64
	// MemTableBytes is the size of a memtable; 0 means DefaultMemTableBytes.
	MemTableBytes uint64
	// FlushTimeout bounds the flushes of Persist and Install; 0 means DefaultFlushTimeout.
	FlushTimeout time.Duration
	// OnEvent gets what a watchdog has to know. The database holds locks during the call, so it
	// must not block and must not call the store.
	OnEvent func(Event)
	// Exit, if set, ends the process when the database cannot go on, for example without its
	// manifest. It is called in any goroutine, with locks held. If it is nil or returns, the store
	// panics.
	Exit func(error)
	// Prepare, if set, is called by Install with the unpacked database before anything is
	// committed. It can refuse a state that this build cannot read. For a backup, it can
	// rewrite the keys that belong to another cluster. Writes must use pebble.NoSync; they are
	// flushed before the swap. The reserved keys are already set. Meanwhile the old state is
	// live, and it stays so after an error.
	Prepare func(db *pebble.DB, kind Kind, index, term uint64) error
	// Crash is a hook for tests. It is called at each named crash point.
	Crash func(point string)
}

// EventKind says what happened to the database.
type EventKind uint8

// The kinds of Event.
const (
	// EventBackgroundError: a flush or a compaction failed. The database tries again without
	// end, about 500 times a second. On a full disk, writes will soon hang.
	EventBackgroundError EventKind = iota + 1
	// EventWriteStallBegin: writes, and so Apply, wait for flushes.
	EventWriteStallBegin
	// EventWriteStallEnd: writes go on.
	EventWriteStallEnd
	// EventCorruption: a file of the database does not match its checksum, or the disk cannot
	// read it for a stream.
	EventCorruption
	// EventFatal: the process must stop, because the store is broken or the database gave up.
	// In the second case Options.Exit follows.
	EventFatal
)

// Event reports something that a watchdog has to know.
type Event struct {
	Kind EventKind
	Err  error // what went wrong; nil for EventWriteStallEnd
}

func (o Options) withDefaults() Options {
	if o.FS == nil {
		o.FS = vfs.Default
	}
	if o.CacheBytes == 0 {
		o.CacheBytes = DefaultCacheBytes
	}
	if o.MemTableBytes == 0 {
		o.MemTableBytes = DefaultMemTableBytes
	}
	if o.FlushTimeout == 0 {
		o.FlushTimeout = DefaultFlushTimeout
	}
	if o.OnEvent == nil {
		o.OnEvent = func(Event) {}
	}
	if o.Crash == nil {
		o.Crash = func(string) {}
	}
	return o
}

// pebbleOptions returns the options for every database of the store. With mustExist, opening
// fails if there is no database, instead of creating one.
func (s *Store) pebbleOptions(mustExist bool) *pebble.Options {
	o := &pebble.Options{
		FS:                          s.fs,
		Cache:                       s.cache,
		DisableWAL:                  true,
		FormatMajorVersion:          FormatMajorVersion,
		ErrorIfNotExists:            mustExist,
		MemTableSize:                s.opts.MemTableBytes,
		MemTableStopWritesThreshold: memTableStopThreshold,
		L0CompactionThreshold:       l0CompactionThreshold,
		L0CompactionFileThreshold:   l0Tables,
		L0StopWritesThreshold:       l0StopWritesThreshold,
		CompactionConcurrencyRange:  func() (int, int) { return 1, maxCompactions },
		MaxManifestFileSize:         manifestBytes,
		Logger:                      quietLogger{s.opts.OnEvent, s.opts.Exit},
		EventListener:               eventListener(s.opts.OnEvent),
	}
	o.EventListener.FlushEnd = s.flushEnded
	o.TargetFileSizes[0] = flushedTableBytes
	separateSpaces(o)
	o.Experimental.L0CompactionConcurrency, o.Experimental.CompactionDebtConcurrency = secondAtL0, secondAtDebt
	for i := range o.Levels {
		l := &o.Levels[i]
		l.BlockSize = blockBytes
		l.IndexBlockSize = indexBlockBytes
		l.FilterPolicy = bloom.FilterPolicy(bloomBitsPerKey)
		l.Compression = func() *sstable.CompressionProfile { return sstable.SnappyCompression }
		if i == len(o.Levels)-1 { // Pebble uses no filter there
			l.FilterPolicy = pebble.NoFilterPolicy
		}
	}
	return o
}

// separateSpaces ends tables where the first byte of the keys changes. Bodies and the journal are
// written in the order of their keys, and ids at random. In one table, all would be rewritten as often
// as the ids. It does so only after a large flush, because Pebble never merges tables that do not
// overlap, however small they are.
func separateSpaces(o *pebble.Options) {
	var large atomic.Bool
	o.EventListener.FlushBegin = func(i pebble.FlushInfo) { large.Store(i.InputBytes >= flushedTableBytes) }
	o.Experimental.SpanPolicyFunc = func(start []byte) (_ pebble.SpanPolicy, end []byte, _ error) {
		if large.Load() && len(start) > 0 && start[0] < ownTables {
			end = []byte{start[0] + 1}
		}
		// Otherwise older versions of a key go to blocks of their own. If a compaction cannot read such
		// a block, Pebble 2.1 may write an empty value (its issue 6253).
		return pebble.SpanPolicy{DisableValueSeparationBySuffix: true}, end, nil
	}
}

func eventListener(emit func(Event)) *pebble.EventListener {
	return &pebble.EventListener{
		BackgroundError: func(err error) { emit(Event{EventBackgroundError, err}) },
		DataCorruption:  func(i pebble.DataCorruptionInfo) { emit(Event{EventCorruption, i.Details}) },
		WriteStallBegin: func(i pebble.WriteStallBeginInfo) {
			emit(Event{EventWriteStallBegin, fmt.Errorf("writes wait: %s", i.Reason)})
		},
		WriteStallEnd: func() { emit(Event{Kind: EventWriteStallEnd}) },
	}
}

// quietLogger drops Pebble's log lines. What matters comes as an Event.
type quietLogger struct {
	emit func(Event)
	exit func(error) // can be nil
}

// Infof drops the line.
func (quietLogger) Infof(string, ...any) {}

// Errorf drops the line. The same error comes as a BackgroundError.
func (quietLogger) Errorf(string, ...any) {}

// Fatalf must not return. Pebble calls it where going on would damage data, for example when
// the manifest cannot be synced.
func (l quietLogger) Fatalf(format string, args ...any) {
	err := fmt.Errorf("store: database gave up: "+format, args...)
	l.emit(Event{EventFatal, err})
	if l.exit != nil {
		l.exit(err)
	}
	panic(err)
}

// exitingFS prevents the panic with which Pebble answers a failed sync of a folder after a new marker,
// without a call of Fatalf. Other failed syncs reach Pebble, which repeats a flush or a compaction.
type exitingFS struct {
	vfs.FS
	dir string // of the database
	log pebble.Logger
}

// Unwrap implements vfs.FS.
func (fs exitingFS) Unwrap() vfs.FS { return fs.FS }

// OpenDir implements vfs.FS.
func (fs exitingFS) OpenDir(name string) (vfs.File, error) {
	dir, err := fs.FS.OpenDir(name)
	if err != nil {
		return nil, err
	}
	return exitingDir{dir, fs.log, name != fs.dir}, nil
}

type exitingDir struct {
	vfs.File
	log        pebble.Logger
	checkpoint bool // need not outlive a crash
}

// Sync implements vfs.File. Only the stack tells a marker's sync from another one at the same time.
func (d exitingDir) Sync() error {
	err := d.File.Sync()
	if err == nil || !bytes.Contains(debug.Stack(), []byte("atomicfs.(*Marker).Move")) {
		return err
	}
	if !d.checkpoint {
		d.log.Fatalf("its folder cannot be synced: %v", err)
	}
	return nil
}
