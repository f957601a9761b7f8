package cluster

import (
	"errors"

	"quinto/cluster/raftlog"
)

// Errors of starting. Those of joining are in the packages membership and transport, and those of
// reading and writing in fsm.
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
	// ErrRecovering means that a recovery of this data directory was started but not finished.
	ErrRecovering = errors.New("recovery was interrupted")
)
