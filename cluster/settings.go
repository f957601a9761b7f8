package cluster

import (
	"bytes"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"quinto/cluster/transport"
	"quinto/cluster/wire"
	"quinto/fsm"
	"quinto/internal/wait"
)

// Nodes with different settings answer the same request differently: a user gets another id, or a
// page ends elsewhere. So each node sends the leader a fingerprint of each setting (an HMAC of the
// value, keyed by the cluster id). The leader compares the fingerprints, and answers with the
// settings that differ on each node. This happens only with mutual TLS, because anyone who has the
// fingerprints can use them to check guesses of a weak secret.

const (
	maxSettings     = 4096             // that are compared
	compareInterval = 30 * time.Second // when nothing went wrong
	compareRetry    = time.Second
)

// differences has the names of the settings that differ, by node.
type differences struct {
	collects atomic.Bool // this node leads and has started a new list
	mu       sync.Mutex
	by       map[string][]string
}

func (d *differences) get() map[string][]string {
	d.mu.Lock()
	defer d.mu.Unlock()
	return maps.Clone(d.by)
}

// set stores the names for a node, and reports whether they have changed.
func (d *differences) set(node string, names []string) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	if slices.Equal(d.by[node], names) {
		return false
	}
	if d.by == nil {
		d.by = map[string][]string{}
	}
	if d.by[node] = names; len(names) == 0 {
		delete(d.by, node)
	}
	return true
}

func (d *differences) replace(by map[string][]string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.by = by
}

// SettingsDiffer returns, for each node, the names of the settings that change answers and differ
// from the leader's, as far as the leader knows. It returns nil when all are equal, or when nothing
// is compared because there is no TLS.
func (n *Node) SettingsDiffer() map[string][]string {
	d := n.differences.get()
	maps.DeleteFunc(d, func(node string, _ []string) bool { return !n.members.IsMember(node) }) // nodes that have left
	if len(d) == 0 {
		return nil
	}
	return d
}

func (n *Node) fingerprints() map[string][]byte {
	return n.cfg.SettingFingerprints([]byte(n.members.ClusterID()))
}

// settingList has the fingerprints of a node, or the settings that differ on the nodes.
type settingList []settingEntry

type settingEntry struct {
	node, name  string
	fingerprint []byte
}

// Fields is part of wire.Message.
func (l *settingList) Fields() wire.Fields {
	return wire.Fields{1: wire.List((*[]settingEntry)(l), wire.MaxMembers*maxSettings, func(e *settingEntry) wire.Fields {
		return wire.Fields{1: &e.node, 2: &e.name, 3: &e.fingerprint}
	})}
}

func encodeFingerprints(fingerprints map[string][]byte) []byte {
	var list settingList
	for _, name := range slices.Sorted(maps.Keys(fingerprints)) {
		list = append(list, settingEntry{name: name, fingerprint: fingerprints[name]})
	}
	return wire.Encode(&list)
}

func decodeFingerprints(b []byte) (map[string][]byte, error) {
	var list settingList
	err := wire.Decode(b, &list)
	if len(list) > maxSettings {
		return nil, fmt.Errorf("%w: %d settings", fsm.ErrCorrupt, len(list))
	}
	fingerprints := map[string][]byte{}
	for _, e := range list {
		fingerprints[e.name] = e.fingerprint
	}
	return fingerprints, err
}

func encodeDifferences(by map[string][]string) []byte {
	var list settingList
	for _, node := range slices.Sorted(maps.Keys(by)) {
		for _, name := range by[node] {
			list = append(list, settingEntry{node: node, name: name})
		}
	}
	return wire.Encode(&list)
}

func decodeDifferences(b []byte) (map[string][]string, error) {
	var list settingList
	err := wire.Decode(b, &list)
	by := map[string][]string{}
	for _, e := range list {
		by[e.node] = append(by[e.node], e.name)
	}
	return by, err
}

// differing returns the sorted names of the fingerprints that differ.
func differing(a, b map[string][]byte) (names []string) {
	all := maps.Clone(a)
	maps.Copy(all, b)
	for _, name := range slices.Sorted(maps.Keys(all)) {
		if !bytes.Equal(a[name], b[name]) {
			names = append(names, name)
		}
	}
	return names
}

// serveSettings answers sendSettings, on the leader.
func (n *Node) serveSettings(ctx context.Context, payload []byte) (transport.Status, []byte) {
	h := transport.Caller(ctx)
	switch {
	case !h.Proven || n.cfg.SettingFingerprints == nil:
		return transport.StatusRefused, []byte("settings are compared under TLS only")
	case !n.IsLeader() || !n.differences.collects.Load(): // a new leader first deletes the list that it had as a follower
		return transport.StatusNotLeader, nil
	}
	fingerprints, err := decodeFingerprints(payload)
	if err != nil {
		return transport.StatusRefused, []byte(err.Error())
	}
	names := differing(fingerprints, n.fingerprints())
	if n.differences.set(h.From, names) {
		n.logDifference(h.From, names)
	}
	return transport.StatusOK, encodeDifferences(n.differences.get())
}

func (n *Node) logDifference(node string, names []string) {
	if len(names) == 0 {
		n.log.Info("settings are equal again", "node", node)
		return
	}
	n.log.Warn("settings that change answers differ from the leader's", "node", node, "settings", strings.Join(names, ", "))
}

// compareSettings sends this node's fingerprints to each new leader, and repeats that regularly.
func (n *Node) compareSettings() {
	if n.cfg.TLS == nil || n.cfg.SettingFingerprints == nil {
		return
	}
	for n.ctx.Err() == nil {
		led := n.IsLeader()
		if led && !n.differences.collects.Load() {
			n.differences.replace(nil) // the other nodes will send their fingerprints to the new leader
		}
		n.differences.collects.Store(led)
		leader, _ := n.members.CurrentLeader()
		interval := compareInterval
		if !led {
			if err := n.sendSettings(); err != nil {
				n.log.Debug("settings not compared yet", "error", err)
				interval = compareRetry
			}
		}
		for end := time.Now().Add(interval); n.ctx.Err() == nil && time.Now().Before(end); {
			wait.Sleep(n.ctx, compareRetry)
			if now, _ := n.members.CurrentLeader(); now.Name != leader.Name || n.IsLeader() != led {
				break
			}
		}
	}
}

func (n *Node) sendSettings() error {
	l, ok := n.members.CurrentLeader()
	if !ok || l.Self || n.members.ClusterID() == "" {
		return fsm.ErrNoLeader
	}
	ctx, cancel := context.WithTimeout(n.ctx, transport.CallTimeout)
	defer cancel()
	f, err := n.client.Call(ctx, l.Name, l.Addr, transport.CallSettings, encodeFingerprints(n.fingerprints()))
	if err != nil {
		return err
	}
	if f.Status != transport.StatusOK {
		return fmt.Errorf("%w: answer %d", transport.ErrRefused, f.Status)
	}
	by, err := decodeDifferences(f.Payload)
	if err != nil {
		return err
	}
	if names := by[n.cfg.Name]; !slices.Equal(names, n.differences.get()[n.cfg.Name]) {
		n.logDifference(n.cfg.Name, names)
	}
	n.differences.replace(by)
	return nil
}
