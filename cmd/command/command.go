// Package command contains the whole program quinto as a function.
//
// To build a binary with your own plugins, write a main package that imports them and
// plugins/standard, and call Main in the same way as cmd/quinto. Main and its exit codes are stable.
package command

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"runtime"
	"syscall"

	"github.com/spf13/cobra"

	"quinto/api"
	"quinto/node"
	"quinto/plugins"
)

// Exit codes of Main.
const (
	// ExitOK is returned when everything went well, also after a graceful stop.
	ExitOK = 0
	// ExitFailure is returned when something failed while the command ran.
	ExitFailure = 1
	// ExitUsage is returned when the command did not begin, because of a bad flag, setting, port or
	// directory.
	ExitUsage = 2
)

// Release is the version of a released binary, set by the linker. Otherwise it is empty.
var Release string

// failure is an error that happened after the program had begun its work.
type failure struct{ error }

// Unwrap returns the error that happened.
func (f failure) Unwrap() error { return f.error }

// asFailure returns err as a failure, or nil.
func asFailure(err error) error {
	if err == nil {
		return nil
	}
	return failure{err}
}

// Main runs the command line args, without the program's name, and returns the exit code. An error
// is printed as one line on stderr. SIGTERM, SIGINT or the end of ctx stops a server gracefully. A
// second signal ends the process immediately.
func Main(ctx context.Context, args []string, stdout, stderr io.Writer) int {
	return mainWith(ctx, args, os.Stdin, stdout, stderr)
}

func mainWith(ctx context.Context, args []string, stdin io.Reader, stdout, stderr io.Writer) int {
	notes := &console{stderr: stderr}
	ctx, cancel := withSignals(context.WithValue(ctx, consoleKey{}, notes), notes)
	defer cancel()
	root := rootCommand()
	root.SetArgs(args)
	root.SetIn(stdin)
	root.SetOut(stdout)
	root.SetErr(stderr)
	err := root.ExecuteContext(ctx)
	if err == nil {
		return ExitOK
	}
	notes.fail(node.OneLine(err))
	if e, ok := errors.AsType[exit](err); ok {
		return e.code
	}
	if own := new(plugins.ExitError); errors.As(err, &own) {
		return own.Code
	}
	if _, ok := errors.AsType[failure](err); ok {
		return ExitFailure
	}
	return ExitUsage
}

// rootCommand returns the program's command with all its subcommands.
func rootCommand() *cobra.Command {
	root := &cobra.Command{
		Use:              "quinto",
		Short:            "A JSON storage server with Kinto's API that runs as a cluster of nodes",
		Long:             "A JSON storage server with Kinto's API that runs as a cluster of nodes.\n\nTo start a first node, run: quinto start",
		Version:          versionLine(),
		SilenceErrors:    true,
		SilenceUsage:     true,
		PersistentPreRun: func(c *cobra.Command, _ []string) { c.SetContext(node.WithCommand(c.Context(), c.CommandPath())) },
	}
	root.SetVersionTemplate("{{.Version}}\n")
	root.Flags().Bool("version", false, "print the version of this program") // cobra's own would take -v
	root.AddCommand(startCommand(), reloadCommand(), clusterCommand(), versionCommand(), initCommand(), migrateCommand(),
		lockUserCommand(), unlockUserCommand(), lockedUsersCommand(), freezeCommand(), unfreezeCommand(), frozenCommand(), flushCacheCommand(),
		purgeDeletedCommand(), importCommand(), exportCommand(), certsCommand(), backupCommand(), restoreCommand(), hooksCommand(), profileCommand(), adminCommand(), attachmentsCommand(), healthCommand(),
		pullCommand(), applyCommand(), typesCommand())
	addPluginCommands(root, plugins.Registered().Modules())
	refuseUnknown(root)
	return root
}

// refuseUnknown makes commands that only have subcommands fail when the subcommand is unknown.
// Otherwise cobra shows the help and returns success.
func refuseUnknown(c *cobra.Command) {
	for _, sub := range c.Commands() {
		if sub.HasSubCommands() && !sub.Runnable() {
			sub.Args, sub.RunE = cobra.NoArgs, func(c *cobra.Command, _ []string) error { return c.Help() }
		}
		refuseUnknown(sub)
	}
}

func versionCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "version",
		Short: "Print the version of this program",
		Args:  cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			_, err := fmt.Fprintln(c.OutOrStdout(), versionLine())
			return err
		},
	}
}

func versionLine() string {
	v := api.BuildVersion(Release)
	return fmt.Sprintf("%s %s (commit %s, %s, %s/%s)", v.Name, v.Version, cmp.Or(v.Commit, "unknown"), runtime.Version(), runtime.GOOS, runtime.GOARCH)
}

// withSignals returns a context that ends at the first signal. The second signal ends the process.
func withSignals(ctx context.Context, stderr io.Writer) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(ctx)
	signals := make(chan os.Signal, 2)
	signal.Notify(signals, syscall.SIGTERM, syscall.SIGINT)
	ended := make(chan struct{})
	go func() {
		defer signal.Stop(signals)
		for first := true; ; first = false {
			select {
			case s := <-signals:
				if !first {
					fmt.Fprintln(stderr, "quinto: second signal: stopping immediately")
					os.Exit(ExitFailure)
				}
				fmt.Fprintf(stderr, "quinto: %s: stopping\n", s)
				cancel()
			case <-ended:
				return
			}
		}
	}()
	return ctx, func() { cancel(); close(ended) }
}
