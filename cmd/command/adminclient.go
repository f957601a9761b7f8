package command

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/spf13/cobra"

	"quinto/api"
	"quinto/api/config"
	"quinto/internal/logging"
	"quinto/node"
	"quinto/plugins"
)

// exit is an error with its own exit code, for the codes that Kinto's commands return.
type exit struct {
	code int
	error
}

// Unwrap returns the error without the exit code.
func (e exit) Unwrap() error { return e.error }

// adminFlags are the flags of every command that works on a node's data.
type adminFlags struct {
	ini, data      string
	quiet, verbose bool
	existing       bool // fail if the data folder does not belong to a node yet
	stderr         io.Writer
}

func (f *adminFlags) add(c *cobra.Command) {
	flags := c.Flags()
	flags.StringVar(&f.ini, "ini", "", "read settings from `FILE` (default $KINTO_INI, then quinto.ini in the data folder, then config/kinto.ini)")
	flags.StringVar(&f.data, "data", "", "use the node in the data folder `DIR` (default \"data\")")
	addVerbosity(c, &f.quiet, &f.verbose)
}

// addVerbosity adds Kinto's -q and -v, with their long names.
func addVerbosity(c *cobra.Command, quiet, verbose *bool) {
	flags := c.Flags()
	flags.BoolVarP(quiet, "quiet", "q", false, "log errors only")
	flags.BoolVarP(verbose, "verbose", "v", false, "log everything to stderr")
	flags.BoolVar(verbose, "debug", false, "same as --verbose")
	c.MarkFlagsMutuallyExclusive("quiet", "verbose")
	c.MarkFlagsMutuallyExclusive("quiet", "debug")
}

// logLevel returns the name of the level that -q and -v ask for.
func logLevel(quiet, verbose bool) string {
	switch {
	case verbose:
		return "debug"
	case quiet:
		return "error"
	default:
		return "warn"
	}
}

// load reads the settings in the same way as `quinto start` with the same flags, but writes no
// file.
func (f *adminFlags) load(c *cobra.Command) (*config.Config, error) {
	f.stderr = c.ErrOrStderr()
	o := config.Options{Path: f.ini, Environ: os.Environ(), Flags: map[string]string{}, Beside: true,
		Modules: plugins.Registered().Modules()}
	if f.data != "" {
		o.Flags["quinto.data_dir"] = f.data
	}
	return node.LoadSettings(o)
}

// withSettings returns a RunE that loads the settings, and then calls run.
func (f *adminFlags) withSettings(run func(*cobra.Command, []string, *config.Config) error) func(*cobra.Command, []string) error {
	return func(c *cobra.Command, args []string) error {
		settings, err := f.load(c)
		if err != nil {
			return err
		}
		return run(c, args, settings)
	}
}

// setup describes a node that this process opens itself.
func (f *adminFlags) setup(c *config.Config) node.Setup {
	log := logging.New(f.stderr, logging.Options{Name: "quinto", Level: logging.Level(logLevel(f.quiet, f.verbose))})
	return node.Setup{Config: c, Version: api.BuildVersion(Release), Logger: log, Stderr: f.stderr,
		Exit: (&console{stderr: f.stderr}).exit}
}

// call sends one request to the node: in is encoded as JSON, and the answer is decoded into out,
// unless out is nil.
func (f *adminFlags) call(ctx context.Context, c *config.Config, name string, in, out any) error {
	conn, err := f.connect(ctx, c)
	if err != nil {
		return err
	}
	return callAndClose(ctx, conn, name, in, out)
}

func callAndClose(ctx context.Context, conn node.Conn, name string, in, out any) error {
	err := node.Ask(ctx, conn, name, in, out)
	return asFailure(errors.Join(err, conn.Close()))
}

// connect connects to the node of c's data folder. If no process uses the folder, connect opens the
// node itself, which only works in a cluster of one.
func (f *adminFlags) connect(ctx context.Context, c *config.Config) (node.Conn, error) {
	if c.Memory {
		return nil, errors.New("storage_backend is memory: all data is in the server's process, where commands cannot reach it")
	}
	conn, err := node.Dial(ctx, c.Cluster.DataDir)
	if errors.Is(err, node.ErrNotServed) {
		if _, err := os.Stat(filepath.Join(c.Cluster.DataDir, node.StoreFolder)); f.existing && errors.Is(err, fs.ErrNotExist) {
			return nil, failure{fmt.Errorf("data folder %q does not belong to a node", c.Cluster.DataDir)}
		}
		conn, err = node.OpenAlone(ctx, f.setup(c))
	}
	if err != nil {
		return nil, failure{err}
	}
	return conn, nil
}
