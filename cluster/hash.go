package cluster

import (
	"context"
	"fmt"

	"quinto/cluster/transport"
	"quinto/cluster/wire"
	"quinto/fsm"
)

// Hash returns the hashes of all data of the member m, once m has applied revision. The error is
// the context's, transport.ErrRefused if the member does not take the call, or says why the member
// does not answer.
func (n *Node) Hash(ctx context.Context, m *fsm.Member, revision fsm.Revision) (fsm.NodeHash, error) {
	ctx, cancel := context.WithTimeout(ctx, transport.HashTimeout)
	defer cancel()
	if m.Name == n.cfg.Name {
		return n.hash(ctx, revision)
	}
	f, err := n.client.Call(ctx, m.Name, m.Cluster, transport.CallHash, encodeNumber(uint64(revision)))
	switch {
	case err != nil:
		return fsm.NodeHash{}, err
	case f.Status == transport.StatusUnknown:
		return fsm.NodeHash{}, refusedBy(m.Name)
	case f.Status != transport.StatusOK:
		return fsm.NodeHash{}, fmt.Errorf("cluster: hash of %q: %s", m.Name, f.Payload)
	}
	var h hashAnswer
	err = wire.Decode(f.Payload, &h)
	return fsm.NodeHash(h), err
}

func (n *Node) hash(ctx context.Context, revision fsm.Revision) (fsm.NodeHash, error) {
	v, err := n.View(ctx, fsm.Freshness{Level: fsm.Session, Revision: revision})
	if err != nil {
		return fsm.NodeHash{}, err
	}
	defer v.Close()
	return v.NodeHash(n.cfg.Name)
}

// serveHash answers Hash.
func (n *Node) serveHash(ctx context.Context, payload []byte) (transport.Status, []byte) {
	revision, err := decodeNumber(payload)
	if err != nil {
		return transport.StatusRefused, []byte(err.Error())
	}
	h, err := n.hash(ctx, fsm.Revision(revision))
	if err != nil {
		return transport.StatusFailed, []byte(err.Error())
	}
	return transport.StatusOK, wire.Encode((*hashAnswer)(&h))
}

type hashAnswer fsm.NodeHash

// Fields is part of wire.Message.
func (h *hashAnswer) Fields() wire.Fields {
	return wire.Fields{1: &h.Name, 2: &h.ClusterID, 3: (*uint64)(&h.Revision), 4: &h.Applied, 5: &h.State, 6: &h.Full}
}
