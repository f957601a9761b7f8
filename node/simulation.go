package node

import (
	"net"

	"quinto/cluster"
	"quinto/fsm/store"
	"quinto/plugins/dispatch"
)

// Simulation replaces a node's network, disk and clock. Only scripts/sim uses it, to run whole
// clusters in one process. Everything else about a node comes from its settings. All fields are
// required.
type Simulation struct {
	// Listen opens the HTTP port.
	Listen func(address string) (net.Listener, error)
	// Store, Cluster and Dispatch change the options that Open has derived from the settings for
	// these parts.
	Store    func(*store.Options)
	Cluster  func(*cluster.Config)
	Dispatch func(*dispatch.Options)
}

// noSimulation uses the machine itself.
var noSimulation = Simulation{
	Listen:   func(address string) (net.Listener, error) { return net.Listen("tcp", address) },
	Store:    func(*store.Options) {},
	Cluster:  func(*cluster.Config) {},
	Dispatch: func(*dispatch.Options) {},
}

// Cluster returns the node's part in its cluster. Like Simulation, it is for scripts/sim.
func (n *Node) Cluster() *cluster.Node { return n.cluster }
