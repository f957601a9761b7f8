package node

import (
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"quinto/api/config"
	"quinto/cluster"
	"quinto/fsm"
	"quinto/internal/wait"
	"quinto/node/backup"
	"quinto/plugins"
)

// Timing of the archive of the log.
const (
	archiveTick  = 250 * time.Millisecond // how often it checks for new entries
	archiveRetry = time.Second            // pause after the first failure; doubled after each further one
	archiveMost  = time.Minute            // longest pause
	archiveRest  = 3 * time.Second        // time to archive the rest when the node stops
	// archivePatience is how long to wait for a member that does not answer and may have missing
	// entries. After that, they are a gap. Everything after them waits meanwhile.
	archivePatience = 10 * time.Minute
)

// ArchiveState is what `quinto backup status` shows about the archive of the log.
type ArchiveState struct {
	Mine bool `json:"mine"` // this node writes it now
	// Index is the last archived entry. 0: this node does not know it.
	Index uint64 `json:"index"`
	// Entries is how many entries are applied but not archived, on the node that archives.
	// LagSeconds is how long the oldest of them has waited.
	Entries    uint64  `json:"entries"`
	LagSeconds float64 `json:"lag_seconds"`
	Segments   int64   `json:"segments"` // since the start of the node
	Bytes      int64   `json:"bytes"`
	Failed     int64   `json:"failed"`
	Removed    int64   `json:"removed"`
	Gaps       int64   `json:"gaps"`
	Gap        string  `json:"gap"` // the last gap that this node found
	Error      string  `json:"error"`
}

// String returns the lines about the archive of the log for the status. It is empty for nil.
func (s *ArchiveState) String() string {
	if s == nil {
		return ""
	}
	text := "\nlog: another node archives it"
	if s.Mine {
		text = fmt.Sprintf("\nlog: archived up to entry %d, %d entries wait since %.0f s; %d segments, %d bytes, failed %d", s.Index, s.Entries, s.LagSeconds, s.Segments, s.Bytes, s.Failed)
	}
	if s.Gap != "" {
		text += fmt.Sprintf("\nlog: %d gaps, the last: %s", s.Gaps, s.Gap)
	}
	if s.Error != "" {
		text += "\nlog: failing: " + s.Error
	}
	return text
}

// archiver writes the log in segments next to the archives of the state, on the node that also
// makes those. It reads committed entries from the node's own log, after the state has applied
// them, so neither Raft nor Apply waits for it.
type archiver struct {
	s   *scheduler
	n   *Node
	log *slog.Logger

	mu      sync.Mutex
	state   ArchiveState
	waiting time.Time // when the oldest entry that is not archived was found

	// Only the loop uses these. If next is 0, it is not known where the archive ends.
	cluster string
	epoch   fsm.Revision
	next    uint64
	open    *backup.SegmentBuilder
	opened  time.Time
	stood   fsm.StateInfo // the state when open was last filled
	gapped  bool          // there is a gap, and no archive of the state after it yet
	unasked time.Time     // since when a member that may have missing entries does not answer

	cancel context.CancelFunc
	wg     sync.WaitGroup
}

// holdBytes returns how much of the log is kept for the archive.
func holdBytes(c *config.Config) int64 {
	if !c.Backup.ArchiveLog {
		return 0
	}
	return c.Backup.HoldBytes
}

// newArchiver returns nil if the settings do not ask for an archive of the log.
func newArchiver(s *scheduler, log *slog.Logger) *archiver {
	if s == nil || !s.c.ArchiveLog {
		return nil
	}
	return &archiver{s: s, n: s.n, log: log, cancel: func() {}, open: new(backup.SegmentBuilder)}
}

func (a *archiver) start() {
	if a == nil {
		return
	}
	ctx, cancel := context.WithCancel(context.Background())
	a.cancel = cancel
	a.wg.Go(func() { a.run(ctx) })
}

func (a *archiver) close() {
	if a != nil {
		a.cancel()
		endWithin(placeGrace, &a.wg, a.log)
	}
}

func (a *archiver) note(f func(*ArchiveState)) {
	a.mu.Lock()
	defer a.mu.Unlock()
	f(&a.state)
}

