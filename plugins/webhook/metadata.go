package webhook

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"
	"time"

	"quinto/fsm"
	"quinto/plugins"
	"quinto/plugins/kit/outbound"
)

// MetadataName is the name of the plugin for webhooks in metadata, for `includes`.
const MetadataName = "quinto.webhooks"

// DeclaredPrefix begins the names of their notifiers.
const DeclaredPrefix = "meta-"

const (
	rowPrefix       = plugins.DeclaredPrefix + "webhooks"
	defaultPorts    = "443 8443"
	DefaultMaxHooks = 200  // in all metadata; setting webhooks.max_hooks
	MostHooks       = 1000 // upper limit of webhooks.max_hooks
)

func init() {
	plugins.Register(plugins.Module{Name: MetadataName, New: func() any { return new(Metadata) },
		Settings: []plugins.Setting{{Name: "webhooks.allow_networks webhooks.ports webhooks.max_hooks webhooks.timeout_seconds webhooks.ca_file"}}})
}

// Metadata is the plugin of webhooks that the metadata of a bucket or a collection declares:
//
//	includes = quinto.webhooks
//	webhooks.allow_networks = 10.1.0.0/16
//	webhooks.ports = 443 8443
//	webhooks.ca_file = /etc/ssl/own.pem
//	webhooks.timeout_seconds = 10
//	webhooks.max_hooks = 200
//
// The declarations of each object, with their secrets, are stored in a replicated row that no
// request can read. The object itself never contains the secrets (docs/adr/0014).
type Metadata struct {
	guard  *outbound.Guard
	ports  []string
	most   int64
	sender poster

	mu      sync.Mutex
	known   map[string]*declared // by the notifier's name
	applied uint64               // the index of the state that known is from

	reservations reservations
}

// Provision reads the settings webhooks.*.
func (m *Metadata) Provision(_ context.Context, s plugins.Settings) (err error) {
	m.known = map[string]*declared{}
	if m.guard, err = outbound.NewGuard(s.List("webhooks.allow_networks")); err != nil {
		return fmt.Errorf("webhooks.allow_networks: %w", err)
	}
	if m.ports = s.List("webhooks.ports"); len(m.ports) == 0 {
		m.ports = strings.Fields(defaultPorts)
	}
	if m.most, err = s.Number("webhooks.max_hooks", DefaultMaxHooks, 1, MostHooks); err != nil {
		return err
	}
	seconds, err := s.Number("webhooks.timeout_seconds", int64(DefaultTimeout/time.Second), 1, int64(MaxTimeout/time.Second))
	if err != nil {
		return err
	}
	m.sender = poster{outbound.NewClient(m.guard), time.Duration(seconds) * time.Second, outbound.Brief}
	if file := s.Text("webhooks.ca_file", ""); file != "" {
		if err := outbound.Trust(m.sender.client, file); err != nil {
			return fmt.Errorf("webhooks.ca_file: %w", err)
		}
	}
	return nil
}

// Close closes the idle connections.
func (m *Metadata) Close() error {
	if m.sender.client != nil {
		m.sender.client.CloseIdleConnections()
	}
	return nil
}

// Capabilities implements plugins.CapabilityProvider. Clients need to check it: Kinto would show
// a secret in metadata to every reader.
func (m *Metadata) Capabilities() []plugins.Capability {
	return []plugins.Capability{{Name: "webhooks", Body: fmt.Sprintf(
		`{"description":"Buckets and collections may declare webhooks in their metadata.","url":"https://www.standardwebhooks.com/","max_per_object":%d}`, MaxDeclared)}}
}

// DeclarationKeys implements plugins.DeclarationReader.
func (m *Metadata) DeclarationKeys(string) []string { return []string{metadataHooks} }

// Enforcers implements plugins.DeclarationReader.
func (m *Metadata) Enforcers() []plugins.Enforcer { return nil }

// BeforeCommit checks the webhooks of a bucket or a collection, removes their secrets from its
// data, and stores them in the row of the object.
func (m *Metadata) BeforeCommit(_ context.Context, c *plugins.Change) error {
	if c.Kind != "bucket" && c.Kind != "collection" {
		return nil
	}
	settings, ok := c.View.(fsm.SettingReader)
	if !ok {
		return errors.New("webhook: the state has no settings")
	}
	if c.New == nil {
		return m.removed(settings, c)
	}
	// A plugin could not mend a declaration that the settings no longer allow.
	if c.ByPlugin && c.Old != nil && bytes.Equal(plugins.Declaration(c.Old, metadataHooks), plugins.Declaration(c.New, metadataHooks)) {
		return nil
	}
	value, err := settings.Setting(rowName(c.Path))
	if err != nil {
		return err
	}
	given, bad := m.definitions(c.New.Data, c.Kind)
	if bad != nil {
		return bad.refusal()
	}
	old, err := readRow(value)
	if err != nil {
		return err
	}
	// The row may have hooks that are out of date, from an earlier object at this path, or
	// because the object no longer declares them.
	old.Hooks = slices.DeleteFunc(old.Hooks, func(d definition) bool { return c.Old == nil || !declares(c.Old.Data, d.Name) })
	now, made, bad := renew(&old, given, c)
	if bad != nil {
		return bad.refusal()
	}
	if err := m.room(settings, c, int64(len(now.Hooks)), int64(len(old.Hooks))); err != nil {
		return err
	}
	for _, id := range made {
		c.Also(fsm.Op{Type: fsm.OpRegisterNotifier, Name: id, Value: declaredHash})
	}
	if len(given) > 0 {
		c.New.Data = withoutSecrets(c.New.Data, given)
	}
	return keep(c, value, &now)
}

