package health

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"math"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"quinto/cluster/transport"
	"quinto/fsm"
)

// Every node regularly asks every member for its status, on the cluster port. The answers show
// whose clock differs, whose disk is full, which follower receives no entries although it answers,
// and who has been silent for a long time.

// seen is what this node knows about another one.
type seen struct {
	status  *Status       // the newest answer; nil: it has never answered
	since   time.Time     // when this node began to ask
	heard   time.Time     // when the newest answer came
	skew    time.Duration // its clock minus this node's, accurate to half of rtt
	rtt     time.Duration
	moved   time.Time // when its log last received something, or was complete
	warned  bool      // its clock has been reported
	alarmed bool      // it has been reported as stuck
}

// Monitor exchanges the status with the other members, and has the results.
type Monitor struct {
	ctx     context.Context
	cfg     Config
	log     *slog.Logger
	health  *State
	node    Node
	members Members
	client  *transport.Client

	mu sync.Mutex
	by map[string]*seen
	// failing has the members that do not answer Raft's heartbeats, while this node leads.
	failing map[string]bool
	clock   error // why this node's clock cannot be trusted; nil: it can
	stuck   uint64
}

// NewMonitor returns a Monitor that has heard nobody yet. Its work ends with ctx.
func NewMonitor(ctx context.Context, cfg Config, state *State, node Node, members Members, client *transport.Client) *Monitor {
	return &Monitor{
		ctx: ctx, cfg: cfg, log: state.log, health: state, node: node, members: members, client: client,
		by: map[string]*seen{}, failing: map[string]bool{},
	}
}

// HeardMajority reports whether a majority of the voters, including this node, has answered
// recently.
func (m *Monitor) HeardMajority() bool {
	voters, heard := 0, 0
	for _, s := range m.members.Servers() {
		if s.Suffrage != raft.Voter {
			continue
		}
		voters++
		if string(s.ID) == m.cfg.Name || m.Status(string(s.ID)) != nil {
			heard++
		}
	}
	return heard > voters/2
}

// Status returns the newest answer of name, or nil if it has not answered recently.
func (m *Monitor) Status(name string) *Status { return m.StatusWithin(name, m.freshAge()) }

// LastStatus returns the newest answer of name, however old, or nil.
func (m *Monitor) LastStatus(name string) *Status { return m.StatusWithin(name, math.MaxInt64) }

// StatusWithin returns the newest answer of name, or nil if there is none that is younger than age.
func (m *Monitor) StatusWithin(name string, age time.Duration) *Status {
	m.mu.Lock()
	defer m.mu.Unlock()
	if s := m.by[name]; s != nil && s.status != nil && time.Since(s.heard) <= age {
		return s.status
	}
	return nil
}

// GossipAddrs returns the gossip addresses that the members have given.
func (m *Monitor) GossipAddrs() []string {
	m.mu.Lock()
	defer m.mu.Unlock()
	var addrs []string
	for _, s := range m.by {
		if s.status != nil && s.status.Gossip != "" {
			addrs = append(addrs, s.status.Gossip)
		}
	}
	return addrs
}

// retain forgets nodes that are no longer members.
func (m *Monitor) retain(servers []raft.Server) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for name := range m.by {
		if !slices.ContainsFunc(servers, func(s raft.Server) bool { return string(s.ID) == name }) {
			delete(m.by, name)
			delete(m.failing, name)
		}
	}
}

// freshFor is for how many intervals an answer counts as current.
const freshFor = 5

func (m *Monitor) freshAge() time.Duration { return freshFor*m.cfg.ExchangeInterval + StatusTimeout }

// Exchange asks all members once, waits for at most StatusTimeout, and evaluates the answers.
func (m *Monitor) Exchange() {
	servers := m.members.Servers()
	m.retain(servers)
	var wg sync.WaitGroup
	for _, s := range servers {
		if string(s.ID) != m.cfg.Name {
			wg.Go(func() { m.askPeer(s) })
		}
	}
	wg.Wait()
	m.checkClocks(servers)
	m.checkReplication(servers)
}

