package live

import (
	"sync"

	"quinto/plugins/kit/fairqueue"
)

// The names of the limits on streams.
const (
	streamsLimit     = "quinto.limit_streams"
	userStreamsLimit = "quinto.limit_user_streams"
)

// streamLimits limits the streams of the node and of each user.
type streamLimits struct {
	total   *fairqueue.Limiter
	perUser int

	mu    sync.Mutex
	users map[string]int // number of streams by user
}

func newStreamLimits(most, perUser int) *streamLimits {
	return &streamLimits{total: fairqueue.NewLimiter(streamsLimit, most, 0), perUser: perUser, users: map[string]int{}}
}

// take reserves a slot for a stream and returns a function that frees it. If there is no slot, it
// returns the name of the limit. user is "" for clients without credentials.
func (p *streamLimits) take(user string, who fairqueue.Client, use fairqueue.Use) (free func(), limit string) {
	if !p.addStream(user) {
		return nil, userStreamsLimit
	}
	slot := p.total.Take(who, 1, use)
	if slot == nil {
		p.removeStream(user)
		return nil, streamsLimit
	}
	return sync.OnceFunc(func() {
		slot.Free()
		p.removeStream(user)
	}), ""
}

func (p *streamLimits) addStream(user string) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if user != "" && p.users[user] >= p.perUser {
		return false
	}
	p.users[user]++
	return true
}

func (p *streamLimits) removeStream(user string) {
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
	h.limits.mu.Lock()
	defer h.limits.mu.Unlock()
	h.limits.perUser = perUser
}
