package cluster

import (
	"context"
	"fmt"
	"time"

	"quinto/cluster/wire"
	"quinto/fsm"
)

// hashTime limits the hashing of one node, which reads all of its data.
const hashTime = 5 * time.Minute

// Hash returns the hashes of all data of the member m, once m has applied revision. The error is
// the context's, ErrRefused if the member runs an older program, or says why the member does not
// answer.
func (n *Node) Hash(ctx context.Context, m *fsm.Member, revision fsm.Revision) (fsm.NodeHash, error) {
	ctx, cancel := context.WithTimeout(ctx, hashTime)
	defer cancel()
	if m.Name == n.cfg.Name {
		return n.hash(ctx, revision)
	}
	f, err := n.client.call(ctx, m.Name, m.Cluster, callHash, encodeNumber(uint64(revision)))
	switch {
	case err != nil:
		return fsm.NodeHash{}, err
	case f.status == statusUnknown:
		return fsm.NodeHash{}, fmt.Errorf("%w: %s runs an older version", ErrRefused, m.Name)
	case f.status != statusOK:
		return fsm.NodeHash{}, fmt.Errorf("cluster: hash of %q: %s", m.Name, f.payload)
	}
	var h hashAnswer
	err = wire.Decode(f.payload, &h)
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
func (n *Node) serveHash(ctx context.Context, payload []byte) (callStatusCode, []byte) {
	revision, err := decodeNumber(payload)
	if err != nil {
		return statusRefused, []byte(err.Error())
	}
	h, err := n.hash(ctx, fsm.Revision(revision))
	if err != nil {
		return statusFailed, []byte(err.Error())
	}
	return statusOK, wire.Encode((*hashAnswer)(&h))
}

type hashAnswer fsm.NodeHash

// Fields is part of wire.Message.
func (h *hashAnswer) Fields() wire.Fields {
	return wire.Fields{1: &h.Name, 2: &h.ClusterID, 3: (*uint64)(&h.Revision), 4: &h.Applied, 5: &h.State, 6: &h.Full}
}
