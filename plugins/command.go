package plugins

import (
	"io"

	"quinto/fsm"
)

// CommandProvider adds commands to the command line, such as `quinto create-user`.
type CommandProvider interface {
	// Commands is called on a new plugin, without Provision, for the help and for Command.Prepare.
	// For Command.Plan it is called on the plugin of the node, which must be in `includes`.
	Commands() []Command
}

// Command is a command of a plugin. It works on a running node, and on a stopped one that is alone
// in its cluster. Whoever may run it owns the node, so there are no permissions to check. It gets a
// line in the audit log, with the arguments "name" and "user".
type Command struct {
	Name  string // "create-user"; the program panics if another command has it
	Short string // one line, for the list of commands
	Long  string // the help; empty: Short
	// Flags are added to those that all commands have, such as --data, --ini, -q and -v.
	Flags []Flag
	// Prepare runs in the process of the command, and returns the arguments of Plan. It can ask
	// questions, and keep secrets from the node. Nil: the arguments are Invocation.Flags.
	Prepare func(in *Invocation) (args map[string]string, err error)
	// Plan runs in the node. It returns what to write, and a line to print, if any. No hook is asked.
	// If what it has read changes before the write, it runs again, so it must have no effects. The
	// last try runs on the leader while all other writes wait, so it must be quick. Nil: Prepare does all,
	// and the command needs neither a node nor its settings.
	Plan func(args map[string]string, r fsm.Reader) (ops []fsm.Op, output string, err error)
}

// Flag is a flag of a Command. It takes a text.
type Flag struct {
	Name      string // without dashes
	Shorthand string // one letter, or empty
	Usage     string // a word in back quotes names the value
}

// Invocation is the input of Command.Prepare.
type Invocation struct {
	Flags    map[string]string // those that were given, by name
	Settings Settings          // of the node
	Stdin    io.Reader
	Stdout   io.Writer // discards everything with --quiet
	Stderr   io.Writer // for questions
}

// ExitError is an error with which a command ends with an exit code of its own. Command.Prepare
// can return one.
type ExitError struct {
	Code int
	Err  error
}

// Error implements error.
func (e *ExitError) Error() string { return e.Err.Error() }

// Unwrap returns Err.
func (e *ExitError) Unwrap() error { return e.Err }
