//go:build !linux

package testcluster

// Network exists on Linux only.
type Network struct{ MTU int }

// NewNetwork returns ErrNoNetwork.
func NewNetwork(uint64) (*Network, error) { return nil, ErrNoNetwork }

func (*Network) add() (host, error) { return nil, ErrNoNetwork }

// Set does nothing here.
func (*Network) Set(Plane, *Node, *Node, Link) {}

// Unplug does nothing here.
func (*Network) Unplug(*Node) {}

// Heal does nothing here.
func (*Network) Heal() {}

// Close does nothing here.
func (*Network) Close() error { return nil }

// Connect does nothing.
func (*Network) Connect(_, _ *Node, _ Link) {}

// Sent returns 0.
func (*Network) Sent(_, _ *Node) int64 { return 0 }
