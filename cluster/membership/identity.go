package membership

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"uuid"

	"github.com/cespare/xxhash/v2"

	"quinto/cluster/raftlog"
	"quinto/cluster/wire"
	"quinto/internal/disk"
)

// The stages of a node, as the identity file records them.
const (
	StageNew       = "new"       // knows no cluster
	StageBootstrap = "bootstrap" // has decided on the configuration in Bootstrap, which may not be in the log yet
	StageAdmitted  = "admitted"  // accepted by a cluster, but may not have received anything yet
	StageMember    = "member"    // has a Raft log, and must not start without it
)

const (
	// IdentityFile is the name of the file in the data directory.
	IdentityFile = "node"
	// identityFormat is the format of the whole data directory. Earlier ones were never released.
	identityFormat = 4
)

// InitialMember is one node of a bootstrap configuration.
type InitialMember struct {
	Name string `json:"name"`
	ID   string `json:"id"`
	Addr string `json:"addr"`
}

func (f *InitialMember) fields() wire.Fields { return wire.Fields{1: &f.Name, 2: &f.ID, 3: &f.Addr} }

// membersHash identifies a bootstrap configuration. The initial members must be sorted by name.
func membersHash(members []InitialMember) uint64 {
	if len(members) == 0 {
		return 0
	}
	return xxhash.Sum64(wire.Encode(&JoinAnswer{InitialMembers: members})) | 1 // never 0, which means "none"
}

// IdentityData is the content of the identity file.
type IdentityData struct {
	Format    int             `json:"format"`
	Name      string          `json:"name"`
	ID        string          `json:"id"` // of this data directory: created once, at random
	Cluster   string          `json:"cluster,omitempty"`
	Stage     string          `json:"stage"`
	Bootstrap []InitialMember `json:"bootstrap,omitempty"`
	Scrubbed  uint64          `json:"scrubbed,omitempty"` // see cluster.Node.ScrubLog
	// Recovering means that this node became the only voter, but that its former peers are not yet
	// recorded as removed.
	Recovering bool `json:"recovering,omitempty"`
	// Epoch is the revision at which this node's last recovery began a new epoch. 0: there was none.
	Epoch uint64 `json:"epoch,omitempty"`
	// Recovered is the time of the last recovery before this directory joined, or of its own last one,
	// in Unix ms. 0: there was none. Only empty directories join after a recovery, so all members agree.
	Recovered uint64 `json:"recovered,omitempty"`
	// Removed means that the cluster has removed this directory.
	Removed bool `json:"removed,omitempty"`
	// Damaged says what is wrong with the state. If it is set, the node does not start.
	Damaged string `json:"damaged,omitempty"`
	// Rebuilding means that the state and the log were dropped, and that the node has not caught up
	// since.
	Rebuilding bool `json:"rebuilding,omitempty"`
	// Members has the names of the members when the rebuild began, and of those that Voters have
	// confirmed since, for as long as it lasts.
	Members []string `json:"members,omitempty"`
	// Voters has those of Members, other than this node, that had a vote when the rebuild began.
	Voters []string `json:"voters,omitempty"`
	// NoVote is the term in which the node was admitted. The node does not vote in this term or an
	// earlier one, because another folder may have voted under its name.
	NoVote uint64 `json:"no_vote,omitempty"`
	// Admitted is an index at which the node's admission was committed. Earlier configurations that
	// have its name mean another folder. 0: it has started or recovered the cluster.
	Admitted uint64 `json:"admitted,omitempty"`
	// Origin is the cluster from which a restored state comes. It is cleared at the first start.
	Origin string `json:"origin,omitempty"`
	// InitialHash is the hash of the initial members of the cluster that the node has joined. One of
	// them that has never seen a leader knows no cluster id, and recognises its cluster by this.
	InitialHash uint64 `json:"initial_hash,omitempty"`
}

// initialHash returns the membersHash with which the node's cluster began, or 0 if it has none.
func (d IdentityData) initialHash() uint64 { return cmp.Or(d.InitialHash, membersHash(d.Bootstrap)) }

// Identity is the identity of this data directory. A change is written to the disk before it can be
// read. With the memory backend, the identity is in memory only.
type Identity struct {
	path string // empty with the memory backend

	mu   sync.Mutex
	data IdentityData
}

