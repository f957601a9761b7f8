package node_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net/http"
	"path/filepath"
	"strings"
	"testing"

	"quinto/fsm"
	"quinto/node"
	"quinto/node/nodetest"
	"quinto/plugins"
)

// journal is a plugin as a stranger can write it. It notes which buckets a user has made, and what he
// sends to its endpoint.
type journal struct{}

type journalLine struct {
	Text string `json:"text"`
}

var (
	journalLines  = plugins.NewTable[journalLine](plugins.TableOptions{Path: "/journal/{user}/lines", Export: true})
	journalLatest = plugins.NewTable[journalLine](plugins.TableOptions{Path: "/journal/all/latest"})
	journalKeys   = plugins.NewTable[journalLine](plugins.TableOptions{Path: "/journal/{user}/keys", Credentials: true})
)

func latestOf(user string) fsm.Path { return journalLatest.List().Child(plugins.Digest(user)) }

func init() {
	plugins.Register(plugins.Module{Name: "example.journal", New: func() any { return journal{} }})
	plugins.RegisterUserEraser(func(r fsm.Reader, user string) ([]fsm.Op, error) {
		if _, found, err := journalLatest.Get(r, latestOf(user)); !found {
			return nil, err
		}
		return []fsm.Op{journalLatest.Delete(latestOf(user))}, nil
	})
}

func (journal) BeforeCommit(_ context.Context, c *plugins.Change) error {
	if c.Kind == "account" && c.Action == fsm.ActionDelete { // these rows must not outlive the user
		user := plugins.AccountPrefix + c.Path.ID()
		latest, err := journalLatest.Put(latestOf(user), journalLine{"left"})
		c.Also(journalLines.PutEmpty(journalLines.Of(user).Child("left")))
		c.Also(latest)
		return err
	}
	if c.Kind != "bucket" || c.Action != fsm.ActionCreate {
		return nil
	}
	op, err := journalLines.Put(journalLines.Of(c.UserID).Child(c.Path.ID()), journalLine{"made"})
	c.Also(op)
	return err
}

func (journal) Kinds() []plugins.Kind {
	return []plugins.Kind{{Name: "writer", Plural: "writers", Permissions: []string{"read", "write"},
		User: func(id string) string { return "writer:" + id }}}
}

func (journal) Routes() []plugins.Route {
	write := func(_ context.Context, r *plugins.RouteRequest) (*plugins.RoutePlan, error) {
		line, err := journalLines.Put(journalLines.Of(r.UserID).Child(r.Params["id"]), journalLine{"written"})
		latest, failed := journalLatest.Put(latestOf(r.UserID), journalLine{r.Params["id"]})
		return &plugins.RoutePlan{Ops: []fsm.Op{line, latest}, Response: plugins.RouteResponse{Status: http.StatusOK}}, errors.Join(err, failed)
	}
	read := func(_ context.Context, r *plugins.RouteRequest) *plugins.RouteResponse {
		latest, _, err := journalLatest.Get(r.View, latestOf(r.Params["id"]))
		body := []byte(latest.Text)
		failed := journalLines.Scan(r.View, journalLines.Of(r.Params["id"]), func(at fsm.Path, l journalLine) bool {
			body = fmt.Appendf(body, ", %s %s", at.ID(), l.Text)
			return true
		})
		return &plugins.RouteResponse{Status: http.StatusOK, Body: body, Err: errors.Join(err, failed)}
	}
	return []plugins.Route{{Method: http.MethodPut, Path: "/journal/:id", Plan: write}, {Method: http.MethodGet, Path: "/journal/:id", Handle: read},
		{Method: http.MethodGet, Path: "/journal/:id/:token", Query: []string{"code", "page"}, Handle: read}}
}

func TestRequestLogHidesTheSecretsOfAStranger(t *testing.T) {
	t.Parallel()
	const logging = "[loggers]\nkeys = all, parts\n[logger_all]\nqualname = request.summary\nlevel = INFO\nhandlers = console\n" +
		"[logger_parts]\nqualname = subrequest.summary\nlevel = INFO\nhandlers = console\n[handler_console]\nargs = (sys.stderr,)\n"
	log := new(lines)
	c := nodetest.Start(t, nodetest.RequestLog(log), nodetest.INI(logging+strings.Replace(erasureINI, "quinto.people", "example.journal", 1)))
	anybody := user{t, c.Nodes[0], ""}
	anybody.must("GET /journal/kept/secret?code=secret&page=kept", "")
	anybody.must("POST /batch", `{"requests":[{"method":"GET","path":"/journal/kept/secret"}]}`)
	c.Stop(0)
	if got := log.text.String(); strings.Contains(got, "secret") || strings.Count(got, "kept") != 3 {
		t.Error(got)
	}
}

