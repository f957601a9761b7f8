package node

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"time"
)

const maxAdminError = 4096 // maximum length of an error's text

// ErrNotServed is returned by Dial when no process serves the data folder.
var ErrNotServed = errors.New("no process serves it")

// Conn is a connection to a node: a running one, through its socket, or one that this process
// has opened.
type Conn interface {
	// Do makes one of the calls named Call…. in is the input, and read gets the answer as it
	// arrives.
	Do(ctx context.Context, name string, in io.Reader, read func(io.Reader) error) error
	// Close closes the connection, and also the node if this process has opened it.
	Close() error
}

// Ask makes a call. It sends in as JSON, and decodes the answer into out. If out is nil, there
// is no answer.
func Ask(ctx context.Context, conn Conn, name string, in, out any) error {
	return Stream(ctx, conn, name, in, func(answer io.Reader) error {
		if out == nil {
			return nil
		}
		return json.NewDecoder(answer).Decode(out)
	})
}

// Stream is like Ask, but read gets the answer as it arrives.
func Stream(ctx context.Context, conn Conn, name string, in any, read func(io.Reader) error) error {
	body, err := json.Marshal(in)
	if err != nil {
		return err
	}
	return conn.Do(ctx, name, bytes.NewReader(body), read)
}

// socketConn is a connection to a running node.
type socketConn struct {
	client http.Client
	folder *os.File
}

// Dial connects to the running node of a data folder. The error is ErrNotServed if there is
// none. Any other error means that its process does not answer, because it hangs or was stopped
// by a signal.
func Dial(ctx context.Context, dataDir string) (Conn, error) {
	s, err := dial(dataDir)
	if err != nil {
		return nil, fmt.Errorf("%w (%w)", ErrNotServed, err)
	}
	if err := s.alive(ctx); err != nil {
		return nil, errors.Join(err, s.Close())
	}
	return s, nil
}

// Served reports whether a process serves the data folder, even if it hangs.
func Served(dataDir string) bool {
	s, err := dial(dataDir)
	if err == nil {
		_ = s.Close() // nothing was sent
	}
	return err == nil
}

func dial(dataDir string) (*socketConn, error) {
	path, folder, err := socketPath(filepath.Join(dataDir, adminFolder))
	if err != nil {
		return nil, err
	}
	var d net.Dialer
	probe, err := d.Dial("unix", path)
	if err != nil {
		return nil, errors.Join(err, folder.Close())
	}
	_ = probe.Close() // it only tested whether a process listens
	s := &socketConn{folder: folder}
	s.client.Transport = &http.Transport{DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
		return d.DialContext(ctx, "unix", path)
	}}
	return s, nil
}

// aliveTimeout limits how long a running node may take to answer at all. The calls themselves
// have no limit: an import may take hours.
const aliveTimeout = 10 * time.Second

// alive sends a request that every version answers.
func (s *socketConn) alive(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, aliveTimeout)
	defer cancel()
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://node/", nil)
	if err != nil {
		return err
	}
	answer, err := s.client.Do(r)
	if err != nil {
		return fmt.Errorf("the process that serves the data folder does not answer: it hangs, or is stopped (%w)", errors.Unwrap(err))
	}
	_ = answer.Body.Close() // the body is not needed
	return nil
}

// Do implements Conn.
func (s *socketConn) Do(ctx context.Context, name string, in io.Reader, read func(io.Reader) error) error {
	r, err := http.NewRequestWithContext(ctx, http.MethodPost, "http://node/"+name, in)
	if err != nil {
		return err
	}
	r.Header.Set(commandHeader, commandOf(ctx))
	answer, err := s.client.Do(r)
	if err != nil {
		return fmt.Errorf("the running node does not answer: %w", err)
	}
	defer func() { _ = answer.Body.Close() }() // only reading, so nothing is lost
	if answer.StatusCode != http.StatusOK {
		text, err := io.ReadAll(io.LimitReader(answer.Body, maxAdminError))
		return errors.Join(errors.New(strings.TrimSpace(string(text))), err)
	}
	return read(answer.Body)
}

// Close implements Conn.
func (s *socketConn) Close() error {
	s.client.CloseIdleConnections()
	return s.folder.Close()
}

// ownConn is a node that this process has opened for one command.
type ownConn struct{ n *Node }

// Do implements Conn.
func (o *ownConn) Do(ctx context.Context, name string, in io.Reader, read func(io.Reader) error) error {
	call, ok := o.n.findCall(name)
	if !ok {
		return fmt.Errorf("the settings do not include the plugin that has the command %q", name)
	}
	r, w := io.Pipe()
	var running sync.WaitGroup
	defer running.Wait() // for its line in the audit log
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	running.Go(func() { w.CloseWithError(o.n.runCall(ctx, call, thisProcess(), in, w)) })
	err := read(r)
	if err == nil { // read the rest of the answer, and the error at its end
		_, err = io.Copy(io.Discard, r)
	}
	_ = r.CloseWithError(io.ErrClosedPipe) // ends the call if nobody reads its answer
	return err
}

// Close implements Conn.
func (o *ownConn) Close() error { return o.n.release() }
