package files

import (
	"cmp"
	"context"
	"errors"
	"io"
	"log/slog"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/semaphore"

	"quinto/fsm"
)

// Cluster is this node's part in its cluster.
type Cluster interface {
	// Name returns the name of this node.
	Name() string
	// MemberNames returns the names of the members with a vote and without.
	MemberNames() (voters, others []string)
	// LockVoters returns the voters, or fsm.ErrNotLeader. What is proposed before release is
	// committed with these voters, or not at all. lost is closed when this node no longer leads.
	LockVoters(ctx context.Context) (voters []string, lost <-chan struct{}, release func(), err error)
	// Barrier returns when all that any leader has begun under LockVoters is committed, or never
	// will be.
	Barrier(ctx context.Context) error
	// View returns the state of this node, as fresh as asked.
	View(ctx context.Context, f fsm.Freshness) (*fsm.View, error)
	// CallFiles calls Answer of another member's Store.
	CallFiles(ctx context.Context, member string, request []byte) ([]byte, error)
	// ReadBlock calls Block of another member's Store for up to 256 KiB, and returns within seconds.
	ReadBlock(ctx context.Context, member string, request, into []byte) (found bool, err error)
	// StreamBlocks reads size bytes like ReadBlock, but without a round trip for each block. request
	// returns the request for the block at an offset. It can fail although ReadBlock would not.
	StreamBlocks(ctx context.Context, member string, size int64, request func(offset int64) []byte) (io.ReadCloser, error)
	// Neighbours returns the members in this node's zone that answer, including this one, in an order
	// that is the same on all of them. It is empty if the node has no zone.
	Neighbours() []string
	// IsReplica reports whether this node is a read replica, for whose copies no upload waits.
	IsReplica() bool
}

// Options are the options of New.
type Options struct {
	// Folder has this node's copies. No other process may write to it.
	Folder *Folder
	// Bucket has the files in place of the nodes. nil: the nodes have them.
	Bucket Bucket
	// Owner keeps the tokens by which the state owns Bucket. nil: it always does.
	Owner Owner
	// TakeOver makes the state the owner of Bucket, once, whatever token that has.
	TakeOver bool
	// Cluster leads to the other copies. nil: there are none, and no state: the Store can only put,
	// confirm and open files.
	Cluster Cluster
	// Lists have the rows that name files. A row that is written gets a later time than all others
	// of its list.
	Lists []fsm.Path
	// Uses returns the files that a row of Lists names.
	Uses func(row *fsm.Object) ([]Use, error)
	// SweepEvery is the time between sweeps, and the age below which they spare a file. 0: an hour.
	SweepEvery time.Duration
	// GoneFor is how long a swept file is kept aside, unless the disk is nearly full.
	GoneFor time.Duration
	// Needed is asked before a file is deleted for good. The state has not named it since goneAt,
	// or longer. True keeps it until the next sweep. nil: none is needed.
	Needed func(goneAt time.Time) bool
	// Log gets the messages. nil: none are written.
	Log *slog.Logger
}

// Store is the files of a cluster, as one node sees them. An upload is Put and Spread on any node,
// and then Confirm and a proposal on the leader. Its methods can be called from any goroutine.
type Store struct {
	o      Options
	folder *Folder
	name   string // of this node
	pins   atomic.Int64
	repair repair
	counts counts
	doubts chan File // files that a peer got with wrong bytes

	bucketState
	owner ownership

	sweeping sync.Mutex
	link     *semaphore.Weighted // see linkBytes

	probing sync.Mutex
	probed  time.Time
	health  error

	ctx    context.Context
	cancel context.CancelFunc
	wg     sync.WaitGroup

	mu     sync.Mutex
	copies map[string]*copying // by the name of the file
	peers  map[string]*peer
}

