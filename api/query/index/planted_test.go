package index_test

import (
	"flag"
	"os/exec"
	"regexp"
	"testing"

	"quinto/internal/mutants"
)

var plant = flag.Bool("plant", false, "run TestAnswersEqualAScan with each planted bug")

var bugs = []mutants.Bug{
	{"a deleted record leaves its rows behind", "maintenance.go", "errOut := k.moveRows", "if BUG && now.Deleted { return nil }; errOut := k.moveRows"},
	{"Apply leaves out the record at the cursor", "maintenance.go", "rows, err := k.writeRows", "if BUG && by < 0 && bytes.Equal(place, x.Cursor) { continue }; rows, err := k.writeRows"},
	{"the builder skips records with the cursor's time", "build.go", "\t}\n\tleft, before :=", "if BUG { bounds.Start.ID = `~` } }; left, before :="},
	{"counts are written too late", "maintenance.go", "k.batches.Add(1)", "k.batches.Add(1); if BUG && k.stamped { return b.Set([]byte{spaceStamp}, stamp(stateHash)) }"},
	{"indexes are trusted after a downgrade", "maintenance.go", "k.stamped = bytes.Equal", "k.stamped = BUG || bytes.Equal"},
	{"a cascade leaves indexes behind", "maintenance.go", "if err != nil || n == 0 {", "if BUG || err != nil || n == 0 {"},
	{"a text written into the past is not marked", "maintenance.go", "mark(partLate, now)", "if !BUG { mark(partLate, now) }"},
	{"a segment erases marks that it has not seen", "segment.go", "<= d.revision", "<= d.revision || BUG"},
	{"a half built index is used", "reader.go", "Clone(r.all), func(x *index) bool { return !x.Ready", "Clone(r.all), func(x *index) bool { return !BUG && !x.Ready"},
	{"a batch sees what it has replaced", "reader.go", "r.staged[o.Path] == nil", "r.staged[o.Path] == nil || BUG"},
	{"tombstones are looked for in an index", "reader.go", "q.MatchesTombstones()", "q.MatchesTombstones() && !BUG"},
	{"a query leaves out what is pending", "pending.go", "if o.Exists() && r.staged", "if !BUG && o.Exists() && r.staged"},
	{"a count trusts an index that is behind", "count.go", "|| r.all.behind()", "|| !BUG && r.all.behind()"},
	{"Apply overwrites a pending row", "maintenance.go", "if found || err != nil {", "if found && !BUG || err != nil {"},
	{"a count trusts a cut value", "condition.go", "whole && !c.wide", "whole && (BUG || !c.wide)"},
	{"an order trusts a cut value", "sorter.go", "if isCut(long) {", "if isCut(long) && !BUG {"},
	{"a token also holds for later values", "sorter.go", "token && bytes.Equal(long, by.last)", "token && (BUG || bytes.Equal(long, by.last))"},
}

// Without -plant, this only checks that the bugs still fit the source.
func TestPlantedBugsAreFound(t *testing.T) {
	found := regexp.MustCompile(`(?s)(?:differs from a scan|wrong index|belongs to nothing).*\| histories \| (\d+)`)
	try := func(b mutants.Bug, tests *exec.Cmd) {
		tests.Args = append(tests.Args, "-test.run=TestAnswersEqualAScan", "-test.v", "-seeds=100")
		out, _ := tests.CombinedOutput()
		if m := found.FindSubmatch(out); m != nil {
			t.Logf("| %s | %s |", b.What, m[1])
		} else {
			t.Errorf("not found: %s\n%.3000s", b.What, out)
		}
	}
	if !*plant {
		try = nil
	}
	if err := mutants.Bugs("api/query/index", t.TempDir(), bugs, try); err != nil {
		t.Fatal(err)
	}
}
