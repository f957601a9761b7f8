package main

import (
	"errors"
	"testing"
	"time"

	"quinto/internal/servers"
	"quinto/scripts/internal/checker"
	"quinto/scripts/internal/planted"
)

// Every mutant still fits the source, and its fault exists. `make soak ONLY=mutants` proves that the
// checker finds it.
func TestMutantsFitTheSource(t *testing.T) {
	root, err := servers.Root()
	if err != nil {
		t.Fatal(err)
	}
	for _, m := range planted.All() {
		if _, err := m.Plant(root, ".", t.TempDir()); err != nil {
			t.Errorf("%s: %v", m.Name, err)
		}
		faultNamed(provocations[m.Name].fault)
	}
	for _, name := range fileFaults {
		faultNamed(name)
	}
	for _, f := range failovers {
		faultNamed(f.fault)
	}
}

// A seed chooses as many faults as it is told, and other seeds choose others.
func TestSelectionFollowsTheSeed(t *testing.T) {
	pick := func(seed uint64) (names string) {
		o := &options{seed: seed, count: 5}
		all := o.sample(faults())
		if len(all) != 5 {
			t.Fatalf("%d faults chosen", len(all))
		}
		for _, h := range all {
			names += h.name + " "
		}
		return names
	}
	first, second := pick(1), pick(2)
	if again := pick(1); again != first {
		t.Errorf("one seed, two selections: %s, %s", first, again)
	}
	if first == second && second == pick(3) {
		t.Error("the selection does not follow the seed")
	}
}

// An outage belongs to a fault if it begins soon enough after it.
func TestTimesOfFaults(t *testing.T) {
	h := &checker.History{Faults: []*checker.Fault{{Begin: 10, Healed: 20}, {Begin: 50, Healed: 70}}}
	for _, at := range []int64{5, 12, 25, 45, 62, 72, 99} {
		h.Ops = append(h.Ops, &checker.Op{Return: at, Status: 200, Parts: []checker.Part{{Kind: checker.Put}}})
	}
	for i, want := range []faultTimes{{outage: 20, recovery: 5}, {outage: 12, recovery: 2}} {
		if got := timesOf(h, 20)[i]; got.outage != want.outage || got.recovery != want.recovery {
			t.Errorf("fault %d: %d and %d, want %d and %d", i, got.outage, got.recovery, want.outage, want.recovery)
		}
	}
}

func TestPageHasTables(t *testing.T) {
	p := &page{"# Title"}
	p.table("a | b", [][]any{{"x", 1500 * time.Millisecond}, {"", 2}})
	if want := "# Title\n\n| a | b |\n| --- | --- |\n| x | 1500 ms |\n| | 2 |\n"; p.String() != want {
		t.Errorf("%q, want %q", p, want)
	}
}

func TestWhatReceiversMustGet(t *testing.T) {
	one, two, three := checker.Hook{ID: "a", Revision: 7, Partition: "x"}, checker.Hook{ID: "b", Revision: 8, Partition: "x"}, checker.Hook{ID: "c", Revision: 9, Partition: "y"}
	other, same := one, two
	other.ID, same.ID = "d", "a"
	for name, c := range map[string]struct {
		got  []*checker.Hook
		good bool
	}{
		"all, with a repeat":       {[]*checker.Hook{&one, &three, &one, &two}, true},
		"one is missing":           {[]*checker.Hook{&one, &three}, false},
		"the last is missing":      {[]*checker.Hook{&one, &two}, false},
		"the order is wrong":       {[]*checker.Hook{&two, &one, &three}, false},
		"a repeat with another id": {[]*checker.Hook{&one, &two, &three, &other}, false},
		"two changes with one id":  {[]*checker.Hook{&one, &same, &three}, false},
	} {
		if changes, err := complete(c.got, 9); (err == nil) != c.good || c.good && changes != 3 {
			t.Errorf("%s: %d changes, %v", name, changes, err)
		}
	}
}

// The verdict of a run whose node had crashed did not say whether the checker had found a loss.
func TestVerdictOfFailedRunSaysWhatTheCheckerFound(t *testing.T) {
	for want, report := range map[string]*checker.Report{
		"FAILED: panic; the history: not checked":       nil,
		"FAILED: panic; the history: no violation":      {},
		"FAILED: panic; the history: VIOLATED: lost r1": {Violations: []string{"lost r1"}, Counts: map[string]int{"lost": 1}},
	} {
		out := &outcome{err: errors.New("panic"), report: report}
		if got := out.verdict(); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
