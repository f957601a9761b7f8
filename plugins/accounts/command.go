package accounts

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"

	"golang.org/x/term"

	"quinto/fsm"
	"quinto/plugins"
)

// The exit codes of Kinto's create-user.
const (
	exitReadOnly = 51
	exitNoPlugin = 52
	exitAborted  = 53
)

// namePattern describes the names that validID accepts.
const namePattern = "^[a-zA-Z0-9][+.@a-zA-Z0-9_-]*$"

// Commands implements plugins.CommandProvider.
func (a *Accounts) Commands() []plugins.Command {
	return []plugins.Command{{
		Name: "create-user", Short: "Create an account, or change its password",
		Long: "Create an account, or change the password of an existing one. Other data in an existing account is\n" +
			"deleted, and so are its address and the permissions of others on it. Its sessions, API keys and\n" +
			"passkeys end, and its one-time codes are turned off. If you leave out the name or the password, the\n" +
			"command asks for them.",
		Flags: []plugins.Flag{
			{Name: "username", Shorthand: "u", Usage: "`NAME` of the account"},
			{Name: "password", Shorthand: "p", Usage: "`PASSWORD` of the account; other users of this machine can see it in the list of processes"},
		},
		Prepare: askForUser, Plan: a.createUser,
	}}
}

// askForUser returns the name and the hash, so that the password never leaves the command.
func askForUser(in *plugins.Invocation) (map[string]string, error) {
	switch {
	case in.Settings.ReadOnly:
		return nil, &plugins.ExitError{Code: exitReadOnly, Err: errors.New("cannot create a user with a readonly server")}
	case !slices.Contains(in.Settings.List("includes"), moduleName):
		return nil, &plugins.ExitError{Code: exitNoPlugin,
			Err: errors.New("cannot create a user when the accounts plugin is not installed: add " + moduleName + " to includes")}
	}
	p := &prompt{in: in.Stdin, out: in.Stderr}
	name, err := p.name(in.Flags)
	if err != nil {
		return nil, err
	}
	password, err := p.password(name, in.Flags)
	if err != nil {
		return nil, err
	}
	hash, err := hashOf(&in.Settings, password)
	if err != nil {
		return nil, err
	}
	_, err = fmt.Fprintf(in.Stdout, "Creating user '%s'\n", name)
	return map[string]string{"name": name, "hash": hash}, err
}

func (a *Accounts) createUser(args map[string]string, r fsm.Reader) ([]fsm.Op, string, error) {
	name, hash := args["name"], args["hash"]
	if !validID(name) || hash == "" {
		return nil, "", fmt.Errorf("%q is not a valid username", name)
	}
	if err := checkSpelling(&a.settings, r, name); err != nil {
		return nil, "", err
	}
	ops, err := upsert(r, name, hash)
	return ops, "", err
}

// hashOf returns the hash of a new password, if the settings accept it.
func hashOf(s *plugins.Settings, password string) (string, error) {
	policy, err := NewPasswordPolicy(s)
	if err != nil {
		return "", err
	}
	if why := policy.Check(password); why != "" {
		return "", errors.New("the password is " + strings.ToLower(why))
	}
	if password == "" || len(password) > maxPasswordBytes {
		return "", fmt.Errorf("a password must have 1 to %d bytes", maxPasswordBytes)
	}
	return hashPassword(password)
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
	return &plugins.ExitError{Code: exitAborted, Err: errors.New("user creation aborted")}
}

// name asks until the name is valid.
func (p *prompt) name(flags map[string]string) (_ string, err error) {
	name, given := flags["username"]
	if !given {
		name, err = p.line("Username: ")
	}
	for err == nil && !validID(name) {
		fmt.Fprintf(p.out, "%q is not a valid username.\nUsername should match %s, please try again.\n", name, namePattern)
		name, err = p.line("Username: ")
	}
	return name, err
}

// password asks until the same password was entered twice.
func (p *prompt) password(name string, flags map[string]string) (string, error) {
	if password, given := flags["password"]; given {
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