func TestTablesOfAStranger(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	n := nodetest.Start(t, nodetest.Dir(dir), nodetest.INI(strings.Replace(erasureINI, "quinto.people", "example.journal", 1))).Nodes[0]
	anybody, users := user{t, n, ""}, map[string]user{}
	for _, name := range []string{"erased", "deleted", "listed", "removed", "staying"} {
		users[name] = signUp(t, n, name, "")
		users[name].must("PUT /buckets/"+name, "{}")
		users[name].must("PUT /journal/monday", "")
	}
	export := call(t, filepath.Join(dir, "data0"), node.CallExport, "{}")
	if !bytes.Contains(export, []byte(journalLines.Of("account:staying")+"/monday")) || bytes.Contains(export, []byte(journalLatest.List())) {
		t.Errorf("the export:\n%s", export)
	}

	users["erased"].must("DELETE /accounts/erased?data=true", "")
	users["deleted"].must("DELETE /accounts/deleted", "")
	root := signUp(t, n, "root", "")
	root.must("DELETE /accounts?id=listed", "")
	root.must("PUT /writers/ann", "{}") // the accounts of another plugin
	line := journalLines.PutEmpty(journalLines.Of("writer:ann").Child("monday"))
	if _, err := n.Write(t.Context(), func(*fsm.View) ([]fsm.Op, error) { return []fsm.Op{line}, nil }); err != nil {
		t.Fatal(err)
	}
	root.must("DELETE /writers", "")
	if got := anybody.must("GET /journal/writer:ann", ""); got != "" {
		t.Errorf("writer:ann has %q", got)
	}
	root.must("DELETE /__user_data__/account:removed", "")
	for name, want := range map[string]string{"erased": "", "deleted": "", "listed": "", "removed": "", "staying": "monday, staying made, monday written"} {
		if got := anybody.must("GET /journal/account:"+name, ""); got != want {
			t.Errorf("%s has %q, want %q", name, got, want)
		}
	}
}

func TestCredentialsOfAStrangerEndWithTheSessions(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	n := nodetest.Start(t, nodetest.Dir(dir), nodetest.INI(erasureINI)).Nodes[0]
	admin, ann := n.Client(plugins.LocalAdministrator), plugins.AccountPrefix+"ann"
	request := func(method, path, body string) func() {
		return func() {
			if got := fetch(admin, method, n.URL()+path, body); !strings.HasPrefix(got, "20") {
				t.Fatalf("%s %s: %s", method, path, got)
			}
		}
	}
	createUser := func() { call(t, filepath.Join(dir, "data0"), "create-user", `{"name":"ann","hash":"a hash"}`) }
	imported := func(rest string) func() {
		return func() {
			call(t, filepath.Join(dir, "data0"), node.CallImport, `{"mode":{"overwrite":true},"items":[{"path":"/accounts/ann","last_modified":5,`+rest+`}]}`)
		}
	}
	key := journalKeys.Of(ann).Child("key")
	for name, end := range map[string]func(){
		"a new password":       request("PATCH", "accounts/ann", `{"data":{"password":"another one"}}`),
		"create-user":          createUser,
		"an imported password": imported(`"data":{"password":"another hash"}`),
		"an imported deletion": imported(`"deleted":true`),
		"a sign-out":           request("DELETE", "sessions?user="+ann, ""),
		"a deletion":           request("DELETE", "accounts/ann", ""),
		"a list's deletion":    request("DELETE", "accounts?id=ann", ""),
	} {
		createUser()
		if _, err := n.Write(t.Context(), func(*fsm.View) ([]fsm.Op, error) { return []fsm.Op{journalKeys.PutEmpty(key)}, nil }); err != nil {
			t.Fatal(err)
		}
		end()
		var found bool
		err := n.View(t.Context(), func(r fsm.Reader) (err error) {
			_, found, err = journalKeys.Get(r, key)
			return err
		})
		if found || err != nil {
			t.Errorf("after %s: the key is there: %t, %v", name, found, err)
		}
	}
}

// The operator is told that such a setting has no effect. It used to give rights all the same.
func TestSettingThatNoPluginDeclaresGivesNoRights(t *testing.T) {
	t.Parallel()
	n, err := node.Open(t.Context(), node.Options{DataDir: t.TempDir(), Settings: map[string]string{
		"server.port": "0", "includes": "example.journal", "multiauth.policies": "basicauth", "writer_create_principals": "system.Everyone"}})
	if err != nil {
		t.Fatal(err)
	}
	defer n.Close()
	if status, text := (user{t, n, "ann"}).try("PUT /writers/ann", "{}"); status != http.StatusForbidden {
		t.Errorf("%d %s", status, text)
	}
}
