package node

import (
	"context"
	"errors"
	"fmt"
	"io"
	"reflect"
	"slices"

	"quinto/api/config"
	"quinto/plugins"
)

// eventListener is the plugin for one entry of event_listeners.
type eventListener struct {
	settings config.Listener
	plugin   any
	// notifier is the plugin, if it does nothing but deliver. Only then can a running node replace it.
	notifier plugins.Notifier
}

type eventListeners []*eventListener

// loadListeners returns the listeners of c. It only loads those that the node does not have with the
// same settings. After an error, it has closed them.
func (n *Node) loadListeners(ctx context.Context, c *config.Config) (all eventListeners, err error) {
	for _, l := range c.Listeners {
		if i := slices.IndexFunc(n.listeners, func(old *eventListener) bool { return reflect.DeepEqual(old.settings, l) }); i >= 0 {
			all = append(all, n.listeners[i])
			continue
		}
		s := n.settings(l.Name, l.Use)
		s.Actions, s.Resources, s.URL, s.Secret, s.Params = l.Actions, l.Resources, l.URL, l.Secret, l.Params
		s.Log = s.Log.With("listener", l.Name)
		p, err := n.known.Load(ctx, s)
		if err == nil {
			var roles plugins.Set
			if !roles.Add(p) {
				err = fmt.Errorf("plugin %q: %q implements none of the interfaces of package plugins", l.Name, l.Use)
			}
			all = append(all, &eventListener{l, p, onlyNotifier(roles)})
		}
		if err != nil {
			return nil, errors.Join(err, all.without(n.listeners).close())
		}
	}
	return all, nil
}

// onlyNotifier returns the plugin of a set of one, if it is a notifier and has no other role.
func onlyNotifier(roles plugins.Set) plugins.Notifier {
	for field, list := range reflect.ValueOf(roles).Fields() {
		if field.IsExported() && list.IsZero() == (field.Name == "Notifiers") {
			return nil
		}
	}
	return roles.Notifiers[0]
}

func (all eventListeners) without(others eventListeners) eventListeners {
	return slices.DeleteFunc(slices.Clone(all), func(l *eventListener) bool { return slices.Contains(others, l) })
}

// fixed returns those that take part in requests. They belong to Node.plugins, which closes them.
func (all eventListeners) fixed() eventListeners {
	return slices.DeleteFunc(slices.Clone(all), func(l *eventListener) bool { return l.notifier != nil })
}

func (all eventListeners) close() (err error) {
	for _, l := range all {
		if c, ok := l.plugin.(io.Closer); ok {
			err = errors.Join(err, c.Close())
		}
	}
	return err
}

// notifiers returns those of the plugins and of listeners.
func (n *Node) notifiers(listeners eventListeners) []plugins.Notifier {
	all := slices.Clone(n.plugins.Notifiers)
	for _, l := range listeners {
		if l.notifier != nil {
			all = append(all, l.notifier)
		}
	}
	return all
}

// loadPlugins loads the plugins in includes and the event listeners. The caller calls closePlugins.
func (n *Node) loadPlugins(ctx context.Context) (err error) {
	if n.plugins, err = n.known.Open(ctx, n.pluginSettings()); err != nil {
		return err
	}
	n.listeners, err = n.loadListeners(ctx, n.config)
	for _, l := range n.listeners.fixed() {
		n.plugins.Add(l.plugin)
	}
	return err
}

func (n *Node) closePlugins() error {
	if n.plugins == nil {
		return nil
	}
	n.reloads.mu.Lock()
	defer n.reloads.mu.Unlock()
	return errors.Join(n.listeners.without(n.listeners.fixed()).close(), n.plugins.Close())
}
