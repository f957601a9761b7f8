package node

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"
	"slices"
	"strings"

	"quinto/api"
	"quinto/api/config"
	"quinto/fsm"
	"quinto/plugins"
)

// Options are the options of Open. With the zero value, a node is like that of `quinto start`.
type Options struct {
	// DataDir is the folder for all data. Empty: what the settings say, by default "data".
	DataDir string
	// SettingsFile is the path of an INI file. Empty: quinto.ini in the data folder, which the first
	// start writes with random secrets. The nodes of a cluster need the same secrets.
	SettingsFile string
	// Settings override those of the file, by their names in docs/reference/settings.md.
	// "server.host" and "server.port" are those of [server:main]; with port "0" a free one is chosen.
	// An unknown name is an error.
	Settings map[string]string
	// Plugins are the plugins that the settings can name. Nil: those that the program imports.
	Plugins *plugins.Registry
	// Logger gets the log of all parts. Nil: no log.
	Logger *slog.Logger
}

// Open starts a node in this process. The caller closes it. It reads no settings from the
// environment but OTEL_*, handles no signals and does not tune the garbage collector.
//
// A node that is alone is ready when Open returns. One of several needs the others: see WaitReady.
// After an error, nothing is left open. The error is about a setting, a port or a folder. ctx only
// limits the start.
func Open(ctx context.Context, o Options) (*Node, error) {
	if o.Plugins == nil {
		o.Plugins = plugins.Registered()
	}
	c, err := o.load()
	if err != nil {
		return nil, err
	}
	n, err := Setup{Config: c, Version: api.BuildVersion(""), Plugins: o.Plugins, Logger: o.Logger}.Open(ctx)
	if err != nil {
		return nil, err
	}
	for _, line := range append(c.Warnings(), c.Exposure()...) {
		n.log.Warn(line)
	}
	if n.needs.single {
		if err := n.WaitReady(ctx); err != nil {
			return nil, errors.Join(err, n.Close())
		}
	}
	return n, nil
}

// load returns the settings of the node.
func (o Options) load() (*config.Config, error) {
	given := map[string]string{}
	for name, value := range o.Settings {
		given[strings.TrimPrefix(name, "kinto.")] = value
	}
	if o.DataDir != "" {
		given["quinto.data_dir"] = o.DataDir
	}
	from := config.Options{Path: o.SettingsFile, Flags: given, Modules: o.Plugins.Modules()}
	c, _, err := LoadOrWriteSettings(from)
	if err != nil {
		return nil, err
	}
	for name := range o.Settings { // a warning would not do, because there may be no log
		ofServer := strings.HasPrefix(name, "server.") && name != config.HostKey && name != config.PortKey
		if ofServer || slices.Contains(c.Unknown, strings.TrimPrefix(name, "kinto.")) {
			return nil, fmt.Errorf("the options have the unknown setting %q", name)
		}
	}
	for name := range strings.FieldsSeq(given["includes"]) {
		if !slices.Contains(o.Plugins.Plugins(), name) {
			return nil, fmt.Errorf("the options include the plugin %q, which the program does not import", name)
		}
	}
	// The program may change its working directory while the node runs.
	if from.Path, err = filepath.Abs(c.Path); err != nil {
		return nil, err
	}
	if given["quinto.data_dir"], err = filepath.Abs(c.Cluster.DataDir); err != nil {
		return nil, err
	}
	return config.Load(from)
}

// View calls f with a state that has every write which any node has acknowledged. No permissions
// are checked, and f must not keep the reader. The error is that of f, or says that there is no
// leader or that the node is closed.
func (n *Node) View(ctx context.Context, f func(fsm.Reader) error) error {
	v, err := n.cluster.View(ctx, fsm.Freshness{Level: fsm.Linearizable})
	if err != nil {
		return err
	}
	defer v.Close()
	return f(v)
}
