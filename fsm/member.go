package fsm

import "encoding/hex"

// Member is one node of the cluster as `quinto cluster status` shows it.
type Member struct {
	Name     string   `json:"name"`     // stable, unique
	Role     string   `json:"role"`     // "leader" or "follower"
	Suffrage string   `json:"suffrage"` // "voter" or "nonvoter"
	HTTP     string   `json:"http"`     // host:port of the public API
	Cluster  string   `json:"cluster"`  // host:port of the cluster port
	Revision Revision `json:"revision"` // applied there; 0 if the node did not answer
	Lag      uint64   `json:"lag"`      // revisions behind the leader
	Ready    bool     `json:"ready"`    // serves linearizable reads now
	// ID is that of the node's data folder, as the cluster has recorded it. Empty: not yet.
	ID string `json:"id,omitempty"`
	// Replica says that the node has no vote, and is not going to get one.
	Replica bool   `json:"replica,omitempty"`
	Zone    string `json:"zone,omitempty"`
	// Staleness is how old the node's data can be, in ms. 0: that is not known.
	Staleness uint64 `json:"staleness_ms,omitempty"`
	// SnapshotBytes is the size of a snapshot that the node is getting. SnapshotReceived have come.
	SnapshotBytes    uint64 `json:"snapshot_bytes,omitempty"`
	SnapshotReceived uint64 `json:"snapshot_received_bytes,omitempty"`
	// FeatureLevel is the highest level that the node supports; 0 if it did not answer.
	FeatureLevel uint32 `json:"feature_level,omitempty"`
	Version      string `json:"version,omitempty"` // of the program
	Gossip       string `json:"gossip,omitempty"`  // host:port at which new nodes can join
	// Started is when the node's process started, in ms by its own clock.
	Started Timestamp `json:"started,omitempty"`
	// FreeBytes and DiskBytes are the free space and the size of the disk with the node's data.
	// DataBytes is the size of its database and its log.
	FreeBytes uint64 `json:"free_bytes,omitempty"`
	DiskBytes uint64 `json:"disk_bytes,omitempty"`
	DataBytes uint64 `json:"data_bytes,omitempty"`
	// CertificateEnds is when the first of the node's certificates ends, in ms. 0: it has none.
	CertificateEnds Timestamp `json:"certificate_ends,omitempty"`
	// LeaderSince is when the node began to lead, in ms by its own clock. 0: it does not lead.
	LeaderSince Timestamp `json:"leader_since,omitempty"`
	// Alarms say in words what is wrong, according to the node itself or to its leader.
	Alarms []string `json:"alarms,omitempty"`
}

// NodeHash is the content of one node as two digests. Two nodes that have applied the same
// entry have the same digests, or one of them is wrong. Equal revisions are not enough, because
// cursors and settings change the state without a new revision.
type NodeHash struct {
	Name      string   `json:"name"`
	ClusterID string   `json:"cluster_id"`
	Revision  Revision `json:"revision"`
	Applied   uint64   `json:"applied"` // index of the last log entry that was applied
	// State is the rolling hash of everything that was applied, in hexadecimal.
	State string `json:"state"`
	// Full is the hash of all replicated keys, in hexadecimal. Computing it reads all data.
	Full string `json:"full"`
}

// NodeHash returns the digests of the view, with name as the name of the node. Errors are those
// of Hash.
func (v *View) NodeHash(name string) (NodeHash, error) {
	full, err := v.Hash()
	state := v.StateHash()
	return NodeHash{Name: name, ClusterID: v.ClusterID(), Revision: v.Revision(), Applied: v.Applied(),
		State: hex.EncodeToString(state[:]), Full: hex.EncodeToString(full[:])}, err
}

// Level is how fresh a read must be.
type Level uint8

// The levels of the Quinto-Consistency header.
const (
	Linearizable Level = iota // sees every write acknowledged before it began (default)
	Session                   // sees at least the revision that the client shows
	Stale                     // answers at once from what the node has
)

// Freshness says how fresh a View must be.
type Freshness struct {
	Level    Level
	Revision Revision // Session: wait until the node has applied it
}
