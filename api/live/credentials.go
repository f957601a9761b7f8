package live

import (
	"strings"
	"time"

	"quinto/plugins/kit/fairqueue"
)

// A check of credentials reads several rows. So with many streams, those that have only expired are
// noticed later than after ReauthenticateEvery.
const (
	checksPerRound = 1000
	maxCheckDelay  = time.Minute
)

// reauthenticate ends the streams whose credentials are no longer valid.
func (h *Hub) reauthenticate() {
	for _, st := range h.dueStreams() {
		v, err := h.options.State.View()
		if err != nil {
			return
		}
		same, err := st.watch.Reauthenticate(h.base, v, st.user)
		if err == nil && same {
			st.proven, st.provenAt = v.Revision(), fairqueue.Nanos()
		}
		v.Close()
		if err == nil && !same {
			h.mu.Lock()
			st.end(revoked)
			h.mu.Unlock()
		}
	}
}

// dueStreams returns the streams whose turn it is, and those whose session may have been ended.
// Credentials of the policy basicauth are always valid.
func (h *Hub) dueStreams() (due []*Stream) {
	v, err := h.options.State.View()
	if err != nil {
		return nil
	}
	defer v.Close()
	h.mu.Lock()
	defer h.mu.Unlock()
	pause := min(time.Duration(h.count/checksPerRound)*ReauthenticateEvery, maxCheckDelay-ReauthenticateEvery)
	before := fairqueue.Nanos() - int64(pause)
	for user, set := range h.byUser {
		lasting := strings.HasPrefix(user, "basicauth:")
		for st := range set {
			if (!lasting || st.watch.HasSession()) && (max(st.opened, st.provenAt) <= before || st.watch.MayHaveSignedOut(v, st.proven)) {
				due = append(due, st)
			}
		}
	}
	return due
}
