package cluster

import (
	"errors"
	"testing"

	"quinto/cluster/membership"
)

// A restored copy does not start if it finds the cluster that it was copied from. Without that
// cluster it starts, and it keeps running when the old cluster comes back.
func TestCopyDoesNotStartBesideItsOrigin(t *testing.T) {
	t.Parallel()
	c := testConfig(t, "n1")
	c.GossipAddr = freeAddr(t)
	living := startNode(t, c)
	ready(t, living)
	restored := func(join ...string) (*testNode, error) {
		c := testConfig(t, "copy")
		c.GossipAddr, c.Join = freeAddr(t), join
		n, err := openNode(&c)
		if err != nil {
			t.Fatal(err)
		}
		if err := n.ident.Update(func(d *membership.IdentityData) { d.Origin = living.members.ClusterID() }); err != nil {
			t.Fatal(err)
		}
		return n, n.Start()
	}
	n, err := restored(c.GossipAddr)
	if !errors.Is(err, membership.ErrOriginAlive) {
		t.Errorf("started beside its origin: %v", err)
	}
	if err := n.store.Close(); err != nil {
		t.Error(err)
	}
	if n, err = restored(); err != nil {
		t.Fatal(err)
	}
	ready(t, n)
	if n.ident.Get().Origin != "" {
		t.Error("the next start would look for the origin again")
	}
	n.stop(t)
}
