package main

import (
	"context"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"
)

func TestASequenceIsDecidedByItsSeed(t *testing.T) {
	for seed := range uint64(200) {
		for _, backend := range []string{"memory", "postgresql"} {
			q, again := generate(seed, backend), generate(seed, backend)
			if !reflect.DeepEqual(q, again) {
				t.Fatalf("seed %d gave two sequences", seed)
			}
			if n := len(q.steps); n < minSteps || n > maxSteps+4 {
				t.Errorf("seed %d gave %d steps", seed, n)
			}
		}
	}
	if reflect.DeepEqual(generate(1, "memory").steps, generate(2, "memory").steps) {
		t.Error("two seeds gave one sequence")
	}
}

// "A*" matches one UUID in 16, so two servers that are both right would differ.
func TestNoPatternIsTriedOnIDsThatAServerDrew(t *testing.T) {
	for _, backend := range []string{"memory", "postgresql"} {
		for _, drawn := range []bool{false, true} {
			m, tried := &maker{r: rand.New(rand.NewPCG(1, 26)), backend: backend, drawn: drawn}, false
			for range 5000 {
				tried = tried || m.filter("record")[0] == "like_id"
			}
			if tried == drawn {
				t.Errorf("%s, ids are drawn: %v, like_id is tried: %v", backend, drawn, tried)
			}
		}
	}
}

// The text that is printed for a difference is a valid scenario with the same requests.
func TestAGeneratedSequenceIsAScenarioOfTheFiles(t *testing.T) {
	seen := map[string]bool{}
	for seed := range uint64(300) {
		q := generate(seed, "memory")
		s := &Script{setups: map[string]*Scenario{}}
		text := scenarioText(q, nil)
		if err := s.parse("printed.txt", []byte(text)); err != nil {
			t.Fatalf("seed %d: %v\n%s", seed, err, text)
		}
		if err := s.finish(); err != nil {
			t.Fatalf("seed %d: %v\n%s", seed, err, text)
		}
		want, got := q.scenario(), s.Scenarios[0]
		if len(got.Requests) != len(want.Requests) {
			t.Fatalf("seed %d: %d requests became %d", seed, len(want.Requests), len(got.Requests))
		}
		for i, r := range want.Requests {
			g := got.Requests[i]
			relabelled := strings.NewReplacer(":g", ":").Replace
			if g.Method != r.Method || g.User != r.User || g.Target != relabelled(r.Target) && !strings.Contains(r.Target, "{b") || len(g.Header) != len(r.Header) {
				t.Fatalf("seed %d request %d: %+v became %+v", seed, i+1, r, g)
			}
			seen[r.Method] = true
			for _, h := range r.Header {
				seen[h[0]] = true
			}
			for _, part := range []string{"_since=", "_token=", "{next:", "/batch", "_sort=", "_fields=", "/groups/", "like_", "contains_any_", "exclude_"} {
				if strings.Contains(r.Target+string(r.Body), part) {
					seen[part] = true
				}
			}
		}
	}
	for _, part := range []string{
		"GET", "HEAD", "PUT", "POST", "PATCH", "DELETE", "If-Match", "If-None-Match", "Content-Type", "Response-Behavior",
		"_since=", "_token=", "{next:", "/batch", "_sort=", "_fields=", "/groups/", "like_", "contains_any_", "exclude_",
	} {
		if !seen[part] {
			t.Errorf("no sequence has %s", part)
		}
	}
}

// planted returns a server that answers each request with the recorded answer of its kind.
func planted(t *testing.T, exchanges []exchange, v variant) (Server, *atomic.Int64) {
	t.Helper()
	var sent atomic.Int64
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		sent.Add(1)
		e := exchanges[0]
		switch path := strings.TrimPrefix(r.URL.Path, "/v1"); {
		case path == "/batch":
			e = exchanges[5]
		case r.Header.Get("If-Match")+r.Header.Get("If-None-Match") != "":
			e = exchanges[4]
		case r.Method == http.MethodHead:
			e = exchanges[3]
		case r.Method == http.MethodPost:
			e = exchanges[1]
		case r.Method == http.MethodGet && strings.Count(path, "/")%2 == 1:
			e = exchanges[2]
		}
		answer := v.answer(e)
		for name, values := range answer.Header {
			if name != "Content-Length" || r.Method == http.MethodHead {
				w.Header()[name] = values
			}
		}
		w.WriteHeader(answer.Status)
		_, _ = w.Write(answer.Body)
	}))
	t.Cleanup(s.Close)
	return Server{Name: "planted", Base: s.URL}, &sent
}

// nearNow moves the times of a recording to the present, because servers return current times.
func nearNow(v variant, base string) variant {
	v.base = base
	for i := range v.times {
		v.times[i] += time.Now().UnixMilli() - recordedNow
	}
	return v
}

