package cluster

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/hashicorp/raft"

	"quinto/cluster/health"
	"quinto/cluster/raftlog"
	"quinto/cluster/transport"
	"quinto/cluster/wire"
	"quinto/fsm"
)

// ErrCompacted means that no log that this node can read still has the requested entries.
var ErrCompacted = errors.New("cluster: the log begins later")

// ErrNotAsked is joined to ErrCompacted when a member that may have the entries did not answer.
var ErrNotAsked = errors.New("cluster: not every member answers")

// maxEntriesBytes limits an answer with entries, unless a single entry is larger. Both fit into
// transport.MaxCallBytes.
const maxEntriesBytes = 1 << 20

// Entries calls f for each log entry between two indexes (inclusive), in order, until f returns
// false. The caller must make sure that the state has already applied the last one. They are then
// committed, and the same on every node, so entries that this node lacks because it installed a
// snapshot are fetched from other members. Entries are shared: f must not change them. Raft does
// not wait for this.
//
// Errors: ErrCompacted, together with ErrNotAsked if a member that did not answer may have the
// entries; fsm.ErrCorrupt; the context's error; or an error of the disk.
func (n *Node) Entries(ctx context.Context, from, to uint64, f func(*raft.Log) bool) error {
	for i := from; i <= to; {
		logs, err := n.ownEntries(i, to)
		if errors.Is(err, ErrCompacted) {
			logs, err = n.peerEntries(ctx, i, to, err)
		}
		if err != nil {
			return err
		}
		for _, l := range logs {
			if !f(l) {
				return nil
			}
		}
		i += uint64(len(logs))
	}
	return nil
}

// ownEntries returns entries from this node's own log: at least one, and as many as fit into an
// answer. Up to the index at which the state was received from another node, the own log proves
// nothing.
func (n *Node) ownEntries(from, to uint64) (logs []*raft.Log, err error) {
	first, err := n.logs.FirstIndex()
	if err != nil {
		return nil, err
	}
	received, err := n.store.ReceivedUpTo()
	if err != nil {
		return nil, err
	}
	if first = max(first, received+1); from < first {
		return nil, fmt.Errorf("%w: at %d, not at %d", ErrCompacted, first, from)
	}
	for i, size := from, 0; i <= to; i++ {
		l := new(raft.Log)
		err := n.logs.GetLog(i, l)
		if errors.Is(err, raft.ErrLogNotFound) { // truncated in the meantime
			err = fmt.Errorf("%w: it has no entry %d", ErrCompacted, i)
		}
		if size += len(l.Data); err != nil || size > maxEntriesBytes {
			if i > from {
				err = nil // return what there is
			}
			if i > from || err != nil {
				return logs, err
			}
		}
		logs = append(logs, l)
	}
	return logs, nil
}

// peerEntries asks the other members, one after another, for entries that this node lacks. It
// starts with the member that helped last. missing is the error that says why this node lacks them.
func (n *Node) peerEntries(ctx context.Context, from, to uint64, missing error) ([]*raft.Log, error) {
	servers := slices.Clone(n.members.Servers())
	if last := n.lastSource.Load(); last != nil {
		if i := slices.IndexFunc(servers, func(s raft.Server) bool { return string(s.ID) == *last }); i > 0 {
			servers[0], servers[i] = servers[i], servers[0]
		}
	}
	for _, s := range servers {
		name := string(s.ID)
		if name == n.cfg.Name {
			continue
		}
		logs, answered, err := n.askEntries(ctx, name, n.members.PeerAddr(name, string(s.Address)), from, to)
		if err == nil && len(logs) > 0 {
			n.lastSource.Store(&name)
			return logs, nil
		}
		if ctx.Err() != nil { // the missing answer proves nothing
			return nil, ctx.Err()
		}
		if !answered && !errors.Is(missing, ErrNotAsked) {
			missing = fmt.Errorf("%w; %w: %s", missing, ErrNotAsked, name)
		}
		n.log.Debug("cannot get entries for the archive", "node", name, "from", from, "to", to, "error", err)
	}
	return nil, missing
}

