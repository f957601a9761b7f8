package cluster

import (
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"
	"uuid"

	"github.com/hashicorp/raft"

	"quinto/fsm"
)

const leaderTick = 200 * time.Millisecond // between checks of the leadership, in case no signal arrives

// term is a term in which this node leads and has already applied an empty command of its own.
// Before that it may not know everything that its predecessors committed.
type term struct {
	number  uint64
	cluster string
	since   fsm.Timestamp
	lost    chan struct{} // closed when the term ends
	handed  atomic.Bool   // leadership was already handed over once because a follower is stuck
	// nearest is a voter that has answered quickly, and is a majority with this node. nil: none is known.
	nearest atomic.Pointer[raft.Server]
}

// leadership has the current state, not the last signal: a signal from Raft's channels is only a
// reason to check the state again.
type leadership struct {
	now  atomic.Pointer[term] // nil: this node does not lead
	wake chan struct{}

	won       atomic.Uint64 // terms led
	elections atomic.Uint64 // new leaders seen

	mu      sync.Mutex
	changed chan struct{}
}

func newLeadership() *leadership {
	return &leadership{wake: make(chan struct{}, 1), changed: make(chan struct{})}
}

func (l *leadership) poke() {
	select {
	case l.wake <- struct{}{}:
	default:
	}
}

// set replaces the current term, ends the old one and wakes the goroutines that wait for a change.
func (l *leadership) set(t *term) {
	old := l.now.Swap(t)
	if old != nil {
		close(old.lost)
	}
	l.announce()
}

func (l *leadership) announce() {
	l.mu.Lock()
	defer l.mu.Unlock()
	close(l.changed)
	l.changed = make(chan struct{})
}

// LeadershipChanged returns a channel that is closed when this node next gains or loses leadership,
// or learns of another leader.
func (n *Node) LeadershipChanged() <-chan struct{} {
	n.lead.mu.Lock()
	defer n.lead.mu.Unlock()
	return n.lead.changed
}

// Leading returns the term in which this node leads and can decide, and a channel that is closed
// when that ends. It returns false when the node does not lead.
func (n *Node) Leading() (number uint64, lost <-chan struct{}, ok bool) {
	t := n.lead.now.Load()
	if t == nil {
		return 0, nil, false
	}
	return t.number, t.lost, true
}

// IsLeader reports whether this node leads and can decide.
func (n *Node) IsLeader() bool { return n.lead.now.Load() != nil }

// Term returns Raft's current term.
func (n *Node) Term() uint64 { return n.raft.CurrentTerm() }

// watchLeadership keeps track of whether this node leads. Raft blocks until notify is read.
func (n *Node) watchLeadership(notify <-chan bool) {
	n.goRun(func() {
		for {
			select {
			case <-notify:
				n.lead.poke()
			case <-n.ctx.Done():
				n.lead.poke()
				return
			}
		}
	})
	n.goRun(func() {
		tick := time.NewTicker(leaderTick)
		defer tick.Stop()
		for n.ctx.Err() == nil {
			n.checkLeadership()
			select {
			case <-n.lead.wake:
			case <-tick.C:
			case <-n.ctx.Done():
			}
		}
		if n.lead.now.Load() != nil {
			n.lead.set(nil)
		}
	})
}

func (n *Node) checkLeadership() {
	t := n.lead.now.Load()
	leads := n.raft.State() == raft.Leader && !n.health.Out() && n.monitor.ClockError() == nil
	if t != nil && (!leads || n.raft.CurrentTerm() != t.number) {
		n.log.Info("leadership lost", "term", t.number)
		n.replicated.advance(time.Now())
		n.lead.set(nil)
		t = nil
	}
	if n.raft.State() == raft.Leader && !leads && !n.mux.Severed() {
		n.stepDown("out of service", errors.Join(n.health.Err(), n.monitor.ClockError()))
		n.cutOff()
	}
	if t != nil || !leads {
		return
	}
	if err := n.establish(); err != nil {
		n.log.Warn("not ready to lead yet", "error", err)
	}
}

// cutOff cuts off a leader that is out of service and that nobody has replaced: without heartbeats
// the others elect a leader. If its disk has recovered in the meantime, nothing would ever connect
// it again.
func (n *Node) cutOff() {
	if n.members.Voters() > 1 && n.raft.State() == raft.Leader {
		n.health.IfOut(func() { n.mux.Sever(true) })
	}
}

// establish applies a command without any client's writes in a new term, and then lets the node
// decide. In a new cluster, that command carries the cluster id.
func (n *Node) establish() error {
	number := n.raft.CurrentTerm()
	if !n.monitor.HeardMajority() { // so it does not know yet whether its clock is right
		n.monitor.Exchange()
		if err := n.monitor.ClockError(); err != nil {
			return err
		}
	}
	if err := n.emptyGate(); err != nil {
		return err
	}
	id, err := n.leaderClusterID()
	if err != nil {
		return err
	}
	f := n.applyFirst(id)
	if err := f.Error(); err != nil {
		return err
	}
	if err, failed := f.Response().(error); failed {
		n.stepDown("cannot apply its own commands", err)
		return err
	}
	if n.raft.State() != raft.Leader || n.raft.CurrentTerm() != number {
		return fsm.ErrNotLeader
	}
	n.lead.won.Add(1)
	n.lead.set(&term{number: number, cluster: id, since: n.Now(), lost: make(chan struct{})})
	n.log.Info("leading", "term", number, "cluster", id)
	n.members.NoteCluster(id)
	return nil
}

