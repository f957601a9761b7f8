package membership

import (
	"slices"
	"time"
)

// A node that is being rebuilt has forgotten who was removed, and the old configurations in its log
// still name them. So with TLS it only talks to the members in its identity.

// Trusts reports whether this node may talk to the node called name. Only a rebuild limits that.
func (m *Manager) Trusts(name string) bool {
	d := m.ident.Get()
	return !d.Rebuilding || slices.Contains(d.Members, name)
}

// askOldMembers calls the members with which a rebuild began, and trusts the voters that most of them
// name. Only a member whose state is newer than started counts: it has missed no removal from before
// the rebuild. Nobody calls a node that was removed, but here their refusal leads to ToldRemoved.
func (m *Manager) askOldMembers(started time.Time) {
	asked := slices.DeleteFunc(slices.Clone(m.ident.Get().Members), func(name string) bool { return name == m.name })
	named := map[string]int{}
	for _, name := range asked {
		for _, voter := range m.currentVoters(name, started) {
			if named[voter]++; named[voter] > len(asked)/2 && !m.Trusts(voter) {
				m.trust(voter)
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
