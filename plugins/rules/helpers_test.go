package rules_test

import (
	"bytes"
	"io"
	"net/http"
	"strconv"
	"strings"
	"testing"
	"time"

	"quinto/cmd/command"
	"quinto/fsm/canon"
	"quinto/node/nodetest"
	"quinto/plugins"
	_ "quinto/plugins/standard"
)

// These tests are also those of constraints and of the model: an application uses all three.

const (
	bucket = "/buckets/b"
	in     = bucket + "/collections/"
)

const policies = `[app:main]
userid_hmac_secret = secret of the test
multiauth.policies = account basicauth
multiauth.policy.account.use = kinto.plugins.accounts.AccountsPolicy
`

// site is a node with the bucket b of the user "own". "ann" and "bob" are in its group members, and "mia"
// in managers. "root" is an administrator.
type site struct {
	*nodetest.Cluster
	t *testing.T
}

func start(t *testing.T, with ...nodetest.Option) site {
	t.Helper()
	s := site{nodetest.Start(t, append(with, nodetest.INI(policies),
		nodetest.Setting("includes", "kinto.plugins.history kinto.plugins.accounts kinto.plugins.default_bucket kinto_attachment quinto.people"),
		nodetest.Setting("experimental_collection_schema_validation", "true"), nodetest.Setting("batch_max_requests", "500"))...), t}
	s.do(201, "own", "PUT "+bucket, "")
	s.do(201, "own", "PUT "+bucket+"/groups/members", `{"data":{"members":["basicauth:ann","basicauth:bob"]}}`)
	s.do(201, "own", "PUT "+bucket+"/groups/managers", `{"data":{"members":["basicauth:mia"]}}`)
	return s
}

// send sends a request such as "PUT c/records/r", whose path is below the collections of b unless it
// begins with a slash. header has names and values in turn.
func (s site) send(user, request, body string, header ...string) (int, string, http.Header) {
	s.t.Helper()
	method, path, _ := strings.Cut(request, " ")
	if path[0] != '/' {
		path = in + path
	}
	r, _ := http.NewRequest(method, s.Nodes[0].URL()+path[1:], strings.NewReader(body))
	r.Header.Set("Content-Type", "application/json")
	for i := 0; i < len(header); i += 2 {
		r.Header.Set(header[i], header[i+1])
	}
	if user == "root" {
		user = plugins.LocalAdministrator
	} else if user != "" {
		user = "basicauth:" + user
	}
	resp, err := s.Nodes[0].Client(user).Do(r)
	if err != nil {
		s.t.Fatal(err)
	}
	defer resp.Body.Close()
	answer, _ := io.ReadAll(resp.Body)
	return resp.StatusCode, string(answer), resp.Header
}

// has reports whether a text has all parts, and none of those that begin with "!".
func has(text string, parts ...string) bool {
	for _, part := range parts {
		if part, not := strings.CutPrefix(part, "!"); strings.Contains(text, part) == not {
			return false
		}
	}
	return true
}

func (s site) do(status int, user, request, body string, parts ...string) canon.Value {
	s.t.Helper()
	got, answer, _ := s.send(user, request, body)
	if got != status || !has(answer, parts...) {
		s.t.Errorf("%s %s %.300s:\n%d %.900s\nwant %d %q", user, request, body, got, answer, status, parts)
	}
	return canon.Value(answer)
}

// soon waits until a GET has the parts.
func (s site) soon(path string, parts ...string) {
	s.t.Helper()
	for end := time.Now().Add(time.Minute); time.Now().Before(end); time.Sleep(30 * time.Millisecond) {
		if _, answer, _ := s.send("root", "GET "+path, ""); has(answer, parts...) {
			return
		}
	}
	s.do(200, "root", "GET "+path, "", parts...)
}

// declare gives a collection declarations, and lets both groups edit it.
func (s site) declare(id, declarations string) {
	s.t.Helper()
	body := `{"data":{"quinto":{` + declarations + `}},"permissions":{"record:write":["/buckets/b/groups/members","/buckets/b/groups/managers"]}}`
	if status, answer, _ := s.send("own", "PUT "+id, body); status > 201 {
		s.t.Fatalf("%s: %s", declarations, answer)
	}
}

// batch sends requests such as `PUT c/records/r {"a":1}`, and checks their statuses.
func (s site) batch(user, statuses string, requests ...string) {
	s.t.Helper()
	var parts, got []string
	for _, r := range requests {
		words := append(strings.SplitN(r, " ", 3), "{}")
		parts = append(parts, `{"method":"`+words[0]+`","path":"`+in+words[1]+`","body":{"data":`+words[2]+`}}`)
	}
	answers, _ := s.do(200, user, "POST /batch", `{"requests":[`+strings.Join(parts, ",")+`]}`).Get("responses")
	for answer := range answers.Elements {
		got = append(got, string(answer.Members()["status"]))
	}
	if strings.Join(got, " ") != strings.TrimSpace(statuses) {
		s.t.Errorf("%.300q: %v, want %s", requests, got, statuses)
	}
}

// fill creates 300 records, which is more than one step of a job. A # in the data is the number of each.
func (s site) fill(collection, data string) {
	s.t.Helper()
	var all []string
	for i := range 300 {
		all = append(all, strings.ReplaceAll("PUT "+collection+"/records/r# "+data, "#", strconv.Itoa(i)))
	}
	s.batch("own", strings.Repeat("201 ", len(all)), all...)
}

// run runs a command on the node, and returns what it prints.
func (s site) run(code int, line string, parts ...string) string {
	s.t.Helper()
	var out bytes.Buffer
	if got := command.Main(s.t.Context(), append(strings.Fields(line), s.Flags(0)...), &out, &out); got != code || !has(out.String(), parts...) {
		s.t.Errorf("quinto %s: exit code %d, want %d %q\n%s", line, got, code, parts, &out)
	}
	return out.String()
}
