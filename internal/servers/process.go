// Package servers starts other programs for tests and benchmarks, waits until they serve, and
// ends them by their own ids. It can start any program as a Process, and also Kinto and
// PostgreSQL. To start nodes of quinto, use scripts/internal/testcluster, which uses this package.
package servers

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"sync"
	"syscall"
	"time"
)

const (
	startLimit = 2 * time.Minute       // for Kinto and PostgreSQL
	startPoll  = 20 * time.Millisecond // between two checks of a starting server
	tailBytes  = 3000                  // length of the end of a log in an error
)

// Process is a server that this program has started. It leads its own process group, so that
// Ctrl-C only reaches this program, which then ends the server. On Linux the server also ends
// when this program ends for any other reason. A nil Process is not running.
type Process struct {
	cmd    *exec.Cmd
	log    string
	exited chan struct{} // closed when it has ended
}

// starter returns the channel of functions for onOneThread.
var starter = sync.OnceValue(func() chan<- func() {
	calls := make(chan func())
	go onOneThread(calls)
	return calls
})

// onOneThread runs functions on a thread that lives as long as this program, because Linux ends
// a server when the thread that started it ends.
func onOneThread(calls <-chan func()) {
	runtime.LockOSThread()
	for call := range calls {
		call()
	}
}

// Start starts cmd and appends its output to the file log.
func Start(log string, cmd *exec.Cmd) (*Process, error) {
	return StartIn(log, cmd, func(start func() error) error { return start() })
}

// StartIn is like Start, for a process in another network namespace. enter must call start in
// that namespace, on the thread on which enter itself is called.
func StartIn(log string, cmd *exec.Cmd, enter func(start func() error) error) (*Process, error) {
	out, err := os.OpenFile(log, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		return nil, err
	}
	defer out.Close()
	cmd.Stdout, cmd.Stderr = out, out
	if cmd.SysProcAttr == nil {
		cmd.SysProcAttr = &syscall.SysProcAttr{}
	}
	cmd.SysProcAttr.Setpgid = true
	endWithThread(cmd.SysProcAttr)
	started := make(chan error)
	starter() <- func() { started <- enter(cmd.Start) }
	if err := <-started; err != nil {
		return nil, fmt.Errorf("start %s: %w", cmd.Path, err)
	}
	p := &Process{cmd: cmd, log: log, exited: make(chan struct{})}
	go func() {
		_ = cmd.Wait() // ExitCode has the result
		close(p.exited)
	}()
	return p, nil
}

// PID is the id of the process.
func (p *Process) PID() int { return p.cmd.Process.Pid }

// Running reports whether the process is alive, even if it is paused.
func (p *Process) Running() bool {
	if p == nil {
		return false
	}
	select {
	case <-p.exited:
		return false
	default:
		return true
	}
}

// ExitCode returns the exit code of a process that has ended. It is -1 while it runs, and if a
// signal ended it.
func (p *Process) ExitCode() int {
	if p == nil || p.Running() {
		return -1
	}
	return p.cmd.ProcessState.ExitCode()
}

// Log returns what the process has written so far.
func (p *Process) Log() string {
	text, _ := os.ReadFile(p.log) // without a file, nothing was written
	return string(text)
}

// Wait calls ready until it returns no error. If the process ends or ctx ends first, the error
// has the end of the log.
func (p *Process) Wait(ctx context.Context, ready func(context.Context) error) error {
	if p == nil {
		return errors.New("the process was never started")
	}
	for ; ; time.Sleep(startPoll) {
		err := ready(ctx)
		switch {
		case err == nil:
			return nil
		case !p.Running():
			return fmt.Errorf("%s has ended: %w\n%s", filepath.Base(p.log), err, tail(p.Log()))
		case ctx.Err() != nil:
			return fmt.Errorf("%s is not ready: %w\n%s", filepath.Base(p.log), err, tail(p.Log()))
		}
	}
}

// Signal sends a signal to the process, unless it has ended.
func (p *Process) Signal(sig syscall.Signal) error {
	if err := p.cmd.Process.Signal(sig); !errors.Is(err, os.ErrProcessDone) {
		return err
	}
	return nil
}

// End sends a signal that asks the process to end, and waits. If the process still runs after
// limit, it is killed, and End returns an error.
func (p *Process) End(sig syscall.Signal, limit time.Duration) error {
	if !p.Running() {
		return nil
	}
	if err := p.Signal(sig); err != nil {
		return err
	}
	select {
	case <-p.exited:
		return nil
	case <-time.After(limit):
		return errors.Join(fmt.Errorf("%s did not end within %s of %s", filepath.Base(p.log), limit, sig), p.Kill())
	}
}

// Kill ends the process and everything it has started with SIGKILL, and waits until it has
// ended.
func (p *Process) Kill() error {
	if !p.Running() {
		return nil
	}
	if err := syscall.Kill(-p.PID(), syscall.SIGKILL); err != nil && !errors.Is(err, syscall.ESRCH) {
		return err
	}
	<-p.exited
	return nil
}

// Listens returns a function for Wait that succeeds when a program accepts connections at addr.
func Listens(addr string) func(context.Context) error {
	return func(ctx context.Context) error {
		c, err := (&net.Dialer{Timeout: time.Second}).DialContext(ctx, "tcp", addr)
		if err != nil {
			return err
		}
		return c.Close()
	}
}

// Healthy returns a function for Wait that succeeds when the heartbeat of a Kinto or quinto at
// addr reports no problem. A service that has reached its end of life answers 410 to everything,
// and counts as ready too.
func Healthy(addr string) func(context.Context) error {
	return func(ctx context.Context) error {
		req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+addr+"/v1/__heartbeat__", nil)
		if err != nil {
			return err
		}
		resp, err := http.DefaultClient.Do(req)
		if err != nil {
			return err
		}
		defer resp.Body.Close()
		if resp.StatusCode >= http.StatusInternalServerError {
			return fmt.Errorf("its heartbeat answers %d", resp.StatusCode)
		}
		return nil
	}
}

// Run runs a program until it ends, and returns its output. An error contains the end of the
// output.
func Run(cmd *exec.Cmd) (string, error) {
	out, err := cmd.CombinedOutput()
	if err != nil {
		err = fmt.Errorf("%s: %w\n%s", cmd.Path, err, tail(string(out)))
	}
	return strings.TrimSpace(string(out)), err
}

func tail(text string) string { return strings.TrimSpace(text[max(0, len(text)-tailBytes):]) }

// Tool returns the folder or program that scripts/tools/tools.sh, below root, returns for name.
// The script installs it if necessary.
func Tool(ctx context.Context, root, name string) (string, error) {
	cmd := exec.CommandContext(ctx, filepath.Join(root, "scripts", "tools", "tools.sh"), name)
	cmd.Stderr = os.Stderr
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("scripts/tools/tools.sh %s: %w", name, err)
	}
	return strings.TrimSpace(string(out)), nil
}
