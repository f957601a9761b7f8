// Package store is the storage engine below the state machine. One directory contains a live
// Pebble database, the newest Raft snapshot, and a commit file, CURRENT, that names both
// together. So the state and what Raft knows about it always agree.
//
// The Raft log is the write-ahead log: Pebble's own is off. A local snapshot copies nothing. It
// flushes the database and records its position. A snapshot for a follower is a stream of a
// Pebble checkpoint. The follower unpacks it beside its own state, checks it, and switches with
// one rename. After a crash at any point there is either the old state or the new one.
//
// The package knows nothing about the service. The keys belong to its user, except those that
// begin with ReservedPrefix. Its API is not stable.
package store

import "errors"

// ReservedPrefix is the first byte of the keys that belong to this package. They describe one
// node, not the replicated state, so leave them out of a state hash.
const ReservedPrefix byte = 0x00

// The keys of one node. Each value is a big-endian uint64.
//
// applied is the index of the last command or configuration entry whose effects are in the
// database. The state machine writes it in the same batch as the effects.
//
// floor is the index up to which the database is known to be complete. A snapshot's index may
// count no-op and barrier entries, which a state machine never sees, so applied alone may be
// below a valid snapshot.
//
// received is the index up to which the state came from another node. The stream of a snapshot
// may contain more than the snapshot's index says, and this node's own log does not have those
// entries.
//
// scrubbed is the mark of the last Scrub.
const (
	appliedKey  = "\x00applied"
	floorKey    = "\x00floor"
	receivedKey = "\x00received"
	scrubbedKey = "\x00scrubbed"
)

// Errors to test for with errors.Is.
var (
	// ErrLocked: another process, or another Store of this process, uses the directory.
	ErrLocked = errors.New("data directory is in use by another process")
	// ErrStateBehind: the database lacks entries that the newest snapshot covers, and the Raft
	// log may no longer have them. The node must not start. It has to be emptied and join
	// again.
	ErrStateBehind = errors.New("state is behind its snapshot")
	// ErrCorrupt: CURRENT or a reserved key is damaged or missing.
	ErrCorrupt = errors.New("data directory is damaged")
	// ErrOlder: CURRENT is whole, but of a format that no release has.
	ErrOlder = errors.New("data directory has an older format, which this program cannot read")
	// ErrArchive: a snapshot stream is cut short, changed or malformed.
	ErrArchive = errors.New("damaged snapshot stream")
	// ErrArchiveVersion: a snapshot stream has a format that this build does not know.
	ErrArchiveVersion = errors.New("unknown snapshot stream version")
	// ErrMismatch: a replica stream does not belong to the snapshot that it came with.
	ErrMismatch = errors.New("snapshot stream does not match its metadata")
	// ErrOldSnapshot: a snapshot has a lower index than the current one.
	ErrOldSnapshot = errors.New("snapshot is older than the current one")
	// ErrNotEmpty: a backup can only be restored into an empty store.
	ErrNotEmpty = errors.New("the store already has a state")
	// ErrNoSnapshot: the store has no snapshot yet.
	ErrNoSnapshot = errors.New("no snapshot")
	// ErrSuperseded: an installation has replaced the database of the handle.
	ErrSuperseded = errors.New("database was replaced")
	// ErrFlushTimeout: the database was not made durable in time. Usually the disk is full or
	// hangs.
	ErrFlushTimeout = errors.New("the disk is full or too slow: a flush did not finish in time")
	// ErrForeign: a sink or a reader does not come from this store.
	ErrForeign = errors.New("not a sink or reader of this store")
	// ErrSink: a snapshot sink was used in the wrong order.
	ErrSink = errors.New("snapshot sink misused")
	// ErrBroken: a commit failed halfway, so memory and disk may differ. The process must stop.
	// The next Open finds a complete state.
	ErrBroken = errors.New("store is broken, the process must stop")
	// ErrClosed: the store was closed.
	ErrClosed = errors.New("store is closed")
	// ErrHandlesHeld: Close waited in vain for handles that others use.
	ErrHandlesHeld = errors.New("store closed while handles are held")
)
