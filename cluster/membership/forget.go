package membership

import (
	"context"
	"fmt"
	"slices"
	"sync"

	"github.com/hashicorp/raft"

	"quinto/cluster/health"
	"quinto/cluster/transport"
	"quinto/fsm"
)

// forgetName frees a name. The directory that had it stays removed.
func (m *Manager) forgetName(ctx context.Context, name string) (string, error) {
	if m.IsMember(name) {
		return "", fmt.Errorf("%w: %q is a member: remove it first", transport.ErrRefused, name)
	}
	id, err := m.KnownID(name)
	if err != nil {
		return "", err
	}
	mayVote := setting(noVoteSetting+name, "") // which `cluster replace` leaves
	if id == "" {                              // or an earlier command has freed it
		return m.freeName(ctx, name, name+" is not known", mayVote)
	}
	done := "a new node can now use the name " + name
	return m.freeName(ctx, name, done, mayVote, setting(removedSetting+id, name), setting(nodeSetting+name, ""))
}

// freeName replicates ops, which free the name of a removed node, and returns done. With TLS, a voter
// that has missed them takes the next node of that name for the removed one, and the two could elect
// nobody. So all voters must answer before, and are given time to put the change on their disks.
// They also get that time if the name is free already, because the command that freed it may have been cut short.
func (m *Manager) freeName(ctx context.Context, name, done string, ops ...fsm.Op) (string, error) {
	if !m.mux.Secure() {
		return done, m.setSettings(ctx, ops...)
	}
	if m.barred(name) {
		if away := m.awaitVoters(ctx, anyStatus); len(away) > 0 {
			return "", fmt.Errorf("%w: no answer from %s, which would refuse a new node called %q: start or remove it first, or use another name",
				transport.ErrRefused, Names(away), name)
		}
	}
	if err := m.setSettings(ctx, ops...); err != nil {
		return "", err
	}
	index := m.fsm.Applied()
	if late := m.awaitVoters(ctx, func(st *health.Status) bool { return st.RemovalsKept >= index }); len(late) > 0 {
		done += fmt.Sprintf("; first wait until %s has caught up", Names(late))
	}
	return done, nil
}

// awaitVoters asks each voter until its status is good, and returns those whose status was not within
// QuorumTimeout.
func (m *Manager) awaitVoters(ctx context.Context, good func(*health.Status) bool) []raft.Server {
	ctx, cancel := context.WithTimeout(ctx, QuorumTimeout)
	defer cancel()
	servers := slices.Clone(m.Servers())
	var wg sync.WaitGroup
	for i, s := range servers {
		wg.Go(func() {
			if s.Suffrage != raft.Voter || m.awaitStatus(ctx, s, good) != nil {
				servers[i].ID = ""
			}
		})
	}
	wg.Wait()
	return slices.DeleteFunc(servers, func(s raft.Server) bool { return s.ID == "" })
}
