package cluster

import (
	"crypto/hmac"
	"crypto/sha256"
	"fmt"
	"net"
	"strconv"

	"quinto/cluster/gossip"
)

// listenForGossip opens the gossip port, if the node has one.
func (n *Node) listenForGossip() error {
	c := &n.cfg
	if c.GossipAddr == "" {
		return nil
	}
	host, portText, err := net.SplitHostPort(c.GossipAddr)
	if err != nil {
		return fmt.Errorf("%w: gossip address %q", ErrConfig, c.GossipAddr)
	}
	port, err := strconv.ParseUint(portText, 10, 16)
	if err != nil {
		return fmt.Errorf("%w: gossip port %q", ErrConfig, portText)
	}
	ip, err := net.ResolveIPAddr("ip", host)
	if err != nil {
		return fmt.Errorf("%w: gossip address %q: %w", ErrConfig, c.GossipAddr, err)
	}
	err = n.gossip.Listen(gossip.Config{IP: ip, Port: int(port), Label: c.GossipLabel, Keys: c.gossipKeys(), Transport: c.GossipTransport})
	if err != nil {
		return fmt.Errorf("cluster: gossip on %q: %w", c.GossipAddr, err)
	}
	return nil
}

// gossipKeys returns the keys at the start; nil: plaintext. Nodes that prove a secret make their key
// from it. Otherwise a stranger could announce his own address for a node, and relay the proofs.
func (c *Config) gossipKeys() [][]byte {
	switch {
	case c.GossipKeys != nil:
		return c.GossipKeys.Keys()
	case c.TLS != nil || c.Secret == nil:
		return nil
	}
	mac := hmac.New(sha256.New, c.Secret)
	mac.Write([]byte("gossip"))
	return [][]byte{mac.Sum(nil)}
}
