package signer

import (
	"fmt"
	"net/http"
	"testing"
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
