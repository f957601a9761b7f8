package membership

import (
	"context"

	"quinto/cluster/transport"
	"quinto/fsm"
)

// Members give their public URLs in their status, and never by gossip, which a removed node can
// forge. The leader replicates them, for nodes that have not heard a member since their start.

// URLs returns the public URL of each member that has one, even if it is down now. It does not ask
// other nodes. complete is false if this node does not know all members, as while it joins.
func (m *Manager) URLs() (all []string, complete bool) {
	servers := m.Servers()
	complete = len(servers) > 0
	for _, s := range servers {
		url, known := m.urlOf(string(s.ID))
		complete = complete && known
		if url != "" {
			all = append(all, url)
		}
	}
	return all, complete
}

func (m *Manager) urlOf(name string) (url string, known bool) {
	if name == m.name {
		return m.cfg.PublicURL, true
	}
	if st := m.monitor.LastStatus(name); st != nil {
		return st.URL, true
	}
	v, err := m.fsm.View()
	if err != nil {
		return "", false
	}
	defer v.Close()
	id, err := v.Setting(nodeSetting + name)
	if err != nil || id == nil {
		return "", false
	}
	recorded, err := v.Setting(urlSetting + string(id))
	return string(recorded), err == nil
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
