package node_test

import (
	"context"
	"fmt"
	"net/http"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"quinto/fsm"
	"quinto/node"
	"quinto/node/nodetest"
	"quinto/plugins"
)

// racer is a plugin that lets a test act after a request has read the state, and before it is applied.
type racer struct{}

var meanwhile atomic.Pointer[func()]

func init() {
	plugins.Register(plugins.Module{Name: "example.racer", New: func() any { return racer{} }})
}

func (racer) race() {
	if act := meanwhile.Swap(nil); act != nil {
		(*act)()
	}
}

func (p racer) BeforeCommit(context.Context, *plugins.Change) error {
	p.race()
	return nil
}

func (p racer) Routes() []plugins.Route {
	return []plugins.Route{{Method: http.MethodPut, Path: "/key", Plan: func(_ context.Context, r *plugins.RouteRequest) (*plugins.RoutePlan, error) {
		if r.UserID == "" {
			return nil, plugins.ErrDenied
		}
		p.race()
		return &plugins.RoutePlan{Ops: []fsm.Op{journalKeys.PutEmpty(keyOf(r.UserID))}, Response: plugins.RouteResponse{Status: http.StatusOK}}, nil
	}}}
}

func (p racer) Commands() []plugins.Command {
	return []plugins.Command{{Name: "clear-keys", Plan: func(args map[string]string, r fsm.Reader) ([]fsm.Op, string, error) {
		p.race()
		ops, err := plugins.DeleteCredentials(r, args["user"])
		return ops, "cleared", err
	}}}
}

func keyOf(user string) fsm.Path { return journalKeys.Of(user).Child("key") }

func putKey(t *testing.T, n *node.Node, name string) {
	key := journalKeys.PutEmpty(keyOf(plugins.AccountPrefix + name))
	if _, err := n.Write(t.Context(), func(*fsm.View) ([]fsm.Op, error) { return []fsm.Op{key}, nil }); err != nil {
		t.Error(err)
	}
}

func hasSessions(r fsm.Reader, name string) bool {
	l, err := r.List(fsm.Path("/sessions/" + plugins.Digest(plugins.AccountPrefix+name) + "/tokens"))
	return err != nil || l.Count > 0
}

// A thief who makes keys all the time used to keep one.
func TestCredentialsThatAreWrittenMeanwhileEndToo(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	n := nodetest.Start(t, nodetest.Dir(dir), nodetest.INI(strings.Replace(erasureINI, "quinto.people", "example.racer", 1))).Nodes[0]
	check := func(name string) {
		err := n.View(t.Context(), func(r fsm.Reader) error {
			_, found, err := journalKeys.Get(r, keyOf(plugins.AccountPrefix+name))
			if name != "changed" && name != "late" && hasSessions(r, name) { // those two only lose their stamp
				t.Errorf("%s: a session is left", name)
			}
			if found || meanwhile.Load() != nil {
				t.Errorf("%s: the key is there: %t; there was a race: %t", name, found, meanwhile.Load() == nil)
			}
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	for name, request := range map[string][2]string{
		"changed": {"PATCH /accounts/changed", `{"data":{"password":"another one"}}`},
		"deleted": {"DELETE /accounts/deleted"},
		"listed":  {"DELETE /accounts?id=listed"},
		"erased":  {"DELETE /accounts/erased?data=true"},
	} {
		owner := signUp(t, n, name, "")
		meanwhile.Store(new(func() { putKey(t, n, name) }))
		owner.must(request[0], request[1])
		check(name)
	}
	owner := signUp(t, n, "phone", "")
	meanwhile.Store(new(func() { owner.must("POST /sessions", "{}") }))
	fetch(n.Client(plugins.LocalAdministrator), http.MethodDelete, n.URL()+"accounts?id=phone", "")
	check("phone")

	thief := signUp(t, n, "late", "")
	meanwhile.Store(new(func() { call(t, filepath.Join(dir, "data0"), "create-user", `{"name":"late","hash":"a hash"}`) }))
	if status, text := thief.try("PUT /key", ""); status != http.StatusUnauthorized {
		t.Errorf("a key that is applied after the new password: %d %s", status, text)
	}
	check("late")
}

// The thief wins each race that there is. On a follower, the command used to fail. The test is not
// parallel, because it shares meanwhile with the one above.
func TestUserWhoKeepsWritingHoldsOffNoCommand(t *testing.T) {
	const races = 10 // as often as a command is planned
	dir := t.TempDir()
	c := nodetest.Start(t, nodetest.Nodes(3), nodetest.Dir(dir), nodetest.INI(strings.Replace(erasureINI, "quinto.people", "example.racer", 1)))
	for i, n := range c.Nodes {
		var busy func()
		won := 0
		busy = func() {
			putKey(t, n, "busy")
			if won++; won < races {
				meanwhile.Store(&busy)
			}
		}
		putKey(t, n, "busy")
		meanwhile.Store(&busy)
		output := call(t, filepath.Join(dir, fmt.Sprint("data", i)), "clear-keys", `{"user":"account:busy"}`)
		err := n.View(t.Context(), func(r fsm.Reader) error {
			_, found, err := journalKeys.Get(r, keyOf("account:busy"))
			if found || won != races || !strings.Contains(string(output), "cleared") {
				t.Errorf("node %d: the key is there: %t, after %d races: %s", i, found, won, output)
			}
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
	}
}

// Each table of each user is a compare of the transaction.
func TestAWholePageOfAccountsCanBeDeleted(t *testing.T) {
	t.Parallel()
	const page = 10_000 // storage_max_fetch_size
	n := nodetest.Start(t, nodetest.INI(erasureINI)).Nodes[0]
	accounts := make([]fsm.Op, page)
	for i := range accounts {
		accounts[i] = fsm.Op{Type: fsm.OpPut, Path: plugins.Accounts.Child(fmt.Sprint("user", i)), Data: []byte(`{"password":"a hash"}`)}
	}
	if _, err := n.Write(t.Context(), func(*fsm.View) ([]fsm.Op, error) { return accounts, nil }); err != nil {
		t.Fatal(err)
	}
	got := fetch(n.Client(plugins.LocalAdministrator), http.MethodDelete, n.URL()+"accounts", "")
	if strings.Count(got, `"deleted":true`) != page {
		t.Errorf("%.300s", got)
	}
}
