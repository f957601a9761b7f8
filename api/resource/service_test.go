package resource_test

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"quinto/api/internal/apitest"
	"quinto/api/protocol"
	"quinto/fsm"
)

// When 64 clients patch the same record at once, all get a 200 and no change is lost.
func TestContendedPatchesAllSucceed(t *testing.T) {
	c, n := apitest.New(t, nil)
	c.WithRecords(1)
	var wg sync.WaitGroup
	for i := range 64 {
		wg.Go(func() {
			c.Want(200, "", "alice", "PATCH "+records+"/r1", fmt.Sprintf(`{"data":{"k%d":1}}`, i))
		})
	}
	wg.Wait()
	body := string(c.Want(200, "", "alice", "GET "+records+"/r1", "").Body)
	if got := strings.Count(body, `"k`); got != 64 {
		t.Errorf("%d of 64 patches are there", got)
	}
	if n.Proposed > 64+10 {
		t.Errorf("%d proposals: the lock per object saves the conflicts", n.Proposed)
	}
}

// If a write is overtaken every time, it is planned in the end while no other write can come in
// between.
func TestConflictsEndInAnExclusivePlan(t *testing.T) {
	c, n := apitest.New(t, nil)
	c.WithRecords(1)
	other := apitest.NewService(t, n, nil) // another service on the same state, with its own locks
	busy := false
	n.BeforePropose = func() {
		if busy {
			return
		}
		busy = true
		defer func() { busy = false }()
		if r := other.Do(context.Background(), apitest.Request("alice", "PATCH "+records+"/r1", `{"data":{"other":1}}`)); r.Status != 200 {
			t.Errorf("other: %d %s", r.Status, r.Body)
		}
	}
	c.Want(200, `"mine":1`, "alice", "PATCH "+records+"/r1", `{"data":{"mine":1}}`)
	if n.Exclusive != 1 {
		t.Errorf("planned exclusively %d times", n.Exclusive)
	}
	// If a change makes an If-Match false, the write is refused and not repeated.
	etag := c.Want(200, "", "alice", "GET "+records+"/r1", "").Get("ETag")
	c.Want(412, "", "alice", "PUT "+records+"/r1", `{}`, "if-match", etag)
}

// The leader must not decide on a state that is older than what is committed, because a follower
// may already have shown the newer one. scripts/sim has found this.
func TestAnswerWithoutWriteIsDecidedOnAllThatIsCommitted(t *testing.T) {
	c, n := apitest.New(t, nil)
	c.WithRecords(1)
	other := apitest.NewService(t, n, nil)
	// apply acts as the leader's state machine, which catches up while the node checks that it
	// still leads.
	apply := func(line, body string) {
		n.OnConfirm = func() {
			n.OnConfirm = nil
			if r := other.Do(context.Background(), apitest.Request("alice", line, body)); r.Status >= 300 {
				t.Errorf("%s: %d %s", line, r.Status, r.Body)
			}
		}
	}
	apply("PUT "+records+"/r2", `{"data":{"late":1}}`)
	c.Want(200, `"mine":1`, "alice", "PATCH "+records+"/r2", `{"data":{"mine":1}}`)
	apply("DELETE "+records+"/r2", "")
	c.Want(201, "", "alice", "PUT "+records+"/r2", `{}`, "if-none-match", "*")
	apply("DELETE "+records+"/r2", "")
	resp := c.Want(404, "", "alice", "DELETE "+records+"/r3", "")
	if got, want := resp.Get(protocol.RevisionHeader), fmt.Sprint(n.Machine.Revision()); got != want {
		t.Errorf("decided at revision %s, applied is %s", got, want)
	}
}

