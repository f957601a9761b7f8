package plan_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"

	"quinto/api/attach/links"
	"quinto/api/internal/apitest"
	"quinto/api/plan"
	"quinto/api/protocol"
	"quinto/fsm"
	"quinto/fsm/canon"
	"quinto/plugins"
)

func download(c *apitest.Uploader, status int, user, location string) {
	c.T.Helper()
	got := 200
	if _, refusal := c.Service.FindFile(c.T.Context(), apitest.Request(user, "GET /attachments/"+location, ""), location, false); refusal != nil {
		got = refusal.Status
	}
	if got != status {
		c.T.Errorf("%s for %q: %d, want %d", location, user, got, status)
	}
}

// hasFiles checks the locations of all files, unless want is "*", and that the ledgers agree with them.
func hasFiles(c *apitest.Uploader, want string) {
	c.T.Helper()
	v, sums := c.View(), map[links.Account]int64{links.Bucket(records + "/r"): 0, links.User(idOf(c, "alice")): 0}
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
		c.T.Errorf("files %q, %v; want %q", got, err, want)
	}
	for account, sum := range sums {
		if used, err := account.Used(v); used != sum || err != nil {
			c.T.Errorf("%s uses %d bytes, and its files have %d: %v", account, used, sum, err)
		}
	}
}

func idOf(c *apitest.Uploader, user string) string {
	v, _ := canon.Value(c.Do(user, "GET /", "").Body).GetPath("user", "id")
	id, _ := v.String()
	return id
}

func sweep(c *apitest.Uploader, thorough bool) {
	c.T.Helper()
	s := links.Sweep{Rules: c.Rules, Thorough: thorough}
	for range 100 {
		txn, more, err := s.Step(c.View())
		if err == nil && txn.Changes() {
			_, err = c.Node.Propose(c.T.Context(), txn)
		}
		if err != nil {
			c.T.Fatal(err)
		}
		if !more {
			return
		}
	}
	c.T.Fatal("the sweep does not end")
}

// meanwhile calls f between the next plan and its proposal.
func meanwhile(c *apitest.Uploader, f func()) {
	c.Node.BeforePropose = func() {
		c.Node.BeforePropose = nil
		f()
	}
}

// allow gives all users a permission on the collection.
func allow(c *apitest.Uploader, permission string) {
	c.Want(200, "", "alice", "PATCH /buckets/b/collections/c", `{"permissions":{"`+permission+`":["system.Authenticated"]}}`)
}

func TestFileOfARecord(t *testing.T) {
	c := apitest.NewUploader(t, nil)
	r := apitest.Upload("alice", "r", "a.txt", 3)
	r.Upload.Data = []byte(`{"n": 1, "attachment": 5}`)
	const value = `{"filename":"a.txt","location":"a.txt","hash":"hash3","mimetype":"text/plain","size":3}`
	made := c.Send(201, value, r)
	if got := c.Want(200, `"n":1,"attachment":`+value, "alice", "GET "+records+"/r", ""); got.Get("ETag") != made.Get("ETag") {
		t.Errorf("ETag %s, and the record has %s", made.Get("ETag"), got.Get("ETag"))
	}
	c.Send(200, `"location":"a.txt"`, apitest.Upload("alice", "r", "a.txt", 4))
	c.Send(201, `"location":"a-1.txt"`, apitest.Upload("alice", "s", "a.txt", 5))
	c.Send(200, "", apitest.Upload("alice", "r", "b.txt", 6))
	hasFiles(c, "a-1.txt b.txt")
	download(c, 404, "", "a.txt")
	c.Want(400, `"errno":999`, "alice", "PATCH "+records+"/r", `{"data":{"attachment":{"size":1}}}`)
	c.Want(200, "", "alice", "PUT "+records+"/r", `{"data":{}}`)
	download(c, 200, "", "b.txt")
	c.Want(204, "", "alice", "DELETE "+records+"/r/attachment", "")
	c.Want(200, `"attachment":null`, "alice", "GET "+records+"/r", "")
	hasFiles(c, "a-1.txt")
}

