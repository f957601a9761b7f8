package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"regexp"
	"slices"
	"strings"
	"time"

	"quinto/internal/servers"
)

// What a mutation led to.
const (
	refused = "refused" // the process ended at its start, with a line that says why
	halted  = "halted"  // it started, met the damage, said so and ended; no answer was wrong
	kept    = "kept"    // it continued with the old content of the file, and logged that
	equal   = "equal"   // it serves, and all nodes have the same content
	faulty  = "fault"   // it did anything else
)

// What a node logs about changed certificates and keys.
const (
	keptLine  = "stay in force" // it cannot use the new ones
	takenLine = "read again"    // it can
)

// check starts the victim and waits until it is clear what the damage did.
func (d *damaged) check(ctx context.Context, m *mutation, log func() string) {
	if m.err = d.victim.Start(); m.err != nil {
		return
	}
	wrong := make(chan error, 1)
	go func() { wrong <- d.probe(ctx) }()
	ready := d.victim.WaitReady(ctx)
	var state error
	if ready == nil {
		state = d.compare(ctx)
	}
	switch {
	case ready != nil:
		m.outcome = refused
	case state != nil:
		m.outcome = halted
	default:
		m.outcome = equal
	}
	if m.outcome != equal { // then it must end by itself
		for d.victim.Running() && servers.Sleep(ctx, 20*time.Millisecond) == nil {
		}
		if d.victim.Running() {
			m.err = errors.Join(errors.New("neither serves nor ends"), ready, state)
		}
	}
	m.line = lastLine(log())
	m.err = errors.Join(m.err, <-wrong, d.clean(log()))
	if differs(state) {
		m.err = errors.Join(m.err, state)
	}
}

// checkHot waits until the running victim has looked at the file. It must say whether it
// can use it, and serve either way.
func (d *damaged) checkHot(ctx context.Context, m *mutation, log func() string) {
	m.outcome = equal
	if !said(ctx, log, keptLine, takenLine) {
		m.err = errors.New("the node says nothing about a file that has changed")
	} else if strings.Contains(log(), keptLine) {
		m.outcome = kept
	}
	if !d.victim.Running() {
		m.err = errors.New("the node ended because a file changed")
		return
	}
	m.err = errors.Join(m.err, d.compare(ctx))
}

// said waits until the log contains one of these texts.
func said(ctx context.Context, log func() string, texts ...string) bool {
	ctx, cancel := context.WithTimeout(ctx, 30*time.Second)
	defer cancel()
	for {
		text := log()
		if slices.ContainsFunc(texts, func(t string) bool { return strings.Contains(text, t) }) {
			return true
		}
		if servers.Sleep(ctx, 50*time.Millisecond) != nil {
			return false
		}
	}
}

// clean says what is wrong with the way the victim ended.
func (d *damaged) clean(log string) error {
	for _, bad := range []string{"panic:", "goroutine ", "fatal error:", "SIGBUS", "SIGSEGV", "unexpected fault"} {
		if _, after, found := strings.Cut(log, bad); found {
			return fmt.Errorf("a trace instead of a line: %s%.160s", bad, after)
		}
	}
	if d.victim.Running() {
		return nil
	}
	if code := d.victim.ExitCode(); code != exitFailure && code != exitRefused {
		return fmt.Errorf("exit code %d", code)
	}
	if line := lastLine(log); !strings.HasPrefix(line, "quinto: ") {
		return fmt.Errorf("no line that says why: %.200q", line)
	}
	return nil
}

// lastLine returns the last line from quinto itself, or the last one of all.
func lastLine(log string) string {
	lines := strings.Split(strings.TrimSpace(log), "\n")
	for _, line := range slices.Backward(lines) {
		if strings.HasPrefix(line, "quinto: ") && !strings.HasPrefix(line, "quinto: warning:") {
			return line
		}
	}
	return lines[len(lines)-1]
}

func differs(err error) bool {
	return err != nil && strings.Contains(err.Error(), "differ after the same entry")
}

// compare compares the hashes and the content of all nodes, while nothing is written.
func (d *damaged) compare(ctx context.Context) error {
	d.pen.Lock()
	defer d.pen.Unlock()
	ctx, cancel := context.WithTimeout(ctx, 20*time.Second)
	defer cancel()
	for {
		_, err := d.cluster.SameState(ctx)
		if err == nil {
			return d.same(ctx, d.victim)
		}
		if !d.victim.Running() || differs(err) || servers.Sleep(ctx, 50*time.Millisecond) != nil {
			return err
		}
	}
}

