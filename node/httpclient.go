package node

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"strings"
	"sync"
	"time"

	"quinto/api/auth/session"
	"quinto/fsm"
)

const (
	// maxClientUsers limits the users whose sessions Client remembers. Beyond it, all get new ones.
	maxClientUsers = 10_000
	// sessionMargin is how long a session must still last to be used for another request.
	sessionMargin = 10 * time.Second
)

// clients is what the results of Client share.
type clients struct {
	mu     sync.Mutex
	port   *http.Transport // nil before the first use
	byUser map[string]*userTransport
}

// Client returns an HTTP client whose requests go to this node, whatever host they name, and come
// from a user such as "account:alice". "" is anonymous, and plugins.LocalAdministrator may do
// everything. Begin its URLs with URL.
//
// The client needs no password: the node opens a session for the user, and another when that ends.
// So all rules apply, from permissions to the audit log, and what needs the password itself is refused,
// such as a new password or an API key. A request fails with an error if the user is locked out, or if
// no policy has such a user.
func (n *Node) Client(user string) *http.Client {
	c := &n.clients
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.port == nil {
		c.port, c.byUser = n.portTransport(), map[string]*userTransport{}
	}
	if c.byUser[user] == nil {
		if len(c.byUser) >= maxClientUsers {
			clear(c.byUser)
		}
		c.byUser[user] = &userTransport{node: n, port: c.port, user: user}
	}
	return &http.Client{Transport: c.byUser[user]}
}

// closeIdle closes the connections that no request uses. Requests at the same time leave some that
// were never used, and the port would wait five seconds for their first request.
func (c *clients) closeIdle() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.port != nil {
		c.port.CloseIdleConnections()
	}
}

// portTransport connects to the node's own port only, so that no token can reach another server.
func (n *Node) portTransport() *http.Transport {
	dial := func(ctx context.Context, network, _ string) (net.Conn, error) {
		conn, err := new(net.Dialer).DialContext(ctx, network, reachable(n.listener.Addr()))
		if err != nil || !strings.HasPrefix(n.URL(), "https:") {
			return conn, err
		}
		settings := &tls.Config{InsecureSkipVerify: true} // this process has the other end
		if domains := n.config.HTTP.ACME.Domains; len(domains) > 0 {
			settings.ServerName = domains[0]
		}
		return tls.Client(conn, settings), nil
	}
	return &http.Transport{DialContext: dial, DialTLSContext: dial}
}

// userTransport sends requests with a session of one user.
type userTransport struct {
	node *Node
	port *http.Transport
	user string

	mu    sync.Mutex
	token string
	until fsm.Timestamp
}

// RoundTrip implements http.RoundTripper.
func (t *userTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	if t.user == "" {
		return t.port.RoundTrip(r)
	}
	token, err := t.currentToken(r.Context())
	if err != nil {
		if r.Body != nil {
			_ = r.Body.Close() // it was not read
		}
		return nil, err
	}
	r = r.Clone(r.Context())
	r.Header.Set("Authorization", "Bearer "+token)
	return t.port.RoundTrip(r)
}

// currentToken returns the token of a session that has not ended.
func (t *userTransport) currentToken(ctx context.Context) (string, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	lasts, err := t.lasts(ctx)
	if err == nil && !lasts {
		err = t.signIn(ctx)
	}
	return t.token, err
}

// lasts asks the state, because a new password or a lock ends a session before its time.
func (t *userTransport) lasts(ctx context.Context) (bool, error) {
	n := t.node
	if n.stopping() {
		return false, fsm.ErrClosed
	}
	if t.until < n.cluster.Now()+fsm.Timestamp(sessionMargin.Milliseconds()) {
		return false, nil
	}
	v, err := n.cluster.View(ctx, fsm.Freshness{Level: fsm.Stale})
	if err != nil {
		return false, err
	}
	defer v.Close()
	name, err := session.Of("Bearer "+t.token, v)
	if err != nil || name == "" {
		return false, err
	}
	return n.resources.SessionLasts(name, v)
}

// signIn opens a session in the same way as the link of `quinto admin`.
func (t *userTransport) signIn(ctx context.Context) error {
	n, link := t.node, ""
	_, err := n.Write(ctx, func(v *fsm.View) ([]fsm.Op, error) {
		token, ops, err := n.sessions().ProgramLink(t.user, v)
		link = token
		return ops, err
	})
	if err != nil {
		return err
	}
	r, err := http.NewRequestWithContext(ctx, http.MethodPost, strings.TrimSuffix(n.URL(), "/")+session.Path, nil)
	if err != nil {
		return err
	}
	r.Header.Set("Authorization", "Bearer "+link)
	answer, err := t.port.RoundTrip(r)
	if err != nil {
		return err
	}
	defer func() { _ = answer.Body.Close() }() // only reading, so nothing is lost
	if answer.StatusCode != http.StatusCreated {
		return fmt.Errorf("no session for the user %q: %s", t.user, answer.Status)
	}
	var opened struct {
		Data struct {
			Token string        `json:"token"`
			Until fsm.Timestamp `json:"until"`
		} `json:"data"`
	}
	if err := json.NewDecoder(answer.Body).Decode(&opened); err != nil {
		return err
	}
	t.token, t.until = opened.Data.Token, opened.Data.Until
	return n.View(ctx, func(fsm.Reader) error { return nil }) // a follower may not have the session yet
}
