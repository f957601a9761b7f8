package cluster

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"slices"
	"strings"
	"sync"

	"github.com/hashicorp/raft"

	"quinto/cluster/health"
	"quinto/cluster/membership"
	"quinto/cluster/transport"
	"quinto/fsm"
)

// Files are not in the log, so Raft does not keep them on a majority. The leader counts who holds a
// file before it proposes its name, and makes sure that a change of voters keeps each count true
// (docs/adr/0019-files-beside-the-log.md).

// FileStore has the files of a node. Requests and answers are in its own encoding.
type FileStore interface {
	// Answer answers CallFiles.
	Answer(ctx context.Context, request []byte) ([]byte, error)
	// Block answers ReadBlock: it fills all of into, or reports that it does not have the bytes.
	Block(request, into []byte) (found bool, err error)
	// Complete returns nil if member holds all files that were committed before the call, except
	// those that no node has. Otherwise it says why not, within seconds.
	Complete(ctx context.Context, member string) error
	// Alarms says what is wrong with this node's files. It does not block.
	Alarms() []string
}

// wholeGate is all of Node.gate. LockVoters takes one part of it.
const wholeGate = math.MaxInt32

// SetFileStore sets the FileStore. Call it before Start, or never.
func (n *Node) SetFileStore(k FileStore) { n.files = k }

// MemberNames returns the names of the members with a vote and without, as this node knows them.
func (n *Node) MemberNames() (voters, others []string) {
	for _, s := range n.members.Servers() {
		if s.Suffrage == raft.Voter {
			voters = append(voters, string(s.ID))
		} else {
			others = append(others, string(s.ID))
		}
	}
	return voters, others
}

// stayingVoters returns the voters whose removal has not begun. Any leader finishes a removal
// without asking again, so their copies must not count.
func (n *Node) stayingVoters() []string {
	voters, _ := n.MemberNames()
	if n.members.NeverRemoved() { // each upload asks, and this is one read in place of two for each voter
		return voters
	}
	return slices.DeleteFunc(voters, func(name string) bool {
		id, _ := n.members.KnownID(name) // a state that cannot be read commits nothing
		return n.members.Removed(id)
	})
}

// LockVoters returns the voters, on the leader. What is proposed before release is called is
// committed with these voters, or not at all. Changes of voters and this node's next term wait for
// release, so call it soon after lost is closed. Errors: fsm.ErrNotLeader, fsm.ErrTimeOver.
func (n *Node) LockVoters(ctx context.Context) (voters []string, lost <-chan struct{}, release func(), err error) {
	t, err := n.enterGate(ctx, 1)
	if err != nil {
		return nil, nil, nil, err
	}
	return n.stayingVoters(), t.lost, sync.OnceFunc(func() { n.gate.Release(1) }), nil
}

// enterGate takes parts of the gate, within one term as leader.
func (n *Node) enterGate(ctx context.Context, parts int64) (*term, error) {
	t := n.lead.now.Load()
	if t == nil {
		return nil, fsm.ErrNotLeader
	}
	if err := n.gate.Acquire(ctx, parts); err != nil {
		return nil, fmt.Errorf("%w: %w", fsm.ErrTimeOver, err)
	}
	if n.lead.now.Load() != t {
		n.gate.Release(parts)
		return nil, fsm.ErrNotLeader
	}
	return t, nil
}

// emptyGate waits until nobody relies on what he counted in an earlier term: another leader may
// have changed the voters since.
func (n *Node) emptyGate() error {
	ctx, cancel := context.WithTimeout(n.ctx, health.StatusTimeout)
	defer cancel()
	if err := n.gate.Acquire(ctx, wholeGate); err != nil {
		return fmt.Errorf("uploads of an earlier term have not ended: %w", err)
	}
	n.gate.Release(wholeGate)
	return nil
}

// closeGate takes the whole gate, and waits for proposals whose callers have given up.
func (n *Node) closeGate(ctx context.Context) error {
	t, err := n.enterGate(ctx, wholeGate)
	if err != nil {
		return err
	}
	if err = n.prop.drain(ctx); err == nil {
		err = n.Confirm(ctx, t.number)
	}
	if err != nil {
		n.gate.Release(wholeGate)
	}
	return err
}

