package main

import (
	"fmt"
	"runtime"
	"strings"
	"time"

	"quinto/internal/servers"
)

// p returns the n-th percentile.
func (d *doing) p(n int) time.Duration { return servers.Percentile(d.took, float64(n)/100) }

// row returns one line of the table: each metric without and with the abuse.
func (o *outcome) row() string {
	cells := []string{o.kind.name, o.who(), fmt.Sprint(o.nodes)}
	for _, d := range [][2]*doing{{&o.quiet.writes, &o.beside.writes}, {&o.quiet.reads, &o.beside.reads}} {
		a, b := d[0], d[1]
		cells = append(cells, fmt.Sprintf("%.0f → %.0f", o.quiet.rate(a), o.beside.rate(b)),
			fmt.Sprintf("%s → %s", ms(a.p(50)), ms(b.p(50))), fmt.Sprintf("%s → %s", ms(a.p(99)), ms(b.p(99))))
	}
	gap := max(o.beside.writes.silence, o.beside.reads.silence, o.beside.visits.silence)
	verdict := "held"
	if len(o.faults) > 0 {
		verdict = "**" + strings.ReplaceAll(strings.Join(o.faults, "; "), "|", "/") + "**"
	}
	cells = append(cells, ms(gap), megabytes(o.grown.memory), megabytes(o.grown.log), megabytes(o.grown.disk), megabytes(o.sent), verdict)
	return "| " + strings.Join(cells, " | ") + " |\n"
}

// line returns the same as one line for the terminal.
func (o *outcome) line() string {
	return strings.Trim(strings.ReplaceAll(o.row(), " | ", "  "), "| \n")
}

func (s *seen) rate(d *doing) float64 { return float64(len(d.took)) / s.length.Seconds() }

func ms(d time.Duration) string { return fmt.Sprintf("%.1f", float64(d.Microseconds())/1000) }

// page returns the whole report.
func page(f *flags, all []*outcome, load float64) string {
	var b strings.Builder
	held := 0
	for _, o := range all {
		if len(o.faults) == 0 {
			held++
		}
	}
	fmt.Fprintf(&b, `# Abuse

What ill-behaved users cost all others. Made by %[1]smake abuse%[1]s with %d processors, load average at the start %.2f; nodes, others and attackers share them.
%d of %d trials held.

Each row is a new service. %d others write and read records of their own through all nodes, each at most one request in %s; a further one comes on a new
connection each %s and wants a live stream, another one follows the feed of changes. They are measured for %s, and again while %d connections do what the
row says. Times are in ms; "a → b" is without the abuse and beside it. Growth is that of the node that grew most, from before the abuse was prepared.
"Sent" is what the attackers sent; storing that is no abuse.

Bounds: others keep half of their writes and reads a second; p99 stays below four times its value, or below %s, or below twice what it is on a machine that is busy with other programs (the first rows); nobody waits a second for the next
answer; no node needs 300 MB more memory, or as much more disk than what was sent takes; none ends. Beside the abuse a retry with an Idempotency-Key finds its first answer, a webhook can be
declared, and who has an account can log in. A trial beyond them is repeated, at most twice: the metrics are those of the last time.

| abuse | by | nodes | writes/s | p50 | p99 | reads/s | p50 | p99 | longest gap | memory | log | disk | sent | |
| --- | --- | --- | --- | --- | --- | --- | --- | --- | --- | --- | --- | --- | --- | --- |
`, "`", runtime.NumCPU(), load, held, len(all), bystanders, pace, visitEach, f.length, connections, strict.calm)
	for _, o := range all {
		b.WriteString(o.row())
	}
	return b.String()
}
