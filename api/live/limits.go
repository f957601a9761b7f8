package live

import (
	"sync"

	"quinto/plugins/kit/fairqueue"
)

// The names of the limits on streams.
const (
	streamsLimit     = "quinto.limit_streams"
	userStreamsLimit = "quinto.limit_user_streams"
	listsLimit       = "lists of quinto.limit_streams"
)

// listsPerClient is how many lists the node has room for, for each client that it has room for. They have
// slots of their own, or the lists of the first clients would push out the sockets of the next.
const listsPerClient = 3

const (
	// anonymousUsers is for how many users the clients without credentials at one address count.
	anonymousUsers = 5
	// slotBytes of a query take a further slot, because they need as much memory as a stream.
	slotBytes = 512
)

// streamLimits limits the streams of the node and of each user.
type streamLimits struct {
	total   *fairqueue.Limiter // of connections
	lists   *fairqueue.Limiter // in a Mux
	perUser int

	mu    sync.Mutex
	users map[fairqueue.Client]int // number of streams by user
}

func newStreamLimits(most, perUser int) *streamLimits {
	return &streamLimits{total: fairqueue.NewLimiter(streamsLimit, most, 0), lists: fairqueue.NewLimiter(listsLimit, listsPerClient*most, 0),
		perUser: perUser, users: map[fairqueue.Client]int{}}
}

// take gives a stream a slot of a limiter. If there is none, it returns the name of the limit.
func (p *streamLimits) take(st *Stream, of *fairqueue.Limiter, queryBytes int) (limit string) {
	user, share := fairqueue.By("", st.user), 1
	if st.user == "" && st.watch != nil { // a Mux has only the users of its lists
		user, share = st.who, anonymousUsers
	}
	if !p.addStream(user, share) {
		return userStreamsLimit
	}
	if st.slot = of.Take(st.who, 1+queryBytes/slotBytes, st); st.slot == nil {
		p.removeStream(user)
		return of.Limit()
	}
	st.release = sync.OnceFunc(func() {
		st.slot.Free()
		p.removeStream(user)
	})
	return ""
}

func (p *streamLimits) addStream(user fairqueue.Client, share int) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if user != (fairqueue.Client{}) && p.users[user] >= share*p.perUser {
		return false
	}
	p.users[user]++
	return true
}

func (p *streamLimits) removeStream(user fairqueue.Client) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.users[user]--; p.users[user] <= 0 {
		delete(p.users, user)
	}
}

// Idle implements fairqueue.Use. If a user has to give up a stream, it is the oldest.
func (st *Stream) Idle() int64 { return st.opened }

// End implements fairqueue.Use. A feed that waits answers at once, without changes.
func (st *Stream) End() bool {
	if st.wake != nil {
		st.evicted.Store(true)
		st.wakeFeed()
		return true
	}
	go func() { // because the caller must not wait for the hub's lock
		st.hub.mu.Lock()
		defer st.hub.mu.Unlock()
		if st.joined || st.isList() || st.mux != nil && st.reading {
			st.end(ending{reason: "evicted"})
			return
		}
		st.closed = true // it may not have a connection yet
		st.abort()
	}()
	return true
}

// Resize changes Options.Streams and Options.PerUser for the streams to come.
func (h *Hub) Resize(streams, perUser int) {
	h.limits.total.Resize(streams)
	h.limits.lists.Resize(listsPerClient * streams)
	h.limits.mu.Lock()
	defer h.limits.mu.Unlock()
	h.limits.perUser = perUser
}

// Cap says for how many connections the process has files.
func (h *Hub) Cap(room int) { h.limits.total.Cap(room) }

// Clients returns the number of connections.
func (h *Hub) Clients() int {
	n, _ := h.limits.total.Counts()
	return n
}
