package cluster

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/hashicorp/raft"

	"quinto/fsm"
	"quinto/fsm/store"
)

const (
	watchTick = 100 * time.Millisecond
	// The store retries a failed flush hundreds of times a second. If it has not failed for this
	// long, it succeeded.
	storeHealed = 5 * time.Second
	// passRoundPause prevents nodes with full disks from passing leadership round in circles.
	passRoundPause = 30 * time.Second
)

// StoreEvents passes the store's events to the node: use On as store.Options.OnEvent, and the
// StoreEvents as Config.Events. The zero value is ready to use. It only records what happened,
// because it is called with locks held.
type StoreEvents struct {
	last    atomic.Int64 // unix nanoseconds of the last background error; 0: none
	stalled atomic.Int64 // when writes began to stall; 0: they do not
	lastErr atomic.Pointer[error]
	fatal   atomic.Pointer[error]
}

// On records an event. It can be called from any goroutine and never blocks.
func (e *StoreEvents) On(ev store.Event) {
	switch ev.Kind {
	case store.EventBackgroundError:
		e.lastErr.Store(&ev.Err)
		e.last.Store(time.Now().UnixNano())
	case store.EventWriteStallBegin:
		e.stalled.CompareAndSwap(0, time.Now().UnixNano())
	case store.EventWriteStallEnd:
		e.stalled.Store(0)
	case store.EventCorruption, store.EventFatal:
		e.fatal.CompareAndSwap(nil, &ev.Err)
	}
}

// trouble returns why writes must be refused for now, or nil.
func (e *StoreEvents) trouble() error {
	at := e.last.Load()
	if at == 0 || time.Since(time.Unix(0, at)) > storeHealed {
		return nil
	}
	return fmt.Errorf("%w: %w", fsm.ErrNoSpace, *e.lastErr.Load())
}

func (e *StoreEvents) broken() error {
	if p := e.fatal.Load(); p != nil {
		return fmt.Errorf("%w: %w", fsm.ErrHalted, *p)
	}
	return nil
}

// health has the findings of the watchdog.
type health struct {
	mu      sync.Mutex
	refusal error // why writes are refused
	stalled error // why the node has closed its connections, until it recovers
	fatal   error // why the node is out of service for good
	failed  chan struct{}
}

func newHealth() *health { return &health{failed: make(chan struct{})} }

func (h *health) writes() error {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.refusal
}

// fault returns why the node is out of service, or nil.
func (h *health) fault() error {
	h.mu.Lock()
	defer h.mu.Unlock()
	return errors.Join(h.fatal, h.stalled)
}

func (h *health) out() bool { return h.fault() != nil }

// ifOut calls f if the node is out of service. Until f returns, the node cannot recover.
func (h *health) ifOut(f func()) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.fatal != nil || h.stalled != nil {
		f()
	}
}

// fail takes the node out of service for good. Only the first reason is kept.
func (h *health) fail(err error) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.fatal != nil {
		return false
	}
	h.fatal = err
	close(h.failed)
	return true
}

func (h *health) set(refusal, stalled error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.refusal, h.stalled = refusal, stalled
}

// Failed returns a channel that is closed when this node goes out of service for good. Err then
// says why, and the process should end.
func (n *Node) Failed() <-chan struct{} { return n.health.failed }

// Err returns why this node is out of service, either for good or until its disk answers again. It
// returns nil when the node is in service.
func (n *Node) Err() error { return n.health.fault() }

// WriteError returns why writes are refused for now (fsm.ErrNoSpace), or nil.
func (n *Node) WriteError() error { return n.health.writes() }

// watch checks the disk and the log. Raft itself never notices a disk that hangs: its heartbeats
// continue, so nobody else is elected.
func (n *Node) watch() {
	tick := time.NewTicker(watchTick)
	defer tick.Stop()
	hang := hang{looked: time.Now(), since: time.Now()}
	var space error
	var handed time.Time
	for {
		select {
		case <-tick.C:
		case <-n.fsm.Halted():
			n.halt(n.fsm.HaltError())
			return
		case <-n.health.failed:
			return
		case <-n.ctx.Done():
			return
		}
		if err := n.cfg.Events.broken(); err != nil {
			n.halt(err)
			return
		}
		space = n.checkSpace(space) // at each tick, because a bulk load can use up the reserve in a second
		refusal := space
		if refusal == nil {
			refusal = n.cfg.Events.trouble()
		}
		stalled := n.stall()
		lasts, stopped := hang.look(time.Now(), stalled != nil, n.cfg.StallTimeout)
		if stopped {
			continue
		}
		if lasts > n.cfg.StallExit-n.cfg.StallTimeout {
			n.halt(fmt.Errorf("%w; the disk does not answer", stalled))
			return
		}
		own := refusal
		if refusal == nil {
			refusal = n.roomOfPeers()
		}
		n.judge(refusal, stalled)
		if refusal = own; refusal != nil && n.IsLeader() && time.Since(handed) > n.handOverPause() {
			handed = time.Now()
			n.goRun(func() { n.giveUp("no space", refusal) })
		}
	}
}

// handOverPause is the shortest time between two attempts of a leader without disk space to hand
// over.
func (n *Node) handOverPause() time.Duration {
	if _, found := n.successor(); found {
		return 2 * (n.cfg.HeartbeatTimeout + n.cfg.ElectionTimeout) // longer than an attempt takes
	}
	return passRoundPause
}

// yieldTimeouts is for how many election timeouts a node without disk space leaves elections to
// others.
const yieldTimeouts = 4

// candidacy measures for how long a node has been trying to stand for election.
type candidacy struct {
	mu          sync.Mutex
	since, last time.Time
}

