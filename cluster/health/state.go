package health

import (
	"errors"
	"log/slog"
	"sync"
)

// State says whether this node is in service, and whether it accepts writes.
type State struct {
	log     *slog.Logger
	changed func()

	mu      sync.Mutex
	refusal error // why writes are refused
	stalled error // why the node has closed its connections, until it recovers
	fatal   error // why the node is out of service for good
	failed  chan struct{}
}

// NewState returns the State of a node that is in service. changed is called when the node may have
// become fit or unfit to lead. It must not block.
func NewState(log *slog.Logger, changed func()) *State {
	return &State{log: log, changed: changed, failed: make(chan struct{})}
}

// WriteError returns why writes are refused for now (fsm.ErrNoSpace), or nil.
func (h *State) WriteError() error {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.refusal
}

// Err returns why the node is out of service, or nil.
func (h *State) Err() error {
	h.mu.Lock()
	defer h.mu.Unlock()
	return errors.Join(h.fatal, h.stalled)
}

// Out reports whether the node is out of service.
func (h *State) Out() bool { return h.Err() != nil }

// IfOut calls f if the node is out of service. Until f returns, the node cannot recover.
func (h *State) IfOut(f func()) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.fatal != nil || h.stalled != nil {
		f()
	}
}

// Fail takes the node out of service for good. Only the first reason is kept, and for later ones it
// returns false.
func (h *State) Fail(err error) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.fatal != nil {
		return false
	}
	h.fatal = err
	close(h.failed)
	return true
}

// Set stores the findings of the Watchdog: why writes are refused, and what hangs.
func (h *State) Set(refusal, stalled error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.refusal, h.stalled = refusal, stalled
}

// Failed returns a channel that is closed when the node goes out of service for good.
func (h *State) Failed() <-chan struct{} { return h.failed }

// Halt is Fail, and also logs it and tells the node. A follower continues to store the log and to
// vote, because its peers need that and it decides nothing. A leader hands over.
func (h *State) Halt(err error) bool {
	if !h.Fail(err) {
		return false
	}
	h.log.Error("out of service", "error", err)
	h.changed()
	return true
}