func (m *Monitor) askPeer(s raft.Server) {
	name := string(s.ID)
	asked, begin := m.node.Now(), time.Now()
	st, err := m.AskMember(m.ctx, name, m.members.PeerAddr(name, string(s.Address)))
	rtt := time.Since(begin)
	m.mu.Lock()
	defer m.mu.Unlock()
	p := m.by[name]
	if p == nil {
		p = &seen{since: begin, moved: begin}
		m.by[name] = p
	}
	if err != nil {
		return
	}
	if old := p.status; old == nil || st.LastIndex != old.LastIndex || st.Received != old.Received || st.Unpacking || st.Arriving > old.Arriving {
		p.moved = time.Now()
		m.node.OnProgress(s, st)
	}
	p.status, p.heard, p.rtt = st, time.Now(), rtt
	m.node.OnStatus(st)
	if st.Clock != 0 {
		p.skew = time.Duration(int64(st.Clock)-int64(asked))*time.Millisecond - rtt/2
	}
}

// checkClocks compares this node's clock with those of the voters. This node's clock only counts as
// wrong if a majority of all voters agrees on that and on the direction. With one clock against
// another, nobody knows which one is wrong.
func (m *Monitor) checkClocks(servers []raft.Server) {
	m.mu.Lock()
	defer m.mu.Unlock()
	voters, ahead, behind := 0, 0, 0
	var worst time.Duration
	for _, s := range servers {
		if s.Suffrage == raft.Voter {
			voters++
		}
		p := m.by[string(s.ID)]
		if p == nil || p.status == nil || time.Since(p.heard) > m.freshAge() {
			continue
		}
		over := max(p.skew.Abs()-p.rtt/2, 0)
		if warn := over > m.cfg.ClockWarn; warn != p.warned {
			p.warned = warn
			m.log.Warn("clocks differ", "node", s.ID, "by", p.skew.Round(time.Millisecond), "too far", warn)
		}
		if s.Suffrage != raft.Voter || over <= m.cfg.ClockMax {
			continue
		}
		worst = p.skew
		if p.skew < 0 {
			ahead++
		} else {
			behind++
		}
	}
	var wrong error
	if max(ahead, behind) > voters/2 {
		wrong = fmt.Errorf("cluster: this node's clock differs by %s from those of most voters", worst.Abs().Round(time.Second))
	}
	if (wrong != nil) != (m.clock != nil) {
		m.log.Error("clock", "may lead", wrong == nil, "error", wrong)
		m.health.changed()
	}
	m.clock = wrong
}

// ClockError returns why this node must not lead, or nil. The leader's clock goes into log entries,
// and a timestamp that is too late stays in the lists forever.
func (m *Monitor) ClockError() error {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.clock
}

// checkReplication looks, on the leader, for followers that answer the exchange but receive no
// entries that they lack. Raft does not notice this, because its heartbeats still arrive. First all
// of Raft's connections are made anew. If that does not help, the leader hands over, once per term.
// A member without a vote only gets the alarm, because both would disturb the others.
func (m *Monitor) checkReplication(servers []raft.Server) {
	leads := m.node.IsLeader()
	commit := m.members.Raft().CommitIndex()
	reset, handOver := false, false
	m.mu.Lock()
	m.stuck = 0
	for _, s := range servers {
		p := m.by[string(s.ID)]
		if p == nil {
			continue
		}
		if !leads || p.status == nil || p.status.LastIndex >= commit || time.Since(p.heard) > m.freshAge() {
			p.moved, p.alarmed = time.Now(), false
			continue
		}
		still := time.Since(p.moved)
		if still < m.cfg.StuckAfter {
			p.alarmed = false
			continue
		}
		m.stuck++
		votes := s.Suffrage == raft.Voter
		if !p.alarmed {
			p.alarmed, reset = true, reset || votes
			m.log.Error("replication is stuck", "node", s.ID, "for", still.Round(time.Second), "at", p.status.LastIndex, "committed", commit)
		}
		handOver = handOver || votes && still > stuckHandOver*m.cfg.StuckAfter
	}
	m.mu.Unlock()
	m.node.OnStuck(reset, handOver)
}

// stuckHandOver times Config.StuckAfter is when the leader hands over.
const stuckHandOver = 3

// lastHeard returns when the node last answered. If it never has, it returns when this node began to
// ask.
func (p *seen) lastHeard() time.Time {
	if p.heard.IsZero() {
		return p.since
	}
	return p.heard
}