func TestRefusalLeavesTheFile(t *testing.T) {
	c := apitest.NewUploader(t, nil, "attachment.max_size_bytes=10", "experimental_collection_schema_validation=true")
	c.Want(200, "", "alice", "PATCH /buckets/b/collections/c", `{"data":{"schema":{"properties":{"n":{"type":"integer"},"attachment":{"type":"object"}}}}}`)
	c.Send(201, "", apitest.Upload("alice", "r", "a.txt", 10))
	before := c.Node.Proposed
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
		r := apitest.Upload("alice", "r", "b.txt", 1)
		change(r.Upload)
		c.Send(400, text, r)
	}
	c.Send(403, "", apitest.Upload("bob", "r", "b.txt", 1))
	c.Send(412, "", apitest.Upload("alice", "r", "b.txt", 1, "if-match", `"1"`))
	c.Want(200, "is not of type", "alice", "POST /batch", `{"requests":[{"method":"DELETE","path":"`+records+`/r/attachment"}]}`)
	c.Service.UseFiles(func(context.Context, string, int64) (func(), error) { return nil, fsm.ErrOverloaded })
	c.Send(503, "", apitest.Upload("alice", "r", "b.txt", 1))
	if c.Node.Proposed != before {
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
				c := apitest.NewUploader(t, nil, "user-data_delete_principals=system.Authenticated", fmt.Sprint("attachment.resources.b.keep_old_files=", keep))
				allow(c, "record:create")
				c.Send(201, "", apitest.Upload("bob", "r", "a.txt", 3))
				c.Want(200, "", "alice", strings.Replace(tc[0], "BOB", idOf(c, "bob"), 1), tc[1])
				if strings.Contains(tc[0], "__user_data__") { // an erasure keeps no old file
					keep, status = false, 404
				}
				download(c, status, "", "a.txt")
				for _, path := range []string{"/buckets/b", "/buckets/b/collections/c", records + "/r"} {
					c.Do("alice", "PUT "+path, "")
				}
				download(c, status, "", "a.txt")
				c.Send(201, "", apitest.Upload("alice", "s", "new.txt", 4))
				sweep(c, false)
				download(c, status, "", "a.txt")
				hasFiles(c, map[bool]string{false: "new.txt", true: "a.txt new.txt"}[keep])
			})
		}
	}
}

func TestFileThatCameDuringADeletion(t *testing.T) {
	for _, path := range []string{records + "/r", records} {
		c := apitest.NewUploader(t, nil)
		c.Want(201, "", "alice", "PUT "+records+"/r", "")
		meanwhile(c, func() { c.Send(200, "", apitest.Upload("alice", "r", "a.txt", 3)) })
		c.Want(200, "", "alice", "DELETE "+path, "")
		hasFiles(c, "")
	}
}

func TestFilesThatMeet(t *testing.T) {
	c := apitest.NewUploader(t, nil)
	meanwhile(c, func() { c.Send(201, "", apitest.Upload("alice", "r", "loser.txt", 1)) })
	c.Send(200, "", apitest.Upload("alice", "r", "a.txt", 2))
	meanwhile(c, func() { c.Send(201, "", apitest.Upload("alice", "s", "b.txt", 3)) })
	c.Send(201, "", apitest.Upload("alice", "t", "b.txt", 4))
	hasFiles(c, "a.txt b-1.txt b.txt")

	c.Want(200, "", "alice", "DELETE /buckets/b", "")
	c.WithRecords(0)
	meanwhile(c, func() { c.Send(201, "", apitest.Upload("alice", "r", "a.txt", 5)) })
	sweep(c, false)
	sweep(c, false)
	hasFiles(c, "a.txt")
	download(c, 200, "", "a.txt")
}

func TestManyFiles(t *testing.T) {
	c := apitest.NewUploader(t, nil)
	for i := range plan.MaxDeletedFiles + links.SweepRows + 10 {
		c.Send(201, "", apitest.Upload("alice", fmt.Sprint("r", i), fmt.Sprint(i, ".txt"), int64(i)))
	}
	meanwhile(c, func() { c.Send(200, "", apitest.Upload("alice", "r0", "a.txt", 7)) })
	sweep(c, true)
	hasFiles(c, "*")
	if c.Want(200, "", "alice", "DELETE "+records, "").Get("Next-Page") == "" {
		t.Error("all were deleted in one page")
	}
	hasFiles(c, "*")
	c.Want(200, "", "alice", "DELETE /buckets/b", "")
	sweep(c, false)
	hasFiles(c, "")
	var rows int64
	if err := c.View().Lists(func(_ fsm.Path, l fsm.ListInfo) bool { rows += l.Count; return true }); err != nil || rows > 32 {
		t.Errorf("%d rows are left: %v", rows, err)
	}
}

