//go:build unix

// Package exec is the notifier that runs a program for each change, with the event as JSON on
// its standard input.
//
// It has the settings of a listener:
//
//	event_listeners.index.use = quinto.exec
//	event_listeners.index.command = /usr/local/bin/index --fast
//	event_listeners.index.permanent_exit_code = 65
//	event_listeners.index.timeout_seconds = 10
//
// and the filters of the webhook. Its API is not stable.
package exec

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"time"

	"quinto/plugins"
	"quinto/plugins/kit/listener"
)

// Name is the name of the module in the configuration.
const Name = "quinto.exec"

// Limits for a program.
const (
	DefaultTimeout   = 10 * time.Second
	MaxTimeout       = 25 * time.Second // shorter than that of a delivery
	DefaultPermanent = 65               // EX_DATAERR of sysexits.h
	MaxOutputBytes   = 1 << 20          // of both outputs together; a program that writes more is killed
	shownBytes       = 300              // length of the end of its standard error in an error message
	waitDelay        = time.Second      // for its children, after it has ended
)

var errOutput = fmt.Errorf("it wrote more than %d bytes", MaxOutputBytes)

func init() {
	plugins.Register(plugins.Module{Name: Name, New: func() any { return new(Exec) }})
}

// Exec is a notifier that runs a program.
type Exec struct {
	listener.Base
	command   []string
	permanent int
	timeout   time.Duration
}

// Provision reads the settings.
func (x *Exec) Provision(_ context.Context, s plugins.Settings) error {
	x.command = strings.Fields(s.Params["command"])
	var err error
	if x.Base, err = listener.New(s, false); err != nil {
		return err
	}
	if x.timeout, err = listener.Seconds(&s, "timeout_seconds", DefaultTimeout, MaxTimeout); err != nil {
		return err
	}
	x.permanent = DefaultPermanent
	if text := s.Params["permanent_exit_code"]; text != "" {
		if x.permanent, err = strconv.Atoi(text); err != nil || x.permanent < 1 || x.permanent > 255 {
			return fmt.Errorf("permanent_exit_code = %q: 1 to 255", text)
		}
	}
	listener.WarnUnknown(s.Log, "an exec listener", s.Params, "command", "timeout_seconds", "permanent_exit_code", "grouped")
	if len(x.command) == 0 || !filepath.IsAbs(x.command[0]) {
		return errors.New("command must be a program with its full path, as in /usr/local/bin/index --fast")
	}
	if _, err := exec.LookPath(x.command[0]); err != nil {
		return fmt.Errorf("command: %w", err)
	}
	return nil
}

// Deliver runs the program. Exit code 0 means accepted. The code in permanent_exit_code means
// that the change can never be accepted. After any other code, a signal or a timeout, the
// delivery is tried again.
func (x *Exec) Deliver(ctx context.Context, d plugins.Delivery) error {
	if !x.Filter.Choose(&d) {
		return nil
	}
	return x.run(ctx, d.ID, d.Attempt, plugins.Payload(&d))
}

// Test implements plugins.Tester: it runs the program with {"action":"test"} once.
func (x *Exec) Test(ctx context.Context, id string) error {
	return x.run(ctx, id, 1, []byte(`{"action":"test"}`))
}

// Lost implements plugins.LossNotifier.
func (x *Exec) Lost(ctx context.Context, l plugins.Loss) error {
	return x.run(ctx, l.ID, 1, plugins.LossPayload(l))
}

func (x *Exec) run(ctx context.Context, id string, attempt int, event []byte) error {
	ctx, cancel := context.WithTimeout(ctx, x.timeout)
	defer cancel()
	c := exec.CommandContext(ctx, x.command[0], x.command[1:]...)
	c.Stdin = bytes.NewReader(append(event, '\n'))
	out := &output{end: cancel}
	c.Stdout, c.Stderr = &stream{out: out}, &stream{out: out, keep: true}
	c.Dir = "/"
	// The program gets nothing from the server's environment, which may contain secrets.
	c.Env = []string{"PATH=/usr/local/bin:/usr/bin:/bin", "LANG=C.UTF-8", "HOME=/", "QUINTO_LISTENER=" + x.Name(),
		"QUINTO_DELIVERY_ID=" + id, "QUINTO_ATTEMPT=" + strconv.Itoa(attempt)}
	c.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	c.Cancel = func() error { return killGroup(c.Process) }
	c.WaitDelay = waitDelay
	err := c.Run()
	if c.Process != nil && (err != nil || ctx.Err() != nil) {
		_ = killGroup(c.Process) // kills the children that are left, if any
	}
	return x.outcome(ctx, err, out)
}

// outcome turns the end of a run into an error for the dispatcher. If the program ended by
// itself, it did not run too long, although its children may have.
func (x *Exec) outcome(ctx context.Context, err error, out *output) error {
	var exited *exec.ExitError
	byItself := errors.As(err, &exited) && exited.Exited()
	switch {
	case err == nil:
		return nil
	case out.tooLong():
		return fmt.Errorf("exec: %w", errOutput)
	case errors.Is(err, exec.ErrWaitDelay):
		return fmt.Errorf("exec: it ended with 0, but left a program behind that still had its outputs open after %v and was killed%s", waitDelay, out.said())
	case !byItself && errors.Is(ctx.Err(), context.DeadlineExceeded):
		return fmt.Errorf("exec: it ran for more than %v", x.timeout)
	case exited != nil:
		err = fmt.Errorf("exec: %s%s", exited.ProcessState, out.said())
		if exited.ExitCode() == x.permanent {
			return plugins.Permanent(err)
		}
		return err
	}
	return fmt.Errorf("exec: %w", err)
}

// killGroup kills a program and everything that it has started.
func killGroup(p *os.Process) error {
	err := syscall.Kill(-p.Pid, syscall.SIGKILL)
	if errors.Is(err, syscall.ESRCH) {
		return os.ErrProcessDone
	}
	return err
}

var (
	_ plugins.Notifier      = (*Exec)(nil)
	_ plugins.GroupNotifier = (*Exec)(nil)
	_ plugins.Provisioner   = (*Exec)(nil)
	_ plugins.Tester        = (*Exec)(nil)
	_ plugins.LossNotifier  = (*Exec)(nil)
)
