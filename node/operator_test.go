package node_test

import (
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"quinto/api"
	"quinto/cluster/membership"
	"quinto/internal/logging"
	"quinto/node"
	"quinto/node/nodetest"
	"quinto/plugins/accounts"
)

// Under the race detector on a busy machine, a real hash can outlast its request.
func TestMain(m *testing.M) {
	accounts.HashQuickly()
	m.Run()
}

// lines keeps what is logged.
type lines struct {
	mu   sync.Mutex
	text strings.Builder
}

// Write implements io.Writer.
func (l *lines) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.Write(p)
}

func (l *lines) count(part string) int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return strings.Count(l.text.String(), part)
}

// operated returns nodes that take commands from account:op.
func operated(t *testing.T, count int, log io.Writer) []*node.Node {
	t.Helper()
	dir := t.TempDir()
	return nodetest.Start(t, nodetest.Nodes(count), nodetest.Dir(dir), nodetest.Logger(logging.New(log, logging.Options{Level: slog.LevelInfo})), nodetest.INI(`[app:main]
kinto.userid_hmac_secret = a
kinto.includes = kinto.plugins.accounts
kinto.account_create_principals = system.Everyone
quinto.accounts_as_kinto = true
multiauth.policies = account
multiauth.policy.account.use = kinto.plugins.accounts.AccountsPolicy
quinto.cluster_principals = account:op
quinto.backup_to = `+filepath.Join(dir, "archives")+"\n")).Nodes
}

// ask sends a request to a node, and fails unless the answer has the status. v gets the body.
func ask(t *testing.T, n *node.Node, status int, method, path, body string, v any, headers ...string) {
	t.Helper()
	r, err := http.NewRequestWithContext(t.Context(), method, strings.TrimSuffix(n.URL(), "/")+path, strings.NewReader(body))
	if err != nil {
		t.Fatal(err)
	}
	r.SetBasicAuth("op", "secret")
	r.Header.Set("Content-Type", "application/json")
	for i := 0; i < len(headers); i += 2 {
		r.Header.Set(headers[i], headers[i+1])
	}
	a, err := http.DefaultClient.Do(r)
	if err != nil {
		t.Fatal(err)
	}
	text, err := io.ReadAll(a.Body)
	if err = cmp.Or(err, a.Body.Close()); err != nil {
		t.Fatal(err)
	}
	if a.StatusCode != status {
		t.Fatalf("%s %s: %d %s, want %d", method, path, a.StatusCode, text, status)
	}
	if v != nil {
		reflect.ValueOf(v).Elem().SetZero() // or it would keep the fields that this answer omits
		if err := json.Unmarshal(text, v); err != nil {
			t.Fatalf("%s %s: %s: %v", method, path, text, err)
		}
	}
}

func until(t *testing.T, what string, f func() bool) {
	t.Helper()
	for end := time.Now().Add(time.Minute); !f(); time.Sleep(20 * time.Millisecond) {
		if time.Now().After(end) {
			t.Fatalf("waited in vain until %s", what)
		}
	}
}

