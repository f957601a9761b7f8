package resource

import (
	"context"
	"crypto/rand"
	"fmt"
	"slices"
	"strings"
	"testing"

	"quinto/api/attach/links"
	"quinto/api/plan"
	"quinto/api/protocol"
	"quinto/fsm"
	"quinto/fsm/canon"
	"quinto/plugins"
	"quinto/plugins/defaultbucket"
)

// uploader is a client of a Service with attachments. Locations are the names of the files.
type uploader struct {
	*client
	node    *loneNode
	rules   *links.Rules
	aliases []plugins.Alias
}

// newUploader takes settings as "name=value". alice has the collection of records.
func newUploader(t testing.TB, hooks []plugins.BeforeCommit, settings ...string) *uploader {
	flags := map[string]string{"attachment.randomize": "false"}
	for _, s := range settings {
		name, value, _ := strings.Cut(s, "=")
		flags[name] = value
	}
	cfg, n := testConfig(t, flags), newNode(t)
	set, err := plugins.Registered().Open(t.Context(), []plugins.Settings{{Use: "kinto_attachment", Lookup: cfg.Lookup, Names: cfg.Names}, {Use: defaultbucket.Name}})
	if err != nil {
		t.Fatal(err)
	}
	c := &uploader{node: n, rules: set.Capabilities[0].(*links.Rules), aliases: set.Aliases}
	c.client = &client{t, newServiceOf(t, n, Options{Config: cfg, Attachments: c.rules, Hooks: hooks, Aliases: c.aliases})}
	c.s.UseFiles(func(context.Context, string, int64) (func(), error) { return func() {}, nil })
	c.withRecords(0)
	return c
}

// upload returns the POST of a file to a record.
func upload(user, id, filename string, size int64, headers ...string) *protocol.Request {
	r := request(user, "POST "+records+"/"+id+"/attachment", "", headers...)
	r.Header["content-type"] = "multipart/form-data; boundary=" + rand.Text()
	r.Upload = &protocol.Upload{File: rand.Text(), Hash: fmt.Sprint("hash", size), Size: size, Filename: filename}
	return r
}

func (c *uploader) send(status int, text string, r *protocol.Request) *protocol.Response {
	c.t.Helper()
	resp := c.s.Do(c.t.Context(), r)
	if resp.Status != status || !strings.Contains(string(resp.Body), text) {
		c.t.Errorf("%s: got %d %s\nwant %d with %s", r.Path, resp.Status, resp.Body, status, text)
	}
	return resp
}

func (c *uploader) download(status int, user, location string) {
	c.t.Helper()
	got := 200
	if _, refusal := c.s.FindFile(c.t.Context(), request(user, "GET /attachments/"+location, ""), location, false); refusal != nil {
		got = refusal.Status
	}
	if got != status {
		c.t.Errorf("%s for %q: %d, want %d", location, user, got, status)
	}
}

func (c *uploader) view() *fsm.View {
	v, err := c.node.machine.View()
	if err != nil {
		c.t.Fatal(err)
	}
	c.t.Cleanup(v.Close)
	return v
}

// has checks the locations of all files, unless want is "*", and that the ledgers agree with them.
func (c *uploader) has(want string) {
	c.t.Helper()
	v, sums := c.view(), map[links.Account]int64{links.Bucket(records + "/r"): 0, links.User(c.id("alice")): 0}
	var all []string
	err := links.Each(v, func(row *links.Row) bool {
		all = append(all, row.Location)
		size := row.Size
		if state, _ := row.State(v); state == links.Kept && row.Record != "" {
			size = max(size, 4<<10)
		}
		sums[links.User(row.User)] += size
		sums[links.Bucket(row.Record)] += size
		return true
	})
	slices.Sort(all)
	if got := strings.Join(all, " "); err != nil || got != want && want != "*" {
		c.t.Errorf("files %q, %v; want %q", got, err, want)
	}
	for account, sum := range sums {
		if used, err := account.Used(v); used != sum || err != nil {
			c.t.Errorf("%s uses %d bytes, and its files have %d: %v", account, used, sum, err)
		}
	}
}

