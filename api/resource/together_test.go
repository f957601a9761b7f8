package resource_test

import (
	"encoding/json"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"quinto/api/internal/apitest"
	"quinto/api/resource"
)

// together runs f for 16 clients at the same time. They use several services of one state, which
// do not share locks, so that only the state machine can find conflicts.
func together(t *testing.T, n resource.Node, f func(c *apitest.Client, number int)) {
	var fronts []*apitest.Client
	for range 4 {
		fronts = append(fronts, &apitest.Client{T: t, Service: apitest.NewService(t, n, nil)})
	}
	var all sync.WaitGroup
	for number := range 16 {
		all.Go(func() { f(fronts[number%len(fronts)], number) })
	}
	all.Wait()
}

// Kinto on PostgreSQL aborts a batch when two clients create one record, and still answers 200.
func TestBatchesTogetherLoseNothing(t *testing.T) {
	c, n := apitest.New(t, nil)
	c.WithRecords(0)
	together(t, n, func(c *apitest.Client, number int) {
		for round := range 10 {
			var parts []string
			for _, id := range []string{fmt.Sprintf("a%d-%d", number, round), fmt.Sprintf("shared%d", round), fmt.Sprintf("b%d-%d", number, round)} {
				parts = append(parts, `{"method":"PUT","path":"`+records+"/"+id+`"}`)
			}
			r := c.Want(200, "", "alice", "POST /batch", `{"requests":[`+strings.Join(parts, ",")+`]}`)
			var answer struct{ Responses []struct{ Status int } }
			if err := json.Unmarshal(r.Body, &answer); err != nil || len(answer.Responses) != len(parts) {
				t.Errorf("%v: %s", err, r.Body)
			}
			for _, part := range answer.Responses {
				if part.Status >= 300 {
					t.Errorf("a part of a batch got %d", part.Status)
				}
			}
		}
	})
	if got := len(strings.Fields(apitest.IDs(t, c.Want(200, "", "alice", "GET "+records, "").Body))); got != 10*(2*16+1) {
		t.Errorf("%d of %d records are there", got, 10*(2*16+1))
	}
}

// Kinto on PostgreSQL answers 409 if another record of the list gets the same time.
func TestCreatesTogetherDoNotConflict(t *testing.T) {
	c, n := apitest.New(t, nil)
	c.WithRecords(0)
	together(t, n, func(c *apitest.Client, _ int) {
		for range 20 {
			c.Want(201, "", "alice", "POST "+records, "")
		}
	})
}

// Kinto compares the ETag before the write, and not in it.
func TestOneWinnerOfAnETag(t *testing.T) {
	c, n := apitest.New(t, nil)
	c.WithRecords(20)
	for round := range 20 {
		path := fmt.Sprintf("%s/r%d", records, round+1)
		etag := c.Want(200, "", "alice", "GET "+path, "").Get("ETag")
		var won atomic.Int32
		together(t, n, func(c *apitest.Client, _ int) {
			if r := c.Do("alice", "PUT "+path, "", "if-match", etag); r.Status == 200 {
				won.Add(1)
			} else if r.Status != 412 {
				t.Errorf("%d %s", r.Status, r.Body)
			}
		})
		if won.Load() != 1 {
			t.Errorf("%d clients with one ETag were told that they wrote", won.Load())
		}
	}
}
