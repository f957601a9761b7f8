package signer

import (
	"fmt"
	"net/http"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"quinto/plugins/changes"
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