func (c *uploader) id(user string) string {
	v, _ := canon.Value(c.do(user, "GET /", "").Body).GetPath("user", "id")
	id, _ := v.String()
	return id
}

func (c *uploader) sweep(thorough bool) {
	c.t.Helper()
	s := links.Sweep{Keep: c.rules.KeepsOld, Thorough: thorough}
	for range 100 {
		txn, more, err := s.Step(c.view())
		if err == nil && txn.Changes() {
			_, err = c.node.Propose(c.t.Context(), txn)
		}
		if err != nil {
			c.t.Fatal(err)
		}
		if !more {
			return
		}
	}
	c.t.Fatal("the sweep does not end")
}

// meanwhile calls f between the next plan and its proposal.
func (c *uploader) meanwhile(f func()) {
	c.node.beforePropose = func() {
		c.node.beforePropose = nil
		f()
	}
}

// allow gives all users a permission on the collection.
func (c *uploader) allow(permission string) {
	c.want(200, "", "alice", "PATCH /buckets/b/collections/c", `{"permissions":{"`+permission+`":["system.Authenticated"]}}`)
}

func TestFileOfARecord(t *testing.T) {
	c := newUploader(t, nil)
	r := upload("alice", "r", "a.txt", 3)
	r.Upload.Data = []byte(`{"n": 1, "attachment": 5}`)
	const value = `{"filename":"a.txt","location":"a.txt","hash":"hash3","mimetype":"text/plain","size":3}`
	made := c.send(201, value, r)
	if got := c.want(200, `"n":1,"attachment":`+value, "alice", "GET "+records+"/r", ""); got.Get("ETag") != made.Get("ETag") {
		t.Errorf("ETag %s, and the record has %s", made.Get("ETag"), got.Get("ETag"))
	}
	c.send(200, `"location":"a.txt"`, upload("alice", "r", "a.txt", 4))
	c.send(201, `"location":"a-1.txt"`, upload("alice", "s", "a.txt", 5))
	c.send(200, "", upload("alice", "r", "b.txt", 6))
	c.has("a-1.txt b.txt")
	c.download(404, "", "a.txt")
	c.want(400, `"errno":999`, "alice", "PATCH "+records+"/r", `{"data":{"attachment":{"size":1}}}`)
	c.want(200, "", "alice", "PUT "+records+"/r", `{"data":{}}`)
	c.download(200, "", "b.txt")
	c.want(204, "", "alice", "DELETE "+records+"/r/attachment", "")
	c.want(200, `"attachment":null`, "alice", "GET "+records+"/r", "")
	c.has("a-1.txt")
}

func TestRefusalLeavesTheFile(t *testing.T) {
	c := newUploader(t, nil, "attachment.max_size_bytes=10", "experimental_collection_schema_validation=true")
	c.want(200, "", "alice", "PATCH /buckets/b/collections/c", `{"data":{"schema":{"properties":{"n":{"type":"integer"},"attachment":{"type":"object"}}}}}`)
	c.send(201, "", upload("alice", "r", "a.txt", 10))
	before := c.node.proposed
	for text, change := range map[string]func(u *protocol.Upload){
		"(11 bytes) exceeds the limit (10": func(u *protocol.Upload) { u.Size = 11 },
		"extension is not allowed":         func(u *protocol.Upload) { u.Filename = ".txt" },
		"Filename should be":               func(u *protocol.Upload) { u.Filename = "\xff.txt" },
		"Content-Type should be":           func(u *protocol.Upload) { u.Type = "a/b\r\nSet-Cookie: c" },
		"data is not valid JSON":           func(u *protocol.Upload) { u.Data = []byte{} },
		"is not a mapping":                 func(u *protocol.Upload) { u.Data = []byte("[]") },
		"id does not match":                func(u *protocol.Upload) { u.Data = []byte(`{"id":"s"}`) },
		"is not of type":                   func(u *protocol.Upload) { u.Data = []byte(`{"n":"x"}`) },
		"is not one of read, write":        func(u *protocol.Upload) { u.Permissions = []byte(`{"foo":[]}`) },
	} {
		r := upload("alice", "r", "b.txt", 1)
		change(r.Upload)
		c.send(400, text, r)
	}
	c.send(403, "", upload("bob", "r", "b.txt", 1))
	c.send(412, "", upload("alice", "r", "b.txt", 1, "if-match", `"1"`))
	c.want(200, "is not of type", "alice", "POST /batch", `{"requests":[{"method":"DELETE","path":"`+records+`/r/attachment"}]}`)
	c.s.UseFiles(func(context.Context, string, int64) (func(), error) { return nil, fsm.ErrOverloaded })
	c.send(503, "", upload("alice", "r", "b.txt", 1))
	if c.node.proposed != before {
		t.Error("something was written")
	}
}

