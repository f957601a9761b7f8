package node_test

import (
	"encoding/base64"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/pquerna/otp/totp"

	"quinto/api/audit"
	"quinto/internal/logging"
	"quinto/node"
	"quinto/node/nodetest"
	_ "quinto/plugins/admin"
	_ "quinto/plugins/history"
)

const auditedINI = `[app:main]
kinto.userid_hmac_secret = a
kinto.includes = kinto.plugins.accounts kinto.plugins.history kinto.plugins.admin
kinto.account_create_principals = system.Everyone
kinto.bucket_create_principals = system.Authenticated
quinto.accounts_as_kinto = true
multiauth.policies = account
multiauth.policy.account.use = kinto.plugins.accounts.AccountsPolicy
quinto.cluster_principals = account:op
quinto.admin_principals = account:op
quinto.trusted_proxies = 127.0.0.1
`

// audited is a cluster with the accounts op and ann.
type audited struct {
	t     *testing.T
	nodes []*node.Node
	dir   string
	log   *lines
}

func openAudited(t *testing.T, count int, ini string) *audited {
	a := &audited{t: t, dir: t.TempDir(), log: new(lines)}
	a.nodes = nodetest.Start(t, nodetest.Nodes(count), nodetest.Dir(a.dir), nodetest.INI(auditedINI+ini), nodetest.RequestLog(io.Discard),
		nodetest.Logger(logging.New(a.log, logging.Options{Level: slog.LevelWarn}))).Nodes
	for _, name := range []string{"op", "ann"} {
		a.as(0, "", 201, "PUT", "/accounts/"+name, `{"data": {"password": "secret"}}`, nil)
	}
	return a
}

func basicAuth(name, password string) string {
	return "Basic " + base64.StdEncoding.EncodeToString([]byte(name+":"+password))
}

func (a *audited) as(at int, authorization string, status int, method, path, body string, v any) {
	a.t.Helper()
	ask(a.t, a.nodes[at], status, method, path, body, v, "Authorization", authorization, "X-Forwarded-For", "192.0.2.7")
}

// open opens a session, and returns its Authorization header and its id.
func (a *audited) open(authorization, body string) (token, id string) {
	a.t.Helper()
	var made struct{ Data struct{ ID, Token string } }
	a.as(0, authorization, 201, "POST", "/sessions", body, &made)
	return "Bearer " + made.Data.Token, made.Data.ID
}

func (a *audited) search(query string) (found node.AuditSearch) {
	a.t.Helper()
	ask(a.t, a.nodes[0], 200, "GET", "/__audit__?"+query, "", &found)
	return found
}

// one returns the only line with a query, which must have these parts.
func (a *audited) one(query string, parts ...string) audit.Event {
	a.t.Helper()
	found := a.search(query).Data
	if len(found) != 1 || slices.ContainsFunc(parts, func(part string) bool { return !strings.Contains(fmt.Sprintf("%+v", found[0]), part) }) {
		a.t.Fatalf("%s: want one line with %q: %+v", query, parts, found)
	}
	return found[0]
}

func (a *audited) mustLack(secrets ...string) {
	a.t.Helper()
	names, err := filepath.Glob(filepath.Join(a.dir, "data*", node.AuditFolder, "*"))
	if len(names) == 0 {
		a.t.Fatal("no files", err)
	}
	for _, name := range names {
		text, err := os.ReadFile(name)
		if err != nil || slices.ContainsFunc(secrets, func(s string) bool { return strings.Contains(string(text), s) }) {
			a.t.Errorf("%s has one of %q: %s %v", name, secrets, text, err)
		}
	}
}

