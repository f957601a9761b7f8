package cluster

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/hashicorp/raft"

	"quinto/cluster/wire"
	"quinto/fsm"
)

// Changes of membership that an operator asks for. The leader makes them, one at a time. Any node
// accepts them and passes them on.

// The names of the replicated settings of membership begin with these prefixes:
//
//   - node/NAME ties a name to the id of its data directory. It stays after the node was removed,
//     until the name is forgotten.
//   - removed/ID means that the directory with this id was removed. It stays forever, because the
//     directory may come back at any time.
//   - novote/NAME keeps a node from being promoted.
const (
	nodeSetting    = "node/"
	removedSetting = "removed/"
	noVoteSetting  = "novote/"
)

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

// ChangeMember makes the change c through the leader, whichever node that is, and returns a
// description of what was done. It waits for up to 30 s: a leader that is to be removed first hands
// over, and its successor does the rest. If say is not nil, it is called with the progress. A
// change that has already been made is not an error, so it is safe to repeat a call.
//
// After ErrQuorum, ErrNoMember, ErrRefused and fsm.ErrNoLeader nothing was done. After
// fsm.ErrUnknownOutcome something may have been done.
func (n *Node) ChangeMember(ctx context.Context, c Change, say func(string)) (string, error) {
	if say == nil {
		say = func(string) {}
	}
	ctx, cancel := context.WithTimeout(ctx, changeTimeout)
	defer cancel()
	var done string
	told := false
	for asked := ""; ; {
		err := n.askLeader(ctx, func(ctx context.Context, l leader) error {
			if l.name != asked {
				asked = l.name
				say("asking the leader, " + l.name)
			}
			var err error
			if l.self {
				done, err = n.change(ctx, &c)
				return err
			}
			done, err = n.callChange(ctx, l, &c)
			return err
		})
		if err != nil && c.Action == ActionRemove && c.Name == n.cfg.Name && errors.Is(n.health.fault(), ErrRemoved) {
			// No member answers a removed node, but this one was told that it is removed.
			return fmt.Sprintf("removed %s, the node that you asked", c.Name), nil
		}
		again := errors.Is(err, fsm.ErrNoLeader) || // these can be repeated, because a change that was made already is not an error
			errors.Is(err, fsm.ErrUnknownOutcome) && c.Action != ActionTransfer && ctx.Err() == nil
		if !again {
			return done, err
		}
		if ctx.Err() != nil {
			return "", fmt.Errorf("%w: less than a majority of the members answer", fsm.ErrNoLeader)
		}
		if !told {
			told = true
			say("waiting for a leader")
		}
		pause(ctx, retryMax)
	}
}

func (n *Node) callChange(ctx context.Context, l leader, c *Change) (string, error) {
	f, err := n.client.call(ctx, l.name, l.addr, callMember, wire.Encode(c))
	switch {
	case errors.Is(err, errUnsent):
		return "", fmt.Errorf("%w: %w", fsm.ErrNotLeader, err)
	case err != nil:
		return "", fmt.Errorf("%w: %w", fsm.ErrUnknownOutcome, err)
	}
	text := string(f.payload)
	switch f.status {
	case statusOK:
		return text, nil
	case statusQuorum:
		return "", fmt.Errorf("%w: %s", ErrQuorum, text)
	case statusNoMember:
		return "", fmt.Errorf("%w: %s", ErrNoMember, text)
	case statusRefused:
		return "", fmt.Errorf("%w: %s", ErrRefused, text)
	case statusUnknown:
		return "", fmt.Errorf("%w: the leader, %s, runs an older version", ErrRefused, l.name)
	default:
		return "", forwardStatus(f)
	}
}