// status returns the current state, or nil if the log is not archived.
func (a *archiver) status() *ArchiveState {
	if a == nil {
		return nil
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	s := a.state
	if !s.Mine {
		return &s
	}
	if applied := a.n.state.Applied(); applied > s.Index && s.Index > 0 {
		s.Entries = applied - s.Index
	}
	if !a.waiting.IsZero() {
		s.LagSeconds = time.Since(a.waiting).Seconds()
	}
	return &s
}

func (a *archiver) run(ctx context.Context) {
	var not time.Time // no attempt before this time
	pause := archiveRetry
	for range wait.Ticks(ctx, archiveTick) {
		mine := a.s.mine()
		a.note(func(s *ArchiveState) { s.Mine = mine })
		if !mine {
			a.forget()
			pause, not = archiveRetry, time.Time{}
			continue
		}
		if time.Now().Before(not) {
			continue
		}
		err := a.s.inTerm(ctx, a.once)
		if ctx.Err() != nil {
			break
		}
		if errors.Is(err, errGivenUp) { // the open segment stays, in case the whole cluster stops
			continue
		}
		a.note(func(s *ArchiveState) {
			if s.Error = ""; err != nil {
				s.Error = OneLine(err)
				s.Failed++
			}
		})
		if err != nil {
			a.log.Error("the log could not be archived; trying again later", "to", a.s.place.String(), "after", pause, "error", err)
			not, pause = time.Now().Add(pause), min(2*pause, archiveMost)
			a.next = 0 // the archive may have changed
			continue
		}
		pause = archiveRetry
	}
	a.rest()
}

// rest archives the entries that are left when the node stops. It has no fence: if the whole cluster
// stops, there may be nobody left to ask, and nobody else will archive them.
func (a *archiver) rest() {
	at := a.n.state.Position()
	if !a.status().Mine || a.next == 0 || a.epoch != at.Revision.Epoch() {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), archiveRest)
	defer cancel()
	for full := true; full; {
		var err error
		if full, err = a.fill(ctx, at); err == nil && a.open.Last() != 0 {
			err = a.ship(ctx)
		}
		if err != nil {
			a.log.Warn("the end of the log could not be archived; the next node continues", "error", err)
			return
		}
	}
}

// forget drops what this node knows about the archive, because another node writes it, or may
// have written it.
func (a *archiver) forget() {
	if a.next != 0 || a.open.Last() != 0 {
		a.next, a.open = 0, new(backup.SegmentBuilder)
		a.wait(time.Time{})
	}
	a.unasked = time.Time{}
	a.n.cluster.ArchivedElsewhere()
}

func (a *archiver) wait(since time.Time) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.waiting = since
}

// once archives the entries that are there, if it is time.
func (a *archiver) once(ctx context.Context) error {
	at := a.n.state.Position()
	if at.ClusterID == "" {
		return nil // no state yet
	}
	if a.cluster != at.ClusterID || a.epoch != at.Revision.Epoch() {
		a.forget()
		a.cluster, a.epoch = at.ClusterID, at.Revision.Epoch()
	}
	if a.next == 0 {
		a.open = new(backup.SegmentBuilder)
		if err := a.find(ctx, at); err != nil || a.next == 0 {
			return err
		}
	}
	for {
		full, err := a.fill(ctx, at)
		if a.lost(err) {
			if a.open.Last() != 0 { // archive the entries before the gap first
				if err := a.ship(ctx); err != nil {
					return err
				}
			}
			return a.gap(ctx, err)
		}
		if err != nil || a.open.Last() == 0 {
			return err
		}
		if !full && time.Since(a.opened) < a.s.c.SegmentEvery {
			return nil
		}
		if err := a.ship(ctx); err != nil || !full {
			return err
		}
	}
}

// lost reports whether err means that entries are lost for good.
func (a *archiver) lost(err error) bool {
	if !errors.Is(err, cluster.ErrNotAsked) {
		if err == nil {
			a.unasked = time.Time{}
		}
		return errors.Is(err, cluster.ErrCompacted)
	}
	if a.unasked.IsZero() {
		a.unasked = time.Now()
	}
	return time.Since(a.unasked) > archivePatience
}

// fill adds entries up to the state at, and reports whether the segment has reached its maximum
// size.
func (a *archiver) fill(ctx context.Context, at fsm.StateInfo) (full bool, err error) {
	from := max(a.next, a.open.Last()+1)
	full = int64(a.open.Len()) >= a.s.c.SegmentBytes
	if from > at.Index || full {
		return full, nil
	}
	var failed error
	err = a.n.cluster.Entries(ctx, from, at.Index, func(l *raft.Log) bool {
		if a.open.Last() == 0 {
			a.opened = time.Now()
			a.wait(a.opened)
		}
		failed = a.open.Add(backup.Entry{Index: l.Index, Term: l.Term, Command: l.Type == raft.LogCommand, Data: l.Data})
		full = int64(a.open.Len()) >= a.s.c.SegmentBytes
		return failed == nil && !full
	})
	a.stood = at
	return full, errors.Join(err, failed)
}

