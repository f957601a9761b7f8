package accounts

import (
	"context"
	"fmt"
	"net/http"
	"net/netip"
	"slices"
	"sync"

	"quinto/fsm"
	"quinto/plugins"
)

// fromHere reports whether the client is on the node's own machine. A proxy on that machine tells the
// address of its client, so a trial stays closed even if the settings do not mention the proxy.
func fromHere(ctx context.Context) bool {
	ip, err := netip.ParseAddr(plugins.Client(ctx))
	return err == nil && ip.Unmap().IsLoopback()
}

// maySignUp refuses a stranger's sign-up if only the trial allows it.
func (a *Accounts) maySignUp(ctx context.Context) error {
	if !a.settings.Trial || fromHere(ctx) || slices.Contains(a.settings.List("account_create_principals"), plugins.Everyone) {
		return nil
	}
	return &plugins.Error{Status: http.StatusForbidden, Message: "Only an administrator can create accounts on this server."}
}

// examplePassword is the password in the examples of the documentation.
const examplePassword = "secret"

// exampleNames are the accounts that these examples create.
var exampleNames = []string{"admin", "alice", "ann", "bob", "me"}

// examples finds accounts that were made by an example and still have its password, which everybody
// can read (OWASP ASVS 4.0, 2.5.4). The zero value is ready, and safe for concurrent use.
type examples struct {
	mu    sync.Mutex
	tried map[string]verdict // by name
}

type verdict struct {
	hash  string
	match bool
}

// exposure returns a sentence for each such account. Each password that it has not seen before takes a
// quarter of a second of processor time. Errors come from r.
func (e *examples) exposure(r fsm.Reader) (lines []string, err error) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.tried == nil {
		e.tried = map[string]verdict{}
	}
	for _, name := range exampleNames {
		o, err := load(name, r)
		if err != nil {
			return nil, err
		}
		if hash := field(o.Data, passwordField); hash != e.tried[name].hash {
			e.tried[name] = verdict{hash, matches(hash, examplePassword)}
		}
		if e.tried[name].match {
			lines = append(lines, fmt.Sprintf("strangers can sign in as %s, who has the password of the documentation (quinto create-user -u %[1]s sets another)", name))
		}
	}
	return lines, nil
}
