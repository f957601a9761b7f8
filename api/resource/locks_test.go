package resource_test

import (
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	"quinto/api/internal/apitest"
	"quinto/api/resource"
	"quinto/plugins"
	"quinto/plugins/kit/fairqueue"
)

func TestBatchesLockWhatTheyWriteInOrder(t *testing.T) {
	c, _ := apitest.New(t, nil)
	r := apitest.Request("alice", "POST /batch", `{"defaults":{"method":"PUT"},"requests":[{"path":"/v1/buckets/z"},{"path":"/buckets/%61"},{"path":"/buckets/z/"},
		{"path":"/buckets/read","method":"GET"},{"path":"/buckets","method":"POST"},{"path":"/buckets/m?x=1","method":"DELETE"}]}`)
	b, err := c.Service.ReadBatch(r)
	if err != nil {
		t.Fatal(err)
	}
	if got := c.Service.LockKeys(r, b); !slices.Equal(got, []string{"/buckets/a", "/buckets/m", "/buckets/z"}) {
		t.Errorf("locks %q", got)
	}
}

// overtaken lets another service on the same state, with its own locks, change r1 before each of
// the first proposals.
func overtaken(t *testing.T, c *apitest.Client, n *apitest.Node, times int, also func(try int)) {
	t.Helper()
	other, busy, try := apitest.NewService(t, n, nil), false, 0
	n.BeforePropose = func() {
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
		if r := other.Do(context.Background(), apitest.Request("alice", "PATCH "+records+"/r1", `{"data":{"other":1}}`)); r.Status != 200 {
			t.Errorf("other: %d %s", r.Status, r.Body)
		}
	}
}

const readsAndWrites = `{"requests":[{"path":"` + records + `/r1"},{"path":"` + records + `/r2","method":"PUT"}]}`

// When a plan loses to another write, the request locks the object for its next attempt.
func TestOvertakenRequestsLockTheirObjects(t *testing.T) {
	c, n := apitest.New(t, nil)
	c.WithRecords(2)
	had := []bool{}
	overtaken(t, c, n, 1, func(int) {
		brief, cancel := context.WithTimeout(context.Background(), time.Millisecond)
		defer cancel()
		held, err := c.Service.Locks().Hold(brief, fairqueue.Client{}, []string{records + "/r1"})
		held.Free()
		had = append(had, err != nil)
	})
	c.Want(200, `"other":1`, "alice", "POST /batch", readsAndWrites)
	if !slices.Equal(had, []bool{false, true}) || n.Exclusive != 0 {
		t.Errorf("locked: %v, %d exclusive plans", had, n.Exclusive)
	}
}

// slowAlone makes a plan take longer than it may while others wait for it.
type slowAlone struct{ ended int }

func (s *slowAlone) BeforeCommit(ctx context.Context, _ *plugins.Change) error {
	if until, ok := ctx.Deadline(); ok && time.Until(until) <= resource.ExclusiveTime {
		<-ctx.Done()
		s.ended++
		return ctx.Err()
	}
	return nil
}

// An expensive plan that loses does not hold up others for long, and succeeds in the end.
func TestCostlyPlansDoNotStopOthers(t *testing.T) {
	hook := &slowAlone{}
	c, n := apitest.New(t, nil, hook)
	c.WithRecords(2)
	overtaken(t, c, n, resource.ExclusiveEvery, nil)
	r := c.Want(200, "", "alice", "POST /batch", readsAndWrites)
	if hook.ended != 1 || n.Exclusive != 1 || strings.Contains(string(r.Body), `"status":503`) {
		t.Errorf("%d of %d exclusive plans were ended: %s", hook.ended, n.Exclusive, r.Body)
	}
}
