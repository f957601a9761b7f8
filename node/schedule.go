package node

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"quinto/api/config"
	"quinto/internal/wait"
	"quinto/node/backup"
	"quinto/plugins"
)

// Timing of the schedule.
const (
	scheduleTick  = time.Second      // how often a node checks whether it must make the archives
	scheduleRetry = 30 * time.Second // pause after the first failure; doubled after each further one
	scheduleMost  = 30 * time.Minute // longest pause
	compareEvery  = 5 * time.Second  // how often a node with metrics asks the others for the newest archive
	// placeGrace is how long a stopping node waits for the place of its archives.
	placeGrace = archiveRest + 2*time.Second
	// clockSlack is how far in the future the time of an archive may be. If it is later, the
	// clock that made it was wrong, and the archive is ignored when the next one is scheduled.
	clockSlack = time.Minute
	// fenceTries is how often a leader asks a majority, beyond two of its leases. One slow answer must
	// not undo hours of work, and a leader without a majority has given up its term before the last try.
	fenceTries = 3
	fencePause = time.Second // after each try
)

// BackupState is what `quinto backup status` shows about one node.
type BackupState struct {
	To   string `json:"to"`   // empty: no schedule
	Mine bool   `json:"mine"` // this node makes them now
	// Last is the newest archive of this cluster that was verified.
	Last     string    `json:"last"`
	LastTime time.Time `json:"last_time"`
	Bytes    int64     `json:"bytes"` // size of the last archive, if this node made it
	Next     time.Time `json:"next"`
	Made     int64     `json:"made"` // archives made since the start of the node
	Failed   int64     `json:"failed"`
	Removed  int64     `json:"removed"`
	Error    string    `json:"error"` // error of the last attempt; empty if it succeeded
	// Files are those of the last archive that this node made.
	Files backup.Files `json:"files,omitzero"`
	// Log is the state of the archive of the log. It is nil if the log is not archived.
	Log *ArchiveState `json:"log,omitempty"`
}

// scheduler makes archives at intervals, on one node.
type scheduler struct {
	n           *Node
	c           config.Backup
	place       backup.Storage
	to          *backup.Recipients
	fileArchive func() *backup.FileArchive // only to be called once the cluster has an id
	log         *slog.Logger
	now         func() time.Time

	making sync.Mutex // held from checking whether an archive is due until it is made

	handled  atomic.Uint64 // the entry of the last stored request that this node has dealt with
	unstored atomic.Int64  // requests that wait for an archive, but may not be in the state
	owed     atomic.Bool   // such a request was tried, and no archive has been made since
	heard    atomic.Int64  // Unix time of the newest archive that other nodes know
	toCheck  chan string   // archives to check

	mu       sync.Mutex
	state    BackupState
	busy     bool                    // an archive is being made
	checking string                  // the archive that is being checked; empty: none
	checks   map[string]ArchiveCheck // by archive

	cancel context.CancelFunc
	wg     sync.WaitGroup
}

// newScheduler returns nil if the settings ask for no archives.
func newScheduler(n *Node, log *slog.Logger) (*scheduler, error) {
	c := n.config.Backup
	if c.To == "" {
		return nil, nil
	}
	to, err := backup.ParseRecipients(c.Recipients)
	if err != nil {
		return nil, err
	}
	place, err := backup.OpenStorage(c.To, S3Options(n.config, c.S3Endpoint, c.S3Region))
	if err != nil {
		return nil, err
	}
	place = backup.WithKeys(backup.Fenced(place), backup.Keys{To: to})
	fileArchive := sync.OnceValue(func() *backup.FileArchive { return backup.NewFileArchive(place, n.state.ClusterID()) })
	return &scheduler{n: n, c: c, place: place, to: to, fileArchive: fileArchive, log: log, now: time.Now, state: BackupState{To: place.String()}, cancel: func() {},
		toCheck: make(chan string, 1), checks: map[string]ArchiveCheck{}}, nil
}

// S3Options returns how to reach a server with the keys of c that are in force at each request.
func S3Options(c *config.Config, endpoint, region string) backup.S3Options {
	return backup.S3Options{Endpoint: endpoint, Region: region, Keys: func() (string, string, string) {
		k := c.Current().S3
		return k.AccessKey, k.SecretKey, k.SessionToken
	}}
}