// ship closes the segment and stores it.
func (a *archiver) ship(ctx context.Context) error {
	if err := a.n.mayArchivePlain(); err != nil {
		return err
	}
	head := backup.SegmentHead{Cluster: a.cluster, Epoch: a.epoch, Level: a.stood.FeatureLevel}
	if a.open.Last() == a.stood.Index {
		head.Revision, head.StateHash = a.stood.Revision, hex.EncodeToString(a.stood.StateHash[:])
		head.LastTime = a.stood.Clock
	}
	h, data, err := a.open.Segment(head)
	if err != nil {
		return err
	}
	lost, err := a.s.fileArchive().StoreSegment(ctx, h, data, a.open.Files(), a.n.fileSource())
	if err != nil {
		return err
	}
	if len(lost) > 0 {
		a.log.Error("a segment of the log lacks files of which no copy was found", "first", h.First, "files", len(lost), "names", backup.Names(lost))
	}
	a.open = new(backup.SegmentBuilder)
	a.wait(time.Time{})
	a.begin(h.Last + 1)
	a.note(func(s *ArchiveState) { s.Segments++; s.Bytes += int64(len(data)) })
	a.log.Debug("segment of the log archived", "first", h.First, "last", h.Last, "bytes", len(data))
	return nil
}

// begin continues with the entry next. All entries before it are archived.
func (a *archiver) begin(next uint64) {
	a.next, a.gapped = next, false
	a.n.cluster.Archived(next - 1)
	a.note(func(s *ArchiveState) { s.Index = next - 1 })
}

// find finds out where the archive ends, and continues from there. If there is no archive of the
// state in this epoch, one is made first.
func (a *archiver) find(ctx context.Context, at fsm.StateInfo) error {
	segments, err := backup.Segments(ctx, a.s.place)
	if err != nil {
		return err
	}
	base, err := a.newest(ctx)
	if err != nil {
		return err
	}
	var last *backup.Segment
	for i := range segments {
		if s := &segments[i]; s.Of(a.cluster, a.epoch) && (last == nil || s.Last > last.Last) {
			last = s
		}
	}
	if base == nil {
		return a.first(ctx, at)
	}
	end := base.Index // index of the last archived entry
	if last != nil {
		if last.Last > at.Index {
			if notYet := a.n.cluster.Ready(); notYet != nil { // not everything is applied yet
				return fmt.Errorf("the archive ends with entry %d, but this node has only applied entry %d: %w", last.Last, at.Index, notYet)
			}
			return fmt.Errorf("%w: %s ends with entry %d, but this cluster's log ends with entry %d: set another quinto.backup_to", backup.ErrOther, last.Name, last.Last, at.Index)
		}
		if err := a.agrees(ctx, last); err != nil {
			if errors.Is(err, backup.ErrDamaged) || errors.Is(err, backup.ErrForeign) {
				return a.gap(ctx, err)
			}
			return err
		}
		end = last.Last
	}
	err = a.has(ctx, end+1, at.Index)
	switch {
	case err == nil:
		a.begin(end + 1)
		return nil
	case errors.Is(err, cluster.ErrCompacted) && last == nil: // the log was not archived before, so this is not a gap
		return a.first(ctx, at)
	case !a.lost(err):
		return err
	case base.Index > end && a.has(ctx, base.Index+1, at.Index) == nil: // the node that made it already reported the gap
		a.begin(base.Index + 1)
		return nil
	default:
		return a.gap(ctx, err)
	}
}

// has checks that this node's log still has the entry from, if there are entries from there up
// to to. The error is cluster.ErrCompacted if it does not.
func (a *archiver) has(ctx context.Context, from, to uint64) error {
	return a.n.cluster.Entries(ctx, from, to, func(*raft.Log) bool { return false })
}

// newest returns the head of the newest archive in this epoch, or nil if there is none.
func (a *archiver) newest(ctx context.Context) (*backup.Head, error) {
	_, h, err := backup.Point{Bound: fsm.Bound{Revision: a.epoch + fsm.EpochStep - 1}}.Newest(ctx, a.s.place, a.cluster)
	if errors.Is(err, backup.ErrNone) || errors.Is(err, backup.ErrPoint) {
		return nil, nil
	}
	return h, err
}

