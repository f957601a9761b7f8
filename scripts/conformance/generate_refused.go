package main

import (
	"encoding/json"
	"net/http"
	"net/url"
	"slices"
	"strings"
)

// Kinto misreads some filters, and quinto refuses them. The two answers have nothing in common, so
// such a request is the last of its sequence, and quinto's answer is checked by itself.

// misread returns a request with a filter that quinto has to refuse.
func (m *maker) misread() step {
	s := step{method: pick(m, []string{"GET", "DELETE"}), user: pick(m, users), path: m.parent("record")}
	field := pick(m, []string{"n", "s", "o.k", "v", "missing"})
	switch m.r.IntN(3) {
	case 0:
		name := pick(m, []string{"", "eq_", "not_", "min_", "lt_"}) + field
		s.query = [][2]string{{name, "1"}, {name, pick(m, []string{"1", "2", "x"})}}
	case 1:
		s.query = [][2]string{{"has_" + field, pick(m, []string{"null", "", "x", "False", "no"})}}
	default:
		s.query = [][2]string{{pick(m, []string{"in_", "exclude_"}) + field, pick(m, []string{`[2,"x"]`, `{"k":3}`, `{"a":1,"b":2}`, "[2]"})}}
	}
	return s
}

// misreadFilter returns the name of such a filter in a target; "": it has none.
func misreadFilter(target string) string {
	_, raw, _ := strings.Cut(target, "?")
	query, _ := url.ParseQuery(raw) // the generator has written it
	for name, values := range query {
		switch op, _, _ := strings.Cut(name, "_"); {
		case op == "":
		case len(values) > 1,
			op == "has" && !slices.Contains([]string{"true", "false", "1", "0"}, values[0]),
			(op == "in" || op == "exclude") && strings.IndexAny(values[0], "[{") == 0 && json.Valid([]byte(values[0])):
			return name
		}
	}
	return ""
}

// checkMisread checks that quinto refuses such a filter by its name. It returns false for other
// requests, and for those that Kinto refuses before it reads the query.
func checkMisread(o *Outcome) bool {
	name := misreadFilter(o.Sent[1].Target)
	if name == "" || slices.Contains([]int{http.StatusUnauthorized, http.StatusForbidden, http.StatusNotFound}, o.Answers[0].Status) {
		return false
	}
	var got struct {
		Errno   int
		Details []struct{ Location, Name string }
	}
	answer, want := o.Answers[1], "400 with errno 107, about "+name
	if answer.Status == http.StatusBadRequest && json.Unmarshal(answer.Body, &got) == nil && got.Errno == 107 &&
		len(got.Details) == 1 && got.Details[0].Location == "querystring" && got.Details[0].Name == name {
		o.Deviation = append(o.Deviation, &Deviation{Scenario: o.Scenario.Name, Request: o.Request.Label, Field: "status",
			Kinto: "misreads the filter", Quinto: want, Reason: "the filter could match every object"})
	} else {
		o.Diffs = append(o.Diffs, Difference{Field: "status", Kinto: "(wanted: " + want + ")", Target: answerText(answer)})
	}
	o.Ended = true
	return true
}