func (s *scheduler) start() {
	if s == nil {
		return
	}
	ctx, cancel := context.WithCancel(context.Background())
	s.cancel = cancel
	s.wg.Go(func() { s.run(ctx, s.once) })
	s.wg.Go(func() { s.check(ctx) })
	if s.n.meter != nil {
		s.wg.Go(func() { s.compare(ctx) })
	}
}

// compare learns of the newest archive from the other members. This node may not reach the place,
// and the one that made the archive may be down.
func (s *scheduler) compare(ctx context.Context) {
	if s.n.cluster.WaitReady(ctx) != nil {
		return
	}
	for {
		if all, err := s.n.inspect(ctx, inspectWait, func(string) inspectRPC { return inspectRPC{Do: askNewest} }); err == nil {
			newest := int64(0)
			for _, one := range all.Nodes { // this node is among them
				if one.NewestBackup <= s.now().Add(clockSlack).Unix() {
					newest = max(newest, one.NewestBackup)
				}
			}
			s.heard.Store(newest)
		}
		if !wait.Sleep(ctx, compareEvery) {
			return
		}
	}
}

// newest returns the Unix time of the newest verified archive of the cluster, or 0.
func (s *scheduler) newest() int64 {
	if s == nil {
		return 0
	}
	return max(s.heard.Load(), s.status().LastTime.Unix())
}

func (s *scheduler) close() {
	if s != nil {
		s.cancel()
		endWithin(placeGrace, &s.wg, s.log)
	}
}

// endWithin waits for the goroutines of wg, but no longer than d. A call to a file system that
// hangs may never return, and the node must still hand over leadership and stop.
func endWithin(d time.Duration, wg *sync.WaitGroup, log *slog.Logger) {
	done := make(chan struct{})
	go func() { wg.Wait(); close(done) }()
	select {
	case <-done:
	case <-time.After(d):
		log.Warn("work on the archives hangs, at their place or on this node's disk; not waiting any longer", "waited", d)
	}
}

// run calls f while this node makes the archives, and waits longer after each failure.
func (s *scheduler) run(ctx context.Context, f func(context.Context) error) {
	var not time.Time // no attempt before this time
	pause, told := scheduleRetry, false
	for range wait.Ticks(ctx, scheduleTick) {
		absent := s.absent()
		if absent != nil && !told {
			s.log.Error("no archives are made", "error", absent)
		}
		told = absent != nil
		mine := s.mine()
		s.note(func(b *BackupState) { b.Mine = mine })
		if !mine {
			s.unstored.Store(0)
		}
		if !mine || s.now().Before(not) && !s.isAsked() {
			continue
		}
		if err := s.inTerm(ctx, f); errors.Is(err, errGivenUp) {
			s.log.Info("leaving the archives to the next leader")
		} else if err != nil && ctx.Err() == nil {
			s.log.Error("the archive could not be made; trying again later", "to", s.place.String(), "after", pause, "error", err)
			not, pause = s.now().Add(pause), min(2*pause, scheduleMost)
			s.note(func(b *BackupState) { b.Next = not }) // also if only a request was due
		} else if err == nil {
			pause = scheduleRetry
		}
	}
}

// mine reports whether this node makes the archives.
func (s *scheduler) mine() bool {
	if s.c.Node != "" {
		return s.c.Node == s.n.name
	}
	return s.n.cluster.IsLeader()
}

// absent is Node.absentArchiver for the node of the schedule, if there is one.
func (s *scheduler) absent() error {
	if s == nil {
		return nil
	}
	return s.n.absentArchiver(s.c.Node)
}

// errGivenUp ends work that belongs to the next leader. It is no fault of the place.
var errGivenUp = errors.New("another node may have taken over the archives")

// inTerm runs work that may only change the place in the present term, and cancels it when that
// ends. Before each change it asks a majority, because a leader that was paused or cut off does not
// know that there is a new one. Errors are errGivenUp and those of work.
func (s *scheduler) inTerm(ctx context.Context, work func(context.Context) error) error {
	if s.c.Node != "" {
		return work(ctx)
	}
	term, lost, leads := s.n.cluster.Leading()
	if !leads {
		return errGivenUp
	}
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	go func() {
		select {
		case <-lost:
			cancel(errGivenUp)
		case <-ctx.Done():
		}
	}()
	err := work(backup.WithFence(ctx, func(part context.Context) (err error) {
		for range fenceTries + 2*s.n.config.Raft.LeaseTimeout/fencePause {
			if err = s.n.cluster.Confirm(part, term); err == nil {
				return nil
			}
			if part.Err() != nil || !wait.Sleep(ctx, fencePause) {
				break
			}
		}
		return fmt.Errorf("no majority has confirmed that this node leads: %w", err)
	}))
	if !errors.Is(context.Cause(ctx), errGivenUp) {
		return err
	}
	s.note(func(b *BackupState) { b.Error = "" }) // it would raise an alert when this node leads again
	s.handled.Store(0)                            // an attempt that was cut short answers no request
	return errGivenUp
}

