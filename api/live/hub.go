package live

import (
	"context"
	"errors"
	"iter"
	"log/slog"
	"maps"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"quinto/api/cells"
	"quinto/api/live/watch"
	"quinto/api/protocol"
	"quinto/api/protocol/cors"
	"quinto/fsm"
	"quinto/internal/wait"
	"quinto/plugins/kit/fairqueue"
	"quinto/plugins/kit/stamp"
)

// Limits that have no setting.
const (
	MaxQueuedFrames     = 4096             // that the client of one stream has not read yet
	MaxQueuedBytes      = 4 << 20          // of these frames; a single frame may be larger
	MaxNodeBytes        = 64 << 20         // of the queued frames of all streams; a shared frame counts once
	MaxBufferedBytes    = 128 << 20        // of all streams that catch up: each counts its largest write or row
	MaxPinnedBytes      = 256 << 20        // see State.PinnedBytes; beyond it, pinnedTimeout applies
	WriteTimeout        = 10 * time.Second // for one piece of output
	pieceBytes          = 128 << 10        // size of a piece
	HeartbeatEvery      = 15 * time.Second
	MaxPings            = 2 // that the client of a WebSocket leaves unanswered; at the next heartbeat it is closed
	ReauthenticateEvery = 5 * time.Second
	MaxLag              = 10 * time.Second     // for which a node may fail to catch up with a leader; an election takes less
	MaxClientBytes      = 10 << 10             // of a message from the client of a WebSocket; the longest URL fits
	MaxWaits            = 1000                 // feeds that wait for a change
	MaxSeen             = 4                    // ids in Request.Seen
	maxCatchUps         = 32                   // streams that read the log or a snapshot at the same time
	catchUpTimeout      = 5 * time.Minute      // for one stream
	pinnedTimeout       = 10 * time.Second     // the same, while the store's memory is pinned
	endTimeout          = time.Second          // for the last write of such a stream, if it is told to end
	catchUpBytes        = 32 << 10             // that are written at once meanwhile
	deliverTime         = 5 * time.Millisecond // after which the reader releases the lock, between two events
	rowsPerDecision     = 20                   // that can be read in the time of one decision for a stream
	joinEvents          = 2048                 // that a stream reads with the reader's lock when it joins
	retryAfter          = 2 * time.Second      // that an EventSource is told to wait
	errorPause          = 100 * time.Millisecond
	beatEvery           = 10 * time.Millisecond // some of the streams get a heartbeat: only a few at a time, because a write may come meanwhile
	beatCount           = int(HeartbeatEvery / beatEvery)
	maxBeats            = int(time.Second / beatEvery) // that are made up for at once, with the lock
	deliverPause        = 10 * time.Millisecond        // of the reader, so that changes that follow one another closely are sent together
)

// State is the node's own state. *fsm.FSM implements it.
type State interface {
	// View returns the current state of this node. The caller closes it.
	View() (*fsm.View, error)
	// Changed returns a channel that is closed once the revision is above after.
	Changed(after fsm.Revision) <-chan struct{}
	// PinnedBytes returns the memory that the store could free if no scan were open.
	PinnedBytes() uint64
}

// Service decides who may see what. *resource.Service implements it.
type Service interface {
	// Watch decides whether the sender of r, or the owner of a ticket, may follow what a GET shows.
	// The caller closes the view.
	Watch(ctx context.Context, r *protocol.Request, owner string, since fsm.Revision) (*watch.Watch, *fsm.View, *protocol.Response)
	// Confirm returns nil once this node has all writes that were acknowledged before the call.
	Confirm(ctx context.Context) error
	// Change returns the change of an event, for Watch.Evaluate.
	Change(v *fsm.View, e *fsm.Event) *watch.Change
	// Watches reports whether the changes of what a path shows can be followed.
	Watches(path string) bool
	// ReadersFingerprints returns hashes of what the settings let a user read. "" stands for all other
	// users.
	ReadersFingerprints() map[string]string
	// CORSHeader returns the CORS headers of an answer to r.
	CORSHeader(r *protocol.Request, e cors.Exposure) []protocol.HeaderField
	// ClaimTicket uses up a ticket and returns its owner, for Watch.
	ClaimTicket(ctx context.Context, r *protocol.Request, ticket string) (owner string, refusal *protocol.Response)
}