// probe reads the victim's list, however old, and returns an error if it has something that was
// never written.
func (d *damaged) probe(ctx context.Context) error {
	for i := 0; i < 40 && d.victim.Running() && servers.Sleep(ctx, 10*time.Millisecond) == nil; i++ {
		short, cancel := context.WithTimeout(ctx, 3*time.Second)
		got, err := d.victim.RecordsAt(short, corrupted+"/records", "stale")
		cancel()
		if err != nil {
			continue
		}
		for id, content := range got {
			if of, ok := d.sent.Load(content); !ok || of != id {
				return fmt.Errorf("a wrong answer: %s is %.60q", id, content)
			}
		}
	}
	return nil
}

const (
	pageBytes   = 4096 // of bolt, and of most disks
	sectorBytes = 512
	headBytes   = 192 // of a page: its header and first elements, where bolt has no checksum
)

// spoil damages one file and says how.
func spoil(r *rand.Rand, path string) (string, error) {
	data, err := os.ReadFile(path)
	if err != nil {
		return "", err
	}
	used := max(len(bytes.TrimRight(data, "\x00")), 1) // bolt grows its file by 16 MiB at a time
	what := r.IntN(100)
	switch {
	case len(data) == 0 || what < 6:
		return "deleted", os.Remove(path)
	case what < 10:
		return "emptied", os.Truncate(path, 0)
	case what < 20:
		n := r.IntN(used)
		return fmt.Sprintf("cut at %d of %d", n, len(data)), os.Truncate(path, int64(n))
	}
	at := 0
	for range 50 { // mostly where something is
		if at = r.IntN(used); data[at] != 0 {
			break
		}
	}
	if what < 28 {
		unit := []int{sectorBytes, pageBytes}[r.IntN(2)]
		at = at / unit * unit
		end := min(at+unit, len(data))
		clear(data[at:end])
		return fmt.Sprintf("%d zeroes at %d", end-at, at), os.WriteFile(path, data, 0)
	}
	if what < 60 && len(data) > pageBytes { // in the headers of pages, rather than in the data
		at = min(at/pageBytes*pageBytes+r.IntN(headBytes), len(data)-1)
	}
	bit := r.IntN(8)
	data[at] ^= 1 << bit
	return fmt.Sprintf("bit %d at %d", bit, at), os.WriteFile(path, data, 0)
}

var numbers = regexp.MustCompile(`"[^"]*"|(?:/[^\s/]+){2,}|\b[0-9a-f]*[0-9][0-9a-f-]*\b`)

func (o *options) corruptionPage(all []mutation) *page {
	slices.SortStableFunc(all, func(a, b mutation) int { return strings.Compare(a.kind, b.kind) })
	var rows, lines [][]any
	said, faults := map[string]int{}, 0
	for i := 0; i < len(all); {
		count, kind, first := map[string]int{}, all[i].kind, i
		for ; i < len(all) && all[i].kind == kind; i++ {
			m := &all[i]
			count[m.outcome]++
			if m.outcome == refused || m.outcome == halted {
				said[numbers.ReplaceAllString(strings.ReplaceAll(m.line, "|", "\\|"), "…")]++
			}
		}
		faults += count[faulty]
		rows = append(rows, []any{kind, i - first, count[refused], count[halted], count[kept], count[equal], count[faulty]})
		o.say("%-12s %4d mutations: %v", kind, i-first, count)
	}
	for line, times := range said {
		lines = append(lines, []any{times, fmt.Sprintf("%.200s", line)})
	}
	slices.SortFunc(lines, func(a, b []any) int { return b[0].(int) - a[0].(int) })
	p := &page{"# Mutations of a node's files"}
	p.text("Written by `make soak ONLY=corruption` (seed %d). One of three nodes is stopped, mostly by SIGKILL; one of its files gets a bit flipped, a sector or page\n"+
		"of zeroes, is cut, emptied or deleted; the node starts again while a client goes on writing. %d mutations, %d faults.", o.seed, len(all), faults)
	p.text("- **refused**: the process ends at its start with exit code 1 or 2 and one line that says why.\n" +
		"- **halted**: it started, met the damage later, said so and ended; until then no answer was wrong.\n" +
		"- **kept**: a certificate or key changed while it ran; it said that the file cannot be used and went on with the old one.\n" +
		"- **equal**: it serves; hashes and content are equal on all nodes. The damage was in what nobody reads, or was made good from the log or the others.\n" +
		"- **faults**: a wrong answer, another state than the others', a trace instead of a line, neither end nor service.")
	p.table("file | mutations | refused | halted | kept | equal | faults", rows)
	p.text("What the nodes said, numbers and names left out:")
	p.table("times | line", lines[:min(len(lines), 30)])
	return p
}