func TestFileEndsWithItsRecord(t *testing.T) {
	del := func(path string) string { return `{"method":"DELETE","path":"` + path + `"}` }
	for _, tc := range [][2]string{{"DELETE " + records + "/r"}, {"DELETE " + records}, {"DELETE /buckets/b/collections/c"}, {"DELETE /buckets"},
		{"DELETE /__user_data__/BOB"},
		{"POST /batch", `{"requests":[` + del(records+"/r/attachment") + `,` + del(records+"/r") + `]}`},
		{"POST /batch", `{"requests":[` + del("/buckets/b/collections/c") + `,{"method":"PUT","path":"/buckets/b/collections/c"}]}`},
	} {
		for keep, status := range map[bool]int{false: 404, true: 200} {
			t.Run(fmt.Sprint(tc[0], keep), func(t *testing.T) {
				c := newUploader(t, nil, "user-data_delete_principals=system.Authenticated", fmt.Sprint("attachment.resources.b.keep_old_files=", keep))
				c.allow("record:create")
				c.send(201, "", upload("bob", "r", "a.txt", 3))
				c.want(200, "", "alice", strings.Replace(tc[0], "BOB", c.id("bob"), 1), tc[1])
				if strings.Contains(tc[0], "__user_data__") { // an erasure keeps no old file
					keep, status = false, 404
				}
				c.download(status, "", "a.txt")
				for _, path := range []string{"/buckets/b", "/buckets/b/collections/c", records + "/r"} {
					c.do("alice", "PUT "+path, "")
				}
				c.download(status, "", "a.txt")
				c.send(201, "", upload("alice", "s", "new.txt", 4))
				c.sweep(false)
				c.download(status, "", "a.txt")
				c.has(map[bool]string{false: "new.txt", true: "a.txt new.txt"}[keep])
			})
		}
	}
}

func TestFileThatCameDuringADeletion(t *testing.T) {
	for _, path := range []string{records + "/r", records} {
		c := newUploader(t, nil)
		c.want(201, "", "alice", "PUT "+records+"/r", "")
		c.meanwhile(func() { c.send(200, "", upload("alice", "r", "a.txt", 3)) })
		c.want(200, "", "alice", "DELETE "+path, "")
		c.has("")
	}
}

func TestFilesThatMeet(t *testing.T) {
	c := newUploader(t, nil)
	c.meanwhile(func() { c.send(201, "", upload("alice", "r", "loser.txt", 1)) })
	c.send(200, "", upload("alice", "r", "a.txt", 2))
	c.meanwhile(func() { c.send(201, "", upload("alice", "s", "b.txt", 3)) })
	c.send(201, "", upload("alice", "t", "b.txt", 4))
	c.has("a.txt b-1.txt b.txt")

	c.want(200, "", "alice", "DELETE /buckets/b", "")
	c.withRecords(0)
	c.meanwhile(func() { c.send(201, "", upload("alice", "r", "a.txt", 5)) })
	c.sweep(false)
	c.sweep(false)
	c.has("a.txt")
	c.download(200, "", "a.txt")
}

