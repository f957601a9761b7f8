package plan_test

import (
	"encoding/json"
	"fmt"
	"regexp"
	"strings"
	"sync"
	"testing"

	"quinto/api/internal/apitest"
	"quinto/api/plan/quotas"
	"quinto/api/resource"
	"quinto/plugins"
)

// withQuotas returns a client of n. Settings are written "name=value".
func withQuotas(t *testing.T, n *apitest.Node, settings ...string) *apitest.Client {
	flags := map[string]string{}
	for _, s := range settings {
		name, value, _ := strings.Cut(s, "=")
		flags[name] = value
	}
	cfg := apitest.Config(t, flags)
	p, err := plugins.Registered().Load(t.Context(), plugins.Settings{Use: quotas.Module, Lookup: cfg.Lookup, Names: cfg.Names})
	if err != nil {
		t.Fatal(err)
	}
	return &apitest.Client{T: t, Service: apitest.NewServiceOf(t, n, resource.Options{Config: cfg, Quotas: p.(*quotas.Limits)})}
}

// ofTheDisk matches the numbers that node tests.
var ofTheDisk = regexp.MustCompile(`, (user-)?(stored|history)=\d+`)

func uses(c *apitest.Client, user, path, want string) {
	c.T.Helper()
	got := c.Want(200, "", user, "GET "+path+"?_quota=true", "").Get("Quinto-Quota")
	if got = ofTheDisk.ReplaceAllString(got, ""); !strings.HasSuffix(got, want) {
		c.T.Errorf("%s uses %q, not %q", path, got, want)
	}
}

// wantStatuses sends requests without bodies as a batch of alice, and checks their statuses.
func wantStatuses(c *apitest.Client, want string, lines ...string) {
	c.T.Helper()
	for i, line := range lines {
		method, path, _ := strings.Cut(line, " ")
		lines[i] = fmt.Sprintf(`{"method":%q,"path":%q}`, method, path)
	}
	var got struct{ Responses []struct{ Status int } }
	json.Unmarshal(c.Want(200, "", "alice", "POST /batch", `{"requests":[`+strings.Join(lines, ",")+`]}`).Body, &got)
	if text := strings.NewReplacer("{", "", "}", "").Replace(fmt.Sprint(got.Responses)); text != "["+want+"]" {
		c.T.Errorf("%s, not %s", text, want)
	}
}

func TestEachQuota(t *testing.T) {
	// The bucket and the collection have 40 bytes, r1 has 47, and r2 has 48.
	for settings, message := range map[string]string{
		"quotas.bucket_max_bytes=174":                                                 "Bucket maximum total size exceeded (175 > 174 Bytes).",
		"quotas.bucket_max_items=0 quotas.bucket_b_max_items=1":                       "Bucket maximum number of objects exceeded (2 > 1 objects).",
		"quotas.collection_b_max_bytes=134":                                           "Collection maximum size exceeded (135 > 134 Bytes).",
		"quotas.collection_b_max_items=9 quotas.collection_b_c_max_items=1":           "Collection maximum number of objects exceeded (2 > 1 objects).",
		"quotas.bucket_max_bytes_per_item=40 quotas.collection_max_bytes_per_item=47": "Maximum bytes per object exceeded (48 > 47 Bytes).",
		"quinto.quota_user_bytes=1600":                                                "User maximum total size exceeded (",
		"quinto.quota_bucket_bytes=1600":                                              "Bucket maximum total size exceeded (",
		"quinto.quota_user_items=1":                                                   "User maximum number of objects exceeded (2 > 1 objects).",
	} {
		n := apitest.NewNode(t)
		c := withQuotas(t, n, strings.Fields(settings)...)
		c.WithRecords(1)
		c.Want(507, message, "alice", "PUT "+records+"/r2", `{"data":{"n":22}}`)
		c.Want(200, "", "alice", "PUT "+records+"/r1", `{"data":{"n":2}}`)
	}
}

