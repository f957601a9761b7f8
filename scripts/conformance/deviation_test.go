package main

import "testing"

func TestTheCapabilityQueriesNeedsItsURL(t *testing.T) {
	o := &Outcome{Scenario: &Scenario{}, Request: &Request{}}
	for value, want := range map[string]bool{
		`{"description":"Filters.","url":"BASE/v1/__api__"}`: true,
		`{"description":"Filters."}`:                         false,
	} {
		if got := explainQueries(o, Difference{Field: "body.capabilities.queries", Kinto: absent, Target: value}); (got != nil) != want {
			t.Errorf("%s: explained by %v", value, got)
		}
	}
}

func TestOnlyTheRightHeadersForCachesAreExplained(t *testing.T) {
	const control, never = "header:Cache-Control", "no-cache, no-store"
	for _, test := range []struct {
		method string
		status int
		d      Difference
		want   bool
	}{
		{"GET", 403, Difference{control, absent, never}, true},
		{"GET", 304, Difference{control, absent, never}, true},
		{"GET", 200, Difference{"header:Vary", absent, varyOfReads}, true},
		{"GET", 307, Difference{control, "max-age=60", "private, max-age=60"}, true},
		{"GET", 200, Difference{control, absent, "private"}, false},
		{"GET", 304, Difference{control, absent, "private"}, false},
		{"GET", 200, Difference{control, "max-age=60", never}, false},
		{"GET", 200, Difference{"header:Vary", absent, "Origin"}, false},
		{"PUT", 200, Difference{control, absent, never}, false},
	} {
		o := &Outcome{Scenario: &Scenario{}, Request: &Request{Method: test.method, User: "alice"}}
		if o.Answers[1].Status = test.status; (explainCaching(o, test.d) != nil) != test.want {
			t.Errorf("%+v", test)
		}
	}
}