// askEntries asks one member. If answered is false, that member may still have the entries.
func (n *Node) askEntries(ctx context.Context, name, addr string, from, to uint64) (logs []*raft.Log, answered bool, err error) {
	ctx, cancel := context.WithTimeout(ctx, transport.CallTimeout)
	defer cancel()
	f, err := n.client.Call(ctx, name, addr, transport.CallEntries, wire.Encode(&entriesRequest{from, to}))
	if err != nil {
		return nil, false, err
	}
	if f.Status != transport.StatusOK { // only StatusFailed says that it has looked
		return nil, f.Status == transport.StatusFailed, fmt.Errorf("answer %d %q", f.Status, f.Payload)
	}
	logs, err = decodeEntries(f.Payload, from, to)
	return logs, err == nil, err
}

// serveEntries answers askEntries. It only returns entries that this node has applied, because
// later ones may still be replaced.
func (n *Node) serveEntries(_ context.Context, payload []byte) (transport.Status, []byte) {
	var r entriesRequest
	err := wire.Decode(payload, &r)
	from, to := r.from, min(r.to, n.fsm.Applied())
	if err != nil || from == 0 || from > to {
		return transport.StatusRefused, []byte("no such entries here")
	}
	logs, err := n.ownEntries(from, to)
	if err != nil {
		return transport.StatusFailed, []byte(err.Error())
	}
	return transport.StatusOK, encodeEntries(logs)
}

// entriesRequest asks for the entries between two indexes (inclusive).
type entriesRequest struct{ from, to uint64 }

// Fields is part of wire.Message.
func (r *entriesRequest) Fields() wire.Fields {
	return wire.Fields{1: &r.from, 2: &r.to}
}

// entriesAnswer has entries, each with a checksum, as in the log.
type entriesAnswer struct {
	entries []summedEntry
	limit   int // of the entries that are decoded
}

type summedEntry struct {
	raft.Log
	sum uint64
}

// Fields is part of wire.Message.
func (a *entriesAnswer) Fields() wire.Fields {
	return wire.Fields{1: wire.List(&a.entries, a.limit, func(e *summedEntry) wire.Fields {
		return wire.Fields{1: &e.Index, 2: &e.Term, 3: (*uint8)(&e.Type), 4: &e.Data, 5: &e.sum}
	})}
}

func encodeEntries(logs []*raft.Log) []byte {
	var a entriesAnswer
	for _, l := range logs {
		a.entries = append(a.entries, summedEntry{*l, entryChecksum(l)})
	}
	return wire.Encode(&a)
}

// entryChecksum ignores the extensions, which the archive does not need.
func entryChecksum(l *raft.Log) uint64 {
	return raftlog.Checksum(&raft.Log{Index: l.Index, Term: l.Term, Type: l.Type, Data: l.Data})
}

// decodeEntries refuses an answer that is not the requested run of entries.
func decodeEntries(b []byte, from, to uint64) (logs []*raft.Log, err error) {
	a := entriesAnswer{limit: int(min(to-from, transport.MaxCallBytes)) + 1}
	if err := wire.Decode(b, &a); err != nil {
		return nil, err
	}
	for i, e := range a.entries {
		if want := from + uint64(i); e.Index != want || e.sum != entryChecksum(&e.Log) {
			return nil, fmt.Errorf("%w: entry %d instead of %d, or a wrong checksum", fsm.ErrCorrupt, e.Index, want)
		}
		logs = append(logs, &e.Log)
	}
	return logs, nil
}

// Archived tells the node that it archives the log, and has done so up to index. Later entries are
// kept for the archive, within Config.ArchiveHoldBytes. The other nodes learn the index from the
// exchange, so each of them can continue if this one fails.
func (n *Node) Archived(index uint64) {
	n.archives.Store(true)
	n.archived.Store(index)
}

// ArchivedElsewhere tells the node that it does not archive the log, or no longer does. It then
// follows the index of the node that does.
func (n *Node) ArchivedElsewhere() { n.archives.Store(false) }

// hearArchived takes the progress of the archive from a member's status.
func (n *Node) hearArchived(st *health.Status) {
	if st.Archived > 0 && st.Archives && !n.archives.Load() {
		n.archived.Store(st.Archived)
	}
}

// ArchiveHasPassed reports whether the archive of the log has the entry index, or has given it up.
func (n *Node) ArchiveHasPassed(index uint64) bool { return n.neededByArchive() > index }

// neededByArchive returns the first entry that the archive still needs, as far as entries are held
// for it. Until the node learns how far the archive is, it assumes that the archive has nothing.
func (n *Node) neededByArchive() uint64 {
	return max(n.archived.Load()+1, n.logs.HeldFrom())
}
