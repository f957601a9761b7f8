package cluster

import (
	"context"
	"errors"
	"fmt"

	"github.com/hashicorp/raft"

	"quinto/cluster/membership"
	"quinto/cluster/transport"
	"quinto/cluster/wire"
	"quinto/fsm"
)

// Outcome is the result of a transaction that was proposed on any node.
type Outcome struct {
	// Revision is the revision of the state after the transaction.
	Revision fsm.Revision
	// Conflict means that a compare no longer held, and that nothing was done.
	Conflict bool
}

// ProposeAnywhere replicates t through the leader, whichever node that is, with the leader's clock.
// It is for the administrator's own writes and checks no permissions. It waits up to 2 s for a
// leader. On success, the state of this node has reached at least the returned revision.
//
// After fsm.ErrNoLeader, ErrOverloaded, ErrTooLarge, ErrNoSpace and transport.ErrRefused nothing
// was done. After fsm.ErrUnknownOutcome something may have been done.
func (n *Node) ProposeAnywhere(ctx context.Context, t fsm.Txn) (Outcome, error) {
	payload, err := encodeTxn(&t, fsm.FeatureCurrent) // the leader knows the level
	if err != nil {
		return Outcome{}, err
	}
	ctx, cancel := context.WithTimeout(ctx, n.cfg.ForwardTimeout)
	defer cancel()
	var out Outcome
	err = n.askLeader(ctx, func(ctx context.Context, l membership.Leader) error {
		if l.Self {
			r, err := n.proposeGuarded(ctx, t)
			out = Outcome{Revision: r.Revision, Conflict: r.Conflict != nil}
			return err
		}
		f, err := n.client.Call(ctx, l.Name, l.Addr, transport.CallPropose, payload)
		switch {
		case errors.Is(err, fsm.ErrOverloaded): // a limit of this node
			return err
		case errors.Is(err, transport.ErrUnsent):
			return fmt.Errorf("%w: %w", fsm.ErrNotLeader, err)
		case err != nil:
			return fmt.Errorf("%w: %w", fsm.ErrUnknownOutcome, err)
		case f.Status == transport.StatusRefused:
			return fmt.Errorf("%w: the leader: %s", transport.ErrRefused, f.Payload)
		}
		if err := forwardStatus(f); err != nil {
			return err
		}
		out = Outcome{}
		return wire.Decode(f.Payload, &out)
	})
	if err == nil {
		err = n.fsm.Wait(ctx, out.Revision)
	}
	return out, err
}

// Guard is called on the leader before it proposes a transaction of ProposeAnywhere. An error
// refuses the transaction. Otherwise release is called when the proposal has returned.
type Guard func(ctx context.Context, t *fsm.Txn) (release func(), err error)

// GuardProposals sets the Guard of this node. Call it before Start.
func (n *Node) GuardProposals(g Guard) { n.guard = g }

func (n *Node) proposeGuarded(ctx context.Context, t fsm.Txn) (fsm.Result, error) {
	if n.guard != nil {
		release, err := n.guard(ctx, &t)
		if err != nil {
			return fsm.Result{}, err
		}
		defer release()
	}
	t.Now = n.Now()
	return n.Propose(ctx, t)
}

// servePropose answers ProposeAnywhere.
func (n *Node) servePropose(ctx context.Context, payload []byte) (transport.Status, []byte) {
	t, err := fsm.DecodeTxn(payload)
	if err != nil {
		return transport.StatusRefused, []byte(err.Error())
	}
	r, err := n.proposeGuarded(ctx, t)
	var full *fsm.Overload
	switch {
	case err == nil:
		return transport.StatusOK, wire.Encode(&Outcome{Revision: r.Revision, Conflict: r.Conflict != nil})
	case errors.Is(err, fsm.ErrNotLeader):
		return transport.StatusNotLeader, nil
	case errors.As(err, &full):
		return transport.StatusOverloaded, []byte(full.Limit)
	case errors.Is(err, fsm.ErrOverloaded):
		return transport.StatusOverloaded, nil
	case errors.Is(err, fsm.ErrUnknownOutcome):
		return transport.StatusFailed, []byte(err.Error())
	default:
		return transport.StatusRefused, []byte(err.Error())
	}
}

// Fields is part of wire.Message.
func (o *Outcome) Fields() wire.Fields {
	return wire.Fields{1: (*uint64)(&o.Revision), 2: &o.Conflict}
}

// StoredMembers returns the names of the members from this node's own log and snapshot, or nil when
// the directory has never belonged to a cluster. Call it between Open and Start. It shows whether a
// stopped node can be started alone.
func (n *Node) StoredMembers() ([]string, error) {
	var c raft.Configuration
	if meta, ok := n.store.SnapshotMeta(); ok {
		c = meta.Configuration
	}
	l, err := n.newestEntry(raft.LogConfiguration)
	if err != nil {
		return nil, err
	}
	if l != nil {
		c = raft.DecodeConfiguration(l.Data)
	}
	var names []string
	for _, s := range c.Servers {
		names = append(names, string(s.ID))
	}
	if names == nil {
		for _, f := range n.ident.Get().Bootstrap {
			names = append(names, f.Name)
		}
	}
	return names, nil
}
