package node_test

import (
	"bytes"
	"cmp"
	"crypto/rand"
	"encoding/base64"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/sstable"

	"quinto/fsm"
	"quinto/fsm/canon"
	"quinto/node"
	"quinto/node/backup"
	"quinto/node/nodetest"
	_ "quinto/plugins/accounts/people"

	_ "quinto/plugins/gatekeeper"
	_ "quinto/plugins/history"
	_ "quinto/plugins/webhook"
)

const (
	erasureINI = `[app:main]
kinto.userid_hmac_secret = a
kinto.includes = kinto.plugins.accounts kinto.plugins.history kinto_attachment quinto.people
kinto.account_create_principals = system.Everyone
kinto.bucket_create_principals = system.Authenticated
kinto.attachment.keep_old_files = true
multiauth.policies = account
multiauth.policy.account.use = kinto.plugins.accounts.AccountsPolicy
quinto.admin_principals = account:root
quinto.accounts_as_kinto = true
quinto.request_timeout_seconds = 120
quinto.erasure_seconds = 10
`
	forum      = "/buckets/town/collections/forum"
	diary      = "/buckets/own/collections/diary"
	hookSecret = "whsec_MDEyMzQ1Njc4OTAxMjM0NTY3ODkwMTIzNDU2Nzg5MDE="
)

// user sends requests to a node. Without a name he is anonymous.
type user struct {
	t    *testing.T
	n    *node.Node
	name string
}

func passwordOf(name string) string { return "a long password, " + fmt.Sprint(len(name)) }

// try sends "METHOD path", and returns the status and the body.
func (u user) try(line, body string, headers ...string) (int, string) {
	u.t.Helper()
	method, path, _ := strings.Cut(line, " ")
	r, err := http.NewRequestWithContext(u.t.Context(), method, strings.TrimSuffix(u.n.URL(), "/")+path, strings.NewReader(body))
	if err != nil {
		u.t.Fatal(err)
	}
	if u.name != "" {
		r.SetBasicAuth(u.name, passwordOf(u.name))
	}
	r.Header.Set("Content-Type", "application/json")
	for i := 0; i < len(headers); i += 2 {
		r.Header.Set(headers[i], headers[i+1])
	}
	a, err := http.DefaultClient.Do(r)
	if err != nil {
		u.t.Fatal(err)
	}
	text, err := io.ReadAll(a.Body)
	if err = cmp.Or(err, a.Body.Close()); err != nil {
		u.t.Fatal(err)
	}
	return a.StatusCode, string(text)
}

// must is try for a request that has to succeed.
func (u user) must(line, body string, headers ...string) string {
	u.t.Helper()
	status, text := u.try(line, body, headers...)
	if status >= http.StatusMultipleChoices {
		u.t.Fatalf("%s: %s: %d %s", u.name, line, status, text)
	}
	return text
}

func signUp(t *testing.T, n *node.Node, name, more string) user {
	t.Helper()
	user{t, n, ""}.must("PUT /accounts/"+name, `{"data":{"password":"`+passwordOf(name)+`"`+more+`}}`)
	return user{t, n, name}
}

// upload attaches a file, and returns its path below the API.
func (u user) upload(record, filename, content string) string {
	u.t.Helper()
	form := "--edge\r\nContent-Disposition: form-data; name=\"attachment\"; filename=\"" + filename + ".txt\"\r\n\r\n" + content + "\r\n--edge--\r\n"
	location := textAt(u.must("POST "+record+"/attachment", form, "Content-Type", "multipart/form-data; boundary=edge"), "location")
	return "/attachments/" + location
}

func textAt(json string, path ...string) string {
	v, _ := canon.Value(json).GetPath(path...)
	text, _ := v.String()
	return text
}

// marks are words that occur nowhere else, by what they stand for.
type marks map[string]string

func (m marks) of(what string) string {
	if m[what] == "" {
		m[what] = strings.ToLower(rand.Text())
	}
	return m[what]
}

func (m marks) text(what string) string { return `{"data":{"text":"` + m.of(what) + `"}}` }