// Options configure a Hub. Service and State are required.
type Options struct {
	Service Service
	State   State
	// Streams limits the connections of the node, PerUser the streams of one user.
	Streams, PerUser int
	Log              *slog.Logger
}

// Hub has the streams of a node.
type Hub struct {
	options Options
	log     *slog.Logger
	base    context.Context
	readers map[string]string // see EventID

	cancel      context.CancelFunc
	wg          sync.WaitGroup
	firstStream chan struct{}      // holds one value; wakes the reader for the first stream
	firstBeat   chan int           // holds one value; wakes sendHeartbeats, with the beat of the first stream
	catchUps    *fairqueue.Queue   // limits how many streams read the log
	buffers     *fairqueue.Limiter // limits the memory of the streams that catch up
	catchingUp  sync.Map           // the set of their *catchUpWriter
	feeds       *fairqueue.Limiter // limits how many feeds wait
	queued      atomic.Int64       // bytes of frames that are not written yet
	drains      runQueue           // of the streams that have frames to write

	mu       sync.Mutex
	closed   bool
	handled  EventID      // the reader has handled all events up to here
	locks    fsm.Revision // of stamp.Locks, when the streams were last checked against it
	frozen   fsm.Revision // likewise, of fsm.FrozenList
	byScope  sets[fsm.Path, *Stream]
	byUser   sets[string, *Stream]
	scopes   sets[fsm.Path, fsm.Path] // the keys of byScope, by their buckets
	policies map[string]struct{}      // that the keys of byUser have begun with
	byBeat   [beatCount]map[*Stream]struct{}
	muxes    map[*Mux]struct{}
	nextBeat int // for the next stream
	count    int // of the streams and feeds that have joined

	limits   *streamLimits
	index    eventIndex
	openings *fairqueue.Queue // see admit
	overdue  atomic.Int64     // sockets with a list that has left openings and is not live yet

	poll       *poller // nil: each stream has a goroutine that waits for its client
	pollerDone sync.WaitGroup

	headroom [][]byte // see adjustHeadroom
}

// sets has a set for each key. None is empty.
type sets[K, V comparable] map[K]map[V]struct{}

func (s sets[K, V]) add(key K, value V) {
	if s[key] == nil {
		s[key] = map[V]struct{}{}
	}
	s[key][value] = struct{}{}
}

func (s sets[K, V]) remove(key K, value V) {
	if delete(s[key], value); len(s[key]) == 0 {
		delete(s, key)
	}
}

// New returns a Hub and starts its goroutines. Close ends them.
func New(o Options) *Hub {
	h := &Hub{options: o, log: o.Log, firstStream: make(chan struct{}, 1), firstBeat: make(chan int, 1), poll: newPoller(), catchUps: fairqueue.New(maxCatchUps), openings: fairqueue.New(maxOpening), feeds: fairqueue.NewLimiter("feeds that wait", MaxWaits, 0),
		buffers: fairqueue.NewLimiter("snapshots in memory", MaxBufferedBytes, 0), byScope: sets[fsm.Path, *Stream]{}, byUser: sets[string, *Stream]{}, scopes: sets[fsm.Path, fsm.Path]{}, policies: map[string]struct{}{}, muxes: map[*Mux]struct{}{}}
	h.readers = o.Service.ReadersFingerprints()
	h.limits = newStreamLimits(o.Streams, o.PerUser)
	if h.log == nil {
		h.log = slog.New(slog.DiscardHandler)
	}
	h.base, h.cancel = context.WithCancel(context.Background())
	h.wg.Go(h.followLog)
	h.wg.Go(func() { h.sendHeartbeats(wait.Ticks(h.base, beatEvery)) })
	h.wg.Go(func() { // by itself, because with 100,000 streams it would hold up the heartbeats
		for range wait.Ticks(h.base, ReauthenticateEvery) {
			h.reauthenticate()
		}
	})
	h.wg.Go(func() {
		for range wait.Ticks(h.base, 2*endTimeout) { // so that those of the last round have ended
			h.endLongCatchUps(fairqueue.Nanos(), o.State.PinnedBytes)
		}
	})
	if h.poll != nil {
		h.pollerDone.Go(func() { h.poll.run(func(st *Stream) { go st.onReadable() }) }) // ends when the message of the client is read
	}
	return h
}

