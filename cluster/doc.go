// Package cluster turns the state machine into one node of a replicated cluster: it runs Raft,
// finds other nodes by gossip, forwards requests to the leader, and provides reads that are as
// fresh as the caller asks.
//
// Guarantees: when Propose returns without an error, the transaction is on the disks of a majority.
// An error says whether nothing was done or whether the outcome is unknown. A linearizable View
// contains every write that any node had acknowledged before the call.
//
// Gossip only finds nodes and gives hints. Who is a member and who leads is decided by Raft alone.
// Nodes are identified by name, so their addresses may change.
//
// A Node does the replication itself, and has these parts below it:
//
//	membership  who belongs to the cluster: bootstrap, joining, votes, removals
//	health      whether this node and the others can serve: disks, clocks, stuck followers
//	transport   the cluster port: connections, TLS, calls
//	gossip      finds other nodes
//	raftlog     the log, the term and the vote on the disk
//	wire        the encoding of messages
//
// The API of this package is not stable.
package cluster
