package resource_test

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2"

	"quinto/api/internal/apitest"
	"quinto/api/protocol"
	"quinto/fsm"
)

func stamp(r *protocol.Response) string { return strings.Trim(r.Get("ETag"), `"`) }

// retryFromNow returns the Quinto-Sync for a request that is first sent now.
func retryFromNow(c *apitest.Client) string {
	r := c.Do("alice", "GET /buckets/b", "", "quinto-sync", "1")
	fingerprint, _, _ := strings.Cut(r.Get(protocol.HistoryHeader), ",")
	return "retry=" + r.Get(protocol.RevisionHeader) + "-" + fingerprint
}

func TestWritesSayWhatTheyReplaced(t *testing.T) {
	c, before := apitest.NewUploader(t, nil), "0"
	const record = records + "/r"
	for i, next := range []func(headers ...string) *protocol.Request{
		func(h ...string) *protocol.Request { return apitest.Request("alice", "PUT "+record, `{}`, h...) },
		func(h ...string) *protocol.Request {
			return apitest.Request("alice", "PATCH "+record, `{"data":{"n":1}}`, h...)
		},
		func(h ...string) *protocol.Request {
			return apitest.Upload("alice", "r", "a.txt", 5, append(h, "if-match", "*")...)
		},
		func(h ...string) *protocol.Request {
			return apitest.Request("alice", "DELETE "+record+"/attachment", "", h...)
		},
		func(h ...string) *protocol.Request { return apitest.Request("alice", "DELETE "+record, "", h...) },
		func(h ...string) *protocol.Request {
			return apitest.Request("alice", "POST "+records, `{"data":{"id":"r"}}`, h...)
		},
	} {
		r := next("quinto-sync", "1", "idempotency-key", fmt.Sprint(i))
		first := c.Service.Do(t.Context(), r)
		if got := first.Get(protocol.ReplacedHeader); first.Status/100 != 2 || got != before+" "+stamp(first) || first.Get(protocol.HistoryHeader) == "" {
			t.Errorf("%s %s after %s: %d %v", r.Method, r.Path, before, first.Status, first.Header)
		}
		c.Do("alice", "PUT "+records+"/other", "")
		again := c.Service.Do(t.Context(), next("quinto-sync", retryFromNow(c.Client), "idempotency-key", fmt.Sprint(i)))
		if fmt.Sprint(again.Header) != fmt.Sprint(first.Header) {
			t.Errorf("%s %s:\nfirst %v\nagain %v", r.Method, r.Path, first.Header, again.Header)
		}
		if before = stamp(first); r.Method == http.MethodDelete && r.Path == record {
			before = "0"
		}
	}
	for _, r := range []*protocol.Response{
		c.Want(200, "", "alice", "PUT "+record, `{}`),
		c.Want(200, "", "alice", "POST "+records, `{"data":{"id":"r"}}`, "quinto-sync", "1"),
		c.Want(412, "", "alice", "PUT "+record, `{}`, "quinto-sync", "1", "if-none-match", "*"),
		c.Want(200, "", "alice", "PUT /buckets/b", `{}`, "quinto-sync", "1"),
	} {
		if r.Get(protocol.ReplacedHeader) != "" {
			t.Errorf("%v", r.Header)
		}
	}
}

func TestWritesOfOneRecordInATransactionFollowEachOther(t *testing.T) {
	c, _ := apitest.New(t, nil)
	c.WithRecords(1)
	const put = "PUT " + records + "/r1"
	before := stamp(c.Do("alice", "GET "+records+"/r1", ""))
	body := strings.Replace(apitest.BatchOf(put, put, put), "{", `{"transaction":true,`, 1)
	first := c.Want(200, "", "alice", "POST /batch", body, "quinto-sync", "1", "idempotency-key", "k")
	for _, p := range apitest.PartsOf(t, first) {
		after := strings.Trim(p.Headers["ETag"], `"`)
		if p.Headers[protocol.ReplacedHeader] != before+" "+after || after <= before {
			t.Errorf("after %s: %v", before, p.Headers)
		}
		before = after
	}
	c.Want(200, string(first.Body), "alice", "POST /batch", body, "quinto-sync", "1", "idempotency-key", "k")
}

