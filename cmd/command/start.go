package command

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"os"
	"os/signal"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"quinto/api"
	"quinto/api/config"
	"quinto/internal/logging"
	"quinto/node"
	"quinto/plugins"
)

type startFlags struct {
	ini, http              string
	join                   []string
	quiet, verbose, reload bool
}

// flagSettings has the setting for each flag of `quinto start` whose text is simply its value.
var flagSettings = map[string]string{
	"data":                       "quinto.data_dir",
	"port":                       config.PortKey,
	"cluster":                    "quinto.cluster",
	"gossip":                     "quinto.gossip",
	"name":                       "quinto.name",
	"replica":                    "quinto.replica",
	"zone":                       "quinto.zone",
	"expect":                     "quinto.expect",
	"cluster-tls-ca":             "quinto.cluster_tls_ca",
	"cluster-tls-cert":           "quinto.cluster_tls_cert",
	"cluster-tls-key":            "quinto.cluster_tls_key",
	"gossip-key-file":            "quinto.gossip_key_file",
	"http-tls-cert":              "quinto.http_tls_cert",
	"http-tls-key":               "quinto.http_tls_key",
	"insecure-plaintext-cluster": "quinto.insecure_plaintext_cluster",
}

func startCommand() *cobra.Command {
	var f startFlags
	c := &cobra.Command{
		Use:   "start",
		Short: "Run a node",
		Long: "Run a node. Without --join and --expect, it is a single node with a cluster of its own.\n\n" +
			"Settings come from --ini, or $KINTO_INI, or " + node.SettingsFile + " in the data folder, or, if you give no\n" +
			"--data, from " + node.KintoFile + ". If there is none, the first start writes " + node.SettingsFile + " to the data\n" +
			"folder: one for trying quinto out if only this machine can reach the node, and otherwise one in\n" +
			"which only the administrator creates accounts.\n\n" +
			"Flags override the environment, and the environment overrides the file.",
		Args: cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			return f.run(c.Context(), c.Flags(), os.Environ(), c.OutOrStdout(), c.ErrOrStderr())
		},
	}
	flags := c.Flags()
	flags.StringVar(&f.ini, "ini", "", "read settings from `FILE` (Kinto's INI format)")
	flags.String("data", "", "keep everything in the folder `DIR` (default \"data\")")
	flags.Int("port", 0, "serve HTTP on port `N` (default 8888)")
	flags.StringVar(&f.http, "http", "", "serve HTTP on `HOST:PORT`")
	flags.String("cluster", "", "accept connections from other nodes on `HOST:PORT`")
	flags.String("gossip", "", "find other nodes by gossip on `HOST:PORT` (UDP and TCP)")
	flags.String("name", "", "permanent `NAME` of the node in its cluster")
	flags.StringSliceVar(&f.join, "join", nil, "join the cluster of the nodes with these gossip addresses, `HOST:PORT[,…]`")
	flags.Bool("replica", false, "join as a read replica, without a vote")
	flags.String("zone", "", "the node is in the zone `NAME`")
	flags.Int("expect", 0, "start a new cluster as soon as `N` empty nodes have found each other")
	flags.BoolVar(&f.reload, "reload", false, "accepted for Kinto's scripts, without effect: see quinto reload")
	flags.String("cluster-tls-ca", "", "accept nodes with certificates from the authorities in `FILE`")
	flags.String("cluster-tls-cert", "", "certificate `FILE` that this node shows to other nodes")
	flags.String("cluster-tls-key", "", "private key `FILE` of that certificate")
	flags.String("gossip-key-file", "", "encrypt gossip with the keys in `FILE`")
	flags.String("http-tls-cert", "", "serve HTTPS with the certificate in `FILE`")
	flags.String("http-tls-key", "", "private key `FILE` of that certificate")
	flags.Bool("insecure-plaintext-cluster", false, "allow plaintext between machines: everyone who can reach the ports can then read and change all data")
	addVerbosity(c, &f.quiet, &f.verbose)
	c.MarkFlagsMutuallyExclusive("port", "http")
	return c
}

// settings returns the settings that were given as flags.
func (f *startFlags) settings(flags *pflag.FlagSet) (map[string]string, error) {
	s := map[string]string{}
	for flag, setting := range flagSettings {
		if flags.Changed(flag) {
			s[setting] = flags.Lookup(flag).Value.String()
		}
	}
	if flags.Changed("join") {
		s["quinto.join"] = strings.Join(f.join, ",")
	}
	if f.quiet || f.verbose {
		s[config.LogLevelKey] = logLevel(f.quiet, f.verbose)
	}
	if flags.Changed("http") {
		host, port, err := net.SplitHostPort(f.http)
		if err != nil {
			return nil, fmt.Errorf("--http %q: not HOST:PORT", f.http)
		}
		if host == "" {
			host = "0.0.0.0"
		}
		s[config.HostKey], s[config.PortKey] = host, port
	}
	return s, nil
}