// Only the users in quinto.cluster_principals manage the cluster, and no page of another site does
// it in their name.
func TestCommandsAreGuarded(t *testing.T) {
	var log lines
	n := operated(t, 1, &log)[0]
	const command, backups = "/__cluster__/members/nobody/remove", "/__backups__"
	ask(t, n, 401, "POST", command, "", nil, "Authorization", "")
	ask(t, n, 201, "PUT", "/accounts/op", `{"data": {"password": "secret"}}`, nil, "Authorization", "")
	ask(t, n, 201, "PUT", "/accounts/eve", `{"data": {"password": "secret"}}`, nil, "Authorization", "")
	for _, path := range []string{command, backups, "/__cluster__/transfer", "/__cluster__/members/x/forget", "/__backups__/x/verify"} {
		ask(t, n, 403, "POST", path, "", nil, "Authorization", "Basic ZXZlOnNlY3JldA==")
		ask(t, n, 403, "POST", path, "", nil, "Origin", "https://evil.example", "Sec-Fetch-Site", "cross-site")
		ask(t, n, 415, "POST", path, "a=b", nil, "Content-Type", "application/x-www-form-urlencoded")
		ask(t, n, 400, "POST", path, `{"force": true}`, nil)
	}
	for _, path := range []string{backups, "/__settings__", "/__log__", "/__cluster__/members"} {
		for _, query := range []string{"what=1", "_consistency=soon", "_consistency=stale&_consistency=linearizable", "_consistency=stale;a"} {
			ask(t, n, 400, "GET", path+"?"+query, "", nil)
		}
		ask(t, n, 401, "GET", path, "", nil, "Authorization", "")
		ask(t, n, 403, "GET", path, "", nil, "Authorization", "Basic ZXZlOnNlY3JldA==")
	}
	ask(t, n, 403, "GET", api.ClusterPath, "", nil, "Authorization", "Basic ZXZlOnNlY3JldA==", "Origin", "https://evil.example")
	ask(t, n, 200, "GET", api.ClusterPath, "", nil)
	ask(t, n, 405, "GET", command, "", nil)
	var batch struct {
		Responses []struct{ Status int }
	}
	ask(t, n, 200, "POST", "/batch", fmt.Sprintf(`{"requests": [{"method": "POST", "path": %q}, {"path": %q}]}`, command, backups), &batch)
	if fmt.Sprint(batch.Responses) != "[{404} {404}]" {
		t.Errorf("in a batch: %v", batch.Responses)
	}
	if log.count("command") > 0 {
		t.Error("a command was given")
	}
	ask(t, n, 404, "POST", command, "", nil)
	ask(t, n, 409, "POST", "/__cluster__/members/"+n.Name()+"/remove", "", nil)
	if log.count("command refused: user=account:op from=127.0.0.1 command=remove on=nobody") != 1 {
		t.Errorf("the log has no line about the command:\n%s", log.text.String())
	}
}

// The endpoints do what the command line does, from any node.
func TestCommandsManageTheCluster(t *testing.T) {
	var log lines
	nodes := operated(t, 3, &log)
	ask(t, nodes[0], 201, "PUT", "/accounts/op", `{"data": {"password": "secret"}}`, nil, "Authorization", "")
	var done node.ChangeStep
	ask(t, nodes[0], 200, "POST", "/__cluster__/transfer", fmt.Sprintf(`{"to": %q}`, nodes[1].Name()), &done)
	if !strings.Contains(done.Done, nodes[1].Name()+" ") {
		t.Errorf("handed over: %+v", done)
	}
	var status api.ClusterStatus
	until(t, "each node has said how it is", func() bool {
		ask(t, nodes[2], 200, "GET", api.ClusterPath, "", &status)
		for _, m := range status.Members {
			if m.Version == "" || m.Started == 0 || m.Gossip == "" || m.FreeBytes == 0 || m.DiskBytes < m.FreeBytes || m.DataBytes == 0 || (m.LeaderSince > 0) != (m.Name == nodes[1].Name()) {
				return false
			}
		}
		return len(status.Members) == 3 && status.Leader == nodes[1].Name()
	})
	ask(t, nodes[2], 200, "POST", "/__cluster__/members/"+nodes[0].Name()+"/demote", "{}", &done)
	ask(t, nodes[2], 200, "POST", "/__cluster__/members/"+nodes[0].Name()+"/promote", "", &done)
	if err := nodes[0].Close(); err != nil {
		t.Error(err)
	}
	var refusal struct{ Errno int }
	if ask(t, nodes[1], 409, "POST", "/__cluster__/members/"+nodes[2].Name()+"/remove", "", &refusal); refusal.Errno != 122 {
		t.Errorf("errno %d", refusal.Errno)
	}
	ask(t, nodes[2], 200, "POST", "/__cluster__/members/"+nodes[0].Name()+"/remove", "", &done)
	var known node.MemberList
	ask(t, nodes[1], 200, "GET", "/__cluster__/members", "", &known)
	if len(known.Members) != 2 || len(known.Former) != 1 || known.Former[0].Name != nodes[0].Name() {
		t.Errorf("%+v", known)
	}
	ask(t, nodes[2], 200, "POST", "/__cluster__/members/"+nodes[0].Name()+"/forget", "", &done)
	if log.count("command: user=account:op") != 5 || log.count("command refused: ") != 1 {
		t.Errorf("not each command has one line:\n%s", log.text.String())
	}
}