func TestEveryPlantedDifferenceIsFoundByGeneratedSequences(t *testing.T) {
	for _, tt := range plantedDifferences() {
		if tt.name == "length of an equal body" {
			continue // net/http does not send a wrong length; the comparison of recordings covers this
		}
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			exchanges, other := recorded(), nearNow(targetSide, "http://target.invalid")
			tt.plant(exchanges, &other)
			kinto, _ := planted(t, recorded(), nearNow(kintoSide, "http://kinto.invalid"))
			target, _ := planted(t, exchanges, other)
			suite := &Suite{Kinto: kinto, Target: &target, Workers: 4, RunID: "t", alias: [2][]string{{"http://kinto.invalid"}, {"http://target.invalid"}}}
			var sequences []sequence
			for seed := range uint64(16) {
				sequences = append(sequences, generate(seed, "memory"))
			}
			_, found := suite.runGenerated(context.Background(), sequences)
			if len(found) == 0 {
				t.Fatal("not found")
			}
			if n := strings.Count(found[0].Text, "=> "); n > 3 {
				t.Errorf("shrunk to %d requests only:\n%s", n, found[0].Text)
			}
		})
	}
}

func TestEqualServersAreEqualToGeneratedSequences(t *testing.T) {
	kinto, sent := planted(t, recorded(), nearNow(kintoSide, "http://kinto.invalid"))
	target, _ := planted(t, recorded(), nearNow(targetSide, "http://target.invalid"))
	suite := &Suite{Kinto: kinto, Target: &target, Workers: 2, RunID: "t", alias: [2][]string{{"http://kinto.invalid"}, {"http://target.invalid"}}}
	var sequences []sequence
	for seed := range uint64(6) {
		sequences = append(sequences, generate(seed, "memory"))
	}
	if _, found := suite.runGenerated(context.Background(), sequences); len(found) > 0 {
		t.Errorf("found %s", found[0].Text)
	}
	if sent.Load() < 6*minSteps/2 {
		t.Errorf("only %d requests were sent", sent.Load())
	}
}

func TestSmallerValuesAreAllSmaller(t *testing.T) {
	value := map[string]any{"a": []any{1, map[string]any{"b": 2}}, "c": nil}
	whole := len(jsonText(value))
	less := lessOf(value)
	for _, v := range less {
		if text := jsonText(v); len(text) >= whole {
			t.Errorf("%s is not smaller", text)
		}
	}
	if len(less) != 5 {
		t.Errorf("got %d values", len(less))
	}
}

func TestRulesNameScenariosThatShowTheSame(t *testing.T) {
	script, _, _ := loadHere(t)
	names := map[string]bool{}
	for _, sc := range script.Scenarios {
		names[sc.Name] = true
	}
	for i := range rules {
		if d := &rules[i].deviation; !names[d.Scenario] || d.Kinto == "" || d.Quinto == "" || d.Reason == "" {
			t.Errorf("rule %d, %q, names no scenario or lacks its words", i, d.Scenario)
		}
	}
	for _, a := range avoided {
		_, after, has := strings.Cut(a.why, "(scenario: ")
		if name, _, _ := strings.Cut(after, ")"); has && !names[name] {
			t.Errorf("%q names no scenario", a.why)
		}
	}
	if len(avoided) == 0 {
		t.Error("nothing is avoided")
	}
}

func TestEachSequenceEndsWithAFilterThatHasToBeRefused(t *testing.T) {
	for seed := range uint64(200) {
		requests := generate(seed, "postgresql").scenario().Requests
		for i, r := range requests {
			if name := misreadFilter(r.Target); (name != "") != (i == len(requests)-1) {
				t.Fatalf("seed %d, request %d: %s has %q", seed, i+1, r.Target, name)
			}
		}
	}
	for name, right := range map[string]bool{"has_n": true, "n": false} {
		o := &Outcome{Scenario: &Scenario{}, Request: &Request{}}
		o.Sent[1].Target = "/buckets?has_n=no"
		o.Answers[1] = Answer{Status: 400, Body: []byte(`{"errno":107,"details":[{"location":"querystring","name":"` + name + `"}]}`)}
		if !checkMisread(o) || (len(o.Diffs) == 0) != right {
			t.Errorf("an error about %s: %v", name, o.Diffs)
		}
	}
}

// A filter or a sort would meet a listed difference.
func TestNoFieldBecomesAnEmptyListOnPostgreSQL(t *testing.T) {
	empties := regexp.MustCompile(`"(l|v|value)": ?\[\]|"op": ?"remove", ?"path": ?"/data/l/0"`)
	for backend, want := range map[string]bool{"memory": true, "postgresql": false} {
		found := ""
		for seed := range uint64(500) {
			found += empties.FindString(scenarioText(generate(seed, backend), nil))
		}
		if (found != "") != want {
			t.Errorf("%s: %.80q", backend, found)
		}
	}
}

// A short answer would hide that Kinto has dropped permissions, which is a listed difference.
func TestAJSONPatchBelowABucketGetsAFullAnswer(t *testing.T) {
	patches := 0
	for seed := range uint64(2000) {
		for _, st := range generate(seed, "memory").steps {
			if !slices.Contains(st.header, [2]string{"Content-Type", "application/json-patch+json"}) || strings.Count(st.path, "/") <= 2 {
				continue
			}
			patches++
			for _, short := range []string{"light", "diff"} {
				if slices.Contains(st.header, [2]string{"Response-Behavior", short}) {
					t.Fatalf("seed %d asks for a %s answer from %s", seed, short, st.path)
				}
			}
		}
	}
	if patches < 100 {
		t.Errorf("only %d JSON patches", patches)
	}
}
