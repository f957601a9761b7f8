package cluster

import (
	"context"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"time"

	"github.com/hashicorp/raft"

	"quinto/cluster/membership"
	"quinto/cluster/transport"
	"quinto/cluster/wire"
	"quinto/fsm"
	"quinto/internal/wait"
)

// confirmed is what a leader had applied when it confirmed its leadership: the index of a command
// or a configuration, which reaches every node's state machine. A revision would not be enough,
// because settings and cursors change without a new one.
type confirmed struct {
	index uint64
	term  uint64
}

// View returns the state of this node, as fresh as the caller asks. Linearizable waits for the
// leader's answer (fsm.ErrNoLeader after 2 s without one), Session waits for a revision, and Stale
// does not wait. The caller must close the View. Other errors: the context's, fsm.ErrHalted,
// fsm.ErrClosed.
func (n *Node) View(ctx context.Context, f fsm.Freshness) (*fsm.View, error) {
	if n.ctx.Err() != nil {
		return nil, fsm.ErrClosed
	}
	var err error
	switch f.Level {
	case fsm.Stale:
	case fsm.Session:
		err = n.fsm.Wait(ctx, f.Revision)
	default:
		var index uint64
		if index, err = n.reads.do(ctx); err == nil {
			err = n.awaitIndex(ctx, index)
		}
	}
	if err != nil {
		return nil, err
	}
	return n.fsm.View()
}

// awaitIndex waits until a read index is applied. A replica that is far behind gives up as soon as one
// that is cut off, so that its clients go elsewhere.
func (n *Node) awaitIndex(ctx context.Context, index uint64) error {
	if n.fsm.Applied() >= index || !n.tooStale() || !n.IsReplica() && !n.cfg.Replica {
		return n.fsm.WaitApplied(ctx, index)
	}
	short, cancel := context.WithTimeout(ctx, membership.LeaderWait)
	defer cancel()
	err := n.fsm.WaitApplied(short, index)
	if errors.Is(err, context.DeadlineExceeded) && ctx.Err() == nil {
		return fmt.Errorf("%w: this replica is far behind", fsm.ErrNoLeader)
	}
	return err
}

// LeaderView returns the state for a decision, and the term in which the decision is made. It
// returns fsm.ErrNotLeader unless this node leads and has applied an empty command of its term. If
// no committed entry backs an answer, call Confirm before sending it.
func (n *Node) LeaderView() (*fsm.View, uint64, error) {
	t := n.lead.now.Load()
	if t == nil {
		return nil, 0, fsm.ErrNotLeader
	}
	v, err := n.fsm.View()
	return v, t.number, err
}

// Confirm returns nil if this node still led in that term at some moment after the call, and has
// applied everything that was committed then. Otherwise it returns fsm.ErrNotLeader or the
// context's error. A view that was opened earlier may lack some of that: a leader knows that an
// entry is committed before it applies it, and a follower may show the entry first.
func (n *Node) Confirm(ctx context.Context, term uint64) error {
	c, err := n.confirms.do(ctx)
	if err == nil && c.term != term {
		err = fsm.ErrNotLeader
	}
	return err
}

// Revision returns that of this node's own state.
func (n *Node) Revision() fsm.Revision { return n.fsm.Revision() }

// confirmRound does one read index on the leader, in this order: take the commit index, prove the
// leadership, wait until that index is applied. The term must be the same before and after. An
// empty command of the term is already applied, so the index never belongs to an entry that Apply
// does not see.
func (n *Node) confirmRound(ctx context.Context) (confirmed, error) {
	return n.confirm(ctx, func(t *term) error { return n.proveTerm(ctx, t) })
}

func (n *Node) confirm(ctx context.Context, prove func(*term) error) (confirmed, error) {
	t, commit, err := n.provenCommit(prove)
	if err != nil {
		return confirmed{}, err
	}
	if n.fsm.Applied() < commit {
		ctx, cancel := context.WithTimeout(ctx, transport.CallTimeout)
		defer cancel()
		if err := n.fsm.WaitApplied(ctx, commit); err != nil {
			return confirmed{}, err
		}
	}
	return confirmed{index: n.fsm.Applied(), term: t.number}, nil
}