// New returns a Store, and removes what an earlier process had half written.
func New(o Options) *Store {
	o.SweepEvery = cmp.Or(o.SweepEvery, time.Hour)
	o.Log = cmp.Or(o.Log, slog.New(slog.DiscardHandler))
	s := &Store{o: o, folder: o.Folder, doubts: make(chan File, maxDoubts), copies: map[string]*copying{}, peers: map[string]*peer{}}
	s.repair.asked, s.repair.lacks = make(chan chan error), map[Use]*missingFile{}
	s.link = semaphore.NewWeighted(linkBytes)
	s.ctx, s.cancel = context.WithCancel(context.Background())
	if o.Cluster != nil {
		s.name = o.Cluster.Name()
	}
	temp := filepath.Join(s.folder.dir, partTemp)
	left, err := s.folder.fs.List(temp)
	for _, name := range left {
		err = cmp.Or(s.folder.fs.Remove(filepath.Join(temp, name)), err)
	}
	if err != nil {
		o.Log.Warn("cannot remove unfinished files", "error", err)
	}
	return s
}

// Start begins to fetch files that this node lacks, to sweep, and to read old files again. The
// cluster has to be running.
func (s *Store) Start() {
	s.run(s.sweepLoop)
	if s.o.Bucket != nil {
		s.run(s.surveyLoop)
		return
	}
	s.run(s.repairLoop)
	s.run(s.scrubLoop)
}

// run calls f in a goroutine that Close waits for. It returns false after Close.
func (s *Store) run(f func()) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.ctx.Err() == nil {
		s.wg.Go(f)
	}
	return s.ctx.Err() == nil
}

// Close ends the work in the background. It waits for up to 10 s, because a disk may hang.
func (s *Store) Close() {
	s.mu.Lock()
	s.cancel()
	s.mu.Unlock()
	ctx, done := context.WithTimeout(context.Background(), patience)
	go func() {
		s.wg.Wait()
		done()
	}()
	<-ctx.Done()
}

// pause waits for d. It returns false if ctx has ended.
func pause(ctx context.Context, d time.Duration) bool {
	select {
	case <-time.After(d):
	case <-ctx.Done():
	}
	return ctx.Err() == nil
}

// Room is Folder.Room. It lets an upload be refused before its body is read.
func (s *Store) Room(size int64) error { return s.folder.Room(size) }

// Put is Folder.Put. A file that the state does not come to name is swept.
func (s *Store) Put(ctx context.Context, r io.Reader, limit int64) (File, error) {
	return s.folder.Put(ctx, r, limit)
}

// PutAs is Folder.PutAs.
func (s *Store) PutAs(ctx context.Context, f File, r io.Reader) error {
	return s.folder.PutAs(ctx, f, r)
}

// Discard deletes this node's copy of f at once. It is only for a file from Put that was never
// sent to the leader.
func (s *Store) Discard(f File) { _ = s.folder.Remove(f) } // or the sweep does

// probeEvery is how long the result of Health is used again, because anybody can ask for it.
const probeEvery = 2 * time.Second

// Health returns why this node cannot write files, or nil. A full disk is only an alarm, because
// the node still serves everything but uploads.
func (s *Store) Health(ctx context.Context) error {
	if s.probing.TryLock() {
		defer s.probing.Unlock()
		s.probe(context.WithoutCancel(ctx))
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.health
}

func (s *Store) probe(ctx context.Context) {
	if time.Since(s.probed) < probeEvery {
		return
	}
	temp, _, err := s.folder.write(ctx, strings.NewReader("?"), 1)
	if err == nil {
		err = s.folder.fs.Remove(temp)
	} else if errors.Is(err, fsm.ErrNoSpace) {
		err = nil
	}
	err = errors.Join(err, s.probeBucket(ctx))
	s.mu.Lock()
	defer s.mu.Unlock()
	s.probed, s.health = time.Now(), err
}

// Pin keeps this node from deleting any file for good until release is called.
func (s *Store) Pin() (release func()) {
	s.pins.Add(1)
	return sync.OnceFunc(func() { s.pins.Add(-1) })
}