// in returns what the words in data stand for, sorted.
func (m marks) in(data []byte) (found []string) {
	for _, what := range slices.Sorted(maps.Keys(m)) {
		if bytes.Contains(data, []byte(m[what])) {
			found = append(found, what)
		}
	}
	return found
}

// stays is the one mark of somebody else.
const stays = "record of bob"

// unpacked returns a file of the database with all its keys and values, also deleted ones.
func unpacked(t *testing.T, name string, data []byte) []byte {
	t.Helper()
	if !strings.HasSuffix(name, ".sst") {
		return data
	}
	r, err := sstable.NewMemReader(data, sstable.ReaderOptions{})
	if err != nil { // it is being written
		return data
	}
	it, err := r.NewIter(sstable.NoTransforms, nil, nil, sstable.AssertNoBlobHandles)
	if err != nil {
		t.Fatal(err)
	}
	all := slices.Clone(data)
	for kv := it.First(); kv != nil && err == nil; kv = it.Next() {
		var value []byte
		value, _, err = kv.Value(nil)
		all = append(append(all, kv.K.UserKey...), value...)
	}
	if err := errors.Join(err, it.Close(), r.Close()); err != nil {
		t.Fatal(err)
	}
	return all
}

// folderBytes returns the names and the content of all files in a folder.
func folderBytes(t *testing.T, dir string) (all []byte) {
	t.Helper()
	_ = filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error { // files come and go
		if err == nil && d.Type().IsRegular() {
			data, _ := os.ReadFile(path)
			all = append(append(all, path...), unpacked(t, path, data)...)
		}
		return nil
	})
	return all
}

// call makes a call on the socket of a node, and returns the answer.
func call(t *testing.T, dir, name, in string) (out []byte) {
	t.Helper()
	conn, err := node.Dial(t.Context(), dir)
	if err == nil {
		err = errors.Join(conn.Do(t.Context(), name, strings.NewReader(in), func(r io.Reader) (err error) {
			out, err = io.ReadAll(r)
			return err
		}), conn.Close())
	}
	if err != nil {
		t.Fatal(err)
	}
	return out
}

// backupBytes returns a new backup of a node, and the tables in it unpacked.
func backupBytes(t *testing.T, dir string) []byte {
	t.Helper()
	all := call(t, dir, node.CallBackup, "{}")
	r, err := backup.NewReader(bytes.NewReader(slices.Clone(all)))
	if err != nil {
		t.Fatal(err)
	}
	state, err := io.ReadAll(r)
	if err != nil {
		t.Fatal(err)
	}
	for _, at := range regexp.MustCompile(`(?s)\x00\x0a\x00\x00\x00\x00`).FindAllIndex(state, -1) { // the length of a name, and of its file
		if name := at[0] + 2 + 8; name+10 < len(state) && string(state[name+6:name+10]) == ".sst" {
			all = append(all, unpacked(t, ".sst", state[name+10:][:binary.BigEndian.Uint64(state[at[0]+2:])])...)
		}
	}
	return all
}

// eventually fails unless wrong returns nothing within a time that is generous on a slow machine.
func eventually(t *testing.T, wrong func() string) {
	t.Helper()
	for end := time.Now().Add(90 * time.Second); ; time.Sleep(250 * time.Millisecond) {
		if what := wrong(); what == "" {
			return
		} else if time.Now().After(end) {
			t.Fatal(what)
		}
	}
}

// traces are the marks that the user ann has left, in each place where data can stay.
type traces struct {
	marks
	since   string // the position of the feed at the beginning
	oldFile string
	at      string // a time at which her post was there
}