// provenCommit returns the commit index from before the proof, and the term that was proved.
func (n *Node) provenCommit(prove func(*term) error) (*term, uint64, error) {
	t := n.lead.now.Load()
	if t == nil {
		return nil, 0, fsm.ErrNotLeader
	}
	commit := n.raft.CommitIndex()
	if n.raft.CurrentTerm() != t.number {
		return nil, 0, fsm.ErrNotLeader
	}
	if err := prove(t); err != nil {
		n.lead.poke()
		return nil, 0, fmt.Errorf("%w: %w", fsm.ErrNotLeader, err)
	}
	if n.raft.CurrentTerm() != t.number || n.lead.now.Load() != t {
		return nil, 0, fsm.ErrNotLeader
	}
	return t, commit, nil
}

// proveTerm asks the voters for their term. It returns nil once a majority, including this node,
// has a term that is not above t: then nobody was elected in a later term before those answers.
// raft.VerifyLeader does not prove that, because it also counts answers to heartbeats that were
// sent before it was called. A leader that was paused finds such answers waiting in its socket.
func (n *Node) proveTerm(ctx context.Context, t *term) error {
	if s := t.nearest.Load(); s != nil && n.makesMajority(string(s.ID)) {
		ctx, cancel := context.WithTimeout(ctx, nearestTimeout)
		defer cancel()
		if n.askTerm(ctx, *s) <= t.number {
			return nil
		}
	}
	t.nearest.Store(nil)
	return n.askAllVoters(ctx, t)
}

// askAllVoters is proveTerm without a voter that is known to be near.
func (n *Node) askAllVoters(ctx context.Context, t *term) error {
	servers, begun := n.members.Servers(), time.Now()
	ctx, cancel := context.WithTimeout(ctx, proofTimeout)
	defer cancel() // also cancels the calls that are no longer needed
	answers := make(chan bool, len(servers))
	voters, asked, yes := 0, 0, 0
	for _, s := range servers {
		switch {
		case s.Suffrage != raft.Voter:
			continue
		case string(s.ID) == n.cfg.Name:
			yes++
		default:
			asked++
			n.goRun(func() {
				ok := n.askTerm(ctx, s) <= t.number
				if ok && time.Since(begun) < nearestTimeout/4 {
					t.nearest.CompareAndSwap(nil, &s)
				}
				answers <- ok
			})
		}
		voters++
	}
	for ; yes <= voters/2; asked-- {
		if asked == 0 {
			return errNoMajority
		}
		select {
		case ok := <-answers:
			if ok {
				yes++
			}
		case <-t.lost:
			return errNoMajority
		case <-ctx.Done():
			return errNoMajority
		}
	}
	return nil
}

// makesMajority reports whether the voter called name and this node, the leader, are a majority.
// With up to three voters they are.
func (n *Node) makesMajority(name string) bool {
	voters, asks := 0, false
	for _, s := range n.members.Servers() {
		if s.Suffrage == raft.Voter {
			voters++
			asks = asks || string(s.ID) == name && name != n.cfg.Name
		}
	}
	return asks && voters <= 3
}

const (
	proofTimeout   = 2 * time.Second
	nearestTimeout = 20 * time.Millisecond // then all voters are asked
)

var errNoMajority = errors.New("no majority confirms the term")

// askTerm returns the term of a voter. If the voter does not answer, it returns the highest
// possible number, which does not support this leader.
func (n *Node) askTerm(ctx context.Context, s raft.Server) uint64 {
	name := string(s.ID)
	f, err := n.client.Call(ctx, name, n.members.PeerAddr(name, string(s.Address)), transport.CallTerm, nil)
	if err != nil || f.Status != transport.StatusOK {
		return math.MaxUint64
	}
	if v, err := decodeNumber(f.Payload); err == nil && v > 0 {
		return v
	}
	return math.MaxUint64
}

func (n *Node) serveTerm(context.Context, []byte) (transport.Status, []byte) {
	return transport.StatusOK, encodeNumber(n.raft.CurrentTerm())
}

// termAtOnce is serveTerm as a transport.Shortcut.
func (n *Node) termAtOnce(ctx context.Context, payload []byte) ([]byte, bool) {
	_, answer := n.serveTerm(ctx, payload)
	return answer, true
}

// number is a message with one number: a term, an index or a revision.
type number uint64

// Fields is part of wire.Message.
func (v *number) Fields() wire.Fields { return wire.Fields{1: (*uint64)(v)} }