func TestManyFiles(t *testing.T) {
	c := newUploader(t, nil)
	for i := range plan.MaxDeletedFiles + links.SweepRows + 10 {
		c.send(201, "", upload("alice", fmt.Sprint("r", i), fmt.Sprint(i, ".txt"), int64(i)))
	}
	c.meanwhile(func() { c.send(200, "", upload("alice", "r0", "a.txt", 7)) })
	c.sweep(true)
	c.has("*")
	if c.want(200, "", "alice", "DELETE "+records, "").Get("Next-Page") == "" {
		t.Error("all were deleted in one page")
	}
	c.has("*")
	c.want(200, "", "alice", "DELETE /buckets/b", "")
	c.sweep(false)
	c.has("")
	var rows int64
	if err := c.view().Lists(func(_ fsm.Path, l fsm.ListInfo) bool { rows += l.Count; return true }); err != nil || rows > 32 {
		t.Errorf("%d rows are left: %v", rows, err)
	}
}

func TestFileOfARecordDeletedWithoutThePlugin(t *testing.T) {
	c := newUploader(t, nil)
	c.send(201, "", upload("alice", "r", "a.txt", 1))
	c.send(201, "", upload("alice", "s", "b.txt", 1))
	without := &client{t, newService(t, c.node, nil)}
	without.want(404, `"errno":111`, "alice", "DELETE "+records+"/s/attachment", "")
	without.want(200, "", "alice", "PATCH "+records+"/s", `{"data":{"attachment":1}}`)
	without.want(200, "", "alice", "DELETE "+records+"/s", "")
	c.download(404, "", "b.txt")
	c.sweep(true)
	c.has("a.txt")
}

func TestFileQuotas(t *testing.T) {
	c := newUploader(t, nil, "quinto.attachments_user_bytes=100", "quinto.attachments_bucket_bytes=150", "quinto.attachments_max_bytes=90")
	c.allow("write")
	fits := func(user, id string, bytes int64, limit string) {
		t.Helper()
		r := upload(user, id, id+".txt", bytes+1)
		if a, refusal := c.s.CheckUpload(t.Context(), r); refusal != nil || a.Bytes != bytes {
			t.Fatalf("%+v, %+v; want %d bytes", a, refusal, bytes)
		}
		c.send(413, limit, r)
		if resp := c.s.Do(t.Context(), upload(user, id, id+".txt", bytes)); resp.Status > 201 {
			t.Errorf("%s", resp.Body)
		}
	}
	fits("alice", "a", 90, "attachments_max_bytes")
	fits("alice", "b", 10, "attachments_user_bytes")
	fits("alice", "b", 10, "attachments_user_bytes")
	fits("bob", "b", 60, "attachments_bucket_bytes")
	c.want(200, "", "bob", "DELETE "+records+"/a", "")
	fits("bob", "c", 40, "attachments_user_bytes")
	c.has("b.txt c.txt")
}

func TestEmptyFilesThatAreKeptHaveAnEnd(t *testing.T) {
	c := newUploader(t, nil, "attachment.randomize=true", "attachment.keep_old_files=true", "quinto.attachments_user_bytes=10000")
	for range 3 {
		c.send(201, "", upload("alice", "r", "a.txt", 0))
		c.want(200, "", "alice", "DELETE "+records+"/r", "")
	}
	c.send(413, "leaves 0 bytes", upload("alice", "r", "a.txt", 0))
}

func TestFilesOnlyConflictNearTheQuota(t *testing.T) {
	for _, tc := range []struct {
		first, overtaker int64
		status           int
	}{{5, 5, 201}, {600, 600, 413}, {5, 1000, 413}, {1000, 5, 413}} {
		c := newUploader(t, nil, "quinto.attachments_bucket_bytes=1000", "quinto.attachments_user_bytes=1000")
		before := c.node.proposed
		c.meanwhile(func() { c.send(201, "", upload("alice", "s", "b.txt", tc.overtaker)) })
		c.send(tc.status, "", upload("alice", "r", "a.txt", tc.first))
		if got := c.node.proposed - before; got != 2 {
			t.Errorf("%+v: %d proposals", tc, got)
		}
	}
}

