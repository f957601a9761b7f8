package node

import (
	"context"
	"encoding/json"
	"errors"
	"io"

	"quinto/api/auth/session"
	"quinto/fsm"
	"quinto/plugins"
)

// LockRequest names a user to lock out, or to let in again.
type LockRequest struct {
	User string `json:"user"` // with the prefix of the policy
}

// Ended is the answer of CallLockUser.
type Ended = session.Ended

// Lockout is one user in the answer of CallLockedUsers.
type Lockout = session.Lockout

func (n *Node) sessions() *session.Sessions {
	return session.New(n.plugins.Authenticators, n.config, n.cluster.Now)
}

var lockUserCall = callWith(CallLockUser, func(ctx context.Context, n *Node, q LockRequest, out io.Writer) error {
	if len(n.plugins.Authenticators) == 0 { // a node that the command has opened itself has none yet
		if err := n.addPolicies(ctx); err != nil {
			return err
		}
	}
	v, err := n.cluster.View(ctx, fsm.Freshness{Level: fsm.Linearizable})
	if err != nil {
		return err
	}
	ended, ops, err := n.sessions().Revoke(q.User, true, v)
	if v.Close(); err != nil {
		return inWords(err)
	}
	// A thief who keeps writing the account could make each attempt conflict. So the lock itself comes
	// first, in a transaction that depends on nothing.
	if _, err := n.Write(ctx, func(*fsm.View) ([]fsm.Op, error) { return ops[:1], nil }); err != nil {
		return err
	}
	_, err = n.Write(ctx, func(v *fsm.View) ([]fsm.Op, error) {
		_, ops, err := n.sessions().Revoke(q.User, true, v)
		return ops, err
	})
	if err != nil {
		return err
	}
	return json.NewEncoder(out).Encode(ended)
})

var unlockUserCall = callWith(CallUnlockUser, func(ctx context.Context, n *Node, q LockRequest, _ io.Writer) error {
	_, err := n.Write(ctx, func(v *fsm.View) ([]fsm.Op, error) { return n.sessions().Unlock(q.User, v) })
	return inWords(err)
})

var lockedUsersCall = adminCall{name: CallLockedUsers, run: func(ctx context.Context, n *Node, _ io.Reader, out io.Writer) error {
	v, err := n.cluster.View(ctx, fsm.Freshness{Level: fsm.Linearizable})
	if err != nil {
		return err
	}
	defer v.Close()
	all, err := session.Lockouts(v)
	if err != nil {
		return err
	}
	return json.NewEncoder(out).Encode(all)
}}

// inWords returns a refusal without its HTTP status.
func inWords(err error) error {
	if refused := new(plugins.Error); errors.As(err, &refused) {
		return errors.New(refused.Message)
	}
	return err
}
