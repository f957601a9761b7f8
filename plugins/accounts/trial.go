package accounts

import (
	"context"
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

// ExamplePassword is the password in the examples of the documentation.
const ExamplePassword = "secret"

// exampleNames are the accounts that these examples create.
var exampleNames = []string{"admin", "alice", "ann", "bob", "me"}

// Examples finds accounts that were made by an example and still have its password, which everybody
// can read (OWASP ASVS 4.0, 2.5.4). The zero value is ready, and safe for concurrent use.
type Examples struct {
	mu    sync.Mutex
	tried map[string]verdict // by name
}

type verdict struct {
	hash  string
	match bool
}

// Left returns the names of such accounts. Each password that it has not seen before takes a quarter
// of a second of processor time. Errors come from r.
func (e *Examples) Left(r fsm.Reader) (names []string, err error) {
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
			e.tried[name] = verdict{hash, matches(hash, ExamplePassword)}
		}
		if e.tried[name].match {
			names = append(names, name)
		}
	}
	return names, nil
}