// PeerSpaceError returns fsm.ErrNoSpace, on the leader, when so many voters have a full disk that an
// entry might not reach a majority.
func (m *Monitor) PeerSpaceError() error {
	if !m.node.IsLeader() {
		return nil
	}
	voters, full := 0, 0
	for _, s := range m.members.Servers() {
		if s.Suffrage != raft.Voter {
			continue
		}
		voters++
		if st := m.Status(string(s.ID)); st != nil && st.Clock != 0 && !st.Writable {
			full++
		}
	}
	if voters-full > voters/2 {
		return nil
	}
	return fmt.Errorf("%w: on %d of %d voters", fsm.ErrNoSpace, full, voters)
}

// Successor returns the voter that should lead next: of the healthy ones in the best zone, that with the
// longest log.
func (m *Monitor) Successor() (raft.Server, bool) {
	var best raft.Server
	top := new(Status)
	for _, s := range m.members.Servers() {
		st := m.Status(string(s.ID))
		if s.Suffrage != raft.Voter || string(s.ID) == m.cfg.Name || st == nil || !st.Ready || !st.Writable {
			continue
		}
		if m.wrongClock(string(s.ID), m.cfg.ClockMax, m.ClockError() != nil) {
			continue
		}
		if cmp.Or(cmp.Compare(st.Priority, top.Priority), cmp.Compare(st.LastIndex, top.LastIndex)) >= 0 {
			best, top = s, st
		}
	}
	return best, best.ID != ""
}

// wrongClock reports whether the clock of name differs too much from this node's. If own is true,
// this node's clock is wrong itself, and the difference says nothing.
func (m *Monitor) wrongClock(name string, most time.Duration, own bool) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	s := m.by[name]
	return !own && s != nil && s.skew.Abs() > most
}

// Alarms calls add with what is wrong with the other members. add must not call the Monitor.
func (m *Monitor) Alarms(add func(node, format string, args ...any)) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for name, p := range m.by {
		silent := time.Since(p.lastHeard())
		switch {
		case silent > m.freshAge():
			add(name, "silent for %s", silent.Round(time.Second))
		case p.alarmed:
			add(name, "replication is stuck for %s", time.Since(p.moved).Round(time.Second))
		case p.warned:
			add(name, "its clock differs by %s from the leader's", p.skew.Round(time.Millisecond))
		}
	}
}

// Silent returns for how long name has not answered this node.
func (m *Monitor) Silent(name string) time.Duration {
	m.mu.Lock()
	defer m.mu.Unlock()
	if s := m.by[name]; s != nil {
		return time.Since(s.lastHeard())
	}
	return 0
}

// Down reports whether name has been silent for so long that its last answer is no longer current.
func (m *Monitor) Down(name string) bool { return m.Silent(name) > m.freshAge() }

// Dead reports whether name has not answered for so long, and does not answer Raft's heartbeats
// either.
func (m *Monitor) Dead(name string, after time.Duration) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	p := m.by[name]
	return p != nil && time.Since(p.lastHeard()) > after && m.failing[name]
}

// WatchHeartbeats keeps track of the members whose heartbeats fail while this node leads.
func (m *Monitor) WatchHeartbeats() {
	seen := make(chan raft.Observation, 64)
	o := raft.NewObserver(seen, false, func(o *raft.Observation) bool {
		switch o.Data.(type) {
		case raft.FailedHeartbeatObservation, raft.ResumedHeartbeatObservation:
			return true
		}
		return false
	})
	m.members.Raft().RegisterObserver(o)
	defer m.members.Raft().DeregisterObserver(o)
	for {
		select {
		case ob := <-seen:
			m.mu.Lock()
			switch d := ob.Data.(type) {
			case raft.FailedHeartbeatObservation:
				m.failing[string(d.PeerID)] = true
			case raft.ResumedHeartbeatObservation:
				delete(m.failing, string(d.PeerID))
			}
			m.mu.Unlock()
		case <-m.ctx.Done():
			return
		}
	}
}

// Summary returns the largest difference to another member's clock, how many followers answer but
// receive no entries, and how many members have not answered recently.
func (m *Monitor) Summary() (skew time.Duration, stuck, silent uint64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, p := range m.by {
		if time.Since(p.lastHeard()) > m.freshAge() {
			silent++
		} else {
			skew = max(skew, p.skew.Abs())
		}
	}
	return skew, m.stuck, silent
}