// Barrier returns, on any node, when all that was begun under LockVoters before the call is
// committed or never will be. Errors: fsm.ErrNoLeader, transport.ErrRefused and those of
// LockVoters.
func (n *Node) Barrier(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, transport.CallTimeout)
	defer cancel()
	return n.askLeader(ctx, func(ctx context.Context, l membership.Leader) error {
		if l.Self {
			return n.barrier(ctx)
		}
		_, err := n.askMember(ctx, l.Name, transport.CallBarrier, nil)
		return err
	})
}

func (n *Node) barrier(ctx context.Context) error {
	err := n.closeGate(ctx)
	if err == nil {
		n.gate.Release(wholeGate)
	}
	return err
}

func (n *Node) serveBarrier(ctx context.Context, _ []byte) (transport.Status, []byte) {
	return answerOf(nil, n.barrier(ctx))
}

// CallFiles returns the answer of another member's FileStore. Errors are those of Call.
func (n *Node) CallFiles(ctx context.Context, member string, request []byte) ([]byte, error) {
	return n.askMember(ctx, member, transport.CallFiles, request)
}

// ReadBlock fills into from the FileStore of another member. Limits and errors are those of
// transport.Mux.ReadBlock, and membership.ErrNoMember.
func (n *Node) ReadBlock(ctx context.Context, member string, request, into []byte) (found bool, err error) {
	s, err := n.members.Find(member)
	if err != nil {
		return false, err
	}
	return n.mux.ReadBlock(ctx, member, n.members.PeerAddr(member, string(s.Address)), request, into)
}

// StreamBlocks is ReadBlock for many blocks in a row: see transport.Mux.StreamBlocks.
func (n *Node) StreamBlocks(ctx context.Context, member string, size int64, request func(offset int64) []byte) (io.ReadCloser, error) {
	s, err := n.members.Find(member)
	if err != nil {
		return nil, err
	}
	return n.mux.StreamBlocks(ctx, member, n.members.PeerAddr(member, string(s.Address)), size, request)
}

func (n *Node) serveFiles(ctx context.Context, request []byte) (transport.Status, []byte) {
	if !n.servesFiles() {
		return answerOf(nil, errors.New("it keeps no attachments"))
	}
	return answerOf(n.files.Answer(ctx, request))
}

// servesFiles is false for an empty folder: it must not speak for the member whose name it has.
func (n *Node) servesFiles() bool {
	return n.files != nil && n.ident.Get().Stage != membership.StageNew
}

// changeVoters calls change, which gives c.Name a vote or takes it, while no upload is between its
// count and its result. Unless forced, it returns transport.ErrRefused if a file could then be on
// less than a majority.
func (n *Node) changeVoters(ctx context.Context, c *membership.Change, change func() error) error {
	if n.files == nil {
		return change()
	}
	if err := n.checkFiles(ctx, c); err != nil { // uploads need not wait for a refusal
		return err
	}
	if err := n.closeGate(ctx); err != nil {
		return err
	}
	err := n.checkFiles(ctx, c)
	if err == nil {
		err = change()
	}
	if !errors.Is(err, fsm.ErrUnknownOutcome) {
		n.gate.Release(wholeGate)
		return err
	}
	n.goRun(func() { // the change may still be on its way
		// Not Raft's Barrier: the state never gets that entry, and reads would wait for it.
		_ = await(n.ctx, n.raft.Apply(fsm.EncodeGroup(n.members.ClusterID(), nil), 0))
		n.gate.Release(wholeGate)
	})
	return err
}

// checkFiles demands all files of a new voter, or of a majority of those that are left.
func (n *Node) checkFiles(ctx context.Context, c *membership.Change) error {
	voters := n.stayingVoters()
	asked := []string{c.Name}
	switch gains := c.Action == membership.ActionPromote; {
	case c.Force || gains == slices.Contains(voters, c.Name):
		return nil
	case !gains:
		asked = slices.DeleteFunc(voters, func(name string) bool { return name == c.Name })
	}
	ctx, cancel := context.WithTimeout(ctx, membership.QuorumTimeout)
	defer cancel()
	answers := make(chan error, len(asked))
	for _, name := range asked {
		go func() { answers <- n.files.Complete(ctx, name) }()
	}
	var reasons []string
	for i := range asked {
		if err := <-answers; err != nil {
			reasons = append(reasons, err.Error())
		} else if i+1-len(reasons) > len(asked)/2 {
			return nil
		}
	}
	return fmt.Errorf("%w: attachments would be on less than a majority: %s", transport.ErrRefused, strings.Join(reasons, "; "))
}