func (s *scheduler) note(f func(*BackupState)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	f(&s.state)
}

// status returns the current state. It is empty if there is no schedule.
func (s *scheduler) status() BackupState {
	if s == nil {
		return BackupState{}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.state
}

// once makes an archive if it is time, or if an operator has asked for one. Archives of other nodes
// count too, because the time of the last one is read from the place itself.
func (s *scheduler) once(ctx context.Context) error {
	now, unstored, request := s.now(), s.unstored.Load(), s.newRequest()
	owed := unstored > 0 || s.owed.Load()
	if next := s.status().Next; !owed && request == 0 && now.Before(next) && next.Sub(now) <= s.c.Every+clockSlack {
		return nil
	}
	cluster := s.n.state.ClusterID()
	if cluster == "" {
		return nil // no state yet
	}
	s.making.Lock()
	defer s.making.Unlock()
	// Also after a failure, which the status shows. A later request needs a later archive.
	defer s.unstored.CompareAndSwap(unstored, 0)
	s.owed.Store(owed)
	if request > 0 {
		defer s.handled.Store(request)
	}
	if err := s.checkOrigin(ctx, cluster); err != nil {
		return s.fail(err)
	}
	if err := s.checkEpoch(ctx, cluster); err != nil {
		return s.fail(err)
	}
	last, made, err := backup.LastMade(ctx, s.place, cluster, now.Add(clockSlack))
	if err != nil && !errors.Is(err, backup.ErrNone) {
		return s.fail(err)
	}
	if err == nil && !owed && now.Before(made.Add(s.c.Every)) && s.answers(ctx, last) && !s.hasOtherKeys(ctx, last) {
		s.note(func(b *BackupState) {
			if last != b.Last { // another node has succeeded since
				b.Error = ""
			}
			b.Last, b.LastTime, b.Next = last, made, made.Add(s.c.Every)
		})
		return nil
	}
	if _, err := s.make(ctx, cluster); err != nil {
		return s.fail(err)
	}
	return nil
}

// hasOtherKeys reports whether an archive has other recipients than the settings. Then a new one is
// due, so that what is written from now on can be restored without an old key.
func (s *scheduler) hasOtherKeys(ctx context.Context, name string) bool {
	h, err := backup.HeadIn(ctx, s.place, name)
	return err == nil && h.Recipients != s.to.ID()
}

// checkOrigin refuses a place if the cluster from which this one was restored still writes
// there. Otherwise the newest archive there could be one of the copy. If the original cluster
// has made no archive for two intervals, it counts as dead.
func (s *scheduler) checkOrigin(ctx context.Context, cluster string) error {
	v, err := s.n.state.View()
	if err != nil {
		return err
	}
	epochs, err := v.Epochs()
	v.Close()
	if err != nil || len(epochs) == 0 || epochs[len(epochs)-1].From == cluster {
		return err
	}
	origin := epochs[len(epochs)-1]
	name, made, err := backup.LastMade(ctx, s.place, origin.From, s.now().Add(clockSlack))
	since := time.UnixMilli(int64(origin.At)).Add(clockSlack)
	if dead := s.now().Add(-2 * s.c.Every); dead.After(since) {
		since = dead
	}
	if errors.Is(err, backup.ErrNone) || err == nil && made.Before(since) {
		return nil
	}
	if err == nil {
		err = fmt.Errorf("the cluster that this one was restored from still archives here (%s): set another quinto.backup_to", name)
	}
	return err
}

// checkEpoch refuses a place that has a later epoch of this cluster, from a recovery in which this
// node had no part. A restore would prefer its archives to all new ones, and so would retention.
func (s *scheduler) checkEpoch(ctx context.Context, cluster string) error {
	most, err := backup.Highest(ctx, s.place, cluster)
	if err != nil || most.Epoch() <= s.n.state.Revision() {
		return err
	}
	if notYet := s.n.cluster.Ready(); notYet != nil { // it may still apply that recovery
		return fmt.Errorf("the archives have a later recovery than this node: %w", notYet)
	}
	return fmt.Errorf("a restore would take the archives of a later recovery of this cluster, from revision %d on: if that was given up, set another quinto.backup_to", most.Epoch())
}

func (s *scheduler) fail(err error) error {
	s.note(func(b *BackupState) { b.Failed++; b.Error = OneLine(err) })
	return err
}

func (s *scheduler) setBusy(busy bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.busy = busy
}

// make makes one archive, and removes those that need not be kept. The caller holds s.making.
func (s *scheduler) make(ctx context.Context, cluster string) (*backup.Head, error) {
	s.setBusy(true)
	defer s.setBusy(false)
	b, err := s.n.openBackup(ctx, BackupRequest{Rate: s.c.BytesPerSecond}, s.fileArchive())
	if err != nil {
		return nil, err
	}
	h := &b.head
	name := backup.Name(h)
	archive := backup.Pipe(func(w io.Writer) error { return b.encode(ctx, w) })
	sum, err := s.fileArchive().StoreArchive(ctx, name, archive, b.files)
	err = errors.Join(err, archive.Close(), b.close())
	if s.n.auditOwn("backup.create", name, err); err != nil {
		return nil, err
	}
	s.owed.Store(false)
	made, _ := backup.MadeAt(name)
	s.note(func(b *BackupState) {
		b.Made++
		b.Files = h.Files
		b.Last, b.LastTime, b.Bytes, b.Next, b.Error = name, made, sum.Bytes, made.Add(s.c.Every), ""
		s.checks[name] = checked(nil)
	})
	s.log.Info("archive made and verified", "name", name, "bytes", sum.Bytes, "revision", h.Revision)
	if h.Files.Lost > 0 {
		s.log.Error("the archive lacks files of which no copy was found: see quinto attachments check", "name", name, "files", h.Files.Lost)
	}
	if err := s.retain(ctx, cluster, name); err != nil {
		return nil, err
	}
	// This must not fail the new archive: the log waits for it, and a damaged segment can be why.
	if _, err := s.fileArchive().Prune(ctx); err != nil && ctx.Err() == nil {
		s.log.Error("files that no archive needs could not be removed", "error", s.fail(err))
	}
	return h, nil
}

// retain removes archives of this cluster that need not be kept.
func (s *scheduler) retain(ctx context.Context, cluster, good string) error {
	names, err := s.place.List(ctx)
	if err != nil {
		return err
	}
	expired := backup.Expired(names, cluster, good, backup.Keep{Count: s.c.Keep, Age: s.c.KeepAge}, s.now())
	for _, name := range expired {
		if err := s.place.Remove(ctx, name); err != nil {
			return err
		}
		s.note(func(b *BackupState) { b.Removed++; delete(s.checks, name) })
		s.log.Info("archive removed", "name", name)
	}
	return s.retainLog(ctx, backup.ByAge(slices.DeleteFunc(names, func(name string) bool { return slices.Contains(expired, name) }), cluster))
}

// backupMetrics returns the metrics about scheduled archives, or none without a schedule.
func (n *Node) backupMetrics() []plugins.Metric {
	if n.backups == nil {
		return nil
	}
	s := n.backups.status()
	return append([]plugins.Metric{
		gauge("backup.mine", "1 while this node makes the archives.", truth(s.Mine)),
		gauge("backup.last_time_seconds", "When any node made the newest verified archive, in Unix time; 0: unknown.", float64(n.backups.newest())),
		gauge("backup.interval_seconds", "Time between two archives, by the settings.", n.backups.c.Every.Seconds()),
		gauge("backup.bytes", "Size of the last archive that this node made.", float64(s.Bytes)),
		gauge("backup.lost_files", "Files that it lacks, because no copy was found.", float64(s.Files.Lost)),
		gauge("backup.failing", "1 while this node makes the archives, and its last try failed. Also 1 if quinto.backup_node is not a member.",
			truth(s.Mine && s.Error != "" || n.backups.absent() != nil)),
		counter("backup.made", "Archives that this node made since its start.", float64(s.Made)),
		counter("backup.failures", "Tries that failed since the start.", float64(s.Failed)),
		counter("backup.removed", "Archives that retention removed since the start.", float64(s.Removed)),
	}, n.archive.metrics()...)
}

var backupStatusCall = adminCall{name: CallBackupStatus, run: func(_ context.Context, n *Node, _ io.Reader, out io.Writer) error {
	s := n.backups.status()
	s.Log = n.archive.status()
	if err := n.backups.absent(); err != nil {
		s.Error = err.Error()
	}
	return json.NewEncoder(out).Encode(s)
}}
