package resource_test

import (
	"bytes"
	"testing"
	"time"

	"quinto/api/internal/apitest"
	"quinto/fsm"
	security "quinto/plugins/kit/stamp"
)

// The client got a 409, and never learned the id of what it had created.
func TestRetryOutlastsWhatItsBatchOnlyRead(t *testing.T) {
	for _, read := range []string{apitest.Records, apitest.Records + "/r1"} {
		c, n := apitest.New(t, nil)
		c.WithRecords(1)
		n.ApplyAll(t, []fsm.Txn{{Ops: []fsm.Op{{Type: fsm.OpTrimEvents, Revision: n.Revision(), Exact: true}}}})
		batch := apitest.BatchOf("POST /buckets/b/collections", "GET "+read)
		first := apitest.PartsOf(t, c.Do("alice", "POST /batch", batch, "idempotency-key", "k"))
		c.Want(200, "", "alice", "DELETE /buckets/b/collections/c", "")
		n.ApplyAll(t, []fsm.Txn{{Ops: []fsm.Op{{Type: fsm.OpSweep}}}})
		again := apitest.PartsOf(t, c.Do("alice", "POST /batch", batch, "idempotency-key", "k"))
		if !bytes.Equal(again[0].Body, first[0].Body) || again[1].Status != 404 {
			t.Errorf("%s: %s, then %d", read, again[0].Body, again[1].Status)
		}
	}
}

func TestEndedSessionOnlyGetsTheAnswerToItsEnd(t *testing.T) {
	c, n := apitest.New(t, nil)
	_, session := c.SignIn("alice")
	with := func(key string) []string { return append([]string{"idempotency-key", key}, session...) }
	c.Want(201, "", "", "PUT /buckets/b", "", with("1")...)
	first := c.Want(200, "", "", "DELETE /sessions/current", "", with("2")...)
	c.Want(200, string(first.Body), "", "DELETE /sessions/current", "", with("2")...)
	c.Want(401, "", "", "PUT /buckets/b", "", with("1")...)
	c.Want(401, "", "", "PUT /buckets/b", "", with("2")...)
	c.Want(401, "", "", "DELETE /sessions/current", "", "idempotency-key", "2")
	n.Advance(11 * time.Minute)
	c.Want(401, "", "", "DELETE /sessions/current", "", with("2")...)
}

// A 4xx promises that nothing was done.
func TestSessionThatEndsBetweenTwoAttemptsGetsNo401(t *testing.T) {
	c, n := apitest.New(t, nil)
	_, session := c.SignIn("alice")
	n.Answer = func(error) error {
		n.Advance(1000 * 24 * time.Hour)
		return fsm.ErrUnknownOutcome
	}
	c.Want(503, "outcome of the request is unknown", "", "PUT /buckets/b", "", append(session, "idempotency-key", "1")...)
}

// Where everybody may write, the retry was done again, for an anonymous user.
func TestRetryWithAnEndedSessionIsNotDoneAgain(t *testing.T) {
	for line, body := range map[string]string{"POST " + apitest.Records: "{}", "POST /batch": apitest.BatchOf("POST " + apitest.Records)} {
		c, _ := apitest.New(t, nil)
		c.WithRecords(0)
		c.Want(200, "", "alice", "PATCH /buckets/b", `{"permissions":{"write":["system.Everyone"]}}`)
		c.Want(201, "", "", "PUT "+apitest.Records+"/anonymous", "", "idempotency-key", "out")
		_, session := c.SignIn("alice")
		with := func(key string) []string { return append([]string{"idempotency-key", key}, session...) }
		first := c.Do("", line, body, with("1")...)
		for range 2 {
			c.Want(200, "", "", "DELETE /sessions/current", "", with("out")...)
		}
		c.Want(401, "", "", line, body, with("1")...)
		c.Want(first.Status, string(first.Body), "alice", line, body, "idempotency-key", "1")
	}
}

func TestLockedUserGetsNoStoredAnswer(t *testing.T) {
	c, n := apitest.New(t, nil)
	_, session := c.SignIn("alice")
	session = append(session, "idempotency-key", "1")
	c.Want(200, "", "", "DELETE /sessions/current", "", session...)
	v, _ := n.View(t.Context(), fsm.Freshness{})
	defer v.Close()
	ops, err := security.End(apitest.UserOf(t, c, "alice"), true, n.Now(), v)
	if err != nil {
		t.Fatal(err)
	}
	n.ApplyAll(t, []fsm.Txn{{Now: n.Now(), Ops: ops}})
	c.Want(401, "", "", "DELETE /sessions/current", "", session...)
}
