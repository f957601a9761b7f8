package cluster

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"quinto/fsm"
)

// proposal is a transaction that is being replicated, or a plan that makes one.
type proposal struct {
	data   []byte
	weight int
	plan   func(*fsm.View) (fsm.Txn, error) // makes the transaction, with nothing else in flight
	// taken means that the proposer has it, so that its caller can no longer withdraw it.
	taken  atomic.Bool
	done   chan struct{}
	result fsm.Result
	err    error

	// For traces: when its entry was given to Raft, and its index.
	sent  time.Time
	index uint64
}

func (p *proposal) finish(r fsm.Result, err error) {
	p.result, p.err = r, err
	close(p.done)
}

// take marks p as taken. It returns false when the caller has given up.
func (p *proposal) take() bool { return p.taken.CompareAndSwap(false, true) }

// proposer does group commit: while an entry is in flight, new transactions gather, and then travel
// together in the next entry. So one fsync on each node serves all of them. There is no timer, so a
// single writer never waits for others.
type proposer struct {
	n      *Node
	queue  chan *proposal
	slots  chan struct{} // one token per entry in flight
	queued atomic.Int64  // bytes that wait
	wg     sync.WaitGroup

	closing chan struct{}
	once    sync.Once

	// For the watchdog: how many entries are in flight, and when the last one began or ended.
	mu       sync.Mutex
	inFlight int
	progress time.Time
}

func newProposer(n *Node) *proposer {
	return &proposer{
		n: n, queue: make(chan *proposal, n.cfg.PendingWrites),
		slots:   make(chan struct{}, n.cfg.InFlight),
		closing: make(chan struct{}),
	}
}

// Propose replicates t and returns its result after this node has applied it. Only the leader can
// do this, and only in t.Term, if that is set.
//
// Nothing was done after fsm.ErrNotLeader, ErrOverloaded, ErrTooLarge, ErrNoSpace, ErrFeatureLevel,
// or a decoding error (for a Txn that no node could apply). After fsm.ErrUnknownOutcome something
// may have been done. A compare that failed is reported in Result.Conflict, not as an error.
func (n *Node) Propose(ctx context.Context, t fsm.Txn) (fsm.Result, error) {
	if err := n.mayPropose(&t); err != nil {
		return fsm.Result{}, err
	}
	data, err := encodeTxn(&t, n.fsm.FeatureLevel())
	if err != nil {
		return fsm.Result{}, err
	}
	return n.prop.submit(ctx, &proposal{data: data, weight: t.Weight(), done: make(chan struct{})})
}

// ProposeExclusive calls plan with nothing in flight, on the state after the last proposal, and
// proposes the transaction that plan returns. No other write can come in between, so its compares
// hold. A Txn without Ops is not proposed; the Result then has the revision of the view. An error
// from plan is returned unchanged. plan must be fast, because all writes wait for it. Other errors
// are those of Propose.
func (n *Node) ProposeExclusive(ctx context.Context, plan func(*fsm.View) (fsm.Txn, error)) (fsm.Result, error) {
	if err := n.mayPropose(nil); err != nil {
		return fsm.Result{}, err
	}
	return n.prop.submit(ctx, &proposal{plan: plan, done: make(chan struct{})})
}

// mayPropose refuses proposals early. A transaction that frees space is accepted even on a full
// disk.
func (n *Node) mayPropose(t *fsm.Txn) error {
	if !n.IsLeader() {
		return fsm.ErrNotLeader
	}
	if err := n.health.WriteError(); err != nil && !(t != nil && freesSpace(t)) {
		return err
	}
	return nil
}

// freesSpace reports whether t deletes something or lets events be deleted, and writes only what
// belongs to that: entries of the history, or a token that was used up.
func freesSpace(t *fsm.Txn) bool {
	deletes := false
	for i := range t.Ops {
		switch t.Ops[i].Type {
		case fsm.OpTrimEvents, fsm.OpPurgeTombstones, fsm.OpDelete, fsm.OpDeleteTree, fsm.OpDropSystemRows, fsm.OpFlush, fsm.OpSweep,
			fsm.OpAdvanceCursor, fsm.OpForgetNotifier, fsm.OpErase, fsm.OpPurgeErased:
			deletes = true
		case fsm.OpPutSystemRow, fsm.OpAppendHistory, fsm.OpSetSetting, fsm.OpCountUsage, fsm.OpTrimHistory:
		default:
			return false
		}
	}
	return deletes
}