func TestFileOfARecordDeletedWithoutThePlugin(t *testing.T) {
	c := apitest.NewUploader(t, nil)
	c.Send(201, "", apitest.Upload("alice", "r", "a.txt", 1))
	c.Send(201, "", apitest.Upload("alice", "s", "b.txt", 1))
	without := &apitest.Client{T: t, Service: apitest.NewService(t, c.Node, nil)}
	without.Want(404, `"errno":111`, "alice", "DELETE "+records+"/s/attachment", "")
	without.Want(200, "", "alice", "PATCH "+records+"/s", `{"data":{"attachment":1}}`)
	without.Want(200, "", "alice", "DELETE "+records+"/s", "")
	download(c, 404, "", "b.txt")
	sweep(c, true)
	hasFiles(c, "a.txt")
}

func TestFileQuotas(t *testing.T) {
	c := apitest.NewUploader(t, nil, "quinto.attachments_user_bytes=100", "quinto.attachments_bucket_bytes=150", "quinto.attachments_max_bytes=90")
	allow(c, "write")
	fits := func(user, id string, bytes int64, limit string) {
		t.Helper()
		r := apitest.Upload(user, id, id+".txt", bytes+1)
		if a, refusal := c.Service.CheckUpload(t.Context(), r); refusal != nil || a.Bytes != bytes {
			t.Fatalf("%+v, %+v; want %d bytes", a, refusal, bytes)
		}
		c.Send(413, limit, r)
		if resp := c.Service.Do(t.Context(), apitest.Upload(user, id, id+".txt", bytes)); resp.Status > 201 {
			t.Errorf("%s", resp.Body)
		}
	}
	fits("alice", "a", 90, "attachments_max_bytes")
	fits("alice", "b", 10, "attachments_user_bytes")
	fits("alice", "b", 10, "attachments_user_bytes")
	fits("bob", "b", 60, "attachments_bucket_bytes")
	c.Want(200, "", "bob", "DELETE "+records+"/a", "")
	fits("bob", "c", 40, "attachments_user_bytes")
	hasFiles(c, "b.txt c.txt")
}

func TestEmptyFilesThatAreKeptHaveAnEnd(t *testing.T) {
	c := apitest.NewUploader(t, nil, "attachment.randomize=true", "attachment.keep_old_files=true", "quinto.attachments_user_bytes=10000")
	for range 3 {
		c.Send(201, "", apitest.Upload("alice", "r", "a.txt", 0))
		c.Want(200, "", "alice", "DELETE "+records+"/r", "")
	}
	c.Send(413, "leaves 0 bytes", apitest.Upload("alice", "r", "a.txt", 0))
}

func TestFilesOnlyConflictNearTheQuota(t *testing.T) {
	for _, tc := range []struct {
		first, overtaker int64
		status           int
	}{{5, 5, 201}, {600, 600, 413}, {5, 1000, 413}, {1000, 5, 413}} {
		c := apitest.NewUploader(t, nil, "quinto.attachments_bucket_bytes=1000", "quinto.attachments_user_bytes=1000")
		before := c.Node.Proposed
		meanwhile(c, func() { c.Send(201, "", apitest.Upload("alice", "s", "b.txt", tc.overtaker)) })
		c.Send(tc.status, "", apitest.Upload("alice", "r", "a.txt", tc.first))
		if got := c.Node.Proposed - before; got != 2 {
			t.Errorf("%+v: %d proposals", tc, got)
		}
	}
}

func TestFileIsSentAgain(t *testing.T) {
	c := apitest.NewUploader(t, nil, "attachment.randomize=true", "attachment.keep_old_files=true", "quinto.attachments_user_bytes=5")
	headers := []string{"idempotency-key", "k", "if-none-match", "*"}
	first := c.Send(201, "", apitest.Upload("alice", "r", "a.txt", 5, headers...))
	again := apitest.Upload("alice", "r", "a.txt", 5, headers...)
	if a, refusal := c.Service.CheckUpload(t.Context(), again); refusal != nil || a.Check(5) != nil {
		t.Fatalf("refused for its own effect: %+v, %+v", a, refusal)
	}
	c.Send(201, string(first.Body), again)
	c.Send(400, "used for another request", apitest.Upload("alice", "r", "a.txt", 4, headers...))
	again.Upload.Data = []byte(`{"n":1}`)
	c.Send(400, "used for another request", again)
}

