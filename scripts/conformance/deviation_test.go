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