// serveChange answers callChange.
func (n *Node) serveChange(ctx context.Context, payload []byte) (callStatusCode, []byte) {
	c := new(Change)
	if err := wire.Decode(payload, c); err != nil {
		return statusRefused, []byte(err.Error())
	}
	done, err := n.change(ctx, c)
	text := func(kind error) []byte { return []byte(strings.TrimPrefix(err.Error(), kind.Error()+": ")) }
	switch {
	case err == nil:
		return statusOK, []byte(done)
	case errors.Is(err, fsm.ErrNotLeader):
		return statusNotLeader, nil
	case errors.Is(err, ErrQuorum):
		return statusQuorum, text(ErrQuorum)
	case errors.Is(err, ErrNoMember):
		return statusNoMember, text(ErrNoMember)
	case errors.Is(err, fsm.ErrUnknownOutcome):
		return statusFailed, []byte(err.Error())
	default:
		return statusRefused, text(ErrRefused)
	}
}

// change makes the change c on the leader. fsm.ErrNotLeader means that the caller has to try again,
// because this node does not lead, or has just handed over since c concerns the node itself.
func (n *Node) change(ctx context.Context, c *Change) (string, error) {
	if !n.IsLeader() {
		return "", fsm.ErrNotLeader
	}
	n.joinMu.Lock()
	defer n.joinMu.Unlock()
	var (
		done string
		err  error
	)
	switch c.Action {
	case ActionRemove:
		done, err = n.removeMember(ctx, c)
	case ActionPromote:
		done, err = n.promoteMember(ctx, c)
	case ActionDemote:
		done, err = n.demoteMember(ctx, c)
	case ActionTransfer:
		done, err = n.transferTo(c.Name)
	case ActionReplace:
		done, err = n.replaceMember(ctx, c)
	case ActionForget:
		done, err = n.forgetName(ctx, c.Name)
	default:
		err = fmt.Errorf("%w: %q comes from a newer version", ErrRefused, c.Action)
	}
	if err != nil {
		n.log.Warn("membership", "action", c.Action, "node", c.Name, "error", err)
		return "", err
	}
	n.log.Info("membership", "action", c.Action, "node", c.Name, "done", done)
	return done, nil
}

// find returns the member called name.
func (n *Node) find(name string) (raft.Server, error) {
	servers := n.servers()
	i := slices.IndexFunc(servers, func(s raft.Server) bool { return string(s.ID) == name })
	if i < 0 {
		return raft.Server{}, fmt.Errorf("%w: %q; the members are %s", ErrNoMember, name, memberNames(servers))
	}
	return servers[i], nil
}

func memberNames(servers []raft.Server) string {
	names := make([]string, len(servers))
	for i, s := range servers {
		names[i] = string(s.ID)
	}
	slices.Sort(names)
	return strings.Join(names, ", ")
}

