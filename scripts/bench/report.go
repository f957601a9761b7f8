package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"time"

	"quinto/internal/servers"
)

// spread is a metric over all rounds.
type spread struct{ median, least, most float64 }

func spreadOf(values []float64) spread {
	if len(values) == 0 {
		return spread{}
	}
	s := slices.Sorted(slices.Values(values))
	return spread{(s[(len(s)-1)/2] + s[len(s)/2]) / 2, s[0], s[len(s)-1]}
}

// String returns "median (least..most)".
func (s spread) String() string {
	return fmt.Sprintf("%s (%s..%s)", rounded(s.median), rounded(s.least), rounded(s.most))
}

// rounded formats a number with about three digits.
func rounded(v float64) string {
	switch {
	case v >= 100:
		return fmt.Sprintf("%.0f", v)
	case v >= 10:
		return fmt.Sprintf("%.1f", v)
	default:
		return fmt.Sprintf("%.2f", v)
	}
}

func milliseconds(d time.Duration) float64 { return float64(d) / float64(time.Millisecond) }

// Metrics of a cell, for over and ratio.
func rate(c cell) float64      { return c.Rate }
func p50(c cell) float64       { return milliseconds(c.P50) }
func p99(c cell) float64       { return milliseconds(c.P99) }
func processor(c cell) float64 { return milliseconds(c.ServerCPU) }

// over returns a metric of the cells of all rounds.
func over(cells []cell, of func(cell) float64) spread {
	var values []float64
	for _, c := range cells {
		values = append(values, of(c))
	}
	return spreadOf(values)
}

// ratio divides a metric by that of other cells, for each round.
func ratio(cells, by []cell, of func(cell) float64) spread {
	var values []float64
	for i := range min(len(cells), len(by)) {
		if below := of(by[i]); below > 0 {
			values = append(values, of(cells[i])/below)
		}
	}
	return spreadOf(values)
}

// latencies returns "p50 / p99" in ms, as medians over the rounds.
func latencies(cells ...cell) string {
	return rounded(over(cells, p50).median) + " / " + rounded(over(cells, p99).median)
}

// failures returns the share of failed operations.
func failures(cells []cell) string {
	failed, all := 0, 0
	for _, c := range cells {
		failed, all = failed+c.Errors, all+c.Errors+c.Done
	}
	if failed == 0 {
		return "0"
	}
	return fmt.Sprintf("%d of %d (%s %%)", failed, all, rounded(100*float64(failed)/float64(all)))
}

// step is one cell of each round.
type step struct {
	what string
	take func() (cell, error)
	into *[]cell
}

// takeRounds measures each step once per round, alternating the order, so that other work on the
// machine affects all of them.
func takeRounds(ctx context.Context, rounds int, steps []step) error {
	for round := range rounds {
		for _, s := range steps {
			c, err := s.take()
			if err = errors.Join(err, ctx.Err()); err != nil {
				return fmt.Errorf("%s: %w", s.what, err)
			}
			*s.into = append(*s.into, c)
			progress("round %d, %s: %s/s, %s ms, %d errors %s", round+1, s.what, rounded(c.Rate), latencies(c), c.Errors, c.FirstErr)
			awaitIdle()
		}
		slices.Reverse(steps)
	}
	return nil
}

// part is the result of one part of the benchmark, as its page shows it.
type part struct {
	title, how string
	text       strings.Builder // Markdown: paragraphs and tables, each with an empty line before it
	targets    [][]any
	missed     bool       // a target was missed
	cells      [][]string // of the last table, with its head
	charts     []chart
}

// say adds a paragraph.
func (p *part) say(format string, args ...any) { fmt.Fprintf(&p.text, "\n"+format+"\n", args...) }

// table starts a table. Its rows follow.
func (p *part) table(head ...any) {
	p.text.WriteString("\n")
	p.cells = nil
	p.row(head...)
	p.text.WriteString("|" + strings.Repeat(" --- |", len(head)) + "\n")
}

func (p *part) row(cells ...any) {
	var texts []string
	for _, c := range cells {
		texts = append(texts, fmt.Sprint(c))
	}
	p.cells = append(p.cells, texts)
	p.text.WriteString("| " + strings.Join(texts, " | ") + " |\n")
}

// aim adds a target and its result.
func (p *part) aim(reached bool, found any, format string, args ...any) {
	answer := "yes"
	if !reached {
		answer, p.missed = "**no**", true
	}
	p.targets = append(p.targets, []any{fmt.Sprintf(format, args...), found, answer})
}

// markdown returns the whole part, which has this name. where describes the conditions.
func (p *part) markdown(name, where string) string {
	if len(p.targets) > 0 {
		p.table("target", "found", "reached")
		for _, t := range p.targets {
			p.row(t...)
		}
		p.targets = nil
	}
	return fmt.Sprintf("## %s\n\n%s\n\n%s\n%s", p.title, where, p.how, strings.ReplaceAll(p.text.String(), partMark, name))
}

