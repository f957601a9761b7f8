package command

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"golang.org/x/term"

	"quinto/internal/config"
	"quinto/node"
	"quinto/plugins"
	"quinto/plugins/accounts"
)

// The exit codes of Kinto's create-user.
const (
	exitReadOnly = 51
	exitNoPlugin = 52
	exitAborted  = 53
)

func createUserCommand() *cobra.Command {
	var f adminFlags
	var name, password string
	c := &cobra.Command{
		Use: "create-user", Short: "Create an account, or change its password",
		Long: "Create an account, or change the password of an existing one. Other data in an existing account is\n" +
			"deleted, and so are its address and the permissions of others on it. Its sessions, API keys and\n" +
			"passkeys end, and its one-time codes are turned off. If you leave out the name or the password, the\n" +
			"command asks for them.",
		Args: cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			settings, err := f.load(c)
			switch {
			case err != nil:
				return err
			case settings.ReadOnly:
				return exit{exitReadOnly, errors.New("cannot create a user with a readonly server")}
			case !slices.Contains(settings.Includes, accounts.ModuleName):
				return exit{exitNoPlugin, errors.New("cannot create a user when the accounts plugin is not installed: add " + accounts.ModuleName + " to includes")}
			}
			p := &prompt{in: c.InOrStdin(), out: c.ErrOrStderr()}
			if name, err = p.name(name, c.Flags().Changed("username")); err == nil {
				password, err = p.password(name, password, c.Flags().Changed("password"))
			}
			if err != nil {
				return err
			}
			hash, err := hashOf(settings, password)
			if err != nil {
				return err
			}
			if err := f.say(c, "Creating user '%s'", name); err != nil {
				return err
			}
			return f.call(c.Context(), settings, node.CallCreateUser, node.UserRequest{Name: name, Hash: hash}, nil)
		},
	}
	f.add(c)
	c.Flags().StringVarP(&name, "username", "u", "", "`NAME` of the account")
	c.Flags().StringVarP(&password, "password", "p", "", "`PASSWORD` of the account; other users of this machine can see it in the list of processes")
	return c
}

// hashOf returns the hash of a new password, if the settings accept it.
func hashOf(settings *config.Config, password string) (string, error) {
	policy, err := accounts.NewPasswordPolicy(&plugins.Settings{Lookup: settings.Lookup, Trial: settings.Trial()})
	if err != nil {
		return "", err
	}
	if why := policy.Check(password); why != "" {
		return "", errors.New("the password is " + strings.ToLower(why))
	}
	return accounts.Hash(password)
}

// prompt asks the user questions on the terminal.
type prompt struct {
	in    io.Reader
	out   io.Writer
	lines *bufio.Reader
}

// line asks a question and reads a line. The end of the input aborts the command.
func (p *prompt) line(question string) (string, error) {
	fmt.Fprint(p.out, question)
	if p.lines == nil {
		p.lines = bufio.NewReader(p.in)
	}
	text, err := p.lines.ReadString('\n')
	if err != nil && text == "" {
		return "", aborted(p.out)
	}
	return strings.TrimRight(text, "\r\n"), nil
}

// secret reads a line like line does, but a terminal does not show what is typed.
func (p *prompt) secret(question string) (string, error) {
	file, ok := p.in.(*os.File)
	if !ok || !term.IsTerminal(int(file.Fd())) {
		return p.line(question)
	}
	fmt.Fprint(p.out, question)
	text, err := term.ReadPassword(int(file.Fd()))
	fmt.Fprintln(p.out)
	if err != nil {
		return "", aborted(p.out)
	}
	return string(text), nil
}

func aborted(out io.Writer) error {
	fmt.Fprintln(out)
	return exit{exitAborted, errors.New("user creation aborted")}
}

// name asks until the name is valid.
func (p *prompt) name(name string, given bool) (string, error) {
	var err error
	if !given {
		name, err = p.line("Username: ")
	}
	for err == nil && !accounts.ValidName(name) {
		fmt.Fprintf(p.out, "%q is not a valid username.\nUsername should match %s, please try again.\n", name, accounts.NamePattern)
		name, err = p.line("Username: ")
	}
	return name, err
}

// password asks until the same password was entered twice.
func (p *prompt) password(name, password string, given bool) (string, error) {
	if given {
		return password, nil
	}
	for {
		password, err := p.secret(fmt.Sprintf("Please enter a password for %s: ", name))
		if err != nil {
			return "", err
		}
		again, err := p.secret("Please confirm the password: ")
		if err != nil {
			return "", err
		}
		if again == password {
			return password, nil
		}
		fmt.Fprintln(p.out, "Sorry, passwords do not match, please try again.")
	}
}