func TestQuotasInBatchesAndCascades(t *testing.T) {
	n := apitest.NewNode(t)
	c := withQuotas(t, n, "quotas.bucket_max_items=2", "quinto.quota_user_buckets=1")
	put := "PUT " + records
	wantStatuses(c, "201 201 201 201 507 507", "PUT /buckets/b", "PUT "+collection, put+"/1", put+"/2", put+"/3", "PUT /buckets/b2")
	wantStatuses(c, "200 201 507", "DELETE "+records+"/1", put+"/3", put+"/4")
	wantStatuses(c, "200 201 201 201 507", "DELETE "+collection, "PUT "+collection, put+"/1", put+"/2", put+"/3")
	wantStatuses(c, "200 201 201 201", "DELETE /buckets/b", "PUT /buckets/b", "PUT "+collection, put+"/1")
	uses(c, "alice", "/buckets/b", "bytes=120, items=1;max=2, user-items=1, user-buckets=1;max=1")
	uses(c, "alice", collection, "bytes=80, items=1")

	// A bucket counts for its creator, whoever has sent the batch or may write it now.
	c.Want(200, `"status":201`, "", "POST /batch", fmt.Sprintf(`{"requests":[{"method":"PUT","path":"/buckets/o","headers":{"Authorization":%q},`+
		`"body":{"permissions":{"write":["system.Authenticated"]}}}]}`, apitest.Request("bob", "GET /", "").Header["authorization"]))
	c.Want(200, "", "alice", "PUT /buckets/o", `{"permissions":{"write":[]}}`)
	uses(c, "alice", "/buckets/o", "bytes=40, items=0;max=2")
	c.Want(507, `"errno":121`, "bob", "PUT /buckets/o2", "")
}

func TestQuotasWithConcurrentWrites(t *testing.T) {
	n := apitest.NewNode(t)
	c := withQuotas(t, n, "quinto.quota_user_items=20")
	c.WithRecords(0)
	meanwhile := func(f func()) { n.BeforePropose = func() { n.BeforePropose = nil; f() } }
	other, before := withQuotas(t, n, "quinto.quota_user_items=20"), n.Proposed
	meanwhile(func() { other.Want(201, "", "alice", "PUT "+records+"/1", "") })
	if c.Want(201, "", "alice", "PUT "+records+"/2", ""); n.Proposed != before+2 {
		t.Error("writes conflict although both fit")
	}
	var wg sync.WaitGroup
	for range 40 {
		wg.Go(func() { c.Do("alice", "POST "+records, "{}") })
	}
	wg.Wait()
	uses(c, "alice", collection, "items=20")

	c.Want(200, "", "alice", "DELETE "+records+"/1", "")
	c.Want(201, "", "alice", "PUT "+collection+"2", "")
	meanwhile(func() { other.Want(201, "", "alice", "PUT "+collection+"2/records/1", "") })
	c.Want(507, "", "alice", "PUT "+records+"/1", "")
	// The room of a deleted tree is not used twice.
	meanwhile(func() { wantStatuses(other, "200 201", "DELETE "+collection+"2/records/1", "PUT "+records+"/3") })
	wantStatuses(c, "200 507", "DELETE "+collection+"2", "PUT "+records+"/1")
}

func TestQuotasCountWhatWasThereBefore(t *testing.T) {
	n := apitest.NewNode(t)
	withQuotas(t, n).WithRecords(3)
	c := withQuotas(t, n, "quinto.quota_user_items=1")
	wantStatuses(c, "200", "DELETE "+records+"/r1")
	uses(c, "alice", "/buckets/b", "user-items=2;max=1, user-buckets=1")
	wantStatuses(c, "507 200 200", "PUT "+records+"/r4", "PUT "+records+"/r2", "DELETE "+records+"/r3")
}

// A batch cannot know what it frees: others can change the records of an index that it drops.
func TestBeyondAQuotaABatchGetsNoRoomByFreeingSome(t *testing.T) {
	n := apitest.NewNode(t)
	withQuotas(t, n).WithRecords(3)
	wantStatuses(withQuotas(t, n, "quinto.quota_user_items=1"), "200 507", "DELETE "+records+"/r1", "PUT "+records+"/r4")
}

func TestQuotasLetPermissionsOfLargeObjectsChange(t *testing.T) {
	c, n := apitest.New(t, nil)
	c.WithRecords(1)
	c = withQuotas(t, n, "quotas.bucket_max_bytes_per_item=1")
	c.Want(200, "", "alice", "PATCH "+records+"/r1", `{"permissions":{"read":["account:bob"]}}`)
	c.Want(507, "per object", "alice", "PATCH "+records+"/r1", `{"data":{"n":11}}`)
}

