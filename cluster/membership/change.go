package membership

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/hashicorp/raft"

	"quinto/cluster/health"
	"quinto/cluster/transport"
	"quinto/cluster/wire"
	"quinto/fsm"
	"quinto/internal/wait"
)

// Changes of membership that an operator asks for. The leader makes them, one at a time. Any node
// accepts them and passes them on.

// Action is what a Change asks for. The texts are sent between nodes.
type Action string

// The actions of a Change.
const (
	// ActionRemove permanently removes a member from the cluster.
	ActionRemove Action = "remove"
	// ActionPromote immediately gives a vote to a member that has none.
	ActionPromote Action = "promote"
	// ActionDemote takes away the vote of a member, which continues to follow.
	ActionDemote Action = "demote"
	// ActionTransfer hands leadership to a member, or to the best one.
	ActionTransfer Action = "transfer"
	// ActionReplace removes a member whose folder is lost, and frees its name for an empty node.
	ActionReplace Action = "replace"
	// ActionForget frees the name of a removed member for another directory.
	ActionForget Action = "forget"
)

// Change is one change of membership or leadership.
type Change struct {
	Action Action `json:"action"`
	Name   string `json:"name"`  // the node; can be empty with ActionTransfer
	Force  bool   `json:"force"` // even if no majority of running nodes would be left, the node does not keep up, or files are lacking
}

// Fields is part of wire.Message.
func (c *Change) Fields() wire.Fields {
	return wire.Fields{1: (*string)(&c.Action), 2: &c.Name, 3: &c.Force}
}

// Change makes the change c on the leader. fsm.ErrNotLeader means that the caller has to try again,
// because this node does not lead, or has just handed over since c concerns the node itself.
func (m *Manager) Change(ctx context.Context, c *Change) (string, error) {
	m.joinMu.Lock()
	defer m.joinMu.Unlock()
	return m.change(ctx, c)
}

// change is Change for a caller that holds joinMu.
func (m *Manager) change(ctx context.Context, c *Change) (string, error) {
	// The change before this one may just have handed over, which Raft knows first.
	if !m.node.IsLeader() || m.Raft().State() != raft.Leader {
		return "", fsm.ErrNotLeader
	}
	if c.Action != ActionTransfer { // which must work while nothing can be committed
		if err := m.settle(ctx); err != nil {
			return "", err
		}
	}
	var (
		done string
		err  error
	)
	switch c.Action {
	case ActionRemove:
		done, err = m.removeMember(ctx, c)
	case ActionPromote:
		done, err = m.promoteMember(ctx, c)
	case ActionDemote:
		done, err = m.demoteMember(ctx, c)
	case ActionTransfer:
		done, err = m.transferTo(ctx, c.Name)
	case ActionReplace:
		done, err = m.replaceMember(ctx, c)
	case ActionForget:
		done, err = m.forgetName(ctx, c.Name)
	default:
		err = fmt.Errorf("%w: %q comes from a newer version", transport.ErrRefused, c.Action)
	}
	if err != nil {
		m.log.Warn("membership", "action", c.Action, "node", c.Name, "error", err)
		return "", err
	}
	m.log.Info("membership", "action", c.Action, "node", c.Name, "done", done)
	return done, nil
}

// checkQuorum returns ErrQuorum unless a majority of the voters other than name answers on the
// cluster port now. It does not trust gossip for this.
func (m *Manager) checkQuorum(ctx context.Context, name string, force bool) error {
	var left []raft.Server
	for _, s := range m.Servers() {
		if s.Suffrage == raft.Voter && string(s.ID) != name {
			left = append(left, s)
		}
	}
	if len(left) == 0 {
		return fmt.Errorf("%w: %q has the only vote", ErrQuorum, name)
	}
	if force {
		return nil
	}
	need := len(left)/2 + 1
	if count := m.countAnswers(ctx, left, need); count < need {
		return fmt.Errorf("%w: without %q there are %d voters; %d of them must answer, and %d did", ErrQuorum, name, len(left), need, count)
	}
	return nil
}

// askMember returns the status of s.
func (m *Manager) askMember(ctx context.Context, s raft.Server) (*health.Status, error) {
	return m.monitor.AskMember(ctx, string(s.ID), m.PeerAddr(string(s.ID), string(s.Address)))
}

// awaitStatus returns the first good status of s, or nil when ctx ends. It asks again if the member is
// slow, or if the connection was to an earlier process of it.
func (m *Manager) awaitStatus(ctx context.Context, s raft.Server, good func(*health.Status) bool) *health.Status {
	for ; ctx.Err() == nil; wait.Sleep(ctx, askAgain) {
		if st, err := m.askMember(ctx, s); err == nil && good(st) {
			return st
		}
	}
	return nil
}

func anyStatus(*health.Status) bool { return true }

