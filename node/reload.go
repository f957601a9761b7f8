package node

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"quinto/api/config"
	"quinto/fsm"
	"quinto/internal/logging"
)

// reloads is what a node knows about reading its settings again.
type reloads struct {
	mu      sync.Mutex   // one at a time; guards Node.listeners
	failed  atomic.Bool  // the last one
	waiting atomic.Int64 // settings that need a restart
}

// Reload reads the settings file and the certificates again, applies what needs no restart, and
// logs the result. After an error nothing has changed.
func (n *Node) Reload(ctx context.Context) (config.Changes, error) {
	n.reloads.mu.Lock()
	defer n.reloads.mu.Unlock()
	if n.stopping() {
		return config.Changes{}, fsm.ErrClosed
	}
	changes, err := n.reload(ctx)
	n.reloads.failed.Store(err != nil)
	if err != nil {
		n.log.Error("the settings were not reloaded; nothing has changed", "error", OneLine(err))
		return config.Changes{}, err
	}
	n.reloads.waiting.Store(int64(len(changes.Restart)))
	n.log.Info("settings reloaded", "applied", strings.Join(changes.Applied, ", "))
	return changes, nil
}

// reload first does everything that can fail, and only then changes the node.
func (n *Node) reload(ctx context.Context) (changes config.Changes, err error) {
	wanted, err := n.config.Reread()
	if err != nil {
		return changes, err
	}
	listeners, err := n.loadListeners(ctx, wanted)
	if err != nil {
		return changes, wanted.Hide(err)
	}
	both := append(listeners.without(n.listeners), n.listeners...)
	defer func() {
		if err := both.without(n.listeners).close(); err != nil {
			n.log.Warn("an event listener could not be closed", "error", err)
		}
	}()
	replaceable := slices.Equal(listeners.fixed(), n.listeners.fixed())
	next, changes, err := n.config.Merge(wanted, replaceable)
	if err != nil {
		return changes, err
	}
	switches, err := n.tls.prepare(next)
	if err != nil {
		return changes, err
	}
	if replaceable && !slices.Equal(listeners, n.listeners) {
		if err := n.dispatcher.Replace(n.notifiers(listeners)); err != nil {
			return changes, err
		}
		n.listeners = listeners
	}

	for _, use := range switches {
		use()
	}
	if n.logLevel != nil && next.LogLevel != n.config.Current().LogLevel {
		n.logLevel.Set(logging.Level(next.LogLevel))
	}
	n.config.Adopt(next)
	n.server.Resize()
	return changes, nil
}

var reloadCall = adminCall{name: CallReload, run: func(ctx context.Context, n *Node, _ io.Reader, out io.Writer) error {
	changes, err := n.Reload(ctx)
	if err != nil {
		return fmt.Errorf("nothing has changed: %w", err)
	}
	return json.NewEncoder(out).Encode(changes)
}}
