package cluster

import (
	"errors"

	"quinto/cluster/raftlog"
)

// Errors of starting and joining. The errors of reading and writing are in package fsm.
var (
	// ErrConfig means that a setting cannot work. The text says which one.
	ErrConfig = errors.New("bad cluster configuration")
	// ErrPlaintext means that an address outside loopback was given without mutual TLS and gossip
	// keys.
	ErrPlaintext = errors.New("cluster and gossip addresses must be loopback addresses unless there are certificates and gossip keys")
	// ErrDamaged means that the node's own files fail their checksums, or that some are missing
	// although others prove that they existed. The node must not start, because it may have
	// forgotten a vote or an acknowledged entry.
	ErrDamaged = raftlog.ErrDamaged
	// ErrFormat means that the data directory is whole, but that another version of quinto wrote it.
	ErrFormat = errors.New("this quinto cannot read the format of the data folder")
	// ErrOtherNode means that the data directory belongs to a node with another name.
	ErrOtherNode = errors.New("data directory belongs to another node")
	// ErrForeignCluster means that the two sides belong to different clusters.
	ErrForeignCluster = errors.New("member of another cluster")
	// ErrNameTaken means that the cluster knows this name with another data directory. A node that
	// lost its disk has forgotten its votes, so it must come back under a new name.
	ErrNameTaken = errors.New("node name is taken by another data directory")
	// ErrRemoved means that this node was removed from its cluster. This is permanent: its folder
	// cannot be used again.
	ErrRemoved = errors.New("node was removed from its cluster")
	// ErrRecovering means that a recovery of this data directory was started but not finished.
	ErrRecovering = errors.New("recovery was interrupted")
	// ErrOriginLives means that the cluster from which this one was restored is still running, and
	// that both have the same settings.
	ErrOriginLives = errors.New("the cluster that this one was restored from is alive")
	// ErrQuorum means that the change would leave the cluster without a majority of running nodes.
	ErrQuorum = errors.New("no living majority would be left")
	// ErrNoMember means that the cluster has no member with that name.
	ErrNoMember = errors.New("no such member")
	// ErrRefused means that a peer refused this node for another reason. The text is the peer's.
	ErrRefused = errors.New("refused by the cluster")

	// errUnsent means that a call was never sent, so nothing was done.
	errUnsent = errors.New("call not sent")
	// errBroken means that the connection broke after a call was sent.
	errBroken = errors.New("connection to the peer broke")
)
