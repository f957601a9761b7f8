package live

import (
	"context"
	"errors"

	"quinto/api/live/watch"
	"quinto/api/protocol"
	"quinto/api/protocol/cors"
	"quinto/fsm"
	"quinto/plugins/kit/fairqueue"
)

// errEvicted ends the wait of a feed whose slot another client got.
var errEvicted = errors.New("live: the slot is needed for others")

// Await returns when there may be a change for w after a revision, or with the error of ctx. It can
// return too early. address is the address of the client. If too many feeds wait, the error is an
// *fsm.Overload.
func (h *Hub) Await(ctx context.Context, w *watch.Watch, address string, after fsm.Revision) error {
	st := &Stream{hub: h, watch: w, user: w.User(), who: fairqueue.By(address, w.User()), wake: make(chan struct{}, 1), opened: fairqueue.Nanos()}
	slot := h.feeds.Take(st.who, 1, st)
	if slot == nil {
		return &fsm.Overload{Limit: h.feeds.Limit()}
	}
	defer slot.Free()
	again, err := st.join(after)
	if err != nil || again {
		return err
	}
	defer func() {
		h.mu.Lock()
		defer h.mu.Unlock()
		st.unregister()
	}()
	select {
	case <-st.wake:
		if st.evicted.Load() {
			return errEvicted
		}
		return nil
	case <-ctx.Done():
		return ctx.Err()
	case <-h.base.Done():
		return fsm.ErrClosed
	}
}

// Watch is Service.Watch for a feed.
func (h *Hub) Watch(ctx context.Context, r *protocol.Request, since fsm.Revision) (*watch.Watch, *fsm.View, *protocol.Response) {
	return h.options.Service.Watch(ctx, r, "", since)
}

// View returns the node's own state. The caller closes it.
func (h *Hub) View() (*fsm.View, error) { return h.options.State.View() }

// Watches reports whether a path has streams.
func (h *Hub) Watches(path string) bool { return h.options.Service.Watches(path) }

// CORSHeader returns the CORS headers of a stream.
func (h *Hub) CORSHeader(r *protocol.Request) []protocol.HeaderField {
	return h.options.Service.CORSHeader(r, cors.Object)
}

// ClaimTicket uses up a ticket and returns its owner. If refusal is not nil, it is the answer.
func (h *Hub) ClaimTicket(ctx context.Context, r *protocol.Request, ticket string) (string, *protocol.Response) {
	return h.options.Service.ClaimTicket(ctx, r, ticket)
}

// Show returns what the client is told of an event in the log: a JSON object, or nil for nothing.
// If MustReset holds for the error, the client has to read everything again.
func (h *Hub) Show(ctx context.Context, w *watch.Watch, v *fsm.View, e *fsm.Event) ([]byte, error) {
	return show(ctx, w, h.options.Service.Change(v, e))
}

// MustReset reports whether an error of Show means that the client has to read everything again.
func MustReset(err error) bool {
	_, is := resetReason(err)
	return is
}