func TestEventsAboutSecurityLeaveALine(t *testing.T) {
	a := openAudited(t, 1, "")
	ann, op := basicAuth("ann", "secret"), basicAuth("op", "secret")
	a.one("action=account.create&q=/accounts/ann", "Address:192.0.2.7")

	a.as(0, basicAuth("ann", "a guess"), 200, "GET", "/", "", nil) // the answer tells whether it was right
	a.one("result=refused&user=account:ann", "sign-in")
	a.as(0, basicAuth("mistyped", "ann"), 401, "GET", "/buckets?_ticket=private", "", nil)
	a.one("result=refused&q=/buckets", "User: ", "sign-in")

	a.as(0, ann, 201, "PUT", "/buckets/b", "", nil)
	a.as(0, ann, 201, "PUT", "/buckets/b/collections/c", "", nil)
	a.as(0, ann, 200, "GET", "/buckets/b", "", nil)
	a.one("user=account:ann&result=ok", "sign-in") // ordinary requests have no lines

	key, id := a.open(ann, `{"data": {"grants": [{"uri": "/buckets/b", "right": "write"}]}}`)
	a.one("action=api-key.create", "account:ann", id, "write:/buckets/b")
	a.as(0, key, 200, "POST", "/batch", `{"requests": [{"method": "DELETE", "path": "/buckets/b/history"}, {"path": "/accounts/ann/validate/private/x"}]}`, nil)
	a.one("action=history.delete", "account:ann", "Session:"+id, "/buckets/b/history")
	a.one("action=request", "account:ann", "Session:"+id, "403")
	a.as(0, ann, 403, "GET", "/__audit__", "", nil)
	a.as(0, ann, 403, "GET", "/__cluster__", "", nil)
	a.one("q=__cluster__", "account:ann", "refused")

	a.as(0, op, 201, "PUT", "/buckets/own", "", nil)
	a.as(0, op, 200, "GET", "/buckets/b", "", nil)
	a.as(0, op, 200, "GET", "/buckets/b", "", nil)
	a.one("action=admin&q=/buckets/", "admin.read", "account:op", "/buckets/b ", "Admin:true")
	a.as(0, op, 404, "POST", "/batch", `{"transaction": true, "requests": [{"method": "DELETE", "path": "/accounts/ann"}, {"path": "/nowhere"}]}`, nil)
	a.as(0, op, 200, "PATCH", "/accounts/ann", `{"data": {"password": "private"}}`, nil)
	a.one("action=account.update", "account:op", "/accounts/ann", "password", "Admin:true")
	a.as(0, op, 200, "PUT", "/__locks__/account:ann", "", nil)
	a.one("action=user.lock", "User:account:op", "Object:account:ann")
	a.as(0, op, 200, "DELETE", "/__locks__/account:ann", "", nil)
	a.as(0, basicAuth("ann", "private"), 200, "DELETE", "/accounts/ann?data=true", "", nil)
	a.one("action=account.delete", "account:ann", "Admin:false")
	a.one("action=user.erase", "Object:account:ann")
	a.mustLack("private", "secret", "a guess", "mistyped", key[len("Bearer qs_"):])

	for _, query := range []string{"result=fine", "since=yesterday", "_limit=0", "usr=ann", "user=a&user=b"} {
		a.as(0, op, 400, "GET", "/__audit__?"+query, "", nil)
	}
	if first := a.search("_limit=2&action=account"); len(first.Data) != 2 || len(a.search("action=account&before="+first.Next).Data) != 2 {
		t.Errorf("first page: %+v", first)
	}
}

func TestASecondFactorIsAudited(t *testing.T) {
	a := openAudited(t, 1, "")
	ann := basicAuth("ann", "secret")
	var made struct{ Data struct{ Secret string } }
	a.as(0, ann, 201, "POST", "/totp", "", &made)
	code, err := totp.GenerateCode(made.Data.Secret, time.Now())
	if err != nil {
		t.Fatal(err)
	}
	a.as(0, ann, 200, "POST", "/totp/confirm", fmt.Sprintf(`{"data": {"secret": %q, "code": %q}}`, made.Data.Secret, code), nil)
	a.one("action=totp.create", "account:ann")
	a.as(0, ann, 401, "GET", "/buckets", "", nil)
	a.one("action=sign-in.second-factor&q=/buckets", "account:ann", "refused")
	a.as(0, ann, 401, "POST", "/sessions", `{"data": {"code": "a guess"}}`, nil)
	a.one("result=refused&q=/sessions", "account:ann", "sign-in.second-factor")
	a.mustLack(made.Data.Secret, "a guess")
}

func TestTheSessionOfALinkLeadsToItsCommand(t *testing.T) {
	a := openAudited(t, 1, "")
	conn, err := node.Dial(t.Context(), filepath.Join(a.dir, "data0"))
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	var link node.Link
	if err := node.Ask(node.WithCommand(t.Context(), "quinto admin"), conn, node.CallLink, nil, &link); err != nil {
		t.Fatal(err)
	}
	token := link.URL[strings.Index(link.URL, "qs_"):]
	session, id := a.open("Bearer "+token, "")
	a.as(0, session, 200, "DELETE", "/accounts/ann", "", nil)

	a.one("action=account.delete", "quinto:admin", "Session:"+id)
	opened := a.one("action=session.create&q="+id, "quinto:admin")
	a.one("action=command&q="+opened.Session, "command.admin", "quinto admin", fmt.Sprint("uid=", os.Getuid()), fmt.Sprint("pid=", os.Getpid()))
	if refused := a.search("result=refused").Data; len(refused) > 0 {
		t.Error(refused)
	}
	a.mustLack(token[3:])
}

