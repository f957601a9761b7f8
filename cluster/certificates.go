package cluster

import (
	"slices"
	"time"

	"quinto/internal/wait"
)

const (
	reviewInterval  = 5 * time.Second        // between checks of the accepted connections
	removalInterval = 200 * time.Millisecond // between checks whether other names are barred
)

// keepRemovals puts the state on the disk whenever other names are barred. After a crash only a leader
// says how much of the log to apply again, and the state decides whose certificate may be that leader's.
// kept are the names that the disk has.
func (n *Node) keepRemovals(kept []string) {
	for range wait.Ticks(n.ctx, removalInterval) {
		if names, err := n.members.Barred(); err == nil && !slices.Equal(names, kept) && n.store.Flush() == nil {
			kept = names
		}
	}
}

// watchCertificates reacts to new certificates and keys. It also checks the open connections again
// and again, because their certificate may expire, or their node may be removed.
func (n *Node) watchCertificates() {
	tick := time.NewTicker(reviewInterval)
	defer tick.Stop()
	for {
		select {
		case <-tick.C:
			n.mux.Review(n.members.MayLead)
		case <-n.renewed:
			n.log.Info("new certificates: making new connections")
			n.trans.CloseStreams() // those in use are closed after their current message
			n.client.Retire()
			tick.Reset(reviewInterval) // this gives the others time to retire their connections too
		case <-n.ctx.Done():
			return
		}
	}
}

// followFiles applies new gossip keys. With TLS, it starts the loops above. Call it before the port
// opens, while the state is still that of the disk.
func (n *Node) followFiles() {
	if n.cfg.GossipKeys != nil {
		n.cfg.GossipKeys.Follow(n.gossip.SetKeys)
	}
	if n.cfg.TLS == nil {
		return
	}
	n.cfg.TLS.OnChange(func() {
		select {
		case n.renewed <- struct{}{}:
		default: // watchCertificates has not read the last signal yet
		}
	})
	n.goRun(n.watchCertificates)
	kept, _ := n.members.Barred() // if the state cannot be read, a leader has to send another
	n.goRun(func() { n.keepRemovals(kept) })
}