func TestFileIsSentAgain(t *testing.T) {
	c := newUploader(t, nil, "attachment.randomize=true", "attachment.keep_old_files=true", "quinto.attachments_user_bytes=5")
	headers := []string{"idempotency-key", "k", "if-none-match", "*"}
	first := c.send(201, "", upload("alice", "r", "a.txt", 5, headers...))
	again := upload("alice", "r", "a.txt", 5, headers...)
	if a, refusal := c.s.CheckUpload(t.Context(), again); refusal != nil || a.Check(5) != nil {
		t.Fatalf("refused for its own effect: %+v, %+v", a, refusal)
	}
	c.send(201, string(first.Body), again)
	c.send(400, "used for another request", upload("alice", "r", "a.txt", 4, headers...))
	again.Upload.Data = []byte(`{"n":1}`)
	c.send(400, "used for another request", again)
}

func TestAUsedKeyDoesNotLiftTheQuota(t *testing.T) {
	c := newUploader(t, nil, "quinto.attachments_user_bytes=5")
	c.send(201, "", upload("alice", "r", "a.txt", 1, "idempotency-key", "k"))
	if a, refusal := c.s.CheckUpload(t.Context(), upload("alice", "r", "a.txt", 6, "idempotency-key", "k")); refusal != nil || a.Bytes != 5 {
		t.Fatalf("%+v, %+v", a, refusal)
	}
}

// slowOnce asks for slow work until it has seen the same data before, as a gatekeeper does.
type slowOnce struct{ work func() }

func (h *slowOnce) BeforeCommit(ctx context.Context, c *plugins.Change) error {
	if _, seen := plugins.Recall(ctx, string(c.New.Data)); seen {
		return nil
	}
	plugins.Remember(ctx, string(c.New.Data), true)
	return &plugins.Deferred{Work: func(context.Context) error { h.work(); return nil }}
}

func TestFileIsHeldWhileItIsProposed(t *testing.T) {
	var steps []string
	note := func(step string) func() { return func() { steps = append(steps, step) } }
	c := newUploader(t, []plugins.BeforeCommit{&slowOnce{note("work")}}, "attachment.randomize=true")
	steps = nil
	c.s.UseFiles(func(context.Context, string, int64) (func(), error) { note("hold")(); return note("release"), nil })
	c.meanwhile(note("propose"))
	c.send(201, "", upload("alice", "r", "a.txt", 1))
	if got := strings.Join(steps, " "); got != "hold release work hold propose release" {
		t.Error(got)
	}
}

func TestFileIsCheckedBeforeItIsSent(t *testing.T) {
	hook := &slowOnce{func() {}}
	c := newUploader(t, []plugins.BeforeCommit{hook})
	c.allow("record:create")
	c.send(201, "", upload("alice", "r", "a.txt", 1))
	hook.work = func() { t.Error("a hook was asked") }
	c.meanwhile(func() { t.Error("something was written") })
	for _, tc := range []struct {
		status       int
		user, record string
		headers      []string
	}{
		{0, "bob", records + "/new", nil},
		{0, "bob", "/buckets/default/collections/c/records/r", nil},
		{401, "", records + "/new", nil},
		{403, "bob", records + "/r", nil},
		{403, "bob", records + "/r", []string{"if-none-match", "*"}},
		{403, "bob", "/buckets/b/collections/none/records/r", nil},
		{404, "alice", "/buckets/b/collections/none/records/r", nil},
		{404, "alice", "/buckets/b/collections/c", nil},
		{400, "alice", records + "/" + strings.Repeat("x", fsm.MaxPathBytes), nil},
		{400, "alice", records + "/r", []string{"if-match", "1"}},
		{412, "alice", records + "/r", []string{"if-none-match", "*"}},
	} {
		_, refusal := c.s.CheckUpload(t.Context(), request(tc.user, "POST "+tc.record+"/attachment", "", tc.headers...))
		if (refusal == nil) != (tc.status == 0) || refusal != nil && refusal.Status != tc.status {
			t.Errorf("%+v: %+v", tc, refusal)
		}
	}
}

