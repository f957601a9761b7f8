package membership

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/hashicorp/raft"

	"quinto/cluster/transport"
)

// The leader's autopilot gives votes to new nodes. If a setting allows it, it also removes members
// that have been silent for a long time. It relies on answers on the cluster port and on Raft's
// heartbeats, never on gossip.

// removalInterval is the time between two removals, so that the effect of the first one can be seen.
const removalInterval = time.Minute

// promote gives a vote to non-voters that have kept up for PromoteAfter. kept maps each of them to
// the time since which it has kept up.
func (m *Manager) promote(kept map[string]time.Time) {
	for _, s := range m.Servers() {
		name := string(s.ID)
		if s.Suffrage == raft.Voter || m.Demoted(name) {
			delete(kept, name)
			continue
		}
		commit := m.Raft().CommitIndex()
		st, err := m.askMember(m.ctx, s)
		if err != nil || st.Abstains || st.Applied+promoteLag < commit {
			delete(kept, name)
			continue
		}
		if _, ok := kept[name]; !ok {
			kept[name] = time.Now()
		}
		if time.Since(kept[name]) < m.cfg.PromoteAfter {
			continue
		}
		if err := m.giveVote(s); err != nil {
			m.log.Warn("cannot promote", "node", name, "error", err)
			if errors.Is(err, transport.ErrRefused) { // copying files takes time
				delete(kept, name)
			}
			continue
		}
		m.log.Info("promoted to voter", "node", name)
		delete(kept, name)
	}
}

// giveVote promotes s, once it holds all files. A voter that is being removed can lack its vote too,
// and Raft would add it again if it is gone by now. So no other change may run beside this one.
func (m *Manager) giveVote(s raft.Server) error {
	m.joinMu.Lock()
	defer m.joinMu.Unlock()
	ctx, cancel := context.WithTimeout(m.ctx, ChangeTimeout)
	defer cancel()
	if err := m.settle(ctx); err != nil {
		return err
	}
	name := string(s.ID)
	if now, err := m.Find(name); err != nil || now != s || m.Demoted(name) {
		return fmt.Errorf("%w: %q was changed in the meantime", transport.ErrRefused, name)
	}
	_, err := m.promoteMember(ctx, &Change{Action: ActionPromote, Name: name}) // which asks again whether it keeps up
	return err
}

// autopilot removes at most one dead member.
func (m *Manager) autopilot() {
	if !m.cfg.RemoveDead || time.Since(m.lastRemoval) < removalInterval && !m.lastRemoval.IsZero() {
		return
	}
	m.joinMu.Lock() // before it counts the voters
	defer m.joinMu.Unlock()
	for _, s := range m.Servers() {
		name := string(s.ID)
		if name == m.name || !m.monitor.Dead(name, m.cfg.DeadAfter) {
			continue
		}
		needed := func() bool { return s.Suffrage == raft.Voter && m.Voters()-1 < m.cfg.MinVoters }
		if needed() {
			continue // too few voters would be left
		}
		if m.answers(m.ctx, s) != "" {
			continue // the silence was that of an earlier folder with its name
		}
		ctx, cancel := context.WithTimeout(m.ctx, transport.CallTimeout)
		if m.settle(ctx) != nil || needed() { // a removal that had timed out may just have ended
			cancel()
			return
		}
		action := ActionRemove
		if m.cfg.LostAfter > 0 { // its machine may come back with an empty folder
			action = ActionReplace
		}
		done, err := m.change(ctx, &Change{Action: action, Name: name})
		cancel()
		if err != nil {
			m.log.Warn("cannot remove a dead member", "node", name, "error", err)
			continue
		}
		m.log.Warn("removed by the autopilot", "node", name, "done", done)
		m.lastRemoval = time.Now()
		return
	}
}
