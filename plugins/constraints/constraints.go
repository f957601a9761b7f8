// Package constraints holds records to what their collection declares across records: unique fields,
// references with counters, and expiry. See docs/reference/rules.md.
//
// Each unique field and each reference has an index of replicated rows, which change in the transaction
// of their record. What can take long is a job, which the leader works off: building and dropping an
// index, following a deletion, and expiry. docs/adr/0053-rules-and-constraints.md has the reasons.
//
// Its API is not stable.
package constraints

import (
	"context"
	"log/slog"

	"quinto/plugins"
)

// Name is the name of the module. It is always on, because an index that misses a write is wrong.
const Name = "quinto.constraints"

// The keys in data.quinto.
const uniqueKey, refsKey, expiresKey = "unique", "refs", "expires"

var keys = []string{uniqueKey, refsKey, expiresKey}

func init() {
	plugins.Register(plugins.Module{Name: Name, New: func() any { return new(plugin) }, Auto: func(*plugins.Settings) bool { return true }})
}

type plugin struct {
	host     plugins.Host
	log      *slog.Logger
	readOnly bool
}

var (
	_ plugins.DeclarationReader = (*plugin)(nil)
	_ plugins.LeaderTask        = (*plugin)(nil)
	_ plugins.RouteProvider     = (*plugin)(nil)
)

// Provision implements plugins.Provisioner.
func (p *plugin) Provision(_ context.Context, s plugins.Settings) error {
	p.log, p.readOnly = s.Log, s.ReadOnly
	return nil
}

// DeclarationKeys implements plugins.DeclarationReader.
func (*plugin) DeclarationKeys(kind string) []string {
	if kind != "collection" {
		return nil
	}
	return keys
}

// Enforcers implements plugins.DeclarationReader.
func (*plugin) Enforcers() []plugins.Enforcer {
	return []plugins.Enforcer{{Keys: keys, AfterWrite: afterWrite}}
}

func afterWrite(_ context.Context, tx plugins.Tx, changes []*plugins.Change) error {
	if changes[0].Kind == "collection" {
		return collectionsChanged(tx, changes)
	}
	return recordsChanged(tx, changes)
}
