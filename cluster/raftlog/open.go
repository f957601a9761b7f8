package raftlog

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
	wal "github.com/hashicorp/raft-wal"
	walfs "github.com/hashicorp/raft-wal/fs"
	"github.com/hashicorp/raft-wal/metadb"
	"go.etcd.io/bbolt"
)

// ErrDamaged means that the log's files fail their checksums, or that some are missing although
// others prove that they existed. The node must not start with such a log, because it may have
// forgotten a vote or an acknowledged entry.
var ErrDamaged = errors.New("data directory is damaged")

// Form says which libraries store the log. The node's identity records it.
type Form string

const (
	// Split is the form of new logs. The entries are in raft-wal, which appends to segments and
	// needs one sync for a commit. The term and the vote are in raft-boltdb.
	Split Form = "wal+bolt"
	Bolt  Form = "bolt" // everything in raft-boltdb, as in older programs
	WAL   Form = "wal"  // everything in raft-wal, which older programs offered as an option
)

// paths has the file or folder of each form in the data directory.
var paths = map[Form]string{Split: "raft", Bolt: "raft.db", WAL: "raft.wal"}

// Known reports whether this program can open a log of this form.
func (f Form) Known() bool { return paths[f] != "" }

// Path returns the file or folder of the log in the data directory dir. An empty form means Split.
func (f Form) Path(dir string) string { return filepath.Join(dir, paths[cmp.Or(f, Split)]) }

const (
	voteFile    = "vote.db"     // of Split: a bolt file
	walMetaFile = "wal-meta.db" // a bolt file of raft-wal that lists the segments
	lockWait    = time.Second   // how long to wait for a file that another process has locked

	// segmentBytes is the size that each segment reserves. The largest entry fits twice.
	segmentBytes = 16 << 20
)

// Options say where a log is, and what it needs from its node.
type Options struct {
	// Dir is the data directory.
	Dir string
	// Form says how Dir stores the log. Empty: Split.
	Form Form
	// Memory keeps everything in memory and does not use Dir.
	Memory bool
	// Open returns the stores of a simulation, and a function that closes them. nil: files in Dir.
	Open func() (raft.LogStore, raft.StableStore, func() error, error)
	// Wrap lets a test inject faults below the log. nil: none.
	Wrap func(raft.LogStore) raft.LogStore
	// Logger receives the messages of raft-wal. nil: none are written.
	Logger hclog.Logger

	// Snapshot returns the newest snapshot. nil: the log is opened without a state.
	Snapshot func() (raft.SnapshotMeta, bool)
	// Needed returns the first entry that must stay when the log is truncated from its beginning.
	// nil: none.
	Needed func() uint64
	// HeldBytes is the amount of data that HeldFrom looks for. 0: none.
	HeldBytes int64
	// NoVote returns the last term in which the node must not vote. nil: it can always vote.
	NoVote func() uint64
}

// Open opens the log and its stable store. Log.Close closes both. Call Log.Verify before Raft reads
// the log. Open returns ErrDamaged when the files are in a state that no crash can cause.
func Open(o Options) (*Log, *Stable, error) {
	if o.Form = cmp.Or(o.Form, Split); o.Logger == nil {
		o.Logger = hclog.NewNullLogger()
	}
	if o.Open == nil {
		switch {
		case o.Memory:
			o.Open = func() (raft.LogStore, raft.StableStore, func() error, error) {
				m := raft.NewInmemStore()
				return m, m, func() error { return nil }, nil
			}
		case o.Form == Bolt:
			o.Open = func() (raft.LogStore, raft.StableStore, func() error, error) {
				b, err := openBolt(Bolt.Path(o.Dir))
				return b, b, b.Close, err
			}
		default:
			return openWAL(&o)
		}
	}
	inner, stable, end, err := o.Open()
	if err != nil {
		return nil, nil, fmt.Errorf("open the Raft log: %w", err)
	}
	log := newLog(inner, &o)
	log.end = end
	return log, &Stable{inner: stable, noVote: o.NoVote}, nil
}

func openBolt(path string) (*raftboltdb.BoltStore, error) {
	if err := checkBolt(path, boltLogBuckets, true); err != nil {
		return nil, err
	}
	b, err := raftboltdb.New(raftboltdb.Options{Path: path, BoltOptions: &bbolt.Options{
		// Without these options, each commit writes the whole list of free pages, and is seven
		// times slower after a truncation.
		NoFreelistSync: true,
		FreelistType:   bbolt.FreelistMapType,
		Timeout:        lockWait,
	}})
	if err != nil {
		if errors.Is(err, os.ErrDeadlineExceeded) || err.Error() == "timeout" {
			err = fmt.Errorf("in use by another process")
		}
		return nil, fmt.Errorf("%q: %w", path, err)
	}
	return b, nil
}

func openWAL(o *Options) (*Log, *Stable, error) {
	dir := o.Form.Path(o.Dir)
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, nil, fmt.Errorf("open the Raft log: %w", err)
	}
	var vote *raftboltdb.BoltStore
	endVote := func() error { return nil }
	if o.Form == Split {
		var err error
		if vote, err = openBolt(filepath.Join(dir, voteFile)); err != nil {
			return nil, nil, fmt.Errorf("open the Raft log: %w", err)
		}
		endVote = vote.Close
	}
	disk := &disk{VFS: segmentFiles(walfs.New()), BoltMetaDB: &metadb.BoltMetaDB{}}
	w, filer, err := openSegments(dir, disk, o.Logger)
	if err != nil {
		return nil, nil, errors.Join(err, endVote())
	}
	s, stable := newLog(w, o), &Stable{inner: w, noVote: o.NoVote}
	if vote != nil {
		stable.inner = vote
	}
	disk.closing = s.closing
	if s.mark, err = openMark(stable, &filer.tail); err != nil {
		return nil, nil, errors.Join(fmt.Errorf("open the Raft log %q: %w", dir, err), w.Close(), endVote())
	}
	s.end = func() error {
		last, err := w.LastIndex()
		if err == nil {
			err = s.mark.verified(last)
		}
		return errors.Join(err, w.Close(), endVote())
	}
	return s, stable, nil
}

func openSegments(dir string, disk *disk, logger hclog.Logger) (*wal.WAL, *filer, error) {
	if err := checkBolt(filepath.Join(dir, walMetaFile), walMetaBuckets, false); err != nil {
		return nil, nil, fmt.Errorf("open the Raft log: %w", err)
	}
	files := newFiler(dir, disk)
	w, err := wal.Open(dir, wal.WithSegmentSize(segmentBytes), wal.WithSegmentFiler(files), wal.WithMetaStore(disk), wal.WithLogger(logger.Named("wal")))
	if err == nil {
		return w, files, nil
	}
	err = errors.Join(err, disk.Close()) // the WAL leaves the file locked
	if errors.Is(err, ErrDamaged) {
		return nil, nil, fmt.Errorf("open the Raft log %q: %w", dir, err)
	}
	return nil, nil, fmt.Errorf("%w: Raft log %q: %w", ErrDamaged, dir, err) // any other error means that the WAL cannot read its files
}