// Close ends all streams and tells the clients when to reconnect. It returns when all have ended;
// when ctx ends, it closes their connections.
func (h *Hub) Close(ctx context.Context) {
	h.mu.Lock()
	h.closed = true
	for m := range h.muxes {
		m.end(ending{reason: "shutdown"})
	}
	h.each(func(st *Stream) { st.end(ending{reason: "shutdown"}) })
	h.mu.Unlock()
	h.cancel()
	done := make(chan struct{})
	go func() {
		h.wg.Wait()
		close(done)
	}()
	select {
	case <-done:
	case <-ctx.Done():
		h.mu.Lock()
		h.each(func(st *Stream) { st.abort() })
		for m := range h.muxes {
			m.carrier.abort()
		}
		h.mu.Unlock()
		h.eachCatchUp((*catchUpWriter).abort)
		<-done
	}
	if h.poll != nil {
		h.poll.close()
		h.pollerDone.Wait()
	}
}

// Streams returns the number of streams: connections, and the lists in them.
func (h *Hub) Streams() int {
	n, _ := h.limits.lists.Counts()
	return n + h.Clients()
}

// Limiters returns the limits of the hub, for the metrics.
func (h *Hub) Limiters() []*fairqueue.Limiter {
	return []*fairqueue.Limiter{h.limits.total, h.limits.lists, h.buffers, h.feeds}
}

// each calls f for every stream and feed that has joined. The caller holds the lock.
func (h *Hub) each(f func(*Stream)) {
	for _, set := range h.byScope {
		for st := range set {
			f(st)
		}
	}
}

// followLog is the reader: it passes new events to the streams.
func (h *Hub) followLog() {
	for h.base.Err() == nil {
		h.mu.Lock()
		idle, handled := h.count == 0, h.handled.Revision
		h.mu.Unlock()
		if idle {
			select {
			case <-h.firstStream:
			case <-h.base.Done():
			}
			continue
		}
		select {
		case <-h.options.State.Changed(handled):
		case <-h.firstStream:
		case <-time.After(time.Second): // Changed does not tell if the state went back, as after a restore
		case <-h.base.Done():
		}
		if err := h.deliverNew(handled); err != nil && h.base.Err() == nil {
			h.log.Debug("streams wait for the state", "error", err)
			h.pause(errorPause)
		} else {
			h.pause(deliverPause)
		}
	}
}

func (h *Hub) pause(d time.Duration) {
	select {
	case <-time.After(d):
	case <-h.base.Done():
	}
}

// deliverNew handles all new events. reached is a revision that the state has had before.
func (h *Hub) deliverNew(reached fsm.Revision) error {
	v, err := h.options.State.View()
	if err != nil {
		return err
	}
	defer v.Close()
	for p := newPass(); h.base.Err() == nil; {
		h.mu.Lock()
		more, err := h.deliverSome(v, reached, p)
		h.mu.Unlock()
		if err != nil || !more {
			return err
		}
	}
	return nil
}

