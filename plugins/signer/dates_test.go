package signer

import (
	"context"
	"fmt"
	"net/http"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"quinto/fsm"
	"quinto/plugins"
	"quinto/plugins/changes"
	"quinto/plugins/kit/fairqueue"
)

// dateOf returns the Last-Modified of an answer.
func (s *site) dateOf(path string) string {
	s.Helper()
	resp, err := http.Get(s.Nodes[0].URL() + path)
	if err != nil {
		s.Fatal(err)
	}
	if resp.Body.Close(); resp.StatusCode != http.StatusOK {
		s.Fatalf("%s: %d", path, resp.StatusCode)
	}
	return resp.Header.Get("Last-Modified")
}

// A cache that has the second changeset answers 304 to a client that sends the date of the first.
func TestTwoApprovalsNeverShowACacheTheSameDate(t *testing.T) {
	s := open(t, "changes.resources", "/buckets/main", "record_cache_expires_seconds", "60")
	for _, path := range []string{dst + "/changeset?_expected=0", monitor} {
		last := ""
		for i := range 3 { // two of them are in one second
			s.put("a", fmt.Sprintf(`{"n":"%d of %s"}`, i, path))
			s.publish()
			date := s.dateOf(path)
			if date == "" || date == last {
				t.Errorf("%s has the date %q after %q", path, date, last)
			}
			last = date
		}
	}
}

// changeInNewSecond changes the destination when a second has just begun. It returns when that date is final.
func (s *site) changeInNewSecond() time.Time {
	s.Helper()
	time.Sleep(time.Until(time.Now().Truncate(time.Second).Add(time.Second)))
	s.ask(200, "ed", toResign)
	at, _ := member(s.get(dst), "last_modified").Int()
	return time.UnixMilli(at).Truncate(time.Second).Add(1200 * time.Millisecond)
}

// Each one that waits holds a connection, and a trusted proxy can take all that the node has.
func TestOnlySomeReadersWaitForADate(t *testing.T) {
	const others = 20
	s := open(t, "record_cache_expires_seconds", "60")
	for range 2 { // the places are free again
		s.until("the others are answered at once, without a date", func() bool { // a busy machine can miss the second
			final := s.changeInNewSecond()
			var dated, early atomic.Int64
			var readers sync.WaitGroup
			for range changes.MaxDateWaiters + others {
				readers.Go(func() {
					switch date, soon := s.dateOf(dst+"/changeset?_expected=0"), time.Now().Before(final); {
					case date != "" && !soon:
						dated.Add(1)
					case date == "" && soon:
						early.Add(1)
					}
				})
			}
			readers.Wait()
			return dated.Load() == changes.MaxDateWaiters && early.Load() == others
		})
	}
}

// No cache keeps the answer to a batch, and it would hold its memory while it waits.
func TestABatchWaitsForNoDate(t *testing.T) {
	s := open(t, "record_cache_expires_seconds", "60")
	s.until("a batch is answered before the date is final", func() bool { // a busy machine can miss the second
		final := s.changeInNewSecond()
		s.has(s.batch(200, "", `{"method":"GET","path":"/`+dst+`/changeset?_expected=0"}`), `"Last-Modified"`)
		return time.Now().Before(final)
	})
}

// hog is a plugin whose route keeps its turn until the test sends to hogEnds.
type hog struct{}

var hogBegins, hogEnds = make(chan struct{}), make(chan struct{})

func init() { plugins.Register(plugins.Module{Name: "hog", New: func() any { return hog{} }}) }

func (hog) Routes() []plugins.Route {
	return []plugins.Route{{Method: http.MethodGet, Path: "/__hog__", Name: "hog", Handle: func(context.Context, *plugins.RouteRequest) *plugins.RouteResponse {
		<-hogBegins
		<-hogEnds
		return &plugins.RouteResponse{Status: http.StatusOK, Body: []byte("{}")}
	}}}
}

// On a busy node, a read gets its turn long after its view was taken.
func TestAReaderThatWaitedForItsTurnGetsNoOldStateUnderAFinalDate(t *testing.T) {
	s := open(t, "record_cache_expires_seconds", "60", "includes", "kinto_remote_settings hog", "quinto.request_timeout_seconds", "60")
	public := fsm.NewACL(map[string][]string{"read": {plugins.Everyone}})
	s.until("two changes are in one second", func() bool {
		var requests sync.WaitGroup
		slots := fairqueue.SlotsPerProcessor * fairqueue.Processors()
		for range slots {
			requests.Go(func() { s.dateOf("__hog__") })
			hogBegins <- struct{}{}
		}
		second := time.Now().Truncate(time.Second).Add(time.Second)
		time.Sleep(time.Until(second))
		s.stage(fsm.Op{Type: fsm.OpPut, Path: "/" + dst, Data: []byte(`{"n":"first"}`), ACL: public})
		var answer []byte
		requests.Go(func() { answer = s.do(200, "", "GET", dst+"/changeset?_expected=0", "") })
		time.Sleep(300 * time.Millisecond) // for it to take its view
		s.stage(fsm.Op{Type: fsm.OpPut, Path: "/" + dst, Data: []byte(`{"n":"second"}`), ACL: public})
		inTime := time.Since(second) < time.Second
		time.Sleep(time.Until(second.Add(1300 * time.Millisecond)))
		for range slots {
			hogEnds <- struct{}{}
		}
		if requests.Wait(); inTime {
			s.has(answer, `"n":"second"`)
		}
		return inTime
	})
}