// countAnswers returns how many of the members answer and would vote. It stops as soon as need have.
func (m *Manager) countAnswers(ctx context.Context, members []raft.Server, need int) (count int) {
	ctx, cancel := context.WithTimeout(ctx, QuorumTimeout)
	defer cancel()
	alive := make(chan bool, len(members))
	for _, s := range members {
		m.node.Go(func() {
			st := m.awaitStatus(ctx, s, anyStatus)
			alive <- st != nil && !st.Abstains // or nobody could be elected until it has caught up, which needs a leader
		})
	}
	for range members {
		select {
		case ok := <-alive:
			if ok {
				count++
			}
		case <-ctx.Done():
			return count
		}
		if count >= need {
			break
		}
	}
	return count
}

// removeMember first records that the directory is removed, so that it cannot come back if the
// leader crashes in between. Then it removes the node from Raft's configuration. leaderLoop
// finishes removals that were interrupted.
func (m *Manager) removeMember(ctx context.Context, c *Change) (string, error) {
	s, err := m.Find(c.Name)
	if err != nil {
		id, known := m.KnownID(c.Name)
		if known != nil || !m.Removed(id) {
			return "", err
		}
		done := c.Name + " is no longer a member"
		if c.Action == ActionReplace {
			return m.freeName(ctx, c.Name, done, setting(lostSetting+c.Name, id))
		}
		return done, nil
	}
	if s.Suffrage == raft.Voter {
		if err := m.checkQuorum(ctx, c.Name, c.Force); err != nil {
			return "", err
		}
	}
	if c.Name == m.name {
		return "", m.leaveToSuccessor(ctx, "be removed")
	}
	id, err := m.KnownID(c.Name)
	if err != nil {
		return "", err
	}
	for _, f := range m.ident.Get().Bootstrap { // in a new cluster the leader has not recorded them yet
		if id == "" && f.Name == c.Name {
			id = f.ID
		}
	}
	if id == "" {
		return "", fmt.Errorf("%w: the id behind %q is not known yet, try again", transport.ErrRefused, c.Name)
	}
	ops := []fsm.Op{setting(removedSetting+id, c.Name), setting(nodeSetting+c.Name, id)}
	if c.Action == ActionReplace { // a member without a vote still gets none under this name
		ops = append(ops, setting(lostSetting+c.Name, id))
	} else {
		ops = append(ops, setting(noVoteSetting+c.Name, ""), setting(lostSetting+c.Name, ""))
	}
	err = m.node.ChangeVoters(ctx, c, func() error {
		if err := m.shrinkMajority(ctx, s); err != nil {
			return err
		}
		if err := m.setSettings(ctx, ops...); err != nil {
			return err
		}
		return m.dropServer(ctx, s.ID)
	})
	if err != nil {
		return "", err
	}
	left := m.Voters()
	return fmt.Sprintf("removed %s; %d voters are left, and %d of them are a majority", c.Name, left, left/2+1) + m.keyAdvice(), nil
}

// shrinkMajority takes the vote of s before its removal, if a majority is smaller without it. After a
// crash, the others could otherwise need a folder that they refuse. With an odd number of voters that
// gains nothing, and could keep a forced removal from being recorded. If the removal does not follow,
// leaderLoop gives the vote back.
func (m *Manager) shrinkMajority(ctx context.Context, s raft.Server) error {
	if s.Suffrage != raft.Voter || m.Voters()%2 == 1 {
		return nil
	}
	if err := m.health.WriteError(); err != nil { // the removal would be refused
		return err
	}
	return m.changed(ActionDemote, s.ID, m.node.Await(ctx, m.Raft().DemoteVoter(s.ID, 0, transport.CallTimeout)))
}

// dropServer removes id from Raft's configuration.
func (m *Manager) dropServer(ctx context.Context, id raft.ServerID) error {
	err := m.changed(ActionRemove, id, m.node.Await(ctx, m.Raft().RemoveServer(id, 0, transport.CallTimeout)))
	if err == nil {
		m.log.Warn("removed", "node", id)
	}
	return err
}

// changed tells Config.OnChange of a change of Raft's configuration, and returns err.
func (m *Manager) changed(how Action, id raft.ServerID, err error) error {
	if m.cfg.OnChange != nil {
		m.cfg.OnChange(string(how), string(id), err)
	}
	return err
}

func (m *Manager) promoteMember(ctx context.Context, c *Change) (string, error) {
	s, err := m.Find(c.Name)
	if err != nil {
		return "", err
	}
	if s.Suffrage == raft.Voter { // a demotion can have ended halfway
		return c.Name + " already has a vote", m.setSettings(ctx, setting(noVoteSetting+c.Name, ""))
	}
	commit := m.Raft().CommitIndex()
	switch st, err := m.askMember(ctx, s); {
	case err != nil: // it may abstain
		return "", fmt.Errorf("%w: %q does not answer: %w", transport.ErrRefused, c.Name, err)
	case st.Abstains:
		return "", fmt.Errorf("%w: %q is still catching up, and would not use its vote yet", transport.ErrRefused, c.Name)
	case !c.Force && st.Applied+promoteLag < commit:
		return "", fmt.Errorf("%w: %q is still catching up and lacks %d entries", transport.ErrRefused, c.Name, commit-st.Applied)
	}
	err = m.node.ChangeVoters(ctx, c, func() error {
		if err := m.setSettings(ctx, setting(noVoteSetting+c.Name, "")); err != nil {
			return err
		}
		return m.changed(ActionPromote, s.ID, m.node.Await(ctx, m.Raft().AddVoter(s.ID, s.Address, 0, transport.CallTimeout)))
	})
	if err != nil {
		return "", err
	}
	return c.Name + " has a vote", nil
}