func TestRefusalsHaveTheHistory(t *testing.T) {
	c := apitest.NewUploader(t, nil)
	_, early := c.Service.CheckUpload(t.Context(), apitest.Upload("alice", "none", "a.txt", 5, "quinto-sync", "1", "if-match", "*"))
	failing := strings.Replace(apitest.BatchOf("PUT "+records+"/a", "DELETE "+records+"/none"), "{", `{"transaction":true,`, 1)
	for _, r := range []*protocol.Response{
		early,
		c.Send(412, "", apitest.Upload("alice", "none", "a.txt", 5, "quinto-sync", "1", "if-match", "*")),
		c.Want(412, "", "alice", "DELETE "+records+"/none/attachment", "", "quinto-sync", "1", "if-match", "*"),
		c.Want(404, "", "alice", "PATCH "+records+"/none", `{"data":{}}`, "quinto-sync", "1", "if-match", `"1"`, "content-type", protocol.MergePatch),
		c.Want(404, "", "alice", "GET "+records+"/none", "", "quinto-sync", "1"),
		c.Want(403, "", "bob", "PUT "+records+"/a", "", "quinto-sync", "1"),
		c.Want(404, "", "alice", "POST /batch", failing, "quinto-sync", "1"),
	} {
		if r.Get(protocol.HistoryHeader) != protocol.HistoryFingerprint(c.View()) || r.Get(protocol.RevisionHeader) != fmt.Sprint(c.View().Revision()) ||
			strings.Contains(string(r.Body), protocol.ReplacedHeader) {
			t.Errorf("%d %v %s", r.Status, r.Header, r.Body)
		}
	}
	if r := c.Want(200, `"data":[]`, "alice", "GET "+records, ""); r.Get(protocol.HistoryHeader) != "" {
		t.Errorf("nobody asked for %v", r.Header)
	}
	for _, bad := range []string{"", "2", "retry=", "retry=5", "retry=-0a1b2c3d", "retry=5-0a1b2c3", "retry=5-0a1b2c3d-x", "retry=5-0a1bxc3d", "5-0a1b2c3d"} {
		c.Want(400, "Quinto-Sync", "alice", "POST /batch", failing, "quinto-sync", bad)
	}
}

func TestBatchThatReadsTellsWhetherAKeyWasUsed(t *testing.T) {
	c, _ := apitest.New(t, nil)
	c.WithRecords(0)
	c.Want(200, "", "alice", "POST /batch", apitest.BatchOf("GET /"), "idempotency-key", "k")
	c.Want(200, `"status":201`, "alice", "POST /batch", apitest.BatchOf("PUT "+records+"/a"), "idempotency-key", "k")
	c.Want(400, `"errno":107`, "alice", "POST /batch", apitest.BatchOf("GET /"), "idempotency-key", "k")
}

func TestEndedSessionDoesNotSyncAsAStranger(t *testing.T) {
	c := apitest.NewUploader(t, nil)
	c.Do("alice", "PATCH /buckets/b/collections/c", `{"permissions":{"write":["system.Everyone"]}}`)
	ended := []string{"quinto-sync", "1", "authorization", "Bearer qs_ended"}
	c.Want(401, `"errno":104`, "", "POST /batch", apitest.BatchOf("PUT "+records+"/a"), ended...)
	c.Want(401, `"errno":104`, "", "POST /batch", apitest.BatchOf("GET /"), append(ended, "idempotency-key", "k")...)
	c.Send(401, `"errno":104`, apitest.Upload("", "a", "a.txt", 5, ended...))
	c.Want(201, "", "", "PUT "+records+"/a", "", ended[:2]...)
	c.Want(201, "", "", "PUT "+records+"/b", "", ended[2:]...)
}