// applyFirst applies the first command of a term of this node. It also raises the feature level if
// it can, so that nothing is written at a lower one.
func (n *Node) applyFirst(cluster string) (f raft.ApplyFuture) {
	n.members.WithRaise(func(txns [][]byte) {
		f = n.raft.Apply(fsm.EncodeGroup(cluster, txns), enqueueTimeout)
		_ = f.Error() // the caller reads the error; this waits until the command is applied
	})
	return f
}

// leaderClusterID returns the cluster id from the state, from the identity, or from a command that
// is in the log but not applied yet. If there is none, it returns a new one.
func (n *Node) leaderClusterID() (string, error) {
	if id := n.members.ClusterID(); id != "" {
		return id, nil
	}
	id, err := n.loggedClusterID()
	if err != nil || id != "" {
		return id, err
	}
	return uuid.NewV4().String(), nil
}

// loggedClusterID returns the cluster id of the newest command in the log, committed or not, or ""
// when there is none. Even a command that is not applied yet decides which cluster this is.
func (n *Node) loggedClusterID() (string, error) {
	l, err := n.newestEntry(raft.LogCommand)
	if l == nil {
		return "", err
	}
	g, err := fsm.DecodeGroup(l.Data)
	if err != nil {
		return "", fmt.Errorf("log entry %d: %w", l.Index, err)
	}
	return g.ClusterID, nil
}

// newestEntry returns the newest entry of a type in the log, committed or not, or nil.
func (n *Node) newestEntry(kind raft.LogType) (*raft.Log, error) {
	first, err := n.logs.FirstIndex()
	if err != nil {
		return nil, err
	}
	last, err := n.logs.LastIndex()
	if err != nil {
		return nil, err
	}
	var l raft.Log
	for i := last; i >= first && i > 0; i-- {
		if err := n.logs.GetLog(i, &l); errors.Is(err, raft.ErrLogNotFound) {
			break
		} else if err != nil {
			return nil, err
		}
		if l.Type == kind {
			return &l, nil
		}
	}
	return nil, nil
}

// stepDown hands leadership over because this node cannot use it.
func (n *Node) stepDown(why string, err error) {
	n.log.Error("giving up leadership", "why", why, "error", err)
	if n.members.Voters() < 2 {
		return
	}
	if err := n.handOver(); err != nil {
		n.log.Warn("leadership transfer failed", "error", err)
	}
}

// handOver hands leadership to the healthy voter with the longest log. If none is known to be
// healthy, or that one fails, any voter will do.
func (n *Node) handOver() error {
	if s, ok := n.monitor.Successor(); ok {
		if err := n.transferTo(s); err == nil || n.raft.State() != raft.Leader {
			return err
		}
	}
	return n.transferToAny()
}

func (n *Node) transferToAny() error {
	s, ok := n.transfers.best(n.members.Servers(), raft.ServerID(n.cfg.Name))
	if !ok {
		return errors.New("no other voter takes over")
	}
	return n.transferTo(s)
}

// transferTo hands leadership to s. Raft needs at most two ElectionTimeouts for that, but does not begin
// while it waits for its disk. The transfer then stays pending, and the caller gets an error.
func (n *Node) transferTo(s raft.Server) error {
	n.log.Info("handing leadership over", "to", s.ID)
	done := make(chan error, 1)
	n.goRun(func() {
		err := n.transfers.run(s.ID, func() error { return n.raft.LeadershipTransferToServer(s.ID, s.Address).Error() })
		n.lead.poke()
		done <- err
	})
	select {
	case err := <-done:
		if !errors.Is(err, raft.ErrEnqueueTimeout) || n.logs.Hanging() == 0 { // or an earlier one is pending
			return err
		}
	case <-n.ctx.Done():
		return raft.ErrRaftShutdown
	case <-time.After(enqueueTimeout + 2*n.cfg.ElectionTimeout):
	}
	return errors.New("the transfer waits for this node's disk")
}

// TransferLeadership hands leadership to the best follower. It tries twice, because the first
// attempt may time out under load. It returns fsm.ErrNotLeader when this node does not lead. A
// single voter keeps the leadership and returns an error.
func (n *Node) TransferLeadership(reason string) error {
	if n.raft.State() != raft.Leader {
		return fsm.ErrNotLeader
	}
	if n.members.Voters() < 2 {
		return fmt.Errorf("cluster: %w: no other voter", fsm.ErrNoLeader)
	}
	n.log.Info("handing leadership over", "reason", reason)
	err := n.handOver()
	if err != nil && n.raft.State() == raft.Leader {
		// Raft has not quite ended the first attempt, and its follower has to settle.
		if time.Sleep(n.cfg.ElectionTimeout / 2); n.raft.State() == raft.Leader {
			err = n.transferToAny()
		}
	}
	n.lead.poke()
	// A slow follower can take over after Raft has given up on it.
	if _, id := n.raft.LeaderWithID(); err != nil && (id == "" || string(id) == n.cfg.Name) {
		return fmt.Errorf("cluster: leadership transfer: %w", err)
	}
	return nil
}

// electAtOnce makes a single voter stand for election at once. It has no competitors, so it need
// not wait for heartbeats.
func (n *Node) electAtOnce() {
	s := n.members.Servers()
	if len(s) != 1 || string(s[0].ID) != n.cfg.Name || n.raft.State() == raft.Leader || n.abstains() {
		return
	}
	var answer raft.TimeoutNowResponse
	request := raft.TimeoutNowRequest{RPCHeader: raft.RPCHeader{
		ProtocolVersion: raft.ProtocolVersionMax, ID: []byte(n.cfg.Name), Addr: []byte(n.addr),
	}}
	if err := n.trans.NetworkTransport.TimeoutNow(s[0].ID, raft.ServerAddress(n.addr), &request, &answer); err != nil {
		n.log.Debug("waiting for the election timeout", "error", err)
	}
}