func TestPrivateFiles(t *testing.T) {
	c := newUploader(t, nil, "quinto.attachments_access=record", "attachment.keep_old_files=true")
	c.allow("record:create")
	value := c.send(201, "", upload("bob", "r", "a.txt", 1)).Body
	c.want(201, "", "eve", "PUT "+records+"/copy", `{"data":{"attachment":`+string(value)+`}}`)
	for user, status := range map[string]int{"": 401, "eve": 403, "bob": 200, "alice": 200} {
		c.download(status, user, "a.txt")
	}
	if row, _ := c.s.FindFile(t.Context(), request("", "GET /", ""), "a.txt", true); row == nil {
		t.Error("a signed link is refused")
	}
	c.want(200, "", "bob", "DELETE "+records+"/r", "")
	c.want(201, "", "eve", "PUT "+records+"/r", "")
	c.download(403, "eve", "a.txt")
	c.download(200, "alice", "a.txt")
	c.want(200, "", "alice", "DELETE /buckets/b", "")
	c.want(201, "", "eve", "PUT /buckets/b", "")
	c.want(201, "", "eve", "PUT /buckets/b/collections/c", "")
	c.download(403, "eve", "a.txt")
}

func TestRowsOfFilesAreOutOfReach(t *testing.T) {
	c := newUploader(t, nil, "quinto.admin_principals=system.Authenticated", "experimental_permissions_endpoint=true", "quinto.attachments_user_bytes=9")
	r := upload("alice", "r", "a.txt", 1)
	c.send(201, "", r)
	v, paths := c.view(), []fsm.Path{links.Root}
	_ = v.ListsFrom(links.Root, func(list fsm.Path, _ fsm.ListInfo) bool {
		return v.Scan(list, fsm.ScanOptions{}, func(o *fsm.Object) bool {
			paths = append(paths, o.Path, list, list.List(), "/buckets/default/../.."+o.Path)
			return true
		}) == nil
	})
	if len(paths) != 1+4*5 {
		t.Fatal(paths)
	}
	for _, path := range paths {
		for _, method := range []string{"GET", "PUT", "POST", "PATCH", "DELETE"} {
			c.want(404, `"errno":111`, "alice", method+" "+string(path), "{}")
			c.want(200, `"status":404`, "alice", "POST /batch", fmt.Sprintf(`{"requests":[{"method":%q,"path":%q}]}`, method, path))
		}
	}
	shown := string(c.want(200, "", "alice", "GET /permissions", "").Body) + c.search("alice", r.Upload.File)
	_ = v.Events(0, func(e *fsm.Event) bool { shown += string(e.Path); return true })
	if strings.Contains(shown, string(links.Root)) || c.search("alice", r.Upload.File) != "" {
		t.Error(shown)
	}
	batch := request("alice", "POST /batch", `{"requests":[{"method":"POST","path":"`+r.Path+`","headers":{"Content-Type":"multipart/form-data"}}]}`)
	c.send(200, `"status":400`, batch)
}

func TestOrdinaryWritesReadNoRowsOfFiles(t *testing.T) {
	c := newUploader(t, nil)
	c.send(201, "", upload("alice", "r", "a.txt", 1))
	const other = "/buckets/b/collections/d"
	c.want(201, "", "alice", "PUT "+other, "")
	c.want(201, "", "alice", "PUT "+other+"/records/r", "")
	for _, line := range []string{"POST " + records, "PUT " + records + "/s", "PATCH " + records + "/r", "DELETE " + other + "/records/r"} {
		txn := c.s.decideOn(t.Context(), c.view(), &write{Request: request("alice", line, `{"data":{"n":1}}`)}).txn
		if len(txn.Ops) != 1 || strings.Contains(fmt.Sprint(txn.Compares), string(links.Root)) {
			t.Errorf("%s: %d operations, %v", line, len(txn.Ops), txn.Compares)
		}
	}
}

// The same writes with and without the plugin, in a collection that has a file.
func BenchmarkBesideFiles(b *testing.B) {
	for _, on := range []bool{false, true} {
		b.Run(fmt.Sprint("plugin=", on), func(b *testing.B) {
			c := newUploader(b, nil)
			c.send(201, "", upload("alice", "r", "a.txt", 1))
			if !on {
				c.s = newServiceOf(b, c.node, Options{Aliases: c.aliases})
			}
			for i := 0; b.Loop(); i++ {
				c.want(201, "", "alice", fmt.Sprint("PUT ", records, "/r", i), benchRecord)
				c.want(200, "", "alice", fmt.Sprint("PATCH ", records, "/r", i), benchRecord)
			}
		})
	}
}