func TestRetryDoesNotReviveARecord(t *testing.T) {
	c, _ := apitest.New(t, nil)
	c.WithRecords(2)
	c.Do("alice", "DELETE "+records+"/r2", "")
	retry := retryFromNow(c)
	c.Want(201, "", "alice", "PUT "+records+"/a", "", "if-none-match", "*", "idempotency-key", "first")
	c.Do("alice", "DELETE "+records+"/a", "")
	c.Do("alice", "PUT "+records+"/r1", "")
	c.Want(201, "", "alice", "PUT "+records+"/a", "", "if-none-match", "*", "idempotency-key", "first", "quinto-sync", retry)
	c.Want(409, `"details":{"outcome":"unknown"}`, "alice", "PUT "+records+"/a", "", "if-none-match", "*", "idempotency-key", "changed", "quinto-sync", retry)
	c.Want(404, "", "alice", "GET "+records+"/a", "")
	c.Want(201, "", "alice", "PUT "+records+"/r2", "", "if-none-match", "*", "quinto-sync", retry) // deleted before
	c.Want(200, "", "alice", "PUT "+records+"/r1", "", "quinto-sync", retry)                       // its key would be known
	const create = `{"method":"PUT","path":"` + records + `/b","headers":{"If-None-Match":"*"}}`
	own := `{"transaction":true,"requests":[` + create + `,{"method":"DELETE","path":"` + records + `/b"},` + create + `]}`
	c.Want(200, "", "alice", "POST /batch", own, "quinto-sync", retry)
	c.Want(201, "", "alice", "PUT "+records+"/a", "", "if-none-match", "*", "quinto-sync", "retry=1-00000000") // another history
}

// forgetRequests writes so much, and so much later, that all requests so far are forgotten.
func forgetRequests(n *apitest.Node, t *testing.T) {
	t.Helper()
	txns := make([]fsm.Txn, fsm.RequestCount+1)
	for i := range txns {
		txns[i] = fsm.Txn{Now: n.Now() + 2*fsm.RequestWindow, RequestID: fmt.Append(nil, "filler", i), Ops: []fsm.Op{{Type: fsm.OpSetFeatureLevel}}}
	}
	n.ApplyAll(t, txns)
	n.ApplyAll(t, []fsm.Txn{{Ops: []fsm.Op{{Type: fsm.OpTrimEvents, Revision: n.Revision()}}}})
}

func TestRetryOfAForgottenKey(t *testing.T) {
	c := apitest.NewUploader(t, nil)
	c.Do("alice", "POST /batch", apitest.BatchOf("PUT "+records+"/a", "PUT "+records+"/gone", "PUT "+records+"/still"))
	c.Do("alice", "PATCH /buckets/b/collections/c", `{"permissions":{"record:create":["system.Authenticated"]}}`)
	version, retry := c.Do("alice", "GET "+records+"/a", "").Get("ETag"), retryFromNow(c.Client)
	patch := func(status int, text, sync string) {
		t.Helper()
		c.Want(status, text, "alice", "PATCH "+records+"/a", `{"data":{"n":1}}`, "if-match", version, "idempotency-key", "k", "quinto-sync", sync)
	}
	patch(200, "", "1")
	c.Do("alice", "PATCH "+records+"/a", `{"data":{"n":2}}`)
	c.Do("alice", "DELETE "+records+"/gone", "")
	patch(200, `"n":1`, retry)
	forgetRequests(c.Node, t)
	patch(412, "", "1")
	patch(409, `"details":{"outcome":"unknown","existing":{`, retry)
	c.Want(409, `"details":{"outcome":"unknown"}`, "bob", "POST "+records, `{"data":{"id":"gone"}}`, "quinto-sync", retry)
	c.Send(409, `"n":2`, apitest.Upload("alice", "a", "a.txt", 5, "quinto-sync", retry))
	if _, refusal := c.Service.CheckUpload(t.Context(), apitest.Upload("alice", "a", "a.txt", 5, "quinto-sync", retry, "if-match", version)); refusal == nil || refusal.Status != 409 {
		t.Errorf("before the body: %v", refusal)
	}
	var got []int
	for _, p := range apitest.PartsOf(t, c.Do("alice", "POST /batch", apitest.BatchOf("DELETE "+records+"/a", "GET "+records+"/a", "PUT "+records+"/gone", "DELETE "+records+"/gone",
		"PUT "+records+"/still", "PUT "+records+"/still", "PUT "+records+"/new"), "quinto-sync", retry)) {
		got = append(got, p.Status)
	}
	if fmt.Sprint(got) != "[409 200 409 404 200 200 201]" {
		t.Errorf("parts: %v", got)
	}
	later := retryFromNow(c.Client) // all keys from then on are known
	c.Do("alice", "PUT "+records+"/a", "")
	c.Want(200, "", "alice", "PUT "+records+"/a", "", "quinto-sync", later)
	recoverAt(c.Node, t, 1)
	patch(409, "", retry) // a new history that contains the write
}