// deliverSome handles events for a limited time. The caller holds the lock.
func (h *Hub) deliverSome(v *fsm.View, reached fsm.Revision, p *pass) (more bool, err error) {
	if h.count == 0 {
		return false, nil
	}
	if err := errors.Join(h.endLockedOut(v), h.endFrozen(v)); err != nil {
		return false, err
	}
	// A first stream may have joined at a newer revision than that of v. That is no restore.
	if h.handled.History != history(v) || v.Revision() < min(reached, h.handled.Revision) {
		h.resetAll(v, "restored")
		return false, nil
	}
	if h.handled.Revision < v.PurgedEvent() {
		h.each(func(st *Stream) {
			if st.needsErased(v, max(st.skip, h.handled.Revision)) {
				st.reset(v, "trimmed")
			}
		})
	}
	n, to, begun := 0, v.Revision(), time.Now()
	err = v.Events(h.handled.Revision, func(e *fsm.Event) bool {
		if n++; n > 1 && time.Since(begun) > deliverTime {
			more, to = true, e.Revision-1
			return false
		}
		h.deliverEvent(v, e, p)
		return true
	})
	if errors.Is(err, fsm.ErrTrimmed) {
		h.resetAll(v, "trimmed")
		return false, nil
	}
	if err == nil && to > h.handled.Revision {
		h.handled = idAt(v, to)
	}
	return more, err
}

// revoked ends a stream whose credentials are no longer valid.
var revoked = ending{reason: "credentials", status: 401}

func (st *Stream) endIfRevoked(v *fsm.View) {
	if st.watch.Revoked(v, st.user) {
		st.end(revoked)
	}
}

// endLockedOut ends the streams of users whose access an operator has ended. That makes no event, so
// the reader looks before it delivers anything from v.
func (h *Hub) endLockedOut(v *fsm.View) error {
	l, err := v.List(stamp.Locks.List())
	if err == nil && l.Revision != h.locks {
		h.locks = l.Revision
		h.each(func(st *Stream) { st.endIfRevoked(v) })
	}
	return err
}

// endFrozen ends the streams of buckets that have moved, before they are told of the deletion.
func (h *Hub) endFrozen(v *fsm.View) error {
	l, err := v.List(fsm.FrozenList)
	if err != nil || l.Revision == h.frozen {
		return err
	}
	h.frozen = l.Revision
	all, err := cells.All(v)
	for _, f := range slices.DeleteFunc(all, func(f cells.Freeze) bool { return !f.Deleted }) {
		for scope := range h.scopes["/buckets/"+fsm.Path(f.Bucket)] {
			for st := range h.byScope[scope] {
				st.end(lagging)
			}
		}
	}
	return err
}

// resetAll tells every client to start over.
func (h *Hub) resetAll(v *fsm.View, reason string) {
	h.handled = idAt(v, v.Revision())
	h.each(func(st *Stream) { st.reset(v, reason) })
}

// deliverEvent sends an event to the streams that it concerns.
func (h *Hub) deliverEvent(v *fsm.View, e *fsm.Event, p *pass) {
	h.handled = h.handled.Of(e)
	if e.Action == fsm.ActionFlush {
		h.each(func(st *Stream) {
			if st.reset(v, "flushed"); st.joined {
				st.recheck(v)
			}
		})
		return
	}
	o := &delivery{Change: h.options.Service.Change(v, e), hub: h, view: v, pass: p}
	o.Hurried = true
	parent, cascade := e.Path.Depth() < watch.RecordDepth, e.Action == fsm.ActionDeleteTree
	if parent && !cascade {
		h.reviewMembers(o) // before somebody sees the group that he was removed from
	}
	o.sendTo(h.byScope[e.Path.List()])
	for scope := e.Path; scope != ""; scope = scope.Parent() {
		o.sendTo(h.byScope[scope])
	}
	o.sendToAll()
	if parent {
		h.reviewBelow(o)
	}
	if cascade {
		h.reviewMembers(o)
	}
}

// reviewBelow decides again who may see what lies below an object that has changed.
func (h *Hub) reviewBelow(o *delivery) {
	switch e := o.Event; {
	case !strings.HasPrefix(string(e.Path), "/buckets/"):
		h.eachOfUser(e.Path.ID(), func(st *Stream) { st.endIfRevoked(o.view) })
	case e.Path.List().ID() == "groups":
	case string(e.OldACL) != string(e.NewACL) || e.Action != fsm.ActionUpdate:
		for scope := range h.scopes[watch.Ancestor(e.Path, watch.BucketDepth)] {
			if scope == e.Path || scope.Under(e.Path) {
				o.each(h.byScope[scope], o.recheck)
			}
		}
	default: // only the meaning of a search can have changed
		o.each(h.byScope[e.Path.Child("records")], func(st *Stream) { st.review(o) })
	}
}