func TestTheRoomOfADroppedIndexIsNotUsedTwice(t *testing.T) {
	n := apitest.NewNode(t)
	c, other := withQuotas(t, n, "quinto.quota_user_bytes=200000"), withQuotas(t, n, "quinto.quota_user_bytes=200000")
	text := func(bytes int) string { return `{"data":{"p":"` + strings.Repeat("x", bytes) + `"}}` }
	both := func(first, second string, bytes int) string {
		return `{"defaults":{"method":"PUT"},"requests":[{"path":"` + first + `","body":{"data":{}}},{"path":"` + second + `","body":` + text(bytes) + `}]}`
	}
	c.WithRecords(0)
	c.Want(201, "", "alice", "PUT "+collection+"2", "")
	c.Want(200, "", "alice", "PUT "+collection, `{"data":{"quinto":{"indexes":{"t":{"text":["p"]}}}}}`)
	c.Want(201, "", "alice", "PUT "+records+"/r", text(30_000))
	n.BeforePropose = func() {
		n.BeforePropose = nil
		other.Want(200, `"status":201`, "alice", "POST /batch", both(records+"/r", collection+"2/records/a", 140_000))
	}
	c.Want(200, `"status":507`, "alice", "POST /batch", both(collection, collection+"2/records/b", 110_000))
}

// The write as a whole adds nothing, but only as long as the index has its records.
func TestTheRoomOfAnIndexThatIsTradedForMetadataIsNotUsedTwice(t *testing.T) {
	text := func(bytes int) string { return `{"data":{"p":"` + strings.Repeat("x", bytes) + `"}}` }
	for name, k := range map[string]struct {
		body   string
		status int
	}{
		"metadata":    {text(110_000), 507},
		"permissions": {`{"data":{},"permissions":{"read":["` + strings.Join(manyNames(200), `","`) + `"]}}`, 507},
		"nothing":     {`{"data":{}}`, 200},
	} {
		t.Run(name, func(t *testing.T) {
			n := apitest.NewNode(t)
			c, other := withQuotas(t, n, "quinto.quota_user_bytes=200000"), withQuotas(t, n, "quinto.quota_user_bytes=200000")
			c.WithRecords(0)
			c.Want(201, "", "alice", "PUT "+collection+"2", "")
			c.Want(200, "", "alice", "PUT "+collection, `{"data":{"quinto":{"indexes":{"t":{"text":["p"]}}}}}`)
			c.Want(201, "", "alice", "PUT "+records+"/r", text(30_000))
			plans := 0
			n.BeforePropose = func() {
				n.BeforePropose = nil
				other.Want(200, "", "alice", "DELETE "+records+"/r", "")
				other.Want(201, "", "alice", "PUT "+collection+"2/records/a", text(180_000))
				n.BeforePropose = func() { plans++ }
			}
			if c.Want(k.status, "", "alice", "PUT "+collection, k.body); plans > 0 {
				t.Error("a write that only frees room had to be planned again")
			}
		})
	}
}

func manyNames(count int) (names []string) {
	for i := range count {
		names = append(names, fmt.Sprintf("account:%0100d", i))
	}
	return names
}

// Records that arrive between the plan of an index and its write are indexed too.
func TestANewIndexIsChargedForRecordsThatOvertakeIt(t *testing.T) {
	const text, fields = `{"t":{"text":["p"]}}`, `{"f":{"fields":["p"],"each":true,"count":true}}`
	for name, k := range map[string]struct {
		from, to       string
		records, bytes int
		status         int
	}{
		"a large record":       {`{}`, text, 1, 100_000, 507},
		"many small records":   {`{}`, fields, 50, 256, 507},
		"in place of another":  {text, fields, 50, 256, 507},
		"a write that is fine": {`{}`, text, 1, 100, 200},
	} {
		t.Run(name, func(t *testing.T) {
			n := apitest.NewNode(t)
			c, other := withQuotas(t, n, "quinto.quota_user_bytes=200000"), withQuotas(t, n, "quinto.quota_user_bytes=200000")
			declare := func(status int, indexes string) {
				c.Want(status, "", "alice", "PUT "+collection, `{"data":{"quinto":{"indexes":`+indexes+`}}}`)
			}
			c.WithRecords(0)
			declare(200, k.from)
			plans := 0
			n.BeforePropose = func() {
				n.BeforePropose = nil
				for range k.records {
					other.Want(201, "", "alice", "POST "+records, `{"data":{"p":"`+strings.Repeat("x", k.bytes)+`"}}`)
				}
				n.BeforePropose = func() { plans++ }
			}
			if declare(k.status, k.to); plans > 0 {
				t.Error("with room for both, the index had to be planned again")
			}
		})
	}
}