func TestIdempotencyKey(t *testing.T) {
	c, n := apitest.New(t, nil)
	c.WithRecords(1)
	etag := c.Want(200, "", "alice", "GET "+records+"/r1", "").Get("ETag")
	cases := []struct {
		line, body string
		headers    []string
	}{
		{"POST " + records, `{"data":{"x":1}}`, nil},
		{"PUT " + records + "/r1", `{"data":{"y":1}}`, []string{"if-match", etag}},
		{"PATCH " + records + "/r1", `{"data":{"z":1},"permissions":{"read":["system.Everyone"]}}`, nil},
		{"DELETE " + records + "/r1", ``, nil},
		{"POST /batch", `{"requests":[{"method":"PUT","path":"` + records + `/b"},{"path":"` + records + `"},{"path":"` + records + `/b"},{"path":"/buckets/b"},{"method":"DELETE","path":"` + records + `"}]}`, nil},
		{"DELETE /buckets/b/collections/c", ``, nil},
	}
	for i, tc := range cases {
		headers := append([]string{"idempotency-key", fmt.Sprint("key", i)}, tc.headers...)
		first := c.Do("alice", tc.line, tc.body, headers...)
		before := n.Machine.Revision()
		second := c.Do("alice", tc.line, tc.body, headers...)
		if first.Status/100 != 2 || second.Status != first.Status || string(first.Body) != string(second.Body) ||
			fmt.Sprint(first.Header) != fmt.Sprint(second.Header) {
			t.Errorf("%s:\nfirst  %d %v %s\nsecond %d %v %s", tc.line, first.Status, first.Header, first.Body, second.Status, second.Header, second.Body)
		}
		if n.Machine.Revision() != before {
			t.Errorf("%s: the second one had an effect", tc.line)
		}
		c.Want(400, "The key was used for another request", "alice", tc.line+"?_=1", tc.body, headers...)
	}
	c.Want(404, "", "bob", cases[0].line, cases[0].body, "idempotency-key", "key0") // each user has keys of their own, so this one is new
	c.Want(400, "Longer than 256 bytes", "alice", cases[0].line, cases[0].body, "idempotency-key", strings.Repeat("k", 257))
}

func TestSameKeyInFlightWaits(t *testing.T) {
	c, n := apitest.New(t, nil)
	c.WithRecords(0)
	before := n.Machine.Revision()
	var wg sync.WaitGroup
	bodies := make([]string, 8)
	for i := range bodies {
		wg.Go(func() {
			bodies[i] = string(c.Want(201, "", "alice", "POST "+records, `{"data":{"x":1}}`, "idempotency-key", "k").Body)
		})
	}
	wg.Wait()
	for _, b := range bodies {
		if b != bodies[0] {
			t.Errorf("answers differ: %s, %s", b, bodies[0])
		}
	}
	if got := n.Machine.Revision() - before; got != 1 {
		t.Errorf("%d effects of one key", got)
	}
}

// If the outcome of a write is unknown, it is repeated with the same id and has only one effect.
func TestUnknownOutcomeIsRetriedOnce(t *testing.T) {
	c, n := apitest.New(t, nil)
	c.WithRecords(0)
	before := n.Machine.Revision()
	lost := true
	n.Answer = func(error) error {
		if lost {
			lost = false
			return fsm.ErrUnknownOutcome
		}
		return nil
	}
	c.Want(201, `"x":1`, "alice", "POST "+records, `{"data":{"x":1}}`)
	if got := n.Machine.Revision() - before; got != 1 {
		t.Errorf("%d effects", got)
	}
	// If the outcome stays unknown, the client is told so.
	n.Answer = func(error) error { return fsm.ErrUnknownOutcome }
	ctx, cancel := context.WithTimeout(context.Background(), 100*time.Millisecond)
	defer cancel()
	r := c.Service.Do(ctx, apitest.Request("alice", "PUT "+records+"/new", "{}"))
	if r.Status != 503 && r.Status != 201 {
		t.Errorf("%d %s", r.Status, r.Body)
	}
}