func leaveTraces(t *testing.T, n *node.Node) *traces {
	t.Helper()
	w := &traces{marks: marks{}}
	ann, bob := signUp(t, n, "ann", `,"phone":"`+w.of("account")+`"`), signUp(t, n, "bob", "")
	signUp(t, n, "root", "")
	bob.must("PUT /buckets/town", "")
	bob.must("PUT "+forum, `{"permissions":{"read":["system.Everyone"],"record:create":["system.Authenticated"]},
		"data":{"quinto":{"indexes":{"words":{"text":["text"]},"topic":{"fields":["topic"]}}}}}`)
	w.since = textAt(bob.must("GET /changes", ""), "next")
	ann.must("PUT "+forum+"/records/post", w.text("first version"))
	ann.must("PUT "+forum+"/records/post", `{"data":{"text":"`+w.of("post")+`","topic":"`+w.of("indexed value")+`"}}`)
	w.at = fmt.Sprint(time.Now().UnixMilli() + 1)
	ann.must("PUT "+forum+"/records/regret", w.text("deleted earlier"))
	ann.must("DELETE "+forum+"/records/regret", "")
	ann.must("PATCH "+forum+"/records/post", `{"data":{"more":"`+w.of("stored answer")+`"}}`, "Response-Behavior", "light", "Idempotency-Key", "k")
	w.oldFile = ann.upload(forum+"/records/post", w.of("name of the old file"), w.of("old file"))
	ann.upload(forum+"/records/post", "new", w.of("file"))
	bob.must("GET "+w.oldFile, "")
	w.marks["unfinished upload"] = base64.StdEncoding.EncodeToString([]byte(rand.Text() + ".txt"))
	ann.must("POST "+forum+"/records/post/attachment/uploads", "", "Tus-Resumable", "1.0.0", "Upload-Length", "99",
		"Upload-Metadata", "filename "+w.marks["unfinished upload"])
	for _, bucket := range []string{"own", "earlier"} {
		ann.must("PUT /buckets/"+bucket, w.text("bucket"))
		ann.must("PUT /buckets/"+bucket+"/collections/diary", "")
		ann.must("PUT /buckets/"+bucket+"/collections/diary/records/"+w.of("id in "+bucket), w.text("record in "+bucket), "Quinto-Permissions", "inherit")
	}
	ann.must("DELETE /buckets/earlier", "")
	ann.must("PATCH /people/me", `{"data":{"name":"`+w.of("profile")+`"}}`)
	ann.must("POST /sessions", `{"data":{"name":"`+w.of("session")+`"}}`)
	for i := range 20 { // enough for a segment of the text index
		bob.must(fmt.Sprint("PUT ", forum, "/records/", i), w.text(stays))
	}
	return w
}

// hidden fails if a reader gets anything of hers from the past.
func (w *traces) hidden(t *testing.T, n *node.Node) {
	t.Helper()
	for _, name := range []string{"", "bob", "root"} {
		for _, path := range []string{"/changes?_limit=1000&_since_revision=" + w.since, "/buckets/town/history", w.oldFile,
			"/buckets/town/snapshot/collections/forum@" + w.at, "/buckets/town/history?target.data.text=" + w.marks["post"]} {
			status, text := user{t, n, name}.try("GET "+path, "")
			found := slices.DeleteFunc(w.in([]byte(text)), func(what string) bool { return what == stays || strings.HasSuffix(what, "in earlier") })
			if status >= http.StatusInternalServerError || len(found) > 0 || strings.Contains(path, "target") && strings.Contains(text, "uri") {
				t.Errorf("%s on %s, GET %s: %d, %v", name, n.Name(), path, status, found)
			}
		}
	}
	feed := user{t, n, ""}.must("GET /changes?_limit=1000&_since_revision="+w.since, "")
	if !strings.Contains(feed, `"action":"delete","resource_name":"record","uri":"`+forum+`/records/post"`) || !strings.Contains(feed, w.marks[stays]) {
		t.Errorf("the feed lacks the tombstone, or the records of others: %s", feed)
	}
}

// present fails unless the search finds every mark, in the folder and in a backup.
func (w *traces) present(t *testing.T, dir string) {
	t.Helper()
	for where, data := range map[string][]byte{"backup": backupBytes(t, dir), "folder": folderBytes(t, dir)} {
		if found := w.in(data); len(found) != len(w.marks) {
			t.Fatalf("before the erasure, the %s only has %v", where, found)
		}
	}
}

func (w *traces) gone(t *testing.T, dir string) {
	t.Helper()
	eventually(t, func() string {
		if found := w.in(folderBytes(t, dir)); !slices.Equal(found, []string{stays}) {
			return fmt.Sprintf("%s has %v", filepath.Base(dir), found)
		}
		return ""
	})
	if found := w.in(backupBytes(t, dir)); !slices.Equal(found, []string{stays}) {
		t.Errorf("a new backup of %s has %v", filepath.Base(dir), found)
	}
}

