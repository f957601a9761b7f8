package node

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"quinto/api/config"
	"quinto/api/kinds"
	"quinto/internal/setting"
	"quinto/plugins"
)

// kinds returns the rows of the table of resources.
func (n *Node) kinds() ([]*kinds.Kind, error) {
	all := kinds.Core()
	for _, k := range n.pluginKinds() {
		all = append(all, kinds.FromPlugin(&k))
	}
	lists := map[string]string{} // by kind, with "/*" for an object
	for _, k := range all {
		list := lists[k.Parent] + "/" + k.Plural
		if table := plugins.TableAt(list); table != "" {
			return nil, fmt.Errorf("the table %s of a plugin would share rows with the kind %q", table, k.Name)
		}
		lists[k.Name] = list + "/*"
	}
	return all, kinds.Check(all)
}

// pluginKinds returns the kinds that plugins add.
func (n *Node) pluginKinds() (all []plugins.Kind) {
	for _, p := range n.plugins.Kinds {
		all = append(all, p.Kinds()...)
	}
	return all
}

// kind finds a kind by its singular name, which Kinto's commands use for resources.
func (n *Node) kind(name string) (*kinds.Kind, bool) {
	kinds, err := n.kinds()
	if err != nil { // cannot happen: the node would not have started
		return nil, false
	}
	for _, k := range kinds {
		if k.Name == name {
			return k, true
		}
	}
	return nil, false
}

// withGrants returns the configuration with the permissions that the settings
// <kind>_{create,read,write}_principals give on kinds of plugins. Kinto's RouteFactory does that
// for every resource. Without it, nobody could write to a root list. A setting that no plugin declares
// gives nothing, because the operator is told that it has no effect.
func (n *Node) withGrants(kinds []*kinds.Kind) *config.Config {
	c := *n.config
	c.Principals = map[string][]string{}
	maps.Copy(c.Principals, n.config.Principals)
	for _, k := range kinds {
		for _, permission := range []string{"create", "read", "write"} {
			key := k.Name + "_" + permission
			if _, known := c.Principals[key]; known {
				continue
			}
			if text, given := c.Lookup(key + "_principals"); given && c.Declared(key+"_principals") {
				c.Principals[key] = setting.List(text)
			}
		}
	}
	c.Admins = append(slices.Clip(c.Admins), plugins.LocalAdministrator)
	return &c
}

// Kinds returns the rows of the table of resources for a node with these settings.
func Kinds(ctx context.Context, c *config.Config) ([]*kinds.Kind, error) {
	n := newNode(Setup{Config: c})
	if err := n.loadPlugins(ctx); err != nil {
		return nil, errors.Join(err, n.closePlugins())
	}
	kinds, err := n.kinds()
	return kinds, errors.Join(err, n.closePlugins())
}