// A write through a node that the others could not hear took as long as the interruption: half a
// minute. Now the client is told in time that the outcome is unknown; the answer must not say that
// nothing was done.
func TestWriteThroughANodeThatIsCutOff(t *testing.T) {
	leader, n := apitest.New(t, nil)
	leader.WithRecords(0)
	calls := 0
	cut := &apitest.Node{Machine: n.Machine, Clock: n.Clock, Leads: func() bool { return false }, OnForward: func([]byte) ([]byte, error) {
		if calls++; calls == 1 {
			return nil, fsm.ErrUnknownOutcome // the connection broke after the request was sent
		}
		return nil, fsm.ErrNoLeader
	}}
	s := apitest.NewService(t, cut, map[string]string{"quinto.leader_wait_ms": "20"})
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	r := s.Do(ctx, apitest.Request("alice", "PUT "+records+"/new", "{}"))
	if unknown := s.AnswerTo(fsm.ErrUnknownOutcome); ctx.Err() != nil || r.Status != 503 || string(r.Body) != string(unknown.Body) {
		t.Errorf("%d %s, %v", r.Status, r.Body, ctx.Err())
	}
}

// A follower forwards the whole request. If the other node no longer leads, the follower tries
// again.
func TestForwarding(t *testing.T) {
	leader, n := apitest.New(t, nil)
	leader.WithRecords(1)
	follower := &apitest.Node{Machine: n.Machine, Clock: n.Clock, Leads: func() bool { return false }}
	calls := 0
	follower.OnForward = func(request []byte) ([]byte, error) {
		if calls++; calls == 1 {
			return protocol.EncodeResponse(&protocol.Response{Outcome: protocol.NotLeader}), nil
		}
		return leader.Service.Serve(context.Background(), request), nil
	}
	c := &apitest.Client{T: t, Service: apitest.NewService(t, follower, nil)}
	c.Want(201, `"f":1`, "alice", "PUT "+records+"/f", `{"data":{"f":1}}`)
	c.Want(412, "existing", "alice", "PUT "+records+"/f", `{}`, "if-none-match", "*")
	c.Want(200, `"f":1`, "alice", "GET "+records+"/f", "")
	c.Want(200, `"status":200`, "alice", "POST /batch", `{"requests":[{"path":"`+records+`/f"}]}`)
	if calls != 3 {
		t.Errorf("%d forwards: reads stay here", calls)
	}
	follower.OnForward = func([]byte) ([]byte, error) { return nil, fsm.ErrOverloaded }
	if r := c.Want(503, `"errno":201`, "alice", "PUT "+records+"/f", "{}"); r.Get("Retry-After") == "" {
		t.Error("503 without Retry-After")
	}
	follower.OnForward = nil
	ctx, cancel := context.WithTimeout(context.Background(), 100*time.Millisecond)
	defer cancel()
	if r := c.Service.Do(ctx, apitest.Request("alice", "PUT "+records+"/f", "{}")); r.Status != 503 || strings.Contains(string(r.Body), "unknown") {
		t.Errorf("no leader: %d %s", r.Status, r.Body)
	}
}

func TestNodeErrorsHaveAnswers(t *testing.T) {
	c, n := apitest.New(t, nil)
	c.WithRecords(0)
	for err, want := range map[error]int{fsm.ErrOverloaded: 503, fsm.ErrTooLarge: 413, fsm.ErrNoSpace: 507, fsm.ErrHalted: 503} {
		n.Answer = func(error) error { return err }
		if r := c.Want(want, `"code":`, "alice", "POST "+records, "{}"); !json.Valid(r.Body) {
			t.Errorf("%v: %s", err, r.Body)
		} else if again := slices.ContainsFunc(r.Header, func(h protocol.HeaderField) bool { return h.Name == "Retry-After" }); again != (want >= 500) {
			t.Errorf("%v: %v", err, r.Header)
		}
	}
	n.Answer = nil
	c.Want(413, `"errno":113`, "alice", "POST "+records, `{"data":{"x":"`+strings.Repeat("x", 1<<20)+`"}}`)
}