// reviewMembers decides again for the users whom a change may have added to a group, or removed.
// Anybody can add all users to his groups, so it leaves out the streams that these cannot concern.
func (h *Hub) reviewMembers(o *delivery) {
	users, all, err := o.Regroups()
	if all || err != nil {
		users = slices.Collect(maps.Keys(h.byUser))
	}
	streams := 0
	for _, user := range users {
		streams += len(h.byUser[user])
	}
	reach := o.Reach(streams * rowsPerDecision)
	for _, user := range users {
		for st := range h.byUser[user] {
			if reach.Includes(st.watch) {
				o.decide(st, o.recheck)
			} else {
				st.watch.ForgetGroups(o.Change)
			}
		}
	}
}

// recheck resets a stream if the change upsets it, and ends it if its GET is refused now.
func (d *delivery) recheck(st *Stream) {
	if st.review(d); st.joined {
		st.recheck(d.view)
	}
}

// eachOfUser calls f for the streams of all users with this name, whatever their authentication
// policy.
func (h *Hub) eachOfUser(name string, f func(*Stream)) {
	for policy := range h.policies {
		for st := range h.byUser[policy+":"+name] {
			f(st)
		}
	}
}

// sendHeartbeats sends the heartbeats, and checks that the node does not lag. A busy node misses
// ticks, so it goes by their times: if the heartbeats came ever later, the clients would give up
// their connections and make it busier.
func (h *Hub) sendHeartbeats(ticks iter.Seq[time.Time]) {
	next, sent, confirmed := 0, time.Now(), time.Now()
	for now := range ticks {
		due := int(now.Sub(sent) / beatEvery)
		if due <= 0 {
			continue
		}
		sent = sent.Add(time.Duration(due) * beatEvery)
		count := min(due, maxBeats)
		if h.sendBeats(next, count) {
			next += count
		} else {
			select {
			case first := <-h.firstBeat: // the turn of the first stream was just now, so it comes last
				next, sent, confirmed = first+1, time.Now(), time.Now()
			case <-h.base.Done():
			}
		}
		if next %= beatCount; now.Sub(confirmed) >= ReauthenticateEvery {
			confirmed = now
			h.wg.Go(func() { h.endIfBehind(MaxLag) })
		}
	}
}

// sendBeats sends count groups of streams their heartbeat, and closes WebSockets whose clients have
// not answered the last ones. It reports whether there are any streams at all.
func (h *Hub) sendBeats(first, count int) bool {
	var silent []*Stream
	h.mu.Lock()
	beats, now := heartbeats{}, time.Now().UnixNano()
	for n := range count {
		for st := range h.byBeat[(first+n)%beatCount] {
			if st.socket && !st.busy.Load() && st.pings.Add(1) > MaxPings {
				silent = append(silent, st)
				continue
			}
			st.lastBeat = now
			st.send(beats.of(st))
		}
	}
	size := h.count + len(h.muxes)
	h.mu.Unlock()
	for _, st := range silent {
		st.close()
	}
	return size > 0
}

// lagging ends a stream on a node that may lack acknowledged writes. Another node may do better.
var lagging = ending{reason: "error", status: http.StatusServiceUnavailable}

// endIfBehind ends the streams if the node does not catch up with a leader within limit. Its
// heartbeats would otherwise tell the clients for ever that nothing has changed.
func (h *Hub) endIfBehind(limit time.Duration) {
	ctx, cancel := context.WithTimeout(h.base, limit)
	defer cancel()
	for ctx.Err() == nil {
		if h.options.Service.Confirm(ctx) == nil {
			return
		}
		h.pause(errorPause)
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	h.each(func(st *Stream) {
		if !st.watch.MayLag() {
			st.end(lagging)
		}
	})
}