// Any node shows, makes and checks the archives, through the one that makes them.
func TestBackupsOnAnyNode(t *testing.T) {
	nodes := operated(t, 2, io.Discard)
	ask(t, nodes[0], 201, "PUT", "/accounts/op", `{"data": {"password": "secret"}}`, nil, "Authorization", "")
	for _, n := range nodes {
		var r node.BackupReport
		look := func() *node.BackupReport {
			ask(t, n, 200, "GET", "/__backups__", "", &r)
			return &r
		}
		until(t, "the schedule has made an archive", func() bool { return len(look().Archives) > 0 && !r.Making })
		before := r.Made
		ask(t, n, 202, "POST", "/__backups__", "", nil)
		until(t, "there is another one", func() bool { return look().Made == before+1 && !r.Making })
		if len(r.Windows) == 0 || r.Archives[0].Bytes == 0 || r.Archives[0].Check == nil || r.Next.Before(time.Now()) {
			t.Errorf("%+v", r)
		}
		oldest := r.Archives[len(r.Archives)-1].Name
		begun := time.Now().UnixMilli()
		ask(t, n, 202, "POST", "/__backups__/"+oldest+"/verify", "", nil)
		until(t, "it is checked", func() bool {
			look()
			c := r.Archives[len(r.Archives)-1].Check
			return r.Checking == "" && c != nil && int64(c.Time) >= begun && c.Fault == ""
		})
		ask(t, n, 404, "POST", "/__backups__/quinto-00000000-20200101T000000Z-1.backup/verify", "", nil)
		ask(t, n, 404, "POST", "/__backups__/..%2F..%2Fquinto.ini/verify", "", nil)
	}
}

// The request was only in the memory of the leader, and the next one knew nothing of it.
func TestRequestForABackupOutlivesTheLeader(t *testing.T) {
	nodes := operated(t, 3, io.Discard)
	ask(t, nodes[0], 201, "PUT", "/accounts/op", `{"data": {"password": "secret"}}`, nil, "Authorization", "")
	var r node.BackupReport
	through := nodes[0]
	idle := func() bool {
		ask(t, through, 200, "GET", "/__backups__", "", &r)
		return r.Mine && !r.Making && r.Last != "" && len(r.Archives) > 0
	}
	until(t, "the schedule has made an archive", idle)
	for i, end := range []func(*node.Node){
		func(leader *node.Node) { ask(t, leader, 200, "POST", "/__cluster__/transfer", "", nil) },
		func(leader *node.Node) { _ = leader.Close() },
	} {
		ask(t, through, 201, "PUT", fmt.Sprint("/accounts/a", i), `{"data": {"password": "secret"}}`, nil, "Authorization", "")
		before := r.Archives[0].Revision
		var begun struct{ Node string }
		ask(t, through, 202, "POST", "/__backups__", "", &begun)
		at := slices.IndexFunc(nodes, func(n *node.Node) bool { return n.Name() == begun.Node })
		end(nodes[at])
		through = nodes[(at+1)%len(nodes)]
		until(t, "another leader", func() bool { l, ok := through.Cluster().Leader(); return ok && l.Name != begun.Node })
		until(t, "the next leader is idle", idle)
		if r.Archives[0].Revision == before {
			t.Fatalf("no archive was made in round %d: %+v", i, r)
		}
	}
}

// Each new leader finds the last request in the state, also if it has its archive.
func TestRequestForABackupIsAnsweredOnce(t *testing.T) {
	nodes := operated(t, 3, io.Discard)
	ask(t, nodes[0], 201, "PUT", "/accounts/op", `{"data": {"password": "secret"}}`, nil, "Authorization", "")
	var r node.BackupReport
	idle := func() bool {
		ask(t, nodes[0], 200, "GET", "/__backups__", "", &r)
		return r.Mine && !r.Making && r.Last != ""
	}
	ask(t, nodes[0], 202, "POST", "/__backups__", "", nil)
	until(t, "the archive is made", idle)
	before := r
	ask(t, nodes[0], 200, "POST", "/__cluster__/transfer", "", nil)
	until(t, "another leader", func() bool { l, ok := nodes[0].Cluster().Leader(); return ok && l.Name != before.Node })
	if until(t, "the next leader is idle", idle); r.Last != before.Last {
		t.Errorf("%s after %s", r.Last, before.Last)
	}
}

