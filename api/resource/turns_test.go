package resource_test

import (
	"context"
	"strings"
	"testing"
	"time"

	"quinto/api/admission"
	"quinto/api/internal/apitest"
	"quinto/api/protocol"
	"quinto/api/resource"
	"quinto/plugins/kit/fairqueue"
)

// If a request does not get its turn in time, nothing was done, and the client is told the name of
// the limit.
func TestNoTurnInTime(t *testing.T) {
	c, n := apitest.New(t, nil)
	c.WithRecords(1)
	done := n.Proposed
	c.Service.Admission().Processors = fairqueue.New(0)
	for _, line := range []string{"GET " + records, "PUT " + records + "/r1"} {
		ctx, cancel := context.WithTimeout(context.Background(), 10*time.Millisecond)
		r := c.Service.Do(ctx, apitest.Request("alice", line, ""))
		cancel()
		if r.Status != 503 || r.Get("Retry-After") == "" || !strings.Contains(string(r.Body), `"errno":201`) || !strings.Contains(string(r.Body), "The limit is turns.") {
			t.Errorf("%s: %d %s", line, r.Status, r.Body)
		}
	}
	if waiting, refused := c.Service.Turns(); waiting["compute"] != 0 || refused["turns"] != 2 || n.Proposed != done {
		t.Errorf("%v wait, refused %v, %d proposals", waiting, refused, n.Proposed-done)
	}
}

// Thousands of streams or feeds that open at once must not get ahead of other users' requests.
func TestStreamsOpenInTurn(t *testing.T) {
	c, _ := apitest.New(t, nil)
	c.WithRecords(1)
	c.Service.Admission().Processors = fairqueue.New(0)
	for _, path := range []string{records, "/changes"} {
		ctx, cancel := context.WithTimeout(context.Background(), 10*time.Millisecond)
		_, v, r := c.Service.Watch(ctx, apitest.Request("alice", "GET "+path, ""), "", 0)
		cancel()
		if r == nil {
			v.Close()
			t.Errorf("%s was opened without a turn", path)
		} else if r.Status != 503 || !strings.Contains(string(r.Body), "The limit is turns.") {
			t.Errorf("%s: %d %s", path, r.Status, r.Body)
		}
	}
}

// A batch of 25 requests takes one turn, even if its parts call the service themselves.
func TestPartsTakeNoTurnOfTheirOwn(t *testing.T) {
	var c *apitest.Client
	c = &apitest.Client{T: t, Service: apitest.NewServiceOf(t, apitest.NewNode(t), resource.Options{Other: func(ctx context.Context, _ *protocol.Request) *protocol.Response {
		return c.Service.Do(ctx, apitest.Request("alice", "GET /", ""))
	}})}
	c.Service.Admission().Processors = fairqueue.New(1)
	c.Want(200, `"status":200`, "alice", "POST /batch", `{"requests":[{"path":"/__asks__"},{"path":"/buckets/b","method":"PUT"},{"path":"/__asks__"}]}`)
	c.Want(200, "", "alice", "GET /buckets/b", "")
}

// waits starts a request and returns when it waits for a place of s. done receives its status.
func waits(c *apitest.Client, s *fairqueue.Queue, line, body string) (done chan int) {
	c.T.Helper()
	done = make(chan int, 1)
	go func() { done <- c.Service.Do(context.Background(), apitest.Request("alice", line, body)).Status }()
	for begun := time.Now(); s.Waiting() == 0; time.Sleep(time.Millisecond) {
		select {
		case status := <-done:
			c.T.Fatalf("%s did not wait: %d", line, status)
		default:
		}
		if time.Since(begun) > 10*time.Second {
			c.T.Fatalf("%s has not come so far", line)
		}
	}
	return done
}

// full returns shares of which the only place is taken, and a function that frees it.
func full(t *testing.T) (s *fairqueue.Queue, free func()) {
	t.Helper()
	s = fairqueue.New(1)
	turn, err := s.Enter(context.Background(), fairqueue.Client{})
	if err != nil {
		t.Fatal(err)
	}
	return s, turn.Leave
}

// Twenty clients that read pages of 16 MiB made a node use 1.4 GB of memory, because each request
// had a part of its page while it waited for its turn.
func TestLargeAnswersAreMadeOneByOne(t *testing.T) {
	c, _ := apitest.New(t, nil)
	c.WithRecords(0)
	for _, id := range []string{"a", "b", "c"} {
		c.Want(201, "", "alice", "PUT "+records+"/"+id, `{"data":{"x":"`+strings.Repeat("x", admission.LargeAnswer/2)+`"}}`)
	}
	for _, query := range []string{"", "?_sort=id"} {
		var free func()
		c.Service.Admission().LargeAnswers, free = full(t)
		c.Service.Admission().Processors = fairqueue.New(1)
		done := waits(c, c.Service.Admission().LargeAnswers, "GET "+records+query, "")
		c.Want(200, "", "alice", "GET "+records+"?_limit=1", "") // in the turn of the request that waits
		free()
		if status := <-done; status != 200 {
			t.Errorf("%q: %d", query, status)
		}
	}
}

// A client that wrote records of 900 KB on twenty connections left the other clients a seventh of
// their writes, because all its writes were before theirs in the log.
func TestLargeWritesGoOneByOne(t *testing.T) {
	c, _ := apitest.New(t, nil)
	c.WithRecords(0)
	var free func()
	c.Service.Admission().LargeWrites, free = full(t)
	done := waits(c, c.Service.Admission().LargeWrites, "PUT "+records+"/large", `{"data":{"x":"`+strings.Repeat("x", admission.LargeWrite)+`"}}`)
	c.Want(201, "", "alice", "PUT "+records+"/small", `{"data":{"x":1}}`)
	free()
	if status := <-done; status != 201 {
		t.Errorf("status %d", status)
	}
	c.Want(200, "", "alice", "GET "+records+"/large", "")
}

// A client could name objects of others in a batch with a large write. Their owners could then not
// write them while that batch waited for its place.
func TestWaitingWritesHoldNoLocks(t *testing.T) {
	c, _ := apitest.New(t, nil)
	c.WithRecords(1)
	var free func()
	c.Service.Admission().LargeWrites, free = full(t)
	done := waits(c, c.Service.Admission().LargeWrites, "PUT "+records+"/r1", `{"data":{"x":"`+strings.Repeat("x", admission.LargeWrite)+`"}}`)
	c.Want(200, `"x":2`, "alice", "PUT "+records+"/r1", `{"data":{"x":2}}`)
	free()
	if status := <-done; status != 200 {
		t.Errorf("status %d", status)
	}
	c.Want(200, `"xxx`, "alice", "GET "+records+"/r1", "")
}
