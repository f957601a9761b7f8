package command

import (
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"quinto/api/config"
	"quinto/node"
	"quinto/plugins"
)

// addPluginCommands adds the commands of these plugins. Like plugins.Register, it panics if a name is
// taken: one command would run in place of the other.
func addPluginCommands(root *cobra.Command, modules []plugins.Module) {
	taken := map[string]bool{"help": true, "completion": true} // cobra adds them later
	for _, c := range root.Commands() {
		taken[c.Name()] = true
	}
	for _, m := range modules {
		p, ok := m.New().(plugins.CommandProvider)
		if !ok {
			continue
		}
		for _, command := range p.Commands() {
			if taken[command.Name] || node.IsCall(command.Name) {
				panic(fmt.Sprintf("plugins: the name of the command %q of %s is taken", command.Name, m.Name))
			}
			taken[command.Name] = true
			root.AddCommand(pluginCommand(m.Name, command))
		}
	}
}

func pluginCommand(module string, command plugins.Command) *cobra.Command {
	var f adminFlags
	c := &cobra.Command{
		Use: command.Name, Short: command.Short, Long: command.Long, Args: cobra.NoArgs,
		RunE: f.withSettings(func(c *cobra.Command, _ []string, settings *config.Config) (err error) {
			args := givenFlags(c, command)
			if command.Prepare != nil {
				in := plugins.Invocation{Flags: args, Settings: node.PluginSettings(f.setup(settings), module),
					Stdin: c.InOrStdin(), Stdout: c.OutOrStdout(), Stderr: c.ErrOrStderr()}
				if f.quiet {
					in.Stdout = io.Discard
				}
				if args, err = command.Prepare(&in); err != nil {
					return err
				}
			}
			var output string
			if err = f.call(c.Context(), settings, command.Name, args, &output); err == nil && output != "" {
				_, err = fmt.Fprintln(c.OutOrStdout(), output)
			}
			return err
		}),
	}
	if command.Plan != nil {
		f.add(c)
	} else {
		c.RunE = func(c *cobra.Command, _ []string) error {
			_, err := command.Prepare(&plugins.Invocation{Flags: givenFlags(c, command), Stdin: c.InOrStdin(), Stdout: c.OutOrStdout(), Stderr: c.ErrOrStderr()})
			return err
		}
	}
	for _, flag := range command.Flags {
		c.Flags().StringP(flag.Name, flag.Shorthand, "", flag.Usage)
	}
	return c
}

func givenFlags(c *cobra.Command, command plugins.Command) map[string]string {
	args := map[string]string{}
	for _, flag := range command.Flags {
		if given := c.Flags().Lookup(flag.Name); given.Changed {
			args[flag.Name] = given.Value.String()
		}
	}
	return args
}