// checkQuorum returns ErrQuorum unless a majority of the voters other than name answers on the
// cluster port now. It does not trust gossip for this.
func (n *Node) checkQuorum(ctx context.Context, name string, force bool) error {
	var left []raft.Server
	for _, s := range n.servers() {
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
	if count := n.countAnswers(ctx, left, need); count < need {
		return fmt.Errorf("%w: without %q there are %d voters; %d of them must answer, and %d did", ErrQuorum, name, len(left), need, count)
	}
	return nil
}

// countAnswers returns how many of the members answer. It stops as soon as need have answered. It
// asks again if a member is slow or if the connection was to an earlier process of it.
func (n *Node) countAnswers(ctx context.Context, members []raft.Server, need int) (count int) {
	ctx, cancel := context.WithTimeout(ctx, quorumPatience)
	defer cancel()
	alive := make(chan bool, len(members))
	for _, s := range members {
		n.goRun(func() {
			_, err := n.askStatus(ctx, string(s.ID), n.peerAddr(string(s.ID), string(s.Address)))
			for err != nil && ctx.Err() == nil {
				pause(ctx, retryMax)
				_, err = n.askStatus(ctx, string(s.ID), n.peerAddr(string(s.ID), string(s.Address)))
			}
			alive <- err == nil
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
// leader crashes in between. Then it removes the node from Raft's configuration. The leader's
// chores finish removals that were interrupted.
func (n *Node) removeMember(ctx context.Context, c *Change) (string, error) {
	s, err := n.find(c.Name)
	if err != nil {
		id, known := n.knownID(c.Name)
		if known != nil || !n.removed(id) {
			return "", err
		}
		if c.Action == ActionReplace {
			err = n.setSettings(ctx, setting(lostSetting+c.Name, id))
		} else {
			err = nil
		}
		return fmt.Sprintf("%s is no longer a member", c.Name), err
	}
	if s.Suffrage == raft.Voter {
		if err := n.checkQuorum(ctx, c.Name, c.Force); err != nil {
			return "", err
		}
	}
	if c.Name == n.cfg.Name {
		if _, err := n.transferTo(""); err != nil {
			return "", err
		}
		return "", fmt.Errorf("%w: handed over, because it is to be removed", fsm.ErrNotLeader)
	}
	id, err := n.knownID(c.Name)
	if err != nil {
		return "", err
	}
	for _, f := range n.ident.get().Bootstrap { // in a new cluster the leader has not recorded them yet
		if id == "" && f.Name == c.Name {
			id = f.ID
		}
	}
	if id == "" {
		return "", fmt.Errorf("%w: the id behind %q is not known yet, try again", ErrRefused, c.Name)
	}
	ops := []fsm.Op{setting(removedSetting+id, c.Name), setting(nodeSetting+c.Name, id)}
	if c.Action == ActionReplace { // a member without a vote still gets none under this name
		ops = append(ops, setting(lostSetting+c.Name, id))
	} else {
		ops = append(ops, setting(noVoteSetting+c.Name, ""), setting(lostSetting+c.Name, ""))
	}
	err = n.changeVoters(ctx, c, func() error {
		if err := n.setSettings(ctx, ops...); err != nil {
			return err
		}
		return n.dropServer(ctx, s.ID)
	})
	if err != nil {
		return "", err
	}
	left := n.voters()
	return fmt.Sprintf("removed %s; %d voters are left, and %d of them are a majority", c.Name, left, left/2+1) + n.keyAdvice(), nil
}

// dropServer removes id from Raft's configuration.
func (n *Node) dropServer(ctx context.Context, id raft.ServerID) error {
	err := n.changed(ActionRemove, id, await(ctx, n.raft.RemoveServer(id, 0, callTimeout)))
	if err == nil {
		n.log.Warn("removed", "node", id)
	}
	return err
}

// changed tells Config.OnChange of a change of Raft's configuration, and returns err.
func (n *Node) changed(how Action, id raft.ServerID, err error) error {
	if n.cfg.OnChange != nil {
		n.cfg.OnChange(string(how), string(id), err)
	}
	return err
}

// await waits for a change of Raft's configuration, but only until ctx ends.
func await(ctx context.Context, f raft.Future) error {
	done := make(chan error, 1)
	go func() { done <- f.Error() }()
	select {
	case err := <-done:
		if err != nil {
			return outcomeError(err)
		}
		return nil
	case <-ctx.Done():
		return fmt.Errorf("%w: %w", fsm.ErrUnknownOutcome, ctx.Err())
	}
}

func (n *Node) promoteMember(ctx context.Context, c *Change) (string, error) {
	s, err := n.find(c.Name)
	if err != nil {
		return "", err
	}
	if s.Suffrage == raft.Voter {
		return c.Name + " already has a vote", nil
	}
	if !c.Force {
		commit := n.raft.CommitIndex()
		st, err := n.askStatus(ctx, c.Name, n.peerAddr(c.Name, string(s.Address)))
		if err != nil {
			return "", fmt.Errorf("%w: %q does not answer: %w", ErrRefused, c.Name, err)
		}
		if st.Applied+promoteLag < commit {
			return "", fmt.Errorf("%w: %q is still catching up and lacks %d entries", ErrRefused, c.Name, commit-st.Applied)
		}
	}
	err = n.changeVoters(ctx, c, func() error {
		if err := n.setSettings(ctx, setting(noVoteSetting+c.Name, "")); err != nil {
			return err
		}
		return n.changed(ActionPromote, s.ID, await(ctx, n.raft.AddVoter(s.ID, s.Address, 0, callTimeout)))
	})
	if err != nil {
		return "", err
	}
	return c.Name + " has a vote", nil
}

func (n *Node) demoteMember(ctx context.Context, c *Change) (string, error) {
	s, err := n.find(c.Name)
	if err != nil {
		return "", err
	}
	if s.Suffrage == raft.Voter {
		if err := n.checkQuorum(ctx, c.Name, c.Force); err != nil {
			return "", err
		}
	}
	if c.Name == n.cfg.Name {
		if _, err := n.transferTo(""); err != nil {
			return "", err
		}
		return "", fmt.Errorf("%w: handed over, because it is to lose its vote", fsm.ErrNotLeader)
	}
	err = n.changeVoters(ctx, c, func() error {
		if err := n.setSettings(ctx, setting(noVoteSetting+c.Name, "1")); err != nil {
			return err
		}
		return n.changed(ActionDemote, s.ID, await(ctx, n.raft.DemoteVoter(s.ID, 0, callTimeout)))
	})
	if err != nil {
		return "", err
	}
	return c.Name + " no longer has a vote", nil
}

// transferTo hands leadership to the voter called name, or to the best one.
func (n *Node) transferTo(name string) (string, error) {
	if name == n.cfg.Name {
		return name + " already leads", nil
	}
	if n.voters() < 2 {
		return "", fmt.Errorf("%w: %q has the only vote", ErrRefused, n.cfg.Name)
	}
	begin := time.Now()
	if name == "" {
		if err := n.TransferLeadership("asked for"); err != nil {
			return "", fmt.Errorf("%w: %w", ErrRefused, err)
		}
	} else {
		s, err := n.find(name)
		if err != nil {
			return "", err
		}
		if s.Suffrage != raft.Voter {
			return "", fmt.Errorf("%w: %q has no vote", ErrRefused, name)
		}
		if st := n.table.status(name, n.freshAge()); st != nil && !st.Writable && n.health.writes() == nil {
			return "", fmt.Errorf("%w: the disk of %q is full, so it would refuse all writes", ErrRefused, name)
		}
		if err := n.handTo(s); err != nil {
			return "", fmt.Errorf("%w: %q does not take over: %w", ErrRefused, name, err)
		}
	}
	waitLeader(n, begin)
	_, id := n.raft.LeaderWithID()
	if id == "" {
		return "handed over", nil
	}
	return fmt.Sprintf("%s leads, after %d ms", id, time.Since(begin).Milliseconds()), nil
}

// waitLeader waits until the new leader has contacted this node, so that the answer can name it. It
// is not an error if that takes too long.
func waitLeader(n *Node, begin time.Time) {
	for time.Since(begin) < leaderWait && n.ctx.Err() == nil {
		if _, id := n.raft.LeaderWithID(); id != "" && string(id) != n.cfg.Name {
			return
		}
		pause(n.ctx, retryMin)
	}
}

// forgetName frees a name. The directory that had it stays removed.
func (n *Node) forgetName(ctx context.Context, name string) (string, error) {
	if n.isMember(name) {
		return "", fmt.Errorf("%w: %q is a member: remove it first", ErrRefused, name)
	}
	id, err := n.knownID(name)
	if err != nil {
		return "", err
	}
	if id == "" {
		return fmt.Sprintf("%s is not known", name), nil
	}
	err = n.setSettings(ctx, setting(removedSetting+id, name), setting(nodeSetting+name, ""))
	if err != nil {
		return "", err
	}
	return fmt.Sprintf("a new node can now use the name %s", name), nil
}

// knownID returns the id that is tied to name, or "" when there is none.
func (n *Node) knownID(name string) (string, error) {
	v, err := n.fsm.View()
	if err != nil {
		return "", err
	}
	defer v.Close()
	id, err := v.Setting(nodeSetting + name)
	return string(id), err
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
func (n *Node) setSettings(ctx context.Context, ops ...fsm.Op) error {
	v, err := n.fsm.View()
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
	_, err = n.Propose(ctx, fsm.Txn{Now: n.Now(), Ops: todo})
	return err
}