// encodeTxn encodes t and decodes it again. This checks, before t is in the log, that every node
// can apply it. Otherwise it would halt all nodes, or those that only know an older level.
func encodeTxn(t *fsm.Txn, level uint32) ([]byte, error) {
	data := fsm.EncodeTxn(t)
	if size := max(len(data), t.Bytes()); size > fsm.MaxTxnBytes { // Apply also writes what the log leaves out
		return nil, fmt.Errorf("%w: %d bytes", fsm.ErrTooLarge, size)
	}
	if len(t.Ops) > fsm.MaxOps || len(t.Compares) > fsm.MaxCompares {
		return nil, fmt.Errorf("%w: %d operations, %d compares", fsm.ErrTooLarge, len(t.Ops), len(t.Compares))
	}
	if t.Names > fsm.MaxNames {
		return nil, fsm.ErrTooManyNames
	}
	if err := t.CheckLevel(level); err != nil {
		return nil, err
	}
	if _, err := fsm.DecodeTxn(data); err != nil {
		return nil, fmt.Errorf("cluster: transaction refused: %w", err)
	}
	return data, nil
}

func (q *proposer) submit(ctx context.Context, p *proposal) (fsm.Result, error) {
	span := q.n.cfg.Tracer.Of(ctx).Child("propose")
	result, err := q.await(ctx, p)
	if span != nil && err == nil {
		q.n.timed.describe(span, p)
	}
	span.End(err != nil)
	return result, err
}

// drain returns when all earlier proposals have ended, also those whose callers have given up.
func (q *proposer) drain(ctx context.Context) error {
	nothing := func(*fsm.View) (fsm.Txn, error) { return fsm.Txn{}, nil }
	_, err := q.submit(ctx, &proposal{plan: nothing, done: make(chan struct{})})
	return err
}

// await queues p and waits for its result.
func (q *proposer) await(ctx context.Context, p *proposal) (fsm.Result, error) {
	ctx, cancel := context.WithTimeout(ctx, q.n.cfg.ApplyTimeout)
	defer cancel()
	size := int64(len(p.data))
	defer q.queued.Add(-size)
	if q.queued.Add(size) > MaxQueuedBytes {
		return fsm.Result{}, &fsm.Overload{Limit: "writes in memory"}
	}
	select {
	case <-q.closing:
		return fsm.Result{}, fsm.ErrNotLeader
	default:
	}
	select {
	case q.queue <- p:
	default:
		return fsm.Result{}, &fsm.Overload{Limit: "quinto.limit_pending_writes"}
	}
	select {
	case <-p.done:
		return p.result, p.err
	case <-ctx.Done():
	}
	if p.take() { // still in the queue, now withdrawn
		return fsm.Result{}, fmt.Errorf("%w: waited too long in the queue: %w", fsm.ErrOverloaded, ctx.Err())
	}
	select {
	case <-p.done: // it has just ended
		return p.result, p.err
	default:
		return fsm.Result{}, fmt.Errorf("%w: %w", fsm.ErrUnknownOutcome, ctx.Err())
	}
}

// run takes proposals from the queue until close is called. Then it refuses the remaining ones.
func (q *proposer) run() {
	var held *proposal // did not fit into the previous group
	for {
		p := held
		held = nil
		if p == nil {
			select {
			case p = <-q.queue:
			case <-q.closing:
				q.refuseQueued()
				return
			}
		}
		q.slots <- struct{}{} // never blocks forever: every entry in flight ends, at the latest when Raft stops
		if p.plan != nil {
			q.exclusive(p)
			continue
		}
		var group []*proposal
		if p.take() {
			group = append(group, p)
		}
		group, held = q.gather(group, len(p.data), p.weight)
		q.propose(group)
	}
}

func (q *proposer) refuseQueued() {
	for {
		select {
		case p := <-q.queue:
			if p.take() {
				p.finish(fsm.Result{}, fsm.ErrNotLeader)
			}
		default:
			return
		}
	}
}

// gather adds waiting proposals until a group is full. The first one that does not fit is returned
// as held.
func (q *proposer) gather(group []*proposal, size, weight int) (_ []*proposal, held *proposal) {
	for len(group) < fsm.MaxGroupTxns {
		var p *proposal
		select {
		case p = <-q.queue:
		default:
			return group, nil
		}
		if p.plan != nil || size+len(p.data) > fsm.MaxGroupBytes || weight+p.weight > fsm.MaxGroupWeight {
			return group, p
		}
		if p.take() {
			group = append(group, p)
			size += len(p.data)
			weight += p.weight
		}
	}
	return group, nil
}

