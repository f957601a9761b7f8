package main

import (
	"bufio"
	"context"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"sync/atomic"
	"time"
	"unsafe"
)

const (
	patience  = 30 * time.Second // for one answer
	keptBytes = 64 << 10         // of an answer; the rest is read and dropped
)

// caller is one connection of one user. It needs much less time than net/http's client, so that
// the metrics describe the nodes and not the clients.
type caller struct {
	ctx        context.Context // cancels requests in progress
	addr, user string          // anonymous if user is empty
	conn       net.Conn
	in         *bufio.Reader
	sent       *atomic.Int64 // bytes sent by all attackers; nil: not counted
}

// as returns a caller with another login and its own connection.
func (c *caller) as(user string) *caller {
	return &caller{ctx: c.ctx, addr: c.addr, user: user, sent: c.sent}
}

// do sends one request, and reads the answer. It opens a new connection if there is none.
func (c *caller) do(method, path, body string, header ...string) (status int, answer []byte, err error) {
	if err := c.send(c.head(method, path, len(body), header...), body); err != nil {
		return 0, nil, err
	}
	conn := c.conn
	defer context.AfterFunc(c.ctx, func() { _ = conn.Close() })()
	resp, err := http.ReadResponse(c.in, &http.Request{Method: method})
	if err != nil {
		c.drop()
		return 0, nil, err
	}
	defer resp.Body.Close()
	answer, err = io.ReadAll(io.LimitReader(resp.Body, keptBytes))
	if err == nil {
		_, err = io.Copy(io.Discard, resp.Body)
	}
	if err != nil || resp.Close {
		c.drop()
	}
	return resp.StatusCode, answer, err
}

// insist repeats the request while the answer says that the node is busy, as Retry-After asks.
// Any other answer except success is an error.
func (c *caller) insist(method, path, body string, header ...string) ([]byte, error) {
	for {
		status, answer, err := c.do(method, path, body, header...)
		switch {
		case c.ctx.Err() != nil:
			return nil, fmt.Errorf("%s %.80s: %w, the last answer was %d %.200s", method, path, c.ctx.Err(), status, answer)
		case err != nil || status == http.StatusServiceUnavailable || status == http.StatusRequestTimeout:
			time.Sleep(100 * time.Millisecond)
		case status >= 300:
			return nil, fmt.Errorf("%s %.80s: %d %.200s", method, path, status, answer)
		default:
			return answer, nil
		}
	}
}

func (c *caller) must(method, path, body string) error {
	_, err := c.insist(method, path, body)
	return err
}

// whoami returns the principal of the user.
func (c *caller) whoami() (string, error) {
	answer, err := c.insist(http.MethodGet, "/", "")
	var hello struct{ User struct{ ID string } }
	if err == nil {
		err = json.Unmarshal(answer, &hello)
	}
	return hello.User.ID, err
}

// head returns a request without its body, which has size bytes.
func (c *caller) head(method, path string, size int, header ...string) string {
	var b strings.Builder
	fmt.Fprintf(&b, "%s /v1%s HTTP/1.1\r\nHost: quinto\r\n", method, path)
	if c.user != "" {
		fmt.Fprintf(&b, "Authorization: Basic %s\r\n", base64.StdEncoding.EncodeToString([]byte(c.user)))
	}
	for _, h := range header {
		b.WriteString(h + "\r\n")
	}
	if size > 0 || method != http.MethodGet {
		fmt.Fprintf(&b, "Content-Type: application/json\r\nContent-Length: %d\r\n", size)
	}
	return b.String() + "\r\n"
}

// send writes these bytes and reads nothing. It does not copy them: with bodies of megabytes, the
// collector of this process would delay the users whose times it measures.
func (c *caller) send(texts ...string) error {
	if c.conn == nil {
		conn, err := (&net.Dialer{Timeout: patience}).DialContext(c.ctx, "tcp", c.addr)
		if err != nil {
			return err
		}
		c.conn, c.in = conn, bufio.NewReader(conn)
	}
	_ = c.conn.SetDeadline(time.Now().Add(patience))
	var all net.Buffers
	for _, text := range texts {
		all = append(all, unsafe.Slice(unsafe.StringData(text), len(text)))
	}
	n, err := all.WriteTo(c.conn)
	if c.sent != nil {
		c.sent.Add(n)
	}
	if err != nil {
		c.drop()
	}
	return err
}

// drop closes the connection. The next request opens another one.
func (c *caller) drop() {
	if c.conn != nil {
		_ = c.conn.Close()
		c.conn = nil
	}
}

// stream asks for a live stream, and returns as soon as it has started or was refused.
func (c *caller) stream(path string) (status int, err error) {
	if err := c.send(c.head(http.MethodGet, path, 0, "Accept: text/event-stream")); err != nil {
		return 0, err
	}
	conn := c.conn
	defer context.AfterFunc(c.ctx, func() { _ = conn.Close() })()
	resp, err := http.ReadResponse(c.in, nil) //nolint:bodyclose // closing the body would wait for the end of the stream
	if err != nil {
		return 0, err
	}
	return resp.StatusCode, nil
}