func TestErasureLeavesNoWordInFeedsFolderOrBackup(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	n := nodetest.Start(t, nodetest.Dir(dir), nodetest.INI(erasureINI)).Nodes[0]
	dir = filepath.Join(dir, "data0")
	w := leaveTraces(t, n)
	entry := fmt.Sprintf(`{"action":"create","uri":"%s/records/gone","resource_name":"record","target":{"data":{"id":"gone","last_modified":5,"text":%q},"permissions":{"write":["account:ann"]}}}`,
		forum, w.of("imported history"))
	if _, err := n.Write(t.Context(), func(*fsm.View) ([]fsm.Op, error) {
		return []fsm.Op{{Type: fsm.OpPut, Path: "/buckets/town/history/imported", Data: []byte(entry)}}, nil
	}); err != nil {
		t.Fatal(err)
	}
	w.present(t, dir)

	user{t, n, "ann"}.must("DELETE /accounts/ann?data=true", "")
	w.hidden(t, n)
	w.gone(t, dir)
	w.hidden(t, n)
	if found := w.in(call(t, dir, node.CallExport, "{}")); !slices.Equal(found, []string{stays}) {
		t.Errorf("an export has %v", found)
	}
	if found := (user{t, n, "bob"}).must("GET "+forum+"/records?words="+w.marks[stays], ""); strings.Count(found, w.marks[stays]) != 20 {
		t.Errorf("the text index finds %s", found)
	}
}

// One node is down during the erasure, and the leader leaves right after it.
func TestErasureHoldsOnThreeNodesAcrossAFailover(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	c := nodetest.Start(t, nodetest.Nodes(3), nodetest.Dir(dir), nodetest.INI(erasureINI))
	folder := func(i int) string { return filepath.Join(dir, fmt.Sprint("data", i)) }
	w := leaveTraces(t, c.Nodes[0])
	for i := range c.Nodes {
		eventually(t, func() string { // a copy of a file may still be on its way
			if found := w.in(folderBytes(t, folder(i))); len(found) != len(w.marks) {
				return fmt.Sprintf("before the erasure, node %d only has %v", i, found)
			}
			return ""
		})
	}
	leader := slices.IndexFunc(c.Nodes, func(n *node.Node) bool { return n.Cluster().IsLeader() })
	follower, down := (leader+1)%3, (leader+2)%3
	c.Stop(down)
	user{t, c.Nodes[follower], "ann"}.must("DELETE /accounts/ann?data=true", "")
	c.Stop(leader)
	c.Start(down)
	w.hidden(t, c.Nodes[follower])
	w.hidden(t, c.Nodes[down])
	w.gone(t, folder(follower))
	w.gone(t, folder(down))
	c.Start(leader)
	w.hidden(t, c.Nodes[leader])
	w.gone(t, folder(leader))
}