// propose sends one entry and starts a goroutine that waits for the result. The entry keeps its
// slot until Raft has answered.
func (q *proposer) propose(group []*proposal) {
	if len(group) == 0 {
		<-q.slots
		return
	}
	if q.n.cfg.Tracer != nil {
		now := time.Now()
		for _, p := range group {
			p.sent = now
		}
	}
	f, err := q.apply(group)
	if err != nil {
		<-q.slots
		finishAll(group, err)
		return
	}
	q.track(1)
	q.wg.Go(func() {
		results, err := outcome(f, len(group))
		q.track(-1)
		<-q.slots
		if err != nil {
			q.n.lead.poke()
			finishAll(group, err)
			return
		}
		for i, p := range group {
			if p.index = f.Index(); results[i].OtherTerm {
				p.finish(fsm.Result{}, fsm.ErrNotLeader)
			} else {
				p.finish(results[i], nil)
			}
		}
	})
}

func (q *proposer) apply(group []*proposal) (raft.ApplyFuture, error) {
	t := q.n.lead.now.Load()
	if t == nil {
		return nil, fsm.ErrNotLeader
	}
	txns := make([][]byte, len(group))
	for i, p := range group {
		txns[i] = p.data
	}
	return q.n.raft.Apply(fsm.EncodeGroup(t.cluster, txns), enqueueTimeout), nil
}

func finishAll(group []*proposal, err error) {
	for _, p := range group {
		p.finish(fsm.Result{}, err)
	}
}

// exclusive waits until nothing is in flight, then plans and proposes.
func (q *proposer) exclusive(p *proposal) {
	for range cap(q.slots) - 1 {
		q.slots <- struct{}{}
	}
	defer func() {
		for range cap(q.slots) - 1 {
			<-q.slots
		}
	}()
	if !p.take() {
		<-q.slots
		return
	}
	if q.n.lead.now.Load() == nil {
		<-q.slots
		p.finish(fsm.Result{}, fsm.ErrNotLeader)
		return
	}
	data, r, err := q.plan(p)
	if err != nil || data == nil {
		<-q.slots
		p.finish(r, err)
		return
	}
	p.data = data
	q.propose([]*proposal{p})
	<-p.done // wait, because the slots that are released above would let the next entry in
}

func (q *proposer) plan(p *proposal) ([]byte, fsm.Result, error) {
	v, err := q.n.fsm.View()
	if err != nil {
		return nil, fsm.Result{}, err
	}
	defer v.Close()
	t, err := p.plan(v)
	if err != nil || !t.Changes() {
		return nil, fsm.Result{Revision: v.Revision()}, err
	}
	data, err := encodeTxn(&t, v.FeatureLevel())
	return data, fsm.Result{}, err
}

// outcome waits for Raft and returns the results, or an error that says whether something may have
// been done.
func outcome(f raft.ApplyFuture, want int) ([]fsm.Result, error) {
	if err := f.Error(); err != nil {
		return nil, outcomeError(err)
	}
	switch r := f.Response().(type) {
	case []fsm.Result:
		if len(r) == want {
			return r, nil
		}
		return nil, fmt.Errorf("%w: %d results for %d transactions", fsm.ErrUnknownOutcome, len(r), want)
	case error:
		return nil, fmt.Errorf("%w: %w", fsm.ErrUnknownOutcome, r)
	default:
		return nil, fmt.Errorf("%w: answer of type %T", fsm.ErrUnknownOutcome, r)
	}
}

// outcomeError divides Raft's errors into "nothing was done" and "unknown". ErrLeadershipLost,
// ErrRaftShutdown and failures of the log store are unknown, because the entry may already have
// left this node.
func outcomeError(err error) error {
	switch {
	case errors.Is(err, raft.ErrNotLeader), errors.Is(err, raft.ErrLeadershipTransferInProgress),
		errors.Is(err, raft.ErrAbortedByRestore):
		return fmt.Errorf("%w: %w", fsm.ErrNotLeader, err)
	case errors.Is(err, raft.ErrEnqueueTimeout):
		return fmt.Errorf("%w: %w", fsm.ErrOverloaded, err)
	default:
		return fmt.Errorf("%w: %w", fsm.ErrUnknownOutcome, err)
	}
}

func (q *proposer) track(delta int) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.inFlight += delta
	q.progress = time.Now()
}

// pending returns how long entries have been in flight without any progress, or 0 when none are in
// flight.
func (q *proposer) pending() time.Duration {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.inFlight == 0 {
		return 0
	}
	return time.Since(q.progress)
}

// close makes the proposer refuse new transactions. Those in flight still get their answers.
func (q *proposer) close() { q.once.Do(func() { close(q.closing) }) }
