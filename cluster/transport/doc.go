// Package transport is the cluster port: connections between nodes, their TLS or shared secret, and
// the calls and blocks of files on them. It knows nothing of members or leaders, and asks its Host
// whom to let in. Its API is not stable.
//
// One TCP port carries everything between nodes. A connection begins with a preamble that names the
// cluster, the node that connects, and the node that it wants to reach. A connection from another
// cluster or to the wrong node is closed before anything else is decoded.
package transport

import (
	"errors"
	"hash/crc32"
	"time"
)

// Limits of the port. Beyond one, the caller gets an error that names it.
const (
	MaxConns        = 512      // inbound connections on the cluster port
	MaxCallBytes    = 8 << 20  // one call or answer between nodes
	MaxCalls        = 4096     // calls served at the same time
	MaxCallsBytes   = 96 << 20 // of the requests that are served at the same time
	MaxPendingCalls = 8192     // calls of this node that wait for an answer from one peer
)

// Timeouts that are not settings.
const (
	preambleTimeout = 5 * time.Second        // for a new connection to say who it is
	frameTimeout    = 30 * time.Second       // from the first byte of a frame to the last
	dialTimeout     = 2 * time.Second        // TCP and preamble
	CallTimeout     = 5 * time.Second        // read index, join
	HashTimeout     = 5 * time.Minute        // for CallHash, which reads all data of a node
	acceptPause     = 150 * time.Millisecond // after the port could not accept a connection
)

// Errors of connections and calls.
var (
	// ErrForeignCluster means that the two sides belong to different clusters.
	ErrForeignCluster = errors.New("member of another cluster")
	// ErrRemoved means that this node was removed from its cluster. This is permanent: its folder
	// cannot be used again.
	ErrRemoved = errors.New("node was removed from its cluster")
	// ErrRefused means that a peer refused this node for another reason. The text is the peer's.
	ErrRefused = errors.New("refused by the cluster")
	// ErrUnsent means that a call was never sent, so nothing was done.
	ErrUnsent = errors.New("call not sent")
	// errBroken means that the connection broke after a call was sent.
	errBroken = errors.New("connection to the peer broke")
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)
