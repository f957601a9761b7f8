package resource

import (
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	"quinto/plugins"
	"quinto/plugins/kit/fairqueue"
)

func TestBatchesLockWhatTheyWriteInOrder(t *testing.T) {
	c, _ := newClient(t, nil)
	r := request("alice", "POST /batch", `{"defaults":{"method":"PUT"},"requests":[{"path":"/v1/buckets/z"},{"path":"/buckets/%61"},{"path":"/buckets/z/"},
		{"path":"/buckets/read","method":"GET"},{"path":"/buckets","method":"POST"},{"path":"/buckets/m?x=1","method":"DELETE"}]}`)
	b, err := c.s.ReadBatch(r)
	if err != nil {
		t.Fatal(err)
	}
	if got := c.s.lockKeys(&write{Request: r, batch: b}); !slices.Equal(got, []string{"/buckets/a", "/buckets/m", "/buckets/z"}) {
		t.Errorf("locks %q", got)
	}
}

// overtaken lets another service on the same state, with its own locks, change r1 before each of
// the first proposals.
func overtaken(t *testing.T, c *client, n *loneNode, times int, also func(try int)) {
	t.Helper()
	other, busy, try := newService(t, n, nil), false, 0
	n.beforePropose = func() {
		if busy {
			return
		}
		busy = true
		defer func() { busy = false }()
		if try++; also != nil {
			also(try)
		}
		if try > times {
			return
		}
		if r := other.Do(context.Background(), request("alice", "PATCH "+records+"/r1", `{"data":{"other":1}}`)); r.Status != 200 {
			t.Errorf("other: %d %s", r.Status, r.Body)
		}
	}
}

const readsAndWrites = `{"requests":[{"path":"` + records + `/r1"},{"path":"` + records + `/r2","method":"PUT"}]}`

// When a plan loses to another write, the request locks the object for its next attempt.
func TestOvertakenRequestsLockTheirObjects(t *testing.T) {
	c, n := newClient(t, nil)
	c.withRecords(2)
	had := []bool{}
	overtaken(t, c, n, 1, func(int) {
		brief, cancel := context.WithTimeout(context.Background(), time.Millisecond)
		defer cancel()
		held, err := c.s.locks.Hold(brief, fairqueue.Who{}, []string{records + "/r1"})
		held.Free()
		had = append(had, err != nil)
	})
	c.want(200, `"other":1`, "alice", "POST /batch", readsAndWrites)
	if !slices.Equal(had, []bool{false, true}) || n.exclusive != 0 {
		t.Errorf("locked: %v, %d exclusive plans", had, n.exclusive)
	}
}

// slowAlone makes a plan take longer than it may while others wait for it.
type slowAlone struct{ ended int }

func (s *slowAlone) BeforeCommit(ctx context.Context, _ *plugins.Change) error {
	if until, ok := ctx.Deadline(); ok && time.Until(until) <= exclusiveTime {
		<-ctx.Done()
		s.ended++
		return ctx.Err()
	}
	return nil
}

// An expensive plan that loses does not hold up others for long, and succeeds in the end.
func TestCostlyPlansDoNotStopOthers(t *testing.T) {
	hook := &slowAlone{}
	c, n := newClient(t, nil, hook)
	c.withRecords(2)
	overtaken(t, c, n, exclusiveEvery, nil)
	r := c.want(200, "", "alice", "POST /batch", readsAndWrites)
	if hook.ended != 1 || n.exclusive != 1 || strings.Contains(string(r.Body), `"status":503`) {
		t.Errorf("%d of %d exclusive plans were ended: %s", hook.ended, n.exclusive, r.Body)
	}
}