// On a full disk the request cannot be stored. The operator is told, and still gets his archive.
func TestRequestForABackupOnAFullDisk(t *testing.T) {
	n := nodetest.Start(t, nodetest.Dir(t.TempDir()), nodetest.Setting("quinto.backup_to", t.TempDir()), nodetest.Setting("quinto.cluster_principals", "system.Authenticated"),
		nodetest.Setting("quinto.min_free_bytes", "1099511627776")).Nodes[0]
	var r node.BackupReport
	made := func(count int64) func() bool {
		return func() bool { ask(t, n, 200, "GET", "/__backups__", "", &r); return r.Made == count && !r.Making }
	}
	until(t, "the schedule has made an archive", made(1))
	until(t, "the disk is full", func() bool { return n.Cluster().WriteError() != nil })
	var answer struct{ Message string }
	if ask(t, n, 503, "POST", "/__backups__", "", &answer); !strings.Contains(answer.Message, "lost if the leader changes") {
		t.Error(answer.Message)
	}
	until(t, "there is another one", made(2))
}

// The log said "refused", and the answer promised that an Idempotency-Key makes a retry safe.
func TestCommandWithAnUnknownOutcomeSaysSo(t *testing.T) {
	var log lines
	nodes := operated(t, 3, &log)
	ask(t, nodes[0], 201, "PUT", "/accounts/op", `{"data": {"password": "secret"}}`, nil, "Authorization", "")
	if err := nodes[2].Close(); err != nil {
		t.Error(err)
	}
	var answer struct{ Message string }
	ask(t, nodes[0], 503, "POST", "/__cluster__/transfer", fmt.Sprintf(`{"to": %q}`, nodes[2].Name()), &answer)
	if !strings.Contains(answer.Message, "outcome unknown") || strings.Contains(answer.Message, "Idempotency-Key") {
		t.Error(answer.Message)
	}
	if log.count("command has an unknown outcome: user=account:op") != 1 || log.count("command refused") != 0 {
		t.Errorf("the log:\n%s", log.text.String())
	}
}

// A part of a batch could ask for a linearizable read, and silently got a stale one.
func TestAPartOfABatchGetsTheConsistencyThatItNames(t *testing.T) {
	nodes := nodetest.Start(t, nodetest.Nodes(3)).Nodes
	n, batch := nodes[0], "/batch?_consistency=stale"
	ask(t, n, 201, "PUT", "/buckets/b", "", nil)
	ask(t, n, 200, "GET", "/buckets/b", "", nil) // so that a stale read finds it, also on a follower
	var answer struct{ Responses []struct{ Status int } }
	for _, query := range []string{"_consistency=soon", "_consistency=stale&_consistency=session"} {
		if ask(t, n, 200, "POST", batch, `{"requests": [{"path": "/buckets/b?`+query+`"}]}`, &answer); answer.Responses[0].Status != 400 {
			t.Errorf("%s: %+v", query, answer)
		}
	}
	_, _ = nodes[1].Close(), nodes[2].Close()
	until(t, "there is no leader", func() bool { _, ok := n.Cluster().Leader(); return !ok })
	ask(t, n, 200, "POST", batch, `{"requests": [{"path": "/buckets"}]}`, nil)
	ask(t, n, 503, "POST", batch, `{"requests": [{"path": "/buckets?_consistency=linearizable"}]}`, nil)
	ask(t, n, 503, "POST", batch, `{"requests": [{"path": "/buckets", "headers": {"Quinto-Consistency": "linearizable"}}]}`, nil)
	ask(t, n, 503, "GET", "/buckets?%5Fconsistency=linearizable", "", nil, "Quinto-Consistency", "stale")
}

// The node that makes the archives had not applied the request yet, and its report said that it was done.
func TestAFollowerReportsTheBackupThatItWasAskedFor(t *testing.T) {
	dir := t.TempDir()
	if _, err := membership.OpenIdentity(filepath.Join(dir, "data2"), "maker"); err != nil {
		t.Fatal(err)
	}
	nodes := nodetest.Start(t, nodetest.Nodes(3), nodetest.Dir(dir), nodetest.Setting("quinto.backup_to", t.TempDir()), nodetest.Setting("quinto.backup_node", "maker"),
		nodetest.Setting("quinto.commit_timeout_ms", "1000"), nodetest.Setting("quinto.cluster_principals", "system.Authenticated")).Nodes
	n := nodes[0]
	ask(t, n, 200, "POST", "/__cluster__/transfer", `{"to": "`+n.Name()+`"}`, nil)
	var r node.BackupReport
	until(t, "the schedule has made an archive", func() bool { ask(t, n, 200, "GET", "/__backups__", "", &r); return r.Made > 0 && !r.Making })
	made := r.Made
	ask(t, n, 202, "POST", "/__backups__", "", nil)
	if ask(t, n, 200, "GET", "/__backups__", "", &r); !r.Making && r.Made == made {
		t.Errorf("%+v", r)
	}
}