func encodeNumber(v uint64) []byte { return wire.Encode((*number)(&v)) }

func decodeNumber(b []byte) (v uint64, err error) {
	err = wire.Decode(b, (*number)(&v))
	return v, err
}

// readIndexRequest says what the node that asks has applied, and in which term it is.
type readIndexRequest struct{ applied, term uint64 }

// Fields is part of wire.Message.
func (r *readIndexRequest) Fields() wire.Fields { return wire.Fields{1: &r.applied, 2: &r.term} }

// readRound returns the index that this node must have applied for a linearizable read. On a
// follower, one call to the leader serves all reads that wait.
func (n *Node) readRound(ctx context.Context) (uint64, error) {
	return n.readIndex(ctx, n.fsm.Applied(), n.confirms.do)
}

// readIndex asks the leader for a read index, or confirm if this node leads. The leader tells this node
// at once what is committed beyond applied.
func (n *Node) readIndex(ctx context.Context, applied uint64, confirm func(context.Context) (confirmed, error)) (uint64, error) {
	ctx, cancel := context.WithTimeout(ctx, transport.CallTimeout)
	defer cancel()
	var index uint64
	err := n.askLeader(ctx, func(ctx context.Context, l membership.Leader) error {
		if l.Self {
			c, err := confirm(ctx)
			index = c.index
			return err
		}
		request := wire.Encode(&readIndexRequest{applied, n.raft.CurrentTerm()})
		f, err := n.client.Call(ctx, l.Name, l.Addr, transport.CallReadIndex, request)
		if err != nil {
			return fmt.Errorf("%w: %w", fsm.ErrNotLeader, err) // a read can be repeated
		}
		switch f.Status {
		case transport.StatusOK:
			index, err = decodeNumber(f.Payload)
			return err
		case transport.StatusFailed:
			return fmt.Errorf("%w: %s", fsm.ErrNoLeader, f.Payload)
		default:
			return fsm.ErrNotLeader
		}
	})
	return index, err
}

// confirmFor is Confirm for another node, which was in the term asker after its reads had begun (0:
// unknown). If that node and the leader are a majority, nobody was elected in a later term before
// that, so there is no need to ask others.
func (n *Node) confirmFor(ctx context.Context, asker uint64) (confirmed, error) {
	if asker == 0 || !n.makesMajority(transport.Caller(ctx).From) {
		return n.confirms.do(ctx)
	}
	return n.confirm(ctx, provedBy(asker))
}

// provedBy is the proof by the term of a voter that is a majority with this node.
func provedBy(asker uint64) func(*term) error {
	return func(t *term) error {
		if asker > t.number {
			return errNoMajority
		}
		return nil
	}
}

// readIndexAtOnce is the transport.Shortcut for a voter that is a majority with this node, and has
// applied all that is committed. Its own state is then new enough.
func (n *Node) readIndexAtOnce(ctx context.Context, payload []byte) ([]byte, bool) {
	var r readIndexRequest
	if wire.Decode(payload, &r) != nil || r.term == 0 || !n.makesMajority(transport.Caller(ctx).From) {
		return nil, false
	}
	_, commit, err := n.provenCommit(provedBy(r.term))
	return encodeNumber(commit), err == nil && r.applied >= commit
}

func (n *Node) serveReadIndex(ctx context.Context, payload []byte) (transport.Status, []byte) {
	var r readIndexRequest
	if err := wire.Decode(payload, &r); err != nil {
		return transport.StatusRefused, []byte(err.Error())
	}
	has := max(r.applied, n.tellCommit(ctx, r.applied)) // in parallel with the proof of leadership
	c, err := n.confirmFor(ctx, r.term)
	if err == nil {
		n.tellCommit(ctx, has)
	}
	switch {
	case err == nil:
		return transport.StatusOK, encodeNumber(c.index)
	case errors.Is(err, fsm.ErrNotLeader):
		return transport.StatusNotLeader, nil
	default:
		return transport.StatusFailed, []byte(err.Error())
	}
}

