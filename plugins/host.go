package plugins

import (
	"context"

	"quinto/fsm"
	"quinto/internal/openfiles"
)

// OutboundConnections returns how many connections all plugins of the process may have to addresses
// that users have chosen. It follows from the limit on open files. outbound.For keeps to it.
func OutboundConnections() int { return openfiles.Process().Outbound() }

// LeaderTask is a plugin with rows of its own in the state, on which it works in the background.
type LeaderTask interface {
	// Attach is called once, before the first request and the first delivery.
	Attach(h Host)
	// Lead is called each time this node becomes the leader. It must return soon after ctx ends,
	// which is when the node no longer leads, or stops. The next leader may have begun by then.
	// After a panic it is called again, a little later.
	Lead(ctx context.Context)
}

// Host is the node of a LeaderTask. Several goroutines may use it at once.
type Host interface {
	// Now returns the leader's clock, in ms.
	Now() fsm.Timestamp
	// Meter takes the task's measurements. Its methods also work if it is nil.
	Meter() *Meter
	// Read calls f with the current state, which f must not keep. On other nodes than the leader it
	// returns fsm.ErrNotLeader.
	Read(f func(v *fsm.View) error) error
	// Write logs the operations that f returns for the current state. No hook is asked about them.
	// If an object that f has got changes first, f is called again.
	Write(ctx context.Context, f func(v *fsm.View) ([]fsm.Op, error)) error
	// Transact is Write for changes of records, of which hooks are told. Quotas do not refuse them. If f
	// keeps losing to other writes, its last call is made while they wait, so it must be quick by then.
	// It has a second, and then 50 ms, before reads fail with fsm.ErrTimeOver.
	Transact(ctx context.Context, f func(tx Tx) error) error
	// Session returns a name for the session whose token is in an Authorization header; "": the
	// header has other credentials.
	Session(authorization string, r fsm.Reader) (string, error)
	// SessionLasts reports whether the session with this name has not ended.
	SessionLasts(name string, r fsm.Reader) (bool, error)
	// CouldRead reports whether a user was allowed to read the object at a path at a revision, or
	// at the oldest one that is known. The object need not exist.
	CouldRead(ctx context.Context, v *fsm.View, user string, at fsm.Path, r fsm.Revision) (bool, error)
}
