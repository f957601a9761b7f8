package membership

import (
	"slices"
	"time"

	"quinto/fsm"
)

// A node that is being rebuilt has forgotten who was removed, and the old configurations in its log
// still name them. So with TLS it only talks to the members in its identity.

// BeginRebuild notes that the node is emptied, while the cluster has these members.
func (d *IdentityData) BeginRebuild(members []fsm.Member) {
	d.Rebuilding, d.Members, d.Voters = true, nil, nil
	for _, m := range members {
		if d.Members = append(d.Members, m.Name); m.Suffrage == Voter && m.Name != d.Name {
			d.Voters = append(d.Voters, m.Name)
		}
	}
}

// EndRebuild undoes BeginRebuild.
func (d *IdentityData) EndRebuild() { d.Rebuilding, d.Members, d.Voters = false, nil, nil }

// Trusts reports whether this node may talk to the node called name. Only a rebuild limits that.
func (m *Manager) Trusts(name string) bool {
	d := m.ident.Get()
	return !d.Rebuilding || slices.Contains(d.Members, name)
}

// askOldMembers calls the members of a rebuild, and trusts the voters that most of the old voters name.
// Replicas do not count, because they can all have missed a removal. Neither does a state that is older
// than started. Nobody calls a node that was removed, but here any refusal leads to ToldRemoved.
func (m *Manager) askOldMembers(started time.Time) {
	d := m.ident.Get()
	named := map[string]int{}
	for _, member := range d.Members {
		for _, name := range m.currentVoters(member, started) {
			if slices.Contains(d.Voters, member) {
				named[name]++
			}
			if named[name] > len(d.Voters)/2 && !m.Trusts(name) {
				m.trust(name)
			}
		}
	}
}

// currentVoters returns the voters that a member knows, each once, or nil unless its state has all that
// was acknowledged before since.
func (m *Manager) currentVoters(member string, since time.Time) []string {
	s, _ := m.Find(member) // the log may not have it yet
	addr := m.PeerAddr(member, string(s.Address))
	if addr == "" {
		return nil
	}
	age := time.Since(since)
	st, err := m.monitor.Ask(m.ctx, member, addr)
	if err != nil || st.Staleness == 0 || st.Staleness >= uint64(age.Milliseconds()) {
		return nil
	}
	return slices.Compact(slices.Sorted(slices.Values(st.Voters)))
}

func (m *Manager) trust(name string) {
	err := m.ident.Update(func(d *IdentityData) {
		if d.Rebuilding {
			d.Members = append(slices.Clone(d.Members), name)
		}
	})
	if err != nil {
		m.log.Error("cannot note a new member", "member", name, "error", err)
	}
}