// The memory and time for a request must be limited by its size.
func TestHostileBodiesAreCheap(t *testing.T) {
	c, _ := apitest.New(t, nil)
	c.WithRecords(1)
	var keys, items strings.Builder
	for i := range 20_000 {
		fmt.Fprintf(&keys, `,"k%d":1`, i)
		items.WriteString(",1")
	}
	many, list := keys.String()[1:], items.String()[1:]
	start := time.Now()
	bodies := []string{"{" + many + "}", `{"permissions":{` + many + `}}`, `{"permissions":{"read":[` + list + `]}}`, `{"data":{` + many + `}}`}
	for _, b := range bodies {
		for _, line := range []string{"PUT " + records + "/r1", "PATCH " + records + "/r1", "POST " + records} {
			if r := c.Do("alice", line, b, "response-behavior", "light"); r.Status >= 500 || len(r.Body) > 2<<20 {
				t.Errorf("%s: %d with %d bytes", line, r.Status, len(r.Body))
			}
		}
	}
	c.Do("alice", "PUT /buckets/b/groups/g", `{"data":{"members":[`+list+`]}}`)
	parts := strings.Repeat(`,{"path":"/buckets/b","method":"PUT"}`, 25)[1:]
	c.Want(413, "", "alice", "POST /batch", `{"defaults":{"body":{"data":{`+many+`}}},"requests":[`+parts+`]}`)
	if took := time.Since(start); took > time.Minute {
		t.Errorf("took %v", took)
	}
}

// If a client has seen a timestamp that this node has not, the node waits for it. If the list was
// deleted and created again, the node then answers with the leader's state.
func TestSessionReads(t *testing.T) {
	c, n := apitest.New(t, map[string]string{})
	c.WithRecords(1)
	etag := c.Want(200, "", "alice", "GET "+records, "").Get("ETag")
	session := []string{"quinto-consistency", "session", "if-none-match"}
	c.Want(304, "", "alice", "GET "+records, "", append(session, etag)...)
	ahead := fmt.Sprintf(`"%d"`, n.Clock()+60_000)
	short := c.Service.Config().Timeouts.SessionWait
	c.Service.Config().Timeouts.SessionWait = time.Minute
	start := time.Now()
	go func() {
		time.Sleep(50 * time.Millisecond)
		c.Do("alice", "PUT "+records+"/r2", fmt.Sprintf(`{"data":{"last_modified":%s}}`, strings.Trim(ahead, `"`)))
	}()
	c.Want(304, "", "alice", "GET "+records, "", append(session, ahead)...)
	if took := time.Since(start); took > 50*time.Second {
		t.Errorf("waited %v though the write came", took)
	}
	c.Service.Config().Timeouts.SessionWait = short
	c.Want(200, `"id":"r2"`, "alice", "GET "+records, "", append(session, fmt.Sprintf(`"%d"`, n.Clock()+120_000))...)
	r := c.Want(200, "", "alice", "GET "+records+"?_consistency=stale", "")
	if r.Get("Quinto-Staleness") == "" {
		t.Error("a stale answer does not say its age")
	}
	revision := r.Get("Quinto-Revision")
	c.Want(200, "", "alice", "GET "+records, "", "quinto-consistency", "session", "quinto-revision", revision)
	c.Want(400, "Quinto-Revision", "alice", "GET "+records, "", "quinto-consistency", "session", "quinto-revision", "x")
}

// TestLevelOfAReadByHeaderAndParameter tells the levels apart by the age, which only a stale answer
// has.
func TestLevelOfAReadByHeaderAndParameter(t *testing.T) {
	c, _ := apitest.New(t, nil)
	c.WithRecords(1)
	for _, one := range []struct {
		header, parameter string
		stale             bool
	}{
		{"", "", false}, {"stale", "", true}, {"", "stale", true}, {"session", "", false}, {"linearizable", "", false},
		{"linearizable", "stale", true}, {"stale", "linearizable", false}, {"stale", "session", false},
	} {
		line, headers := "GET "+records, []string{}
		if one.parameter != "" {
			line += "?_consistency=" + one.parameter
		}
		if one.header != "" {
			headers = []string{"quinto-consistency", one.header}
		}
		r := c.Want(200, "", "alice", line, "", headers...)
		if got := r.Get("Quinto-Staleness") != ""; got != one.stale || r.Get("Quinto-Revision") == "" {
			t.Errorf("%+v: %v", one, r.Header)
		}
	}
	c.Want(400, "_consistency", "alice", "GET "+records+"?_consistency=newest", "")
	c.Want(400, "more than once", "alice", "GET "+records+"?_consistency=stale&_consistency=linearizable", "")
	c.Want(400, "more than once", "alice", "GET /buckets/b?_consistency=stale&_consistency=linearizable", "")
}