// OpenIdentity reads the identity of the data directory dir, or creates one. Without dir it is in
// memory. It returns ErrOtherNode when the directory belongs to a node with another name, and the
// errors of NameOf.
func OpenIdentity(dir, name string) (*Identity, error) {
	fresh := IdentityData{Format: identityFormat, Name: name, ID: uuid.NewV4().String(), Stage: StageNew}
	if dir == "" {
		return &Identity{data: fresh}, nil
	}
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, fmt.Errorf("cluster: data directory: %w", err)
	}
	id := &Identity{path: filepath.Join(dir, IdentityFile)}
	raw, err := os.ReadFile(id.path)
	if errors.Is(err, fs.ErrNotExist) {
		id.data = fresh
		return id, id.write(fresh)
	}
	if err != nil {
		return nil, fmt.Errorf("cluster: identity: %w", err)
	}
	if id.data, err = decodeIdentity(raw); err != nil {
		return nil, fmt.Errorf("cluster: %q: %w", id.path, err)
	}
	if id.data.Name != name {
		return nil, fmt.Errorf("cluster: %w: it is %q, started as %q", ErrOtherNode, id.data.Name, name)
	}
	return id, nil
}

// NameOf returns the name of the node that the data directory dir belongs to, or "" when it has no
// identity yet. It only reads. It returns ErrFormat when this program cannot use the directory,
// and raftlog.ErrDamaged when the identity cannot be decoded.
func NameOf(dir string) (string, error) {
	path := filepath.Join(dir, IdentityFile)
	raw, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return "", nil
	}
	if err != nil {
		return "", fmt.Errorf("cluster: identity: %w", err)
	}
	d, err := decodeIdentity(raw)
	if err != nil {
		return "", fmt.Errorf("cluster: %q: %w", path, err)
	}
	return d.Name, nil
}

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// encodeIdentity returns one line of JSON, and one with its CRC-32C in hexadecimal.
func encodeIdentity(d IdentityData) ([]byte, error) {
	line, err := json.Marshal(d)
	if err != nil {
		return nil, err
	}
	return fmt.Appendf(nil, "%s\n%08x\n", line, crc32.Checksum(line, castagnoli)), nil
}

func decodeIdentity(raw []byte) (IdentityData, error) {
	var d IdentityData
	line, sum, ok := strings.Cut(strings.TrimSuffix(string(raw), "\n"), "\n")
	want, err := strconv.ParseUint(sum, 16, 32)
	if !ok || err != nil || crc32.Checksum([]byte(line), castagnoli) != uint32(want) {
		return d, fmt.Errorf("%w: checksum of the node's identity", raftlog.ErrDamaged)
	}
	if err := json.Unmarshal([]byte(line), &d); err != nil {
		return d, fmt.Errorf("%w: identity: %w", raftlog.ErrDamaged, err)
	}
	switch {
	case d.Format < identityFormat:
		return d, fmt.Errorf("%w: it is from a version before the first release; move its data with export and import, as docs/reference/messages.md says", ErrFormat)
	case d.Format > identityFormat:
		return d, fmt.Errorf("%w: it is from a newer quinto; start that one", ErrFormat)
	case d.ID == "" || d.Name == "":
		return d, fmt.Errorf("%w: an identity without a name or an id", raftlog.ErrDamaged)
	}
	return d, nil
}

// Get returns the identity as it is on the disk.
func (id *Identity) Get() IdentityData {
	id.mu.Lock()
	defer id.mu.Unlock()
	return id.data
}

// Update changes the identity, first on the disk and then in memory.
func (id *Identity) Update(change func(*IdentityData)) error {
	id.mu.Lock()
	defer id.mu.Unlock()
	next := id.data
	change(&next)
	if err := id.write(next); err != nil {
		return fmt.Errorf("cluster: identity: %w", err)
	}
	id.data = next
	return nil
}

// write replaces the file by renaming a new one. The file and the directory are synced, because the
// node acts on what the file says (a bootstrap, an admission) right afterwards.
func (id *Identity) write(d IdentityData) error {
	if id.path == "" {
		return nil
	}
	raw, err := encodeIdentity(d)
	if err != nil {
		return err
	}
	tmp := id.path + ".tmp"
	f, err := os.OpenFile(tmp, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600)
	if err != nil {
		return err
	}
	if _, err = f.Write(raw); err == nil {
		err = f.Sync()
	}
	if err = errors.Join(err, f.Close()); err != nil {
		return err
	}
	if err := os.Rename(tmp, id.path); err != nil {
		return err
	}
	return disk.SyncDir(filepath.Dir(id.path))
}

// Names may not contain "@" or "/", because they are part of transport addresses and of setting
// names.
var nameFormat = regexp.MustCompile(`^[a-zA-Z0-9][a-zA-Z0-9._-]*$`)

// ValidName reports whether a node can have that name.
func ValidName(name string) bool {
	return nameFormat.MatchString(name) && len(name) <= wire.MaxNameBytes
}