func (m *Manager) demoteMember(ctx context.Context, c *Change) (string, error) {
	s, err := m.Find(c.Name)
	if err != nil {
		return "", err
	}
	if s.Suffrage == raft.Voter {
		if err := m.checkQuorum(ctx, c.Name, c.Force); err != nil {
			return "", err
		}
	}
	if c.Name == m.name {
		return "", m.leaveToSuccessor(ctx, "lose its vote")
	}
	err = m.node.ChangeVoters(ctx, c, func() error {
		if err := m.setSettings(ctx, setting(noVoteSetting+c.Name, "1")); err != nil {
			return err
		}
		return m.changed(ActionDemote, s.ID, m.node.Await(ctx, m.Raft().DemoteVoter(s.ID, 0, transport.CallTimeout)))
	})
	if err != nil {
		return "", err
	}
	return c.Name + " no longer has a vote", nil
}

// leaveToSuccessor hands over before a change that concerns this node, and returns fsm.ErrNotLeader.
// If nobody takes over in time, the change is not made, so it counts as refused.
func (m *Manager) leaveToSuccessor(ctx context.Context, why string) error {
	if err := m.node.TransferLeadership("asked for"); err != nil && m.awaitSuccessor(ctx) == "" {
		return fmt.Errorf("%w: %w", transport.ErrRefused, err)
	}
	return fmt.Errorf("%w: handed over, because it is to %s", fsm.ErrNotLeader, why)
}

// transferTo hands leadership to the voter called name, or to the best one.
func (m *Manager) transferTo(ctx context.Context, name string) (string, error) {
	if name == m.name {
		return name + " already leads", nil
	}
	if m.Voters() < 2 {
		return "", fmt.Errorf("%w: %q has the only vote", transport.ErrRefused, m.name)
	}
	begin := time.Now()
	var failed error
	if name == "" {
		failed = m.node.TransferLeadership("asked for")
	} else {
		s, err := m.Find(name)
		if err != nil {
			return "", err
		}
		if s.Suffrage != raft.Voter {
			return "", fmt.Errorf("%w: %q has no vote", transport.ErrRefused, name)
		}
		if st := m.monitor.Status(name); st != nil && !st.Writable && m.health.WriteError() == nil {
			return "", fmt.Errorf("%w: the disk of %q is full, so it would refuse all writes", transport.ErrRefused, name)
		}
		failed = m.node.TransferTo(s)
	}
	switch next := m.awaitSuccessor(ctx); {
	case next == "":
		failed = cmp.Or(failed, errors.New("none has won the election"))
		return "", fmt.Errorf("%w: no other node has taken over, but one may still if it was only slow: %w", fsm.ErrUnknownOutcome, failed)
	case name != "" && next != name:
		return "", fmt.Errorf("%w: %q leads instead, but %q may still take over if it was only slow", fsm.ErrUnknownOutcome, next, name)
	default:
		return fmt.Sprintf("%s leads, after %d ms", next, time.Since(begin).Milliseconds()), nil
	}
}

// awaitSuccessor returns the other node that leads, or "" if none has contacted this one in time.
// Only that tells how a transfer has ended. Raft reports success as soon as this node no longer
// leads, and failure after ElectionTimeout, which a slow disk needs for storing the votes.
func (m *Manager) awaitSuccessor(ctx context.Context) string {
	ctx, cancel := context.WithTimeout(ctx, m.Raft().ReloadableConfig().ElectionTimeout+LeaderWait)
	defer cancel()
	for ; ctx.Err() == nil && m.ctx.Err() == nil; wait.Sleep(ctx, leaderPoll) {
		if _, id := m.Raft().LeaderWithID(); id != "" && string(id) != m.name {
			return string(id)
		}
	}
	return ""
}

// setting returns the operation that sets a replicated setting, or deletes it when value is empty.
func setting(name, value string) fsm.Op {
	op := fsm.Op{Type: fsm.OpSetSetting, Name: name}
	if value != "" {
		op.Value = []byte(value)
	}
	return op
}

// setSettings replicates those of ops that change something.
func (m *Manager) setSettings(ctx context.Context, ops ...fsm.Op) error {
	v, err := m.fsm.View()
	if err != nil {
		return err
	}
	var todo []fsm.Op
	for _, op := range ops {
		have, err := v.Setting(op.Name)
		if err != nil {
			v.Close()
			return err
		}
		if string(have) != string(op.Value) {
			todo = append(todo, op)
		}
	}
	v.Close()
	if len(todo) == 0 {
		return nil
	}
	if _, err = m.node.Propose(ctx, fsm.Txn{Now: m.node.Now(), Ops: todo}); err != nil {
		m.unsettled.Store(true)
	}
	return err
}
