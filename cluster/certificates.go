package cluster

import "time"

// reviewInterval is the time between checks of the accepted connections.
const reviewInterval = 5 * time.Second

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

// followFiles applies new gossip keys. With TLS, it starts watchCertificates.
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
}
