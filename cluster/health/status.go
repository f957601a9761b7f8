package health

import (
	"context"
	"errors"
	"fmt"
	"time"

	"quinto/cluster/transport"
	"quinto/cluster/wire"
	"quinto/fsm"
)

// StatusTimeout is how long a member can take to answer a call for its status.
const StatusTimeout = time.Second

// Status is a node's answer to a status call.
type Status struct {
	Name, ID, HTTP, Addr string
	Term                 uint64
	Revision             fsm.Revision
	Applied              uint64 // index of the last entry that was applied
	Ready                bool

	Clock     uint64 // ms since 1970
	LastIndex uint64 // of the node's log
	Received  uint64 // bytes of snapshots
	Unpacking bool   // the node is unpacking a snapshot
	Writable  bool
	Gossip    string // its gossip address
	Alarms    []Alarm
	Archived  uint64 // index up to which the log is archived; 0: unknown
	Archives  bool   // whether the node itself archives the log
	Level     uint32 // highest feature level that the node supports

	Program string // version of the program
	Disk    Disk
	Expires uint64 // when the node's first certificate ends, in ms since 1970; 0: it has none
	Elected uint64 // when this node began to lead, in ms since 1970; 0: it does not
	Started uint64 // when the process started, in ms since 1970
	URL     string // for clients

	FileReserve uint64 // free bytes below which it refuses files

	Arriving  uint64 // bytes that have come of Raft messages which are not answered yet
	Zone      string
	Priority  uint64 // of its zone for leading, by its own settings; 0: none
	Staleness uint64 // ms, rounded up; 0: unknown
	// Snapshot is the size of the snapshot that it is getting, in bytes; 0: none. SnapshotRead have come.
	Snapshot, SnapshotRead uint64
	// Abstains says that it began with an empty log, and takes no part in elections until that has caught up.
	Abstains bool
	// Voters has the names of the voters in its newest configuration.
	Voters []string
	// RemovalsKept is an index up to which no crash makes it forget a removal, or that a name was freed.
	RemovalsKept uint64
}

// Alarm says what is wrong with a node. It comes from that node or from the leader.
type Alarm struct{ Node, Text string }

// MaxAlarms limits the alarms that one node sends.
const MaxAlarms = 4 * wire.MaxMembers

// Fields is part of wire.Message.
func (s *Status) Fields() wire.Fields {
	return wire.Fields{
		1: &s.Name, 2: &s.ID, 3: &s.HTTP, 4: &s.Addr, 5: &s.Term, 6: (*uint64)(&s.Revision), 7: &s.Applied, 8: &s.Ready,
		9: &s.Clock, 10: &s.LastIndex, 11: &s.Received, 12: &s.Unpacking, 13: &s.Writable, 14: &s.Gossip,
		15: wire.List(&s.Alarms, MaxAlarms, func(a *Alarm) wire.Fields { return wire.Fields{1: &a.Node, 2: &a.Text} }),
		16: &s.Archived, 17: &s.Archives, 18: &s.Level, 19: &s.Program,
		20: wire.Fields{1: &s.Disk.Free, 2: &s.Disk.Size, 3: &s.Disk.Data},
		21: &s.Expires, 22: &s.Elected, 23: &s.Started, 24: &s.URL, 25: &s.FileReserve,
		26: &s.Arriving, 27: &s.Zone, 28: &s.Priority, 29: &s.Staleness, 30: &s.Snapshot, 31: &s.SnapshotRead,
		32: &s.Abstains, 33: wire.List(&s.Voters, wire.MaxMembers, func(name *string) wire.Fields { return wire.Fields{1: name} }),
		34: &s.RemovalsKept,
	}
}

// AskMember is Ask for the folder that the cluster knows under that name. An empty one that waits to
// replace it does not speak for it. In a new cluster the id may not be recorded yet; then any counts.
func (m *Monitor) AskMember(ctx context.Context, name, addr string) (*Status, error) {
	st, err := m.Ask(ctx, name, addr)
	if id, _ := m.members.KnownID(name); err == nil && id != "" && st.ID != id {
		return nil, errors.New("another folder has its name")
	}
	return st, err
}

// Ask returns the status of the node called name, which can be this one. It waits for up to
// StatusTimeout. Errors are those of the call, or say that the node refused it.
func (m *Monitor) Ask(ctx context.Context, name, addr string) (*Status, error) {
	if name == m.cfg.Name {
		return m.node.Status(), nil
	}
	ctx, cancel := context.WithTimeout(ctx, StatusTimeout)
	defer cancel()
	f, err := m.client.Call(ctx, name, addr, transport.CallStatus, nil)
	if err != nil {
		return nil, err
	}
	if f.Status != transport.StatusOK {
		return nil, fmt.Errorf("cluster: status of %q: answer %d", name, f.Status)
	}
	s := new(Status)
	if err := wire.Decode(f.Payload, s); err != nil {
		return nil, err
	}
	return s, nil
}
