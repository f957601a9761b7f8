// Package membership decides who belongs to a cluster. An Identity says which node a data directory
// belongs to. A Cluster is what a node knows of the members. A Manager founds or joins a cluster,
// and changes its members. Raft's configuration is the truth, and gossip only finds nodes. Its API
// is not stable.
package membership

import "errors"

// Errors of starting, joining and changing members.
var (
	// ErrFormat means that the data directory is whole, but that another version of quinto wrote it.
	ErrFormat = errors.New("this quinto cannot read the format of the data folder")
	// ErrOtherNode means that the data directory belongs to a node with another name.
	ErrOtherNode = errors.New("data directory belongs to another node")
	// ErrNameTaken means that the cluster knows this name with another data directory. A node that
	// lost its disk has forgotten its votes, so it must come back under a new name.
	ErrNameTaken = errors.New("node name is taken by another data directory")
	// ErrOriginAlive means that the cluster from which this one was restored is still running, and
	// that both have the same settings.
	ErrOriginAlive = errors.New("the cluster that this one was restored from is alive")
	// ErrQuorum means that the change would leave the cluster without a majority of running nodes.
	ErrQuorum = errors.New("no living majority would be left")
	// ErrNoMember means that the cluster has no member with that name.
	ErrNoMember = errors.New("no such member")
)