// conditions describes what all metrics depend on: the day, the binary and the machine, without
// names or paths.
func conditions(ctx context.Context, binary, dir string) string {
	said := func(name string, args ...string) string {
		text, err := servers.Run(exec.CommandContext(ctx, name, args...))
		if err != nil {
			return "unknown"
		}
		return text[strings.LastIndex(text, "\n")+1:]
	}
	load, _ := os.ReadFile("/proc/loadavg")
	kib, _ := strconv.ParseFloat(strings.TrimSuffix(servers.ProcField("/proc/meminfo", "MemTotal"), " kB"), 64)
	return fmt.Sprintf("%s. %s, commit %s. Machine: %d cores (%s), %.0f GiB of memory, Linux %s, %s, load before the run %s.",
		time.Now().UTC().Format("2006-01-02"), said(binary, "version"), said("git", "describe", "--always", "--dirty", "--abbrev=12"),
		runtime.NumCPU(), servers.ProcField("/proc/cpuinfo", "model name"), kib/(1<<20), said("uname", "-r"),
		said("df", "--output=fstype", dir), strings.Join(strings.Fields(string(load) + " ? ? ?")[:3], " "))
}

// introductions are the beginnings of the pages, by file.
var introductions = map[string]string{
	"bench.md": `# Benchmarks

This page is written by ` + "`make bench`" + `. A part can run alone: ` + "`make bench ONLY=rivals`" + `,
` + "`make bench ONLY=hooks` and `make bench ONLY=big`" + `.

One client program, on the same machine as the servers, keeps connections open and sends requests
over each of them, one after another. It checks every answer. An answer that is not what the
workload asks for counts as an error, and not as an operation.

- quinto: three nodes. The connections are spread over all of them; a single connection goes to the
  leader, as it does for etcd. Reads are linearizable, which is the default.
- "The first settings" are those that ` + "`quinto init`" + ` writes: accounts, the history, quotas and
  schemas. The client uses a session. Where they are not named, quinto runs without plugins.
- Kinto: at the number of connections at which it did most in a short round before. It answers 409 to
  some concurrent writes to one collection; these are its errors.
- Both are on one disk, sync every commit, and check passwords and permissions. Records have about
  300 B, and are in a collection that the user owns.

"CPU ms" is the processor time that all processes of a server (nodes; workers and database) used for
one operation. It says more than the rates if the machine has other work. A ratio compares two cells
of one round; absolute numbers are this machine's.
`,
	"queries.md": `# Queries in numbers

This page is written by ` + "`make bench ONLY=queries`" + `. All three servers have the same records of 300 B,
and run on one machine. One client sends a request after the other over HTTP, and checks each answer.
Where a query has a value, it is mostly that of a random record.

- quinto: one node, with indexes on the email, the status (with counts) and the price, and a text
  index on the title, which has three to five words. It is filled through its API.
- PocketBase: a column for each field, and indexes on the same three. The client is the
  superuser, so no rules are checked. It only counts where the total is asked for.
- Kinto on PostgreSQL: with the GIN index that its documentation recommends, which covers equality
  in every field. Only the shared records have permissions of their own.

The last two are filled by SQL. They have no text search, so they look for a part of the title.
Ids rise with time on all three, which makes the load faster than with random ids. A dash means
that the server was not asked, because it has no such query. "(of 3)" is the number of requests
behind a median, if there were fewer than ten.
`,
	"files.md":   "# Attachments in numbers\n\nThis page is written by `make bench ONLY=files`.\n",
	"regions.md": "# Far nodes and many clients\n\nThis page is written by `make bench ONLY=regions`, which needs root, and `make bench ONLY=clients`.\n",
	"live.md":    "# Live streams\n\nThis page is written by `make bench ONLY=live`.\n",
	"notify.md":  "# Webhooks in numbers\n\nThis page is written by `make bench ONLY=notify`.\n",
	"slow.md":    "# Slow connections\n\nThis page is written by `make soak ONLY=slow`.\n",
}

// writePage writes a page. Parts that were not measured now stay as they are in the file.
func writePage(path string, found map[string]string) error {
	old, err := os.ReadFile(path)
	if err != nil && !os.IsNotExist(err) {
		return err
	}
	page := filepath.Base(path)
	text := introductions[page]
	for _, p := range parts {
		if p.page != page {
			continue
		}
		begin, end := "<!-- begin "+p.name+" -->\n", "<!-- end "+p.name+" -->\n"
		content, ok := found[p.name]
		if !ok {
			_, content, _ = strings.Cut(string(old), begin)
			content, _, _ = strings.Cut(content, end)
		}
		text += "\n" + begin + strings.TrimRight(content, "\n") + "\n" + end
	}
	return os.WriteFile(path, []byte(text), 0o644)
}