// TestPagesOfASessionDoNotGoBack reads the second page from a node that is behind the node of the
// first page. It has to wait for the revision of the first page: the client keeps the ETag of that
// page, and would never see the changes in between. The same holds for a page in a batch.
func TestPagesOfASessionDoNotGoBack(t *testing.T) {
	for _, batch := range []bool{false, true} {
		t.Run(fmt.Sprintf("batch=%t", batch), func(t *testing.T) {
			c, n := apitest.New(t, map[string]string{})
			c.Service.Config().Timeouts.SessionWait = time.Minute // the write comes much earlier
			c.WithRecords(2)
			path := pageAhead(t, c, n)
			go func() {
				time.Sleep(50 * time.Millisecond)
				c.Do("alice", "PUT "+records+"/between", "")
			}()
			if batch {
				c.Want(200, `"id":"between"`, "alice", "POST /batch", fmt.Sprintf(`{"requests":[{"path":"/"},{"path":%q}]}`, path), "quinto-consistency", "session")
				return
			}
			c.Want(200, `"id":"between"`, "alice", "GET "+path+"&_consistency=session", "")
		})
	}
}

// pageAhead returns the path of the second page of the records, from a node that is one revision
// ahead of n.
func pageAhead(t *testing.T, c *apitest.Client, n *apitest.Node) string {
	t.Helper()
	first := c.Want(200, "", "alice", "GET "+records+"?_sort=last_modified&_limit=1", "")
	next, err := url.Parse(first.Get("Next-Page"))
	if err != nil {
		t.Fatal(err)
	}
	query := next.Query()
	token, err := base64.StdEncoding.DecodeString(query.Get("_token"))
	if err != nil {
		t.Fatal(err)
	}
	revision := fmt.Sprintf(`"revision":%d`, n.Machine.Revision())
	if !strings.Contains(string(token), revision) {
		t.Fatalf("%s is not in %s", revision, token)
	}
	ahead := strings.Replace(string(token), revision, fmt.Sprintf(`"revision":%d`, n.Machine.Revision()+1), 1)
	query.Set("_token", base64.StdEncoding.EncodeToString([]byte(ahead)))
	query.Set("_limit", "10")
	return records + "?" + query.Encode()
}

// TestTimesShownInABatch checks that a node also waits for the timestamp of a list if only a part
// of a batch has shown it.
func TestTimesShownInABatch(t *testing.T) {
	c, n := apitest.New(t, map[string]string{})
	c.Service.Config().Timeouts.SessionWait = time.Minute // the write comes much earlier
	c.WithRecords(1)
	ahead := n.Clock() + 60_000
	go func() {
		time.Sleep(50 * time.Millisecond)
		c.Do("alice", "PUT "+records+"/late", fmt.Sprintf(`{"data":{"last_modified":%d}}`, ahead))
	}()
	body := fmt.Sprintf(`{"requests":[{"path":"/"},{"path":%q,"headers":{"If-None-Match":"\"%d\""}}]}`, records, ahead)
	c.Want(200, `"status":304`, "alice", "POST /batch", body, "quinto-consistency", "session")
}

// TestSessionBeyondEveryNode checks that a node does not wait until the end of the request for a
// revision that no node has, such as from another service. The state of the leader is then new
// enough.
func TestSessionBeyondEveryNode(t *testing.T) {
	c, _ := apitest.New(t, nil)
	c.Want(201, "", "alice", "PUT /buckets/b", "")
	began := time.Now()
	c.Want(200, `"id":"b"`, "alice", "GET /buckets/b", "", "quinto-consistency", "session", "quinto-revision", "999999")
	if took := time.Since(began); took > 20*time.Second { // the request may take 30 s
		t.Fatalf("waited %s", took)
	}
}
