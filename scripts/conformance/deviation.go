package main

import (
	"fmt"
	"net/http"
	"os"
	"regexp"
	"strings"
	"sync/atomic"
)

// Deviation is an intentional difference: one field of one request in one scenario.
type Deviation struct {
	Line     int
	Scenario string
	Request  string // label; "*": all requests of the scenario
	Field    string // "*": the whole answer
	Backend  string // "memory" or "postgresql": only with this storage of Kinto; "": both
	Kinto    string // what Kinto does, in short
	Quinto   string // what quinto does
	Reason   string
	used     atomic.Bool
}

// LoadDeviations reads deviations.txt, which has paragraphs with lines `key: value`. Errors name
// the line.
func LoadDeviations(file string) ([]*Deviation, error) {
	text, err := os.ReadFile(file)
	if err != nil {
		return nil, err
	}
	var all []*Deviation
	var open *Deviation
	number := 0
	for line := range strings.Lines(string(text)) {
		number++
		line = strings.TrimSpace(line)
		if strings.HasPrefix(line, "#") {
			continue
		}
		if line == "" {
			open = nil
			continue
		}
		if open == nil {
			open = &Deviation{Line: number}
			all = append(all, open)
		}
		if err := open.set(line); err != nil {
			return nil, fmt.Errorf("%s:%d: %w", file, number, err)
		}
	}
	return all, checkDeviations(file, all)
}

func (d *Deviation) set(line string) error {
	key, value, ok := strings.Cut(line, ": ")
	fields := map[string]*string{
		"backend": &d.Backend, "scenario": &d.Scenario, "request": &d.Request, "field": &d.Field,
		"kinto": &d.Kinto, "quinto": &d.Quinto, "reason": &d.Reason,
	}
	field := fields[key]
	if !ok || field == nil {
		return fmt.Errorf("%q is not a `key: value` of a deviation", line)
	}
	if *field != "" {
		return fmt.Errorf("%s is given twice", key)
	}
	*field = strings.TrimSpace(value)
	return nil
}

func checkDeviations(file string, all []*Deviation) error {
	seen := map[string]int{}
	for _, d := range all {
		for _, value := range []string{d.Scenario, d.Request, d.Field, d.Kinto, d.Quinto, d.Reason} {
			if value == "" {
				return fmt.Errorf("%s:%d: a deviation needs scenario, request, field, kinto, quinto and reason", file, d.Line)
			}
		}
		if d.Backend != "" && d.Backend != "memory" && d.Backend != "postgresql" {
			return fmt.Errorf("%s:%d: backend must be memory or postgresql", file, d.Line)
		}
		key := d.Scenario + "|" + d.Request + "|" + d.Field + "|" + d.Backend
		if seen[key] != 0 {
			return fmt.Errorf("%s:%d: the same field as in line %d", file, d.Line, seen[key])
		}
		seen[key] = d.Line
	}
	return nil
}

// on reports whether the deviation applies to this storage of the reference.
func (d *Deviation) on(backend string) bool { return d.Backend == "" || d.Backend == backend }

// explain marks and returns the deviation that matches a difference, or nil if there is none.
func explain(all []*Deviation, backend, scenario, label, field string) *Deviation {
	for _, d := range all {
		if d.on(backend) && d.Scenario == scenario && (d.Request == label || d.Request == "*") && (d.Field == "*" || strings.EqualFold(d.Field, field)) {
			d.used.Store(true)
			return d
		}
	}
	return nil
}

var (
	queriesField = regexp.MustCompile(`body\.(capabilities\.)?queries$`) // the short form is of @only
	queriesValue = regexp.MustCompile(`^\{"description":"[^"]+","url":"[^"]+/v1/__api__"\}$`)
)

// explainQueries returns the deviation of every hello view: quinto has the capability queries. It
// must have the form of Kinto's capabilities, because clients rely on that. Otherwise the result is nil.
func explainQueries(o *Outcome, d Difference) *Deviation {
	if !queriesField.MatchString(d.Field) || d.Kinto != absent || !queriesValue.MatchString(d.Target) {
		return nil
	}
	return &Deviation{Scenario: o.Scenario.Name, Request: o.Request.Label, Field: d.Field,
		Kinto: "absent", Quinto: "a description and a URL", Reason: "quinto has more queries than Kinto"}
}

// varyOfReads is what quinto's answers depend on if a cache may keep them.
const varyOfReads = "Accept, Accept-Encoding, Host, Authorization, Origin, Upgrade, Quinto-Consistency, Quinto-Revision, Quinto-Sync"

// explainCaching returns the deviation of reads for which Kinto leaves out Cache-Control, its private,
// or Vary. quinto must then send exactly the value that fits the answer. Otherwise the result is nil.
func explainCaching(o *Outcome, d Difference) *Deviation {
	answer, personal := o.Answers[1], o.Request.User != "" || headerOf(o.Request, "Authorization") != ""
	var want string
	switch {
	case o.Request.Method != http.MethodGet && o.Request.Method != http.MethodHead:
	case d.Field == "header:Vary" && d.Kinto == absent && !strings.Contains(answer.Header.Get("Cache-Control"), "no-store"):
		want = varyOfReads
	case d.Field != "header:Cache-Control":
	case d.Kinto == absent && (personal || answer.Status != http.StatusNotModified):
		want = "no-cache, no-store"
	case personal && strings.HasPrefix(d.Kinto, "max-age="):
		want = "private, " + d.Kinto
	}
	if want == "" || d.Target != want {
		return nil
	}
	return &Deviation{Scenario: o.Scenario.Name, Request: o.Request.Label, Field: d.Field,
		Kinto: d.Kinto, Quinto: want, Reason: "a shared cache must not give an answer to another client"}
}