// A stranger names her where a gatekeeper lets nothing change, and her changes wait for a receiver.
func TestNobodyCanRefuseAnErasureOrGetsItsDataLater(t *testing.T) {
	t.Parallel()
	var open atomic.Bool
	var mu sync.Mutex
	var got []byte
	receiver := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		mu.Lock()
		defer mu.Unlock()
		switch {
		case r.URL.Path == "/gate" && !bytes.Contains(body, []byte(`"action":"create"`)):
			w.WriteHeader(http.StatusForbidden)
		case r.URL.Path == "/gate":
			w.WriteHeader(http.StatusNoContent)
		case !open.Load():
			w.WriteHeader(http.StatusServiceUnavailable)
		default:
			got = append(got, body...)
		}
	}))
	defer receiver.Close()
	ini := erasureINI + "kinto.event_listeners = gate hook\n"
	for name, use := range map[string]string{"gate": "gatekeeper", "hook": "webhook"} {
		for _, line := range []string{"use = quinto." + use, "url = " + receiver.URL + "/" + name, "secret = " + hookSecret, "resources = record"} {
			ini += "kinto.event_listeners." + name + "." + line + "\n"
		}
	}
	n, m := nodetest.Start(t, nodetest.INI(ini)).Nodes[0], marks{}
	ann, eve := signUp(t, n, "ann", ""), signUp(t, n, "eve", "")
	eve.must("PUT /buckets/town", "")
	eve.must("PUT "+forum, `{"permissions":{"record:create":["system.Authenticated"]}}`)
	eve.must("PUT "+forum+"/records/trap", `{"permissions":{"read":["account:ann"]}}`)
	ann.must("PUT "+forum+"/records/post", m.text("post"))
	ann.must("PUT /buckets/own", "")
	ann.must("PUT "+diary, "")
	ann.must("PUT "+diary+"/records/r", m.text("diary"))
	if status, _ := ann.try("DELETE "+forum+"/records/post", ""); status != http.StatusForbidden {
		t.Fatalf("the gatekeeper does not refuse: %d", status)
	}

	answer := ann.must("POST /batch", `{"requests":[{"method":"DELETE","path":"/accounts/ann?data=true"}]}`)
	if trap := eve.must("GET "+forum+"/records/trap", ""); !strings.Contains(answer, `"status":200`) || strings.Contains(trap, "account:ann") {
		t.Fatalf("the erasure gets %s, and leaves %s", answer, trap)
	}
	open.Store(true)
	eventually(t, func() string {
		mu.Lock()
		defer mu.Unlock()
		if found := m.in(got); found != nil {
			t.Fatalf("the receiver got %v", found)
		}
		if !bytes.Contains(got, []byte(`"action":"delete"`)) {
			return "the receiver does not learn of the deletion: " + string(got)
		}
		return ""
	})
}

// Whatever rows a plugin keeps, such as the logins of OpenID, an export only has what an import takes.
func TestExportHasNoPrivateRows(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	n, m := nodetest.Start(t, nodetest.Dir(dir), nodetest.INI(erasureINI)).Nodes[0], marks{}
	bob := signUp(t, n, "bob", "")
	bob.must("PUT /buckets/town", m.text(stays))
	var ops []fsm.Op
	for _, list := range []string{"/openid/idp/states", "/some/plugin/rows", "/buckets/town/private", "/people/all/others", "/other/x/history"} {
		ops = append(ops, fsm.Op{Type: fsm.OpPutSystemRow, Path: fsm.Path(list).Child("id"), Data: []byte(m.text(list))})
	}
	if _, err := n.Write(t.Context(), func(*fsm.View) ([]fsm.Op, error) { return ops, nil }); err != nil {
		t.Fatal(err)
	}
	export := call(t, filepath.Join(dir, "data0"), node.CallExport, "{}")
	for _, path := range []string{"/accounts/bob", "/buckets/town/history/"} {
		if !bytes.Contains(export, []byte(`"path":"`+path)) {
			t.Errorf("the export lacks %s", path)
		}
	}
	if found := m.in(export); !slices.Equal(found, []string{stays}) || bytes.Contains(export, []byte("/openid")) {
		t.Errorf("the export has %v:\n%s", found, export)
	}
}

// A stranger names her in more than one request can change, in a bucket that is full.
func TestErasureInStepsPassesAFullQuotaAndTakesTheAccountLast(t *testing.T) {
	t.Parallel()
	n := nodetest.Start(t, nodetest.INI(erasureINI+"quinto.quota_user_items = 4\nkinto.user-data_delete_principals = account:ann\n")).Nodes[0]
	ann, eve := signUp(t, n, "ann", ""), signUp(t, n, "eve", "")
	eve.must("PUT /buckets/town", "")
	eve.must("PUT "+forum, "")
	for i := range 4 {
		eve.must(fmt.Sprint("PUT ", forum, "/records/", i), `{"data":{"a":"`+strings.Repeat("a", 900<<10)+`"},"permissions":{"read":["account:ann"]}}`)
	}
	if status, _ := eve.try("POST "+forum+"/records", ""); status != http.StatusInsufficientStorage {
		t.Fatalf("the quota is not full: %d", status)
	}
	for _, want := range []int{http.StatusAccepted, http.StatusOK, http.StatusUnauthorized} {
		if status, text := ann.try("DELETE /__user_data__/account:ann", ""); status != want {
			t.Fatalf("%d %s, want %d", status, text, want)
		}
	}
}
