// Package quotas reads the settings quotas.* of Kinto: how much a bucket or a collection may contain.
//
// The API of this package is not stable.
package quotas

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"strings"

	"quinto/fsm"
	"quinto/plugins"
)

// Module switches the quotas of buckets and collections on in `includes`. Kinto had that plugin
// until 19.6. Here package fsm counts what is stored, and a plan refuses what does not fit.
const Module = "kinto.plugins.quotas"

var quotaSetting = regexp.MustCompile(`^quotas\.(bucket|collection)_(.+_)?max_(bytes|items|bytes_per_item)$`)

func init() {
	plugins.Register(plugins.Module{Name: Module, New: func() any { return new(Limits) },
		Settings: []plugins.Setting{{Name: "quotas.*", Doc: "quotas"}}})
}

// Limits are the settings quotas.*. They are looked up for each write, because the environment may have
// one for any bucket.
type Limits struct{ settings plugins.Settings }

// Provision refuses wrong names and values.
func (p *Limits) Provision(_ context.Context, s plugins.Settings) error {
	p.settings = s
	for _, name := range s.Names {
		if !strings.HasPrefix(name, "quotas.") {
			continue
		}
		if !quotaSetting.MatchString(name) {
			return fmt.Errorf("%s: there is no such quota", name)
		}
		if _, err := p.first([]string{""}, name); err != nil {
			return err
		}
	}
	for _, general := range []string{"quotas.bucket_", "quotas.collection_"} { // they may be in the environment
		for _, name := range []string{"max_bytes", "max_items", "max_bytes_per_item"} {
			if _, err := p.first([]string{general}, name); err != nil {
				return err
			}
		}
	}
	return nil
}

// Capabilities implements plugins.CapabilityProvider, with Kinto's text.
func (*Limits) Capabilities() []plugins.Capability {
	return []plugins.Capability{{Name: "quotas", Body: `{"description":"Quotas Management on buckets and collections.","url":"https://kinto.readthedocs.io"}`}}
}

// Quota returns how much a bucket or a collection may contain, or fsm.NoLimit for a measure. The error
// is about the settings.
func (p *Limits) Quota(scope fsm.Path) (fsm.Usage, error) {
	all := quotaPrefixes(scope)
	bytes, err := p.first(all, "max_bytes")
	items, failed := p.first(all, "max_items")
	limits := fsm.NoLimits()
	limits[fsm.Bytes], limits[fsm.Items] = bytes, items
	return limits, errors.Join(err, failed)
}

// ItemQuota is like Quota, for the fsm.Size of the object at a path. The setting of a collection wins
// over that of its bucket.
func (p *Limits) ItemQuota(at fsm.Path) (int64, error) {
	bucket, collection := fsm.Scopes(at)
	return p.first(append(quotaPrefixes(collection), quotaPrefixes(bucket)...), "max_bytes_per_item")
}

// quotaPrefixes returns how the settings of a scope begin, the most specific first.
func quotaPrefixes(scope fsm.Path) []string {
	switch bucket, collection := fsm.Scopes(scope); {
	case collection != "":
		inBucket := "quotas.collection_" + bucket.ID() + "_"
		return []string{inBucket + collection.ID() + "_", inBucket, "quotas.collection_"}
	case bucket != "":
		return []string{"quotas.bucket_" + bucket.ID() + "_", "quotas.bucket_"}
	}
	return nil
}

// first returns the first of some settings that is set, or fsm.NoLimit.
func (p *Limits) first(prefixes []string, name string) (int64, error) {
	for _, prefix := range prefixes {
		if limit, err := p.settings.Number(prefix+name, fsm.NoLimit, 0, 1<<50); err != nil || limit != fsm.NoLimit {
			return limit, err
		}
	}
	return fsm.NoLimit, nil
}