// tryingFor records an attempt and returns the time since the first of a series of attempts without
// a gap longer than pause.
func (c *candidacy) tryingFor(now time.Time, pause time.Duration) time.Duration {
	c.mu.Lock()
	defer c.mu.Unlock()
	if now.Sub(c.last) > pause {
		c.since = now
	}
	c.last = now
	return now.Sub(c.since)
}

// standsForElection reports whether this node stands for election. A node without disk space first
// leaves that to a voter that has space, but not forever: it may be the only one with all committed
// entries.
func (n *Node) standsForElection() bool {
	if n.health.writes() == nil {
		return true
	}
	timeout := n.cfg.HeartbeatTimeout + n.cfg.ElectionTimeout
	if n.candidacy.tryingFor(time.Now(), 2*timeout) > yieldTimeouts*n.cfg.ElectionTimeout {
		return true
	}
	return !slices.ContainsFunc(n.servers(), func(s raft.Server) bool {
		st := n.table.status(string(s.ID), n.freshAge())
		return s.Suffrage == raft.Voter && string(s.ID) != n.cfg.Name && st != nil && st.Writable
	})
}

// hang measures how long the disk has been hanging, from repeated checks.
type hang struct{ looked, since time.Time }

// look records a check and returns for how long all checks have found the disk hanging. If more
// than limit has passed since the last check, the process or the whole machine was stopped. An
// append that was interrupted by this may finish at any moment, so the measurement starts again.
func (h *hang) look(now time.Time, hangs bool, limit time.Duration) (lasts time.Duration, stopped bool) {
	stopped = now.Sub(h.looked) > limit
	h.looked = now
	if stopped || !hangs {
		h.since = now
	}
	return now.Sub(h.since), stopped
}

// judge applies the findings and logs what has changed.
func (n *Node) judge(refusal, stalled error) {
	before, was := n.health.writes(), n.health.out()
	n.health.set(refusal, stalled)
	if (refusal != nil) != (before != nil) {
		n.log.Warn("writes", "refused", refusal != nil, "error", refusal)
	}
	if (stalled != nil) == was {
		return
	}
	n.log.Error("connections to peers", "cut", stalled != nil, "error", stalled)
	n.mux.sever(stalled != nil)
	n.lead.poke()
}

// stall returns an error while the log or the store has been hanging for longer than StallTimeout.
func (n *Node) stall() error {
	limit := n.cfg.StallTimeout
	if d := n.logs.Hanging(); d > limit {
		return fmt.Errorf("cluster: an append to the Raft log hangs for %s", d.Round(time.Second))
	}
	if since := n.cfg.Events.stalled.Load(); since != 0 {
		if d := time.Since(time.Unix(0, since)); d > limit {
			return fmt.Errorf("cluster: writes to the store hang for %s", d.Round(time.Second))
		}
	}
	if d := n.prop.pending(); d > limit {
		return fmt.Errorf("cluster: a commit hangs for %s", d.Round(time.Second))
	}
	return nil
}

// halt takes the node out of service for good. A follower continues to store the log and to vote,
// because its peers need that and it decides nothing. A leader hands over; see checkLeadership.
func (n *Node) halt(err error) {
	if !n.health.fail(err) {
		return
	}
	n.log.Error("out of service", "error", err)
	n.lead.poke()
}

// checkSpace refuses writes while there is still room to trim and to compact. On a disk that is
// completely full the store would not fail but hang.
func (n *Node) checkSpace(before error) error {
	if n.cfg.Memory || n.cfg.MinFreeBytes < 0 {
		return nil
	}
	free, err := n.freeBytes()
	if err != nil {
		n.log.Debug("free space unknown", "error", err)
		return nil
	}
	least := uint64(n.cfg.MinFreeBytes)
	if before != nil {
		least += least / 8 // otherwise a node at the limit would hand leadership back and forth
	}
	if free < least {
		return fmt.Errorf("%w: %d bytes are free, and %d must stay free", fsm.ErrNoSpace, free, least)
	}
	return nil
}

func (n *Node) freeBytes() (uint64, error) {
	if n.cfg.FreeBytes != nil {
		return n.cfg.FreeBytes()
	}
	return FreeBytes(n.cfg.DataDir)
}

// FreeBytes returns the free space that this process can use on the disk of a folder.
func FreeBytes(dir string) (uint64, error) {
	free, _, err := diskSpace(dir)
	return free, err
}

func diskSpace(dir string) (free, size uint64, err error) {
	use, err := vfs.Default.GetDiskUsage(filepath.Clean(dir))
	return use.AvailBytes, use.TotalBytes, err
}

// Disk says how much space a node has, and how much of it its data takes, in bytes.
type Disk struct {
	Free, Size uint64 // of the file system with the data directory
	Data       uint64 // the database and the log
}

// measureDisk keeps the numbers for the status. It has its own goroutine, because a disk that hangs
// must stop neither the watchdog nor the answers to other nodes.
func (n *Node) measureDisk() {
	if n.cfg.Memory {
		return
	}
	tick := time.NewTicker(diskInterval)
	defer tick.Stop()
	for {
		if free, size, err := diskSpace(n.cfg.DataDir); err == nil {
			data := n.store.Stats().DiskBytes
			if log, err := os.Stat(n.cfg.logPath()); err == nil { // new writes are only there, and in memory
				data += uint64(log.Size())
			}
			n.disk.Store(&Disk{Free: free, Size: size, Data: data})
		}
		select {
		case <-tick.C:
		case <-n.ctx.Done():
			return
		}
	}
}
