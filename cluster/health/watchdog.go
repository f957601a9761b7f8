package health

import (
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"quinto/cluster/transport"
	"quinto/fsm"
)

const (
	watchTick = 100 * time.Millisecond
	// passRoundPause prevents nodes with full disks from passing leadership round in circles.
	passRoundPause = 30 * time.Second
)

// Watchdog watches this node: its disk, its log and its state machine.
type Watchdog struct {
	*Monitor
	fsm       *fsm.FSM
	mux       *transport.Mux
	candidacy candidacy
	disk      atomic.Pointer[Disk] // nil: not measured yet
}

// NewWatchdog returns the Watchdog of the node that has m. It severs mux while the disk hangs.
func NewWatchdog(m *Monitor, f *fsm.FSM, mux *transport.Mux) *Watchdog {
	return &Watchdog{Monitor: m, fsm: f, mux: mux}
}

// Run checks the disk and the log. Raft itself never notices a disk that hangs: its heartbeats
// continue, so nobody else is elected.
func (w *Watchdog) Run() {
	tick := time.NewTicker(watchTick)
	defer tick.Stop()
	hang := hang{looked: time.Now(), since: time.Now()}
	var space error
	var handed time.Time
	for {
		select {
		case <-tick.C:
		case <-w.fsm.Halted():
			w.health.Halt(w.fsm.HaltError())
			return
		case <-w.health.Failed():
			return
		case <-w.ctx.Done():
			return
		}
		if err := w.cfg.Events.broken(); err != nil {
			w.health.Halt(err)
			return
		}
		space = w.checkSpace(space) // at each tick, because a bulk load can use up the reserve in a second
		refusal := space
		if refusal == nil {
			refusal = w.cfg.Events.trouble()
		}
		stalled := w.stall()
		lasts, stopped := hang.look(time.Now(), stalled != nil, w.cfg.StallTimeout)
		if stopped {
			continue
		}
		if lasts > w.cfg.StallExit-w.cfg.StallTimeout {
			w.health.Halt(fmt.Errorf("%w; the disk does not answer", stalled))
			return
		}
		own := refusal
		if refusal == nil {
			refusal = w.PeerSpaceError()
		}
		w.update(refusal, stalled)
		if refusal = own; refusal != nil && w.node.IsLeader() && time.Since(handed) > w.handOverPause() {
			handed = time.Now()
			w.node.StepDown("no space", refusal)
		}
	}
}

// handOverPause is the shortest time between two attempts of a leader without disk space to hand
// over.
func (w *Watchdog) handOverPause() time.Duration {
	if _, found := w.Successor(); found {
		return 2 * (w.cfg.HeartbeatTimeout + w.cfg.ElectionTimeout) // longer than an attempt takes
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

// StandsForElection reports whether this node stands for election. A node without disk space first
// leaves that to a voter that has space, but not forever: it may be the only one with all committed
// entries.
func (w *Watchdog) StandsForElection() bool {
	if w.health.WriteError() == nil {
		return true
	}
	timeout := w.cfg.HeartbeatTimeout + w.cfg.ElectionTimeout
	if w.candidacy.tryingFor(time.Now(), 2*timeout) > yieldTimeouts*w.cfg.ElectionTimeout {
		return true
	}
	return !slices.ContainsFunc(w.members.Servers(), func(s raft.Server) bool {
		st := w.Status(string(s.ID))
		return s.Suffrage == raft.Voter && string(s.ID) != w.cfg.Name && st != nil && st.Writable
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

// update applies the findings and logs what has changed.
func (w *Watchdog) update(refusal, stalled error) {
	before, was := w.health.WriteError(), w.health.Out()
	w.health.Set(refusal, stalled)
	if (refusal != nil) != (before != nil) {
		w.log.Warn("writes", "refused", refusal != nil, "error", refusal)
	}
	if (stalled != nil) == was {
		return
	}
	w.log.Error("connections to peers", "cut", stalled != nil, "error", stalled)
	w.mux.Sever(stalled != nil)
	w.health.changed()
}

// stall returns an error while the log or the store has been hanging for longer than StallTimeout.
func (w *Watchdog) stall() error {
	limit := w.cfg.StallTimeout
	appending, committing := w.node.Hanging()
	if appending > limit {
		return fmt.Errorf("cluster: an append to the Raft log hangs for %s", appending.Round(time.Second))
	}
	if since := w.cfg.Events.stalled.Load(); since != 0 {
		if d := time.Since(time.Unix(0, since)); d > limit {
			return fmt.Errorf("cluster: writes to the store hang for %s", d.Round(time.Second))
		}
	}
	if committing > limit {
		return fmt.Errorf("cluster: a commit hangs for %s", committing.Round(time.Second))
	}
	return nil
}