func TestAUsedKeyDoesNotLiftTheQuota(t *testing.T) {
	c := apitest.NewUploader(t, nil, "quinto.attachments_user_bytes=5")
	c.Send(201, "", apitest.Upload("alice", "r", "a.txt", 1, "idempotency-key", "k"))
	if a, refusal := c.Service.CheckUpload(t.Context(), apitest.Upload("alice", "r", "a.txt", 6, "idempotency-key", "k")); refusal != nil || a.Bytes != 5 {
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
	c := apitest.NewUploader(t, []plugins.BeforeCommit{&slowOnce{note("work")}}, "attachment.randomize=true")
	steps = nil
	c.Service.UseFiles(func(context.Context, string, int64) (func(), error) { note("hold")(); return note("release"), nil })
	meanwhile(c, note("propose"))
	c.Send(201, "", apitest.Upload("alice", "r", "a.txt", 1))
	if got := strings.Join(steps, " "); got != "hold release work hold propose release" {
		t.Error(got)
	}
}

func TestFileIsCheckedBeforeItIsSent(t *testing.T) {
	hook := &slowOnce{func() {}}
	c := apitest.NewUploader(t, []plugins.BeforeCommit{hook})
	allow(c, "record:create")
	c.Send(201, "", apitest.Upload("alice", "r", "a.txt", 1))
	hook.work = func() { t.Error("a hook was asked") }
	meanwhile(c, func() { t.Error("something was written") })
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
		_, refusal := c.Service.CheckUpload(t.Context(), apitest.Request(tc.user, "POST "+tc.record+"/attachment", "", tc.headers...))
		if (refusal == nil) != (tc.status == 0) || refusal != nil && refusal.Status != tc.status {
			t.Errorf("%+v: %+v", tc, refusal)
		}
	}
}

func TestPrivateFiles(t *testing.T) {
	c := apitest.NewUploader(t, nil, "quinto.attachments_access=record", "attachment.keep_old_files=true")
	allow(c, "record:create")
	value := c.Send(201, "", apitest.Upload("bob", "r", "a.txt", 1)).Body
	c.Want(201, "", "eve", "PUT "+records+"/copy", `{"data":{"attachment":`+string(value)+`}}`)
	for user, status := range map[string]int{"": 401, "eve": 403, "bob": 200, "alice": 200} {
		download(c, status, user, "a.txt")
	}
	if row, _ := c.Service.FindFile(t.Context(), apitest.Request("", "GET /", ""), "a.txt", true); row == nil {
		t.Error("a signed link is refused")
	}
	c.Want(200, "", "bob", "DELETE "+records+"/r", "")
	c.Want(201, "", "eve", "PUT "+records+"/r", "")
	download(c, 403, "eve", "a.txt")
	download(c, 200, "alice", "a.txt")
	c.Want(200, "", "alice", "DELETE /buckets/b", "")
	c.Want(201, "", "eve", "PUT /buckets/b", "")
	c.Want(201, "", "eve", "PUT /buckets/b/collections/c", "")
	download(c, 403, "eve", "a.txt")
}

func TestRowsOfFilesAreOutOfReach(t *testing.T) {
	c := apitest.NewUploader(t, nil, "quinto.admin_principals=system.Authenticated", "experimental_permissions_endpoint=true", "quinto.attachments_user_bytes=9")
	r := apitest.Upload("alice", "r", "a.txt", 1)
	c.Send(201, "", r)
	v, paths := c.View(), []fsm.Path{links.Root}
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
			c.Want(404, `"errno":111`, "alice", method+" "+string(path), "{}")
			c.Want(200, `"status":404`, "alice", "POST /batch", fmt.Sprintf(`{"requests":[{"method":%q,"path":%q}]}`, method, path))
		}
	}
	shown := string(c.Want(200, "", "alice", "GET /permissions", "").Body) + c.Search("alice", r.Upload.File)
	_ = v.Events(0, func(e *fsm.Event) bool { shown += string(e.Path); return true })
	if strings.Contains(shown, string(links.Root)) || c.Search("alice", r.Upload.File) != "" {
		t.Error(shown)
	}
	batch := apitest.Request("alice", "POST /batch", `{"requests":[{"method":"POST","path":"`+r.Path+`","headers":{"Content-Type":"multipart/form-data"}}]}`)
	c.Send(200, `"status":400`, batch)
}