func TestHistoryAfterRestoresAndRecoveries(t *testing.T) {
	c, n := apitest.New(t, nil)
	c.WithRecords(0)
	var earlier []string
	for i := range protocol.MaxEarlier + 2 {
		r := c.Want(201, "", "alice", "POST "+records, "", "quinto-sync", "1")
		fingerprint, got, _ := strings.Cut(r.Get(protocol.HistoryHeader), ", ")
		if want := strings.Join(earlier[:min(i, protocol.MaxEarlier)], ", "); got != want || strings.Contains(got, fingerprint) {
			t.Fatalf("history %d is %s with %q, want %q", i, fingerprint, got, want)
		}
		earlier = append([]string{fingerprint + "=" + r.Get(protocol.RevisionHeader)}, earlier...)
		if i%3 == 1 { // a recovery keeps the id of the cluster
			recoverAt(n, t, fsm.Timestamp(1+i))
			continue
		}
		n.Rewrite(t, func(db *pebble.DB) error {
			_, err := (&fsm.Restore{ClusterID: fmt.Sprint("restored", i), Index: n.Machine.Applied(), Term: 1, At: fsm.Timestamp(1 + i)}).Apply(db)
			return err
		})
	}
}

// recoverAt does to the state what the recovery from a lost majority does.
func recoverAt(n *apitest.Node, t *testing.T, now fsm.Timestamp) {
	t.Helper()
	n.ApplyAll(t, []fsm.Txn{{Now: now, Ops: []fsm.Op{{Type: fsm.OpBeginEpoch}}}})
}

// Both have the same cluster and give out the same revisions, for other changes.
func TestTwoRecoveredSurvivorsHaveTwoHistories(t *testing.T) {
	var fingerprints [2]string
	for i := range fingerprints {
		c, n := apitest.New(t, nil)
		c.WithRecords(0)
		recoverAt(n, t, fsm.Timestamp(1+i))
		fingerprints[i] = c.Do("alice", "GET /buckets/b", "", "quinto-sync", "1").Get(protocol.HistoryHeader)
	}
	if fingerprints[0][:8] == fingerprints[1][:8] || fingerprints[0][8:] != fingerprints[1][8:] {
		t.Error(fingerprints)
	}
}

// Without it, a client cannot tell whether a restore has lost the version that it was shown.
func TestAConflictSaysWhichRevisionWroteTheRecord(t *testing.T) {
	c, _ := apitest.New(t, nil)
	c.WithRecords(1)
	const put = "PUT " + records + "/r1"
	wrote := c.Want(200, "", "alice", put, `{"data":{"n":2}}`).Get(protocol.RevisionHeader)
	c.Want(201, "", "alice", "PUT "+records+"/other", "")
	c.Want(412, `},"revision":`+wrote+`}`, "alice", put, "", "if-none-match", "*", "quinto-sync", "1")
	staged := `{"transaction":true,"requests":[{"method":"PUT","path":"` + records + `/r1","body":{}},` +
		`{"method":"PUT","path":"` + records + `/r1","body":{},"headers":{"If-None-Match":"*"}}]}`
	for _, r := range []*protocol.Response{
		c.Want(412, `"existing"`, "alice", put, "", "if-none-match", "*"),
		c.Do("alice", "POST /batch", staged, "quinto-sync", "1"),
	} {
		if body := string(r.Body); !strings.Contains(body, `"existing"`) || strings.Contains(body, `"revision"`) {
			t.Errorf("%d %s", r.Status, body)
		}
	}
}
