package membership

import (
	"context"

	"quinto/cluster/transport"
	"quinto/fsm"
)

// Members give their public URLs in their status, and never by gossip, which a removed node can
// forge. The leader replicates them, for members that a node has not heard of late.

// URLs returns the public URL of each member that has one, even if it is down now. It does not ask
// other nodes. complete is false if the list might lack a member. caughtUp says that this node has
// caught up since its start. Until then its state can have URLs that were given up long ago.
func (m *Manager) URLs(caughtUp bool) (all []string, complete bool) {
	complete = caughtUp
	for _, s := range m.Servers() {
		url, known := m.urlOf(string(s.ID), caughtUp)
		complete = complete && known
		if url != "" {
			all = append(all, url)
		}
	}
	return all, complete
}

func (m *Manager) urlOf(name string, caughtUp bool) (url string, known bool) {
	if name == m.name {
		return m.cfg.PublicURL, true
	}
	if st := m.monitor.Status(name); st != nil {
		return st.URL, true
	}
	if !caughtUp {
		return "", false
	}
	v, err := m.fsm.View()
	if err != nil {
		return "", false
	}
	defer v.Close()
	id, err := v.Setting(nodeSetting + name)
	if err != nil {
		return "", false
	}
	recorded, err := v.Setting(urlSetting + string(id))
	// A new member's URL is recorded a moment later. Only one that is down counts as having none.
	return string(recorded), err == nil && (recorded != nil || m.monitor.Down(name))
}

// recordURLs replicates the URLs that members have given of late, if they have changed.
func (m *Manager) recordURLs() error {
	ops := []fsm.Op{setting(urlSetting+m.ident.Get().ID, m.cfg.PublicURL)}
	for _, s := range m.Servers() {
		if st := m.monitor.Status(string(s.ID)); st != nil {
			ops = append(ops, setting(urlSetting+st.ID, st.URL))
		}
	}
	ctx, cancel := context.WithTimeout(m.ctx, transport.CallTimeout)
	defer cancel()
	return m.setSettings(ctx, ops...)
}
