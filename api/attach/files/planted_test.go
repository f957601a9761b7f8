package files

import (
	"flag"
	"os/exec"
	"regexp"
	"testing"

	"quinto/internal/mutants"
)

var plant = flag.Bool("plant", false, "run the tests with each planted bug")

var bugs = []mutants.Bug{
	{"a file is not synced", "folder.go", "w, r, limit); err == nil {", "w, r, limit); err == nil && !BUG {"},
	{"its name is not synced", "shard.go", "if rooted && s.synced >= want {", "if BUG || rooted && s.synced >= want {"},
	{"one copy counts as a majority", "spread.go", "failure := ErrUnavailable", "failure := ErrUnavailable; if BUG { need = 1 }"},
	{"a refusal counts as a copy", "spread.go", "case err := <-answers:", "case err := <-answers: if BUG { err = nil }"},
	{"a refused upload stays on the disk", "folder.go", "_ = d.fs.Remove(temp) // or the next start does", "if !BUG { _ = d.fs.Remove(temp) }"},
	{"a sweep takes named files", "sweep.go", "if named(name) {", "if named(name) && !BUG {"},
	{"a sweep does not wait for proposals", "sweep.go", "if err := s.o.Cluster.Barrier(ctx)", "if BUG {} else if err := s.o.Cluster.Barrier(ctx)"},
	{"a sweep does not wait for backups", "sweep.go", "s.pins.Load() > 0", "s.pins.Load() > 0 && !BUG"},
	{"hashes are not compared", "file.go", "== v.file.Hash():", "== v.file.Hash(), v.left == 0 && BUG:"},
	{"the last bytes leave before the hash is right", "file.go", "n, v.err = 0, fmt.Errorf", "if !BUG { n = 0 }; v.err = fmt.Errorf"},
}

// Without -plant, this only checks that the bugs still fit the source.
func TestPlantedBugsAreFound(t *testing.T) {
	failed := regexp.MustCompile(`--- FAIL: (\w+)`)
	try := func(b mutants.Bug, tests *exec.Cmd) {
		tests.Args = append(tests.Args, "-test.failfast", "-test.timeout=2m")
		out, _ := tests.CombinedOutput()
		if m := failed.FindSubmatch(out); m != nil {
			t.Logf("%s: found by %s", b.What, m[1])
		} else {
			t.Errorf("not found: %s\n%.3000s", b.What, out)
		}
	}
	if !*plant {
		try = nil
	}
	if err := mutants.Bugs("api/attach/files", t.TempDir(), bugs, try); err != nil {
		t.Fatal(err)
	}
}