// tellCommit tells a follower with a waiting read what is committed, if the follower has not
// applied that, and returns the index. Otherwise the follower would learn it from Raft only with
// the next entry, or after one to two CommitTimeouts.
//
// It sends the same message as Raft's own replication when there are no entries. The last committed
// entry is of this term, since the leader has applied a command of it. So a node that has this
// entry also has all entries before it. A node that lacks it refuses the message, and keeps the
// index until the entry comes (see heardCommit). The term is checked after the index was read, so no
// later leader can have committed that entry.
func (n *Node) tellCommit(ctx context.Context, has uint64) uint64 {
	t, peer := n.lead.now.Load(), transport.Caller(ctx).From
	index := n.raft.CommitIndex()
	if t == nil || peer == "" || index <= has || n.raft.CurrentTerm() != t.number {
		return has
	}
	self := n.trans.EncodePeer(raft.ServerID(n.cfg.Name), n.trans.LocalAddr())
	request := raft.AppendEntriesRequest{
		RPCHeader: raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte(n.cfg.Name), Addr: self},
		Term:      t.number, PrevLogEntry: index, PrevLogTerm: t.number, LeaderCommitIndex: index,
	}
	n.goRun(func() {
		var answer raft.AppendEntriesResponse
		if err := n.trans.NetworkTransport.AppendEntries(raft.ServerID(peer), "", &request, &answer); err != nil {
			n.log.Debug("cannot tell a follower about a commit", "node", peer, "error", err)
		}
	})
	return index
}

// askLeader calls f with the leader. As long as f returns fsm.ErrNotLeader (nothing was done), it
// tries again after short pauses. After membership.LeaderWait it returns fsm.ErrNoLeader.
func (n *Node) askLeader(ctx context.Context, f func(context.Context, membership.Leader) error) error {
	end := time.Now().Add(membership.LeaderWait)
	pause := retryMin
	for {
		changed := n.LeadershipChanged()
		err := fsm.ErrNotLeader
		if l, ok := n.members.CurrentLeader(); ok {
			if err = f(ctx, l); !errors.Is(err, fsm.ErrNotLeader) {
				return err
			}
		}
		d := min(pause/2+rand.N(pause), time.Until(end))
		if d <= 0 {
			return fmt.Errorf("%w: %w", fsm.ErrNoLeader, err)
		}
		timer := time.NewTimer(d)
		select {
		case <-timer.C:
		case <-changed:
		case <-ctx.Done():
			timer.Stop()
			return fmt.Errorf("%w: %w", fsm.ErrNoLeader, ctx.Err())
		case <-n.ctx.Done():
			timer.Stop()
			return fmt.Errorf("%w: %w", fsm.ErrNoLeader, n.ctx.Err())
		}
		timer.Stop()
		pause = min(2*pause, retryMax)
	}
}

// observeLeader watches for new leaders. It wakes goroutines that wait for a leader. Calls that
// hang at the old leader fail soon, so that they can be repeated with their request id.
func (n *Node) observeLeader() {
	seen := make(chan raft.Observation, 16)
	o := raft.NewObserver(seen, false, func(o *raft.Observation) bool {
		_, ok := o.Data.(raft.LeaderObservation)
		return ok
	})
	n.raft.RegisterObserver(o)
	defer n.raft.DeregisterObserver(o)
	last := ""
	for {
		select {
		case ob := <-seen:
			id := string(ob.Data.(raft.LeaderObservation).LeaderID)
			n.lead.poke()
			n.lead.announce()
			if id != "" && last != "" && id != last && last != n.cfg.Name {
				n.client.DropAfter(last, oldLeaderGrace)
			}
			if id != "" {
				last = id
				n.lead.elections.Add(1)
			}
		case <-n.ctx.Done():
			return
		}
	}
}

// oldLeaderGrace is how long an old leader can still answer calls that were sent to it.
const oldLeaderGrace = time.Second

// catchUp returns once this node has had everything that the leader had committed after the node's
// start. Before that the node is not ready.
func (n *Node) catchUp() {
	// The leader still counts what this node had confirmed before a rebuild, also if that is not committed yet.
	for n.ident.Get().Rebuilding && n.ctx.Err() == nil && n.Barrier(n.ctx) != nil {
		wait.Sleep(n.ctx, retryMin)
	}
	for n.ctx.Err() == nil {
		asked := time.Now()
		v, err := n.View(n.ctx, fsm.Freshness{Level: fsm.Linearizable})
		if err == nil {
			v.Close()
			n.fresh.advance(asked)
			n.caughtUp.Store(true)
			return
		}
		wait.Sleep(n.ctx, retryMin)
	}
}
