package index_test

import (
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"quinto/internal/mutants"
)

var plant = flag.Bool("plant", false, "run TestAnswersEqualAScan with each planted bug")

// bugs are planted all at once, so that one build is enough. BUG is true for the one that is on.
var bugs = []struct{ what, file, old, new string }{
	{"a deleted record leaves its rows behind", "upkeep.go", "out, errOut :=", "if BUG && now.Deleted { return nil }; out, errOut :="},
	{"Apply leaves out the record at the cursor", "upkeep.go", "if !x.covers(place) {", "if !x.covers(place) || BUG && by < 0 && bytes.Equal(place, x.Cursor) {"},
	{"the builder skips records with the cursor's time", "build.go", "\t}\n\tleft, before :=", "if BUG { bounds.Start.ID = `~` } }; left, before :="},
	{"counts are written too late", "upkeep.go", "clear(k.excess)", "clear(k.excess); if BUG && k.stamped { return b.Set([]byte{spaceStamp}, stamp(stateHash)) }"},
	{"indexes are trusted after a downgrade", "upkeep.go", "k.stamped = bytes.Equal", "k.stamped = BUG || bytes.Equal"},
	{"a cascade leaves indexes behind", "upkeep.go", "if err != nil || n == 0 {", "if BUG || err != nil || n == 0 {"},
	{"a text written into the past is not marked", "upkeep.go", "mark(partLate, now)", "if !BUG { mark(partLate, now) }"},
	{"a segment erases marks that it has not seen", "segment.go", "<= d.revision", "<= d.revision || BUG"},
	{"a half built index is used", "reader.go", "Clone(r.all), func(x *index) bool { return !x.Ready", "Clone(r.all), func(x *index) bool { return !BUG && !x.Ready"},
	{"a batch sees what it has replaced", "reader.go", "r.staged[o.Path] == nil", "r.staged[o.Path] == nil || BUG"},
	{"tombstones are looked for in an index", "reader.go", "q.MatchesTombstones()", "q.MatchesTombstones() && !BUG"},
	{"a count trusts a cut value", "condition.go", "whole && !c.wide", "whole && (BUG || !c.wide)"},
	{"an order trusts a cut value", "sorter.go", "if isCut(long) {", "if isCut(long) && !BUG {"},
	{"a token also holds for later values", "sorter.go", "token && bytes.Equal(long, by.last)", "token && (BUG || bytes.Equal(long, by.last))"},
}

// Without -plant, this only checks that the bugs still fit the source.
func TestPlantedBugsAreFound(t *testing.T) {
	const folder = "internal/index/"
	all := mutants.Mutant{Edits: []mutants.Edit{
		{File: folder + "keys.go", Old: `"slices"`, New: `"os"; "slices"`},
		{File: folder + "keys.go", Old: "const format", New: `var planted = os.Getenv("PLANTED"); const format`},
	}}
	for _, b := range bugs {
		all.Edits = append(all.Edits, mutants.Edit{File: folder + b.file, Old: b.old, New: strings.ReplaceAll(b.new, "BUG", fmt.Sprintf("(planted == %q)", b.what))})
	}
	root, err := mutants.Root()
	if err != nil {
		t.Fatal(err)
	}
	flags, err := all.Plant(root, t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	if !*plant {
		return
	}
	binary := filepath.Join(t.TempDir(), "planted")
	if out, err := exec.Command("go", append([]string{"test", "-c", "-vet=off", "-o", binary}, flags...)...).CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	found := regexp.MustCompile(`(?s)(?:differs from a scan|wrong index|belongs to nothing).*\| histories \| (\d+)`)
	for _, b := range bugs {
		cmd := exec.Command(binary, "-test.run=TestAnswersEqualAScan", "-test.v", "-seeds=100")
		cmd.Env = append(os.Environ(), "PLANTED="+b.what)
		out, _ := cmd.CombinedOutput()
		if m := found.FindSubmatch(out); m != nil {
			t.Logf("| %s | %s |", b.what, m[1])
		} else {
			t.Errorf("not found: %s\n%.3000s", b.what, out)
		}
	}
}
