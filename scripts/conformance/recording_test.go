package main

import (
	"context"
	"fmt"
	"net/http"
	"os"
	"strings"
	"testing"
	"time"

	"quinto/cmd/command"
	_ "quinto/plugins/accounts/people"
	_ "quinto/plugins/webhook"

	_ "quinto/plugins/accounts"
	_ "quinto/plugins/admin"
	_ "quinto/plugins/constraints"
	_ "quinto/plugins/counters"
	_ "quinto/plugins/defaultbucket"
	_ "quinto/plugins/flush"
	_ "quinto/plugins/history"
	_ "quinto/plugins/openid"
	_ "quinto/plugins/prometheus"
	_ "quinto/plugins/rules"
)

const recordCommand = `make build && scripts/run conformance --record --quinto bin/quinto --kinto-venv "$(scripts/tools/tools.sh venv)"`

// TestMain lets the test binary be quinto too. That saves linking another program, and go test
// knows that a change of quinto ends the result in its cache.
func TestMain(m *testing.M) {
	if len(os.Args) > 1 && os.Args[1] == "start" {
		os.Exit(command.Main(context.Background(), os.Args[1:], os.Stdout, os.Stderr))
	}
	os.Exit(m.Run())
}

// loadReplay returns the options for a replay, the number of all scenarios, and the recordings.
func loadReplay(t *testing.T) (options, int, *recordings) {
	t.Helper()
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	o, err := parseFlags([]string{"--quinto", self, "--pairs", "4", "--workers", "8"})
	if err != nil {
		t.Fatal(err)
	}
	o.replay = true
	script, err := LoadScript(o.scenarios)
	if err != nil {
		t.Fatal(err)
	}
	rs, err := loadRecordings(o, script.Scenarios)
	if err != nil {
		t.Fatal(err)
	}
	if len(rs.stale) > 0 {
		sc := rs.stale[0]
		t.Fatalf("%d scenarios have no recording of their present form, such as %q (%s:%d). Record them:\n\t%s",
			len(rs.stale), sc.Name, sc.File, sc.Line, recordCommand)
	}
	return o, len(script.Scenarios), rs
}

func TestQuintoAnswersAsKintoDid(t *testing.T) {
	if testing.Short() {
		t.Skip("starts a node for each set of settings")
	}
	o, total, rs := loadReplay(t)
	deviations, err := LoadDeviations("deviations.txt")
	if err != nil {
		t.Fatal(err)
	}
	outcomes, err := runAll(t.Context(), o, rs.scenarios, deviations)
	if err != nil {
		t.Fatal(err)
	}
	var text strings.Builder
	if report(&text, outcomes, staleDeviations(deviations, rs.scenarios, o.backend), false).unexplained > 0 {
		t.Fail()
	}
	t.Logf("Kinto %s as recorded, without %d of %d scenarios:%s", rs.version, total-len(rs.scenarios), total, &text)
}

// A replay years later has the times of the present, and the constants of
// the past.
func TestRecordedTimesMove(t *testing.T) {
	const then = 1600000000123
	rec := &recording{vars: variables{now: then}, answers: []Answer{{
		Header: http.Header{
			"Etag": {`"1600000000999"`}, "Last-Modified": {httpTime(then)},
			"Date": {httpTime(then + 9000)}, "Expires": {httpTime(then + 69000)},
		},
		Body: []byte(`[1600080000123,1500000000000,"` + recordedProvider + `"]`),
	}}}
	vars := rec.again()
	a := rec.answer(0, vars, "http://here")
	if want := fmt.Sprintf(`[%d,1500000000000,"http://here"]`, vars.now+80000000); string(a.Body) != want {
		t.Errorf("body %s, want %s", a.Body, want)
	}
	if want := fmt.Sprintf(`"%d"`, vars.now+876); a.Header.Get("ETag") != want || a.Header.Get("Last-Modified") != httpTime(vars.now) {
		t.Errorf("headers %v, want the ETag %s and its instant", a.Header, want)
	}
	if want := httpTime(time.Now().Add(time.Minute).UnixMilli()); sameDate(want, a.Header.Get("Expires")) != want {
		t.Errorf("Expires %s, want %s", a.Header.Get("Expires"), want)
	}
}

// This also runs with -short, so that a changed scenario is noticed at once.
func TestRecordingIsOfThePresentScenarios(t *testing.T) {
	_, _, rs := loadReplay(t)
	sc := rs.scenarios[0]
	before := sc.digest(rs.version)
	if sc.digest("0.1") == before {
		t.Error("another version of Kinto has the same digest")
	}
	if sc.Requests[0].Body = []byte("changed"); sc.digest(rs.version) == before {
		t.Error("a changed request has the same digest")
	}
}