func TestEachPartOfABatchNamesItsAuthor(t *testing.T) {
	a := openAudited(t, 1, "")
	ann, op := basicAuth("ann", "secret"), basicAuth("op", "secret")
	a.as(0, ann, 201, "PUT", "/buckets/evidence", "", nil)
	a.as(0, ann, 201, "PUT", "/buckets/open", `{"permissions": {"write": ["system.Everyone"]}}`, nil)
	a.as(0, "", 200, "POST", "/batch", `{"requests": [{"method": "DELETE", "path": "/buckets/evidence", "headers": {"Authorization": "`+ann+`"}}]}`, nil)
	a.as(0, op, 200, "POST", "/batch", `{"requests": [{"method": "DELETE", "path": "/buckets/open", "headers": {"Authorization": ""}}]}`, nil)
	a.one("action=bucket.delete&q=evidence", "account:ann")
	a.one("action=bucket.delete&q=open", "User: ")
	if a.log.count("path=/buckets/evidence by=account:ann") != 1 || a.log.count(`path=/buckets/open by="nobody`) != 1 {
		t.Error("the node's log names others")
	}
}

func TestTheAuditLogWorksInMemory(t *testing.T) {
	a := openAudited(t, 1, "kinto.storage_backend = kinto.core.storage.memory\n")
	a.one("action=account.create&q=/accounts/ann")
	if _, err := os.Stat(filepath.Join(a.dir, "data0")); err == nil {
		t.Error("there is a data folder")
	}
}

func TestTheAuditLogOfACluster(t *testing.T) {
	a := openAudited(t, 3, "")
	for i := range a.nodes { // two of them forward
		a.as(i, basicAuth("ann", "secret"), 201, "POST", "/sessions", fmt.Sprintf(`{"data": {"grants": [{"uri": "/buckets/b%d", "right": "read"}]}}`, i), nil)
		a.one(fmt.Sprint("action=api-key&q=/buckets/b", i), "Address:192.0.2.7")
		a.as(i, "", 401, "GET", fmt.Sprint("/buckets/r", i), "", nil)
		a.one(fmt.Sprint("q=/buckets/r", i), "Node:"+a.nodes[i].Name())
	}
	a.as(0, basicAuth("op", "secret"), 200, "POST", "/__cluster__/members/"+a.nodes[2].Name()+"/demote", "", nil)
	a.one("action=member_demote", "account:op", "Admin:true")
	a.one("action=member.demote", "Object:"+a.nodes[2].Name())
	if err := a.nodes[2].Close(); err != nil {
		t.Fatal(err)
	}
	for _, one := range a.search("").Nodes {
		if (one.Error != "") != (one.Name == a.nodes[2].Name()) {
			t.Errorf("%+v", one)
		}
	}
}

// The log said that the sign-in was refused, although the sender got the user's answer.
func TestAnsweredRetryWithEndedCredentialsLeavesALine(t *testing.T) {
	a := openAudited(t, 1, "")
	for range 2 {
		ask(t, a.nodes[0], 200, "PUT", "/accounts/ann", `{"data": {"password": "another"}}`, nil,
			"Authorization", basicAuth("ann", "secret"), "Idempotency-Key", "k")
	}
	a.one("action=request.retry", "account:ann", "Result:ok")
	if refused := a.search("result=refused").Data; len(refused) > 0 {
		t.Errorf("%+v", refused)
	}
}

// With a wrong password, the retry of an anonymous batch got its answer and left no line.
func TestRetryOfABatchHidesNoGuessAndEndsWithALockOut(t *testing.T) {
	a := openAudited(t, 1, "")
	body := fmt.Sprintf(`{"requests": [{"method": "PUT", "path": "/buckets/b", "headers": {"Authorization": %q}}]}`, basicAuth("ann", "secret"))
	send := func(status int, authorization string) {
		t.Helper()
		ask(t, a.nodes[0], status, "POST", "/batch", body, nil, "Authorization", authorization, "Idempotency-Key", "k")
	}
	send(200, "")
	send(200, basicAuth("op", "a guess"))
	a.one("result=refused&user=account:op", "sign-in")
	a.as(0, basicAuth("op", "secret"), 200, "PUT", "/__locks__/account:ann", "", nil)
	send(401, "")
	body += " " // who knows only the key learns nothing of the lock-out
	send(400, "")
}
