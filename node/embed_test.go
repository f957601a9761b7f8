package node_test

import (
	"context"
	"errors"
	"os"
	"strings"
	"testing"
	"time"

	"quinto/fsm"
	"quinto/node"
	"quinto/plugins"
)

// with returns the options of a new node that has one more plugin.
func with(t *testing.T, plugin any) node.Options {
	known := plugins.Registered()
	known.Add(plugins.Module{Name: "example.mine", New: func() any { return plugin }, Auto: func(*plugins.Settings) bool { return true }})
	return node.Options{DataDir: t.TempDir(), Plugins: known, Settings: map[string]string{"server.port": "0"}}
}

func mustOpen(t *testing.T, o node.Options) *node.Node {
	t.Helper()
	n, err := node.Open(t.Context(), o)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = n.Close() })
	return n
}

func TestProgramMayChangeItsWorkingDirectory(t *testing.T) {
	for _, dir := range []string{"", "mine"} {
		t.Chdir(t.TempDir())
		n := mustOpen(t, node.Options{DataDir: dir, Settings: map[string]string{"server.port": "0"}})
		other := t.TempDir()
		t.Chdir(other)
		if _, err := n.Reload(t.Context()); err != nil {
			t.Fatal(err)
		}
		err := n.Close()
		if strays, _ := os.ReadDir(other); err != nil || len(strays) > 0 {
			t.Errorf("%v, and in the new directory: %v", err, strays)
		}
	}
}

func TestOpenRefusesUnknownSettings(t *testing.T) {
	for _, name := range []string{"read_only", "kinto.read_only", "server.prot", "userid_hmac_secret_file", "includes"} {
		n, err := node.Open(t.Context(), node.Options{DataDir: t.TempDir(), Settings: map[string]string{"server.port": "0", name: name}})
		if err == nil {
			t.Errorf("%s is ignored: %v", name, n.Close())
		} else if !strings.Contains(err.Error(), name) {
			t.Error(err)
		}
	}
}

func TestWaitReadyEndsWithTheNode(t *testing.T) {
	n := mustOpen(t, node.Options{DataDir: t.TempDir(), Settings: map[string]string{"server.port": "0"}})
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	if err := errors.Join(n.Close(), n.WaitReady(ctx)); !errors.Is(err, fsm.ErrClosed) || ctx.Err() != nil {
		t.Error(err)
	}
}

type kindOf plugins.Kind

func (k kindOf) Kinds() []plugins.Kind { return []plugins.Kind{plugins.Kind(k)} }

var _ = plugins.NewTable[struct{}](plugins.TableOptions{Path: "/buckets/*/secrets"})

// Clients could read and write the rows as objects of the kind.
func TestKindCannotHaveTheListOfATable(t *testing.T) {
	n, err := node.Open(t.Context(), with(t, kindOf{Name: "secret", Plural: "secrets", Parent: "bucket"}))
	if err == nil {
		t.Errorf("it has started: %v", n.Close())
	} else if !strings.Contains(err.Error(), "/buckets/*/secrets") {
		t.Error(err)
	}
}

// faulty is a plugin with bugs. It tells of each panic.
type faulty chan string

func (faulty) Attach(plugins.Host) {}

func (f faulty) Lead(context.Context) { f.fail("Lead") }

func (f faulty) Copies(fsm.Path) bool { f.fail("Copies"); return true }

func (faulty) Erase(fsm.Reader, *fsm.Object) ([]fsm.Op, error) { return nil, nil }

func (f faulty) fail(where string) {
	select {
	case f <- where:
	default:
	}
	panic("a bug in " + where)
}

func (f faulty) Commands() []plugins.Command {
	return []plugins.Command{{Name: "fail", Plan: func(map[string]string, fsm.Reader) ([]fsm.Op, string, error) { panic("a bug in Plan") }}}
}

func (faulty) Routes() []plugins.Route {
	return []plugins.Route{{Method: "DELETE", Path: "/lines/:id", Plan: func(_ context.Context, r *plugins.RouteRequest) (*plugins.RoutePlan, error) {
		return &plugins.RoutePlan{Ops: []fsm.Op{journalLatest.DeleteIn(journalLatest.List(), r.Params["id"]+"/")}}, nil
	}}, {Method: "DELETE", Path: "/nothing", Plan: func(context.Context, *plugins.RouteRequest) (*plugins.RoutePlan, error) {
		return &plugins.RoutePlan{Ops: []fsm.Op{{}}}, nil
	}}}
}

func TestNodeSurvivesTheBugsOfAPlugin(t *testing.T) {
	panics := make(faulty, 100)
	o := with(t, panics)
	o.Settings["bucket_create_principals"], o.Settings["multiauth.policies"] = "system.Authenticated", "basicauth"
	n := mustOpen(t, o)
	admin := n.Client(plugins.LocalAdministrator)
	for _, path := range []string{"lines/a", "nothing"} {
		if got := fetch(admin, "DELETE", n.URL()+path, ""); !strings.HasPrefix(got, "500") {
			t.Errorf("a wrong operation at %s: %s", path, got)
		}
	}

	conn, err := node.Dial(t.Context(), o.DataDir)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	if err := node.Ask(t.Context(), conn, "fail", nil, nil); err == nil || !strings.Contains(err.Error(), "a bug in Plan") {
		t.Errorf("a command: %v", err)
	}

	fetch(n.Client("basicauth:ann"), "PUT", n.URL()+"buckets/b", "{}")
	erased := fetch(admin, "DELETE", n.URL()+"__user_data__/basicauth:ann", "")
	for seen := map[string]bool{}; len(seen) < 2; {
		select {
		case where := <-panics:
			seen[where] = true
		case <-time.After(time.Minute):
			t.Fatalf("only %v after %s", seen, erased)
		}
	}
	if got := fetch(admin, "PUT", n.URL()+"buckets/c", "{}"); !strings.HasPrefix(got, "201") {
		t.Error(got)
	}
}