// agrees compares the last segment of the archive with this node's log, if the log still has its
// last entry.
func (a *archiver) agrees(ctx context.Context, s *backup.Segment) error {
	term, err := backup.LastTerm(ctx, a.s.place, a.cluster, s)
	if err != nil {
		return err
	}
	differs := false
	err = a.n.cluster.Entries(ctx, s.Last, s.Last, func(l *raft.Log) bool {
		differs = l.Term != term
		return false
	})
	if differs {
		return fmt.Errorf("%w: %s ends with an entry of term %d, but this cluster has another entry there: set another quinto.backup_to", backup.ErrOther, s.Name, term)
	}
	if errors.Is(err, cluster.ErrCompacted) {
		return nil
	}
	return err
}

// gap handles lost entries: it logs an error, and makes a new archive of the state, with which a
// new series of segments starts.
func (a *archiver) gap(ctx context.Context, cause error) error {
	text := OneLine(cause)
	if !a.gapped { // otherwise the error was logged, but the new archive could not be made yet
		a.log.Error("there is a gap in the archive of the log: moments in it cannot be restored; making a new archive", "error", text)
		a.note(func(s *ArchiveState) { s.Gaps++; s.Gap = time.Now().UTC().Format(time.RFC3339) + " " + text })
	}
	a.gapped = true
	a.s.making.Lock()
	defer a.s.making.Unlock()
	return a.anew(ctx)
}

// first starts the first series of segments. If the schedule has made an archive meanwhile, the
// series starts after that one, because a second archive would leave a gap between the two.
func (a *archiver) first(ctx context.Context, at fsm.StateInfo) error {
	a.s.making.Lock()
	defer a.s.making.Unlock()
	base, err := a.newest(ctx)
	if err != nil {
		return err
	}
	if base != nil && a.has(ctx, base.Index+1, at.Index) == nil {
		a.begin(base.Index + 1)
		return nil
	}
	return a.anew(ctx)
}

// anew makes an archive of the state, and continues after it. The caller holds a.s.making.
func (a *archiver) anew(ctx context.Context) error {
	if err := a.s.checkEpoch(ctx, a.cluster); err != nil {
		return a.s.fail(err)
	}
	a.open = new(backup.SegmentBuilder)
	a.wait(time.Now())
	a.n.cluster.Archived(a.n.state.Applied()) // keep the entries from now on
	h, err := a.s.make(ctx, a.cluster)
	if err != nil {
		return a.s.fail(err)
	}
	a.wait(time.Time{})
	a.begin(h.Index + 1)
	return nil
}

// retainLog removes the segments that none of the archives in names needs. The oldest archive
// comes first in names.
func (s *scheduler) retainLog(ctx context.Context, names []string) error {
	segments, err := backup.Segments(ctx, s.place)
	if err != nil || len(segments) == 0 || len(names) == 0 {
		return err
	}
	head, err := backup.HeadIn(ctx, s.place, names[0])
	if err != nil {
		return err
	}
	below := s.place.Below(backup.SegmentFolder)
	for _, name := range backup.ExpiredSegments(segments, head) {
		if err := below.Remove(ctx, name); err != nil {
			return err
		}
		if a := s.n.archive; a != nil {
			a.note(func(s *ArchiveState) { s.Removed++ })
		}
		s.log.Debug("segment of the log removed", "name", name)
	}
	return nil
}

// metrics returns the metrics about the archive of the log, or none if the log is not archived.
func (a *archiver) metrics() []plugins.Metric {
	s := a.status()
	if s == nil {
		return nil
	}
	return []plugins.Metric{
		gauge("archive.mine", "1 while this node archives the log.", truth(s.Mine)),
		gauge("archive.index", "Last entry of the log that is archived, as the node that archives knows it.", float64(s.Index)),
		gauge("archive.lag_entries", "Entries that are applied and not archived, on the node that archives.", float64(s.Entries)),
		gauge("archive.lag_seconds", "How long the oldest of them waits.", s.LagSeconds),
		gauge("archive.failing", "1 while the last try failed.", truth(s.Error != "")),
		counter("archive.segments", "Segments that this node wrote since its start.", float64(s.Segments)),
		counter("archive.bytes", "Bytes of them.", float64(s.Bytes)),
		counter("archive.failures", "Tries that failed since the start.", float64(s.Failed)),
		counter("archive.gaps", "Gaps that this node found since its start.", float64(s.Gaps)),
	}
}