// renew returns the row of an object for its new data. made has the names of new notifiers.
func renew(old *row, given []definition, c *plugins.Change) (now row, made []string, bad *fieldError) {
	for _, d := range given {
		was := old.find(d.Name)
		switch {
		case was != nil:
			d.ID, d.By = was.ID, was.By
			if d.Secret == "" {
				d.Secret = was.Secret
			}
		case d.Secret != "":
			d.ID, d.By = newID(), c.UserID
			made = append(made, d.ID)
		case c.Old != nil && declares(c.Old.Data, d.Name):
			continue // it was imported without its secret, and starts when it gets one
		default:
			return now, nil, &fieldError{metadataPlace + "." + d.Name + ".secret", "Required"}
		}
		now.Hooks = append(now.Hooks, d)
	}
	return now, made, nil
}

// keep writes the row of an object, if it has changed.
func keep(c *plugins.Change, was []byte, now *row) error {
	op := fsm.Op{Type: fsm.OpSetSetting, Name: rowName(c.Path)}
	if len(now.Hooks) > 0 {
		var err error
		if op.Value, err = json.Marshal(now); err != nil {
			return err
		}
	}
	if !bytes.Equal(was, op.Value) {
		c.Also(op)
	}
	return nil
}

// removed deletes the rows of a deleted object and of everything in it.
func (m *Metadata) removed(settings fsm.SettingReader, c *plugins.Change) error {
	return settings.Settings(rowName(c.Path), func(name string, _ []byte) bool {
		if p := fsm.Path(strings.TrimPrefix(name, rowPrefix)); p == c.Path || p.Under(c.Path) {
			c.Also(fsm.Op{Type: fsm.OpSetSetting, Name: name})
		}
		return true
	})
}

// Prefix implements plugins.Declarer.
func (m *Metadata) Prefix() string { return DeclaredPrefix }

// Changes implements plugins.Declarer.
func (m *Metadata) Changes(e *fsm.Event) bool {
	kind := plugins.KindName(e.Path)
	return e.Action == fsm.ActionFlush || kind == "bucket" || kind == "collection"
}

// Declared implements plugins.Declarer. It returns the webhooks in the rows that the objects
// still declare.
func (m *Metadata) Declared(v *fsm.View) (all []plugins.ScopedNotifier, stale []fsm.Op, err error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	// Requests for the status and the dispatcher take their views independently. Whoever has the older
	// one gets the notifiers that are in use, but does not change them.
	older := v.Applied() < m.applied
	seen := map[string]*declared{}
	var failed error
	err = v.Settings(rowPrefix+"/", func(name string, value []byte) bool {
		p := fsm.Path(strings.TrimPrefix(name, rowPrefix))
		var o fsm.Object
		var r row
		if o, failed = v.Get(p); failed != nil {
			return false
		}
		if !o.Exists() {
			stale = append(stale, fsm.Op{Type: fsm.OpSetSetting, Name: name})
			return true
		}
		if r, failed = readRow(value); failed != nil {
			failed = fmt.Errorf("webhooks of %s: %w", p, failed)
			return false
		}
		for i := range r.Hooks {
			if d := &r.Hooks[i]; declares(o.Data, d.Name) {
				hook := m.known[d.ID]
				if hook == nil || !older {
					if hook, failed = m.bring(hook, p, d); failed != nil {
						return false
					}
				}
				seen[d.ID] = hook
				all = append(all, hook)
			}
		}
		return true
	})
	if err = errors.Join(err, failed); err == nil && !older {
		m.known, m.applied = seen, v.Applied()
	}
	return all, stale, err
}

// bring updates the notifier of a definition, or creates it if hook is nil.
func (m *Metadata) bring(hook *declared, p fsm.Path, d *definition) (*declared, error) {
	if hook == nil {
		hook = &declared{sender: &m.sender, id: d.ID, scope: p, name: d.Name}
	}
	return hook, hook.set(d)
}

var (
	_ plugins.Declarer           = (*Metadata)(nil)
	_ plugins.BeforeCommit       = (*Metadata)(nil)
	_ plugins.Provisioner        = (*Metadata)(nil)
	_ plugins.CapabilityProvider = (*Metadata)(nil)
	_ io.Closer                  = (*Metadata)(nil)
)