// run loads the settings and serves until ctx ends.
func (f *startFlags) run(ctx context.Context, flags *pflag.FlagSet, environ []string, stdout, stderr io.Writer) error {
	hangups := make(chan os.Signal, 1) // from now on, or an early SIGHUP would end the process
	signal.Notify(hangups, syscall.SIGHUP)
	defer signal.Stop(hangups)
	settings, err := f.settings(flags)
	if err != nil {
		return err
	}
	known := plugins.Registered()
	c, first, err := node.LoadOrWriteSettings(config.Options{Path: f.ini, Environ: environ, Flags: settings, Modules: known.Modules()})
	if err != nil {
		return err
	}
	notes := consoleOf(ctx, stderr)
	notes.json.Store(c.LogFormat == "json")
	if first {
		fmt.Fprintf(notes, "quinto: wrote %s with a random secret\n", c.Path)
	}
	if !f.quiet {
		for _, line := range f.warnings(c) {
			fmt.Fprintln(notes, "quinto: warning:", line)
		}
	}
	level := new(slog.LevelVar)
	level.Set(logging.Level(c.LogLevel))
	tuneCollector()
	tuneScheduler()
	n, err := node.Setup{Config: c, Version: api.BuildVersion(Release), Stdout: stdout, Stderr: stderr,
		Logger: notes.logger(level), LogLevel: level, Exit: notes.exit}.Open(ctx)
	if err != nil {
		return err
	}
	if !c.Cluster.Alone() {
		tellSystemd(stateWaiting)
	}
	go reloadOn(ctx, hangups, n, notes)
	return serve(ctx, n, func() {
		if !f.quiet {
			warnOfUsers(ctx, n, c, first, notes)
		}
		fmt.Fprintf(notes, "quinto: node %s is ready: %s\n", n.Name(), n.URL())
		if !first || notes.json.Load() {
			return
		}
		if slices.Contains(known.Names(), plugins.AdminModule) && slices.Contains(c.Includes, plugins.AdminModule) {
			fmt.Fprintf(notes, "quinto: for a link that signs you in as administrator, run: %s admin --data %s\n", os.Args[0], c.Cluster.DataDir)
		}
		if c.Trial() { // the account stays, so nobody else should know its password
			fmt.Fprintf(stdout, "Open it in a browser, or try it:\n  curl -u you:%s -X PUT %sbuckets/first\n", rand.Text(), n.URL())
		}
	})
}

// warnOfUsers says which accounts and groups are missing, and what strangers can do.
func warnOfUsers(ctx context.Context, n *node.Node, c *config.Config, first bool, notes io.Writer) {
	if missing := n.MissingAccounts(ctx); len(missing) > 0 && !first {
		fmt.Fprintf(notes, "quinto: warning: the settings give permissions to accounts that do not exist yet (%s): create each with quinto create-user -u NAME\n",
			strings.Join(missing, ", "))
	}
	if missing := n.MissingGroups(ctx); len(missing) > 0 {
		fmt.Fprintf(notes, "quinto: warning: the settings give permissions to groups that do not exist yet (%s): create each as an administrator, in a bucket that only you can write\n",
			strings.Join(missing, ", "))
	}
	exposure := n.Exposure(ctx)
	for _, line := range exposure {
		fmt.Fprintln(notes, "quinto: warning:", line)
	}
	if len(exposure) == 0 && c.Reachable() != "" {
		fmt.Fprintln(notes, "quinto: others can reach this node; strangers get only what users share with everybody")
	}
}

func (f *startFlags) warnings(c *config.Config) []string {
	lines := c.Warnings()
	if f.reload {
		lines = append(lines, "--reload has no effect: run quinto reload after you change the settings")
	}
	return lines
}

// serve runs n until ctx ends or n fails, and then closes it. It calls ready as soon as n can serve
// requests.
func serve(ctx context.Context, n *node.Node, ready func()) error {
	serving, cancel := context.WithCancel(ctx)
	defer cancel()
	go func() {
		if n.WaitReady(serving) == nil {
			tellSystemd(stateReady)
			ready()
		}
	}()
	var failed error
	select {
	case <-ctx.Done():
	case <-n.Done():
		failed = n.Err()
	}
	cancel()
	tellSystemd(stateStopping)
	closed := make(chan error, 1)
	go func() { closed <- n.Close() }()
	if failed == nil {
		return asFailure(<-closed)
	}
	select {
	case err := <-closed:
		return failure{errors.Join(failed, err)}
	case <-time.After(closeLimit): // the disk may hang, so end the process anyway
		return failure{failed}
	}
}

// closeLimit limits the time for closing a node that has failed.
const closeLimit = 30 * time.Second
