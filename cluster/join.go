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

// promoteLag is how many log entries a new node may be behind and still count as keeping up.
const promoteLag = 64

// joinRequest asks for admission, or reports a new address.
type joinRequest struct {
	Name, ID, Addr string
	Cluster        string // the cluster that the node belongs to; empty when it is new
	Level          uint64 // the highest feature level that it knows
	Empty          bool   // has no Raft state
}

// Fields is part of wire.Message.
func (r *joinRequest) Fields() wire.Fields {
	return wire.Fields{1: &r.Name, 2: &r.ID, 3: &r.Addr, 4: &r.Cluster, 5: &r.Level, 6: &r.Empty}
}

// joinAnswer has one of three forms: it admits the node (Cluster), shows the founders to one of
// them, or names the leader to ask.
type joinAnswer struct {
	Cluster            string
	Leader, LeaderAddr string
	Founders           []founder
	// Term is the term of the leader that admits the node. The new node does not vote in this term
	// or an earlier one.
	Term uint64
}

// Fields is part of wire.Message.
func (a *joinAnswer) Fields() wire.Fields {
	return wire.Fields{1: &a.Cluster, 2: &a.Leader, 3: &a.LeaderAddr, 4: wire.List(&a.Founders, MaxMembers, (*founder).fields), 5: &a.Term}
}

// serveJoin answers a joinRequest. Only the leader admits nodes.
func (n *Node) serveJoin(ctx context.Context, payload []byte) (callStatusCode, []byte) {
	r := new(joinRequest)
	err := wire.Decode(payload, r)
	if err == nil {
		err = errors.Join(checkCaller(ctx, r.Name), n.checkJoin(r))
	}
	if err != nil {
		return joinStatus(err)
	}
	d := n.ident.get()
	if r.Empty && slices.ContainsFunc(d.Bootstrap, func(f founder) bool { return f.Name == r.Name && f.ID == r.ID }) {
		return statusOK, wire.Encode(&joinAnswer{Founders: d.Bootstrap})
	}
	if !n.IsLeader() {
		l, _ := n.currentLeader()
		return statusNotLeader, wire.Encode(&joinAnswer{Leader: l.name, LeaderAddr: l.addr})
	}
	n.joinMu.Lock()
	defer n.joinMu.Unlock()
	if err := n.admitNode(ctx, r); err != nil {
		n.logRefusedJoin(r.Name, err)
		return joinStatus(err)
	}
	return statusOK, wire.Encode(&joinAnswer{Cluster: n.clusterID(), Term: n.raft.CurrentTerm()})
}

func joinStatus(err error) (callStatusCode, []byte) {
	// The status says what kind of error it is, so the text leaves that out.
	text := func(kind error) []byte { return []byte(strings.TrimPrefix(err.Error(), kind.Error()+": ")) }
	switch {
	case errors.Is(err, ErrNameTaken):
		return statusNameTaken, text(ErrNameTaken)
	case errors.Is(err, ErrForeignCluster):
		return statusForeign, text(ErrForeignCluster)
	case errors.Is(err, ErrRemoved):
		return statusRemoved, text(ErrRemoved)
	default:
		return statusRefused, text(ErrRefused)
	}
}

// refusedJoin is the last refusal that was logged. A node that waits for admission asks again and
// again.
type refusedJoin struct {
	text string
	next time.Time
}

// logRefusedJoin logs a refusal. It repeats the same one only after a while. The caller holds
// joinMu.
func (n *Node) logRefusedJoin(name string, err error) {
	text := name + err.Error()
	if now := time.Now(); text != n.refused.text || now.After(n.refused.next) {
		n.refused = refusedJoin{text, now.Add(waitAgain)}
		n.log.Warn("join refused", "node", name, "error", err)
	}
}

// checkJoin refuses requests that no leader would accept.
func (n *Node) checkJoin(r *joinRequest) error {
	if !nameFormat.MatchString(r.Name) || len(r.Name) > MaxNameBytes || r.ID == "" || len(r.ID) > MaxNameBytes {
		return fmt.Errorf("%w: bad name or id of a joining node", fsm.ErrCorrupt)
	}
	if err := n.cfg.checkAddr(r.Addr); err != nil {
		return err
	}
	if n.removed(r.ID) {
		return fmt.Errorf("%w: empty the folder and join under a new name", ErrRemoved)
	}
	if own := n.clusterID(); r.Cluster != "" && own != "" && r.Cluster != own {
		return fmt.Errorf("%w: it belongs to cluster %s, this is cluster %s", ErrForeignCluster, r.Cluster, own)
	}
	return nil
}

// admitNode adds a node without a vote, or corrects the address of a known node. Before the node is
// added, its id is replicated together with its name. Every later leader then refuses an empty
// folder under a known name, because a voter that has forgotten its vote could vote twice. The
// exception is a name whose old folder is lost and was removed from the cluster.
func (n *Node) admitNode(ctx context.Context, r *joinRequest) error {
	v, err := n.fsm.View()
	if err != nil {
		return err
	}
	known, err := v.Setting(nodeSetting + r.Name)
	// The first leader of a new cluster writes the feature level a moment after it begins to lead.
	level := max(v.FeatureLevel(), fsm.FeatureLevel1)
	v.Close()
	if err != nil {
		return err
	}
	if r.Level < uint64(level) {
		return fmt.Errorf("%w: it supports feature level %d, but the cluster is at %d", ErrRefused, r.Level, level)
	}
	if r.Empty && string(known) != r.ID {
		free, err := n.replaceLost(ctx, r)
		if err != nil {
			return err
		}
		if free {
			known = nil
		}
	}
	switch {
	case known != nil && string(known) != r.ID:
		return fmt.Errorf("%w: %q was removed; `quinto cluster forget %s` frees the name", ErrNameTaken, r.Name, r.Name)
	case known == nil && n.isMember(r.Name):
		return fmt.Errorf("%w: the id behind %q is not known yet, try again", ErrRefused, r.Name)
	case known == nil && !r.Empty:
		return fmt.Errorf("%w: %q already has data of its own", ErrForeignCluster, r.Name)
	case len(n.servers()) >= MaxMembers && !n.isMember(r.Name):
		return fmt.Errorf("%w: the cluster has %d members", ErrRefused, MaxMembers)
	}
	if known == nil {
		if err := n.setSettings(ctx, setting(nodeSetting+r.Name, r.ID), setting(lostSetting+r.Name, "")); err != nil {
			return err
		}
	}
	return n.addServer(r)
}

// addServer returns nil once a configuration with the node is committed. If the current
// configuration already has the node, it may never be committed, because the leader that wrote it
// was cut off or could not store it. So it is written again. That is rare: only a node that got no
// answer asks twice.
func (n *Node) addServer(r *joinRequest) error {
	id, addr := raft.ServerID(r.Name), raft.ServerAddress(r.Addr)
	for _, s := range n.servers() {
		if s.ID == id && s.Suffrage == raft.Voter {
			return n.raft.AddVoter(id, addr, 0, callTimeout).Error()
		}
	}
	n.log.Info("admitting", "node", r.Name, "address", r.Addr)
	return n.changed("add", id, n.raft.AddNonvoter(id, addr, 0, callTimeout).Error())
}
