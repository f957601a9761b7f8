package main

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"quinto/internal/servers"
)

const (
	// settle is the pause after a cell, so that its background work (compaction, followers,
	// checkpoints) does not affect the next one.
	settle = 300 * time.Millisecond
	// createOverhead is how much longer than two syncs one create may take.
	createOverhead = 3 * time.Millisecond
	// seedAge puts the timestamps of records that SQL writes into Kinto in the past. If the
	// clock of a collection is ahead, nearly all concurrent writes get 409 until that time.
	seedAge = 24 * time.Hour
	// Syncs of the disk: as many as one round needs for a stable median.
	syncTries, syncBytes = 300, 4096
)

// granianSettings run Kinto as its production guides recommend: several processes, with threads
// for the time that they wait for the database. Two threads per worker are slower. Between 4 and
// 32 there was no clear difference.
var granianSettings = []string{"--http", "1", "--workers", "2", "--blocking-threads", "8", "--backpressure", "256", "--no-ws", "--log-level", "warning"}

// postgresSettings are the changes to PostgreSQL's defaults. It is as durable as quinto, and its
// cache is larger than the default, so that all data of the benchmark fits into it.
var postgresSettings = []string{
	"fsync=on", "synchronous_commit=on", "full_page_writes=on", "wal_sync_method=fdatasync",
	"shared_buffers=512MB", "max_wal_size=2GB", "max_connections=100",
}

// kintoSetup is what a part needs of Kinto.
type kintoSetup struct {
	kinto, postgres []string // further settings
	fill            func(*contender, *servers.Postgres) error
}

// startKinto starts Kinto on granian and PostgreSQL, and fills it.
func startKinto(ctx context.Context, dir string, setup kintoSetup) (_ *contender, versions string, err error) {
	venv, err := servers.Tool(ctx, ".", "venv")
	if err != nil {
		return nil, "", err
	}
	bin, err := servers.Tool(ctx, ".", "postgres")
	if err != nil {
		return nil, "", err
	}
	pg, err := servers.StartPostgres(ctx, bin, filepath.Join(dir, "pg"), slices.Concat(postgresSettings, setup.postgres)...)
	if err != nil {
		return nil, "", err
	}
	c := &contender{Name: "Kinto", api: "/v1", auth: authorization, stop: pg.Stop}
	defer func() {
		if err != nil {
			err = errors.Join(err, c.stop())
		}
	}()
	if err := pg.SQL(ctx, "postgres", strings.NewReader("CREATE DATABASE bench")); err != nil {
		return nil, "", err
	}
	if err := servers.MigrateKinto(ctx, venv, dir, pg.URL("bench")); err != nil {
		return nil, "", err
	}
	k, err := servers.StartKinto(ctx, servers.KintoOptions{
		Venv: venv, Dir: dir, Name: "kinto", INI: servers.INI("basicauth", append(servers.OnPostgres(pg.URL("bench")), setup.kinto...)...), Granian: granianSettings,
	})
	if err != nil {
		return nil, "", err
	}
	c.Addrs, c.processes = []string{k.Addr}, []interface{ PID() int }{k, pg}
	c.stop = func() error { return errors.Join(k.Kill(), pg.Stop()) }
	if err := errors.Join(c.make(ctx, bucketPath, seedPath, loadPath), setup.fill(c, pg)); err != nil {
		return nil, "", err
	}
	const script = `import platform, importlib.metadata as m
print(f"Kinto {m.version('kinto')} on granian {m.version('granian')}, Python {platform.python_version()}")`
	kinto, err := servers.Run(exec.CommandContext(ctx, filepath.Join(venv, "bin", "python"), "-c", script))
	if err != nil {
		return nil, "", err
	}
	postgres, err := servers.Run(exec.CommandContext(ctx, filepath.Join(bin, "postgres"), "--version"))
	return c, kinto + ", " + postgres, err
}

// fillBySQL writes records to the seed collection of Kinto with COPY. It adds the permission
// that creating them through the API would have added (the creator may write), and updates the
// planner's statistics.
func (c *contender) fillBySQL(ctx context.Context, pg *servers.Postgres, records int) error {
	_, body, err := c.call(ctx, http.MethodGet, "/", nil)
	var hello struct{ User struct{ ID string } }
	if err = errors.Join(err, json.Unmarshal(body, &hello)); err != nil {
		return err
	}
	r := piped(func(w io.Writer) {
		// Without the trigger that would set the timestamp of each row.
		fmt.Fprintln(w, "SET session_replication_role = replica;")
		fmt.Fprintln(w, "COPY objects (id, parent_id, resource_name, last_modified, data, deleted) FROM STDIN;")
		first := time.Now().Add(-seedAge)
		for i := range records {
			at := first.Add(time.Duration(i) * time.Millisecond).UTC().Format("2006-01-02 15:04:05.000")
			fmt.Fprintf(w, "%s\t%s\trecord\t%s\t%s\tf\n", recordID(i), seedPath, at, appendRecord(nil, i))
		}
		fmt.Fprintln(w, `\.`)
		fmt.Fprintln(w, "COPY access_control_entries (object_id, permission, principal) FROM STDIN;")
		for i := range records {
			fmt.Fprintf(w, "%s\twrite\t%s\n", seedRecord(i), hello.User.ID)
		}
		fmt.Fprintln(w, `\.`)
		fmt.Fprintln(w, "VACUUM ANALYZE; CHECKPOINT;")
	})
	return errors.Join(pg.SQL(ctx, "bench", r), r.Close())
}

// row has the cells of one workload on both servers, for all rounds.
type row struct {
	workload
	tried  []cell   // the trials that found Kinto's best number of connections
	best   int      // that number
	kinto  []cell   // at this number
	quinto [][]cell // by number of connections
}

// measureVersus compares quinto with Kinto.
func measureVersus(ctx context.Context, o options, dir string) (_ *part, err error) {
	k, versions, err := startKinto(ctx, dir, kintoSetup{fill: func(c *contender, pg *servers.Postgres) error { return c.fillBySQL(ctx, pg, o.records) }})
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, k.stop()) }()
	q, err := startFilled(ctx, o, dir, o.records)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, q.stop()) }()
	if err := errors.Join(q.has(ctx, o.records), k.has(ctx, o.records)); err != nil {
		return nil, err
	}
	var rows []*row
	var syncs []float64
	var steps []step
	for _, w := range workloads {
		if !o.workloads.MatchString(w.name) {
			continue
		}
		r := &row{workload: w, quinto: make([][]cell, len(w.conns))}
		rows = append(rows, r)
		for _, conns := range w.tries {
			c, err := k.measure(ctx, w, conns, o.time/3, o.records)
			if err != nil {
				return nil, err
			}
			r.tried = append(r.tried, c)
		}
		r.best = slices.MaxFunc(r.tried, func(a, b cell) int { return cmp.Compare(a.Rate, b.Rate) }).Conns
		for i, conns := range w.conns {
			steps = append(steps, step{fmt.Sprintf("quinto, %s at %d", w.name, conns), func() (cell, error) {
				c, err := q.measure(ctx, w, conns, o.time, o.records)
				if err == nil && w.name == "create" && conns == 1 {
					var sync time.Duration
					sync, err = measureSync(dir)
					syncs = append(syncs, milliseconds(sync))
				}
				return c, err
			}, &r.quinto[i]})
		}
		steps = append(steps, step{fmt.Sprintf("Kinto, %s at %d", w.name, r.best), func() (cell, error) { return k.measure(ctx, w, r.best, o.time, o.records) }, &r.kinto})
	}
	if err := takeRounds(ctx, o.rounds, steps); err != nil {
		return nil, err
	}
	p := &part{title: fmt.Sprintf("Beside Kinto, %d records", o.records),
		how: fmt.Sprintf("%d interleaved rounds, cells of %s after a warm-up; medians (least..most). %s.", o.rounds, o.time, versions)}
	p.versus(rows, spreadOf(syncs))
	return p, nil
}

// versus writes the comparison.
func (p *part) versus(rows []*row, syncs spread) {
	p.table("workload", "connections", "quinto /s", "p50 / p99 ms", "CPU ms", "errors", "Kinto /s at its best", "p50 / p99 ms", "CPU ms", "errors", "ratio of each round")
	client := 0.0
	for _, r := range rows {
		for i, conns := range r.conns {
			q := r.quinto[i]
			client = max(client, over(q, func(c cell) float64 { return c.ClientCPU }).most)
			p.row(r.what, conns, over(q, rate), latencies(q...), rounded(over(q, processor).median), failures(q),
				fmt.Sprintf("%s at %d", over(r.kinto, rate), r.best), latencies(r.kinto...), rounded(over(r.kinto, processor).median), failures(r.kinto),
				fmt.Sprintf("**%s**", ratio(q, r.kinto, rate)))
		}
		p.checkTarget(r, syncs)
	}
	p.chart("times Kinto at its best", 2, 10)
	p.say("Kinto's best number of connections, from a short round before (operations per second):\n")
	for _, r := range rows {
		fmt.Fprintf(&p.text, "- %s: **%d** (", r.what, r.best)
		for i, c := range r.tried {
			fmt.Fprintf(&p.text, "%s%d: %s", strings.Repeat(", ", min(i, 1)), c.Conns, rounded(c.Rate))
		}
		p.text.WriteString(")\n")
	}
	p.say("fdatasync of an appended 4 KiB on the same disk, right after create at one connection: p50 %s ms.\nThe client used up to %s cores while quinto was measured.", syncs, rounded(client))
	p.say("Settings, beside defaults:\n\n- PostgreSQL: `%s`\n- granian: `%s`\n- quinto and Kinto: basic authentication; Kinto keeps everything in PostgreSQL",
		strings.Join(postgresSettings, " "), strings.Join(granianSettings, " "))
}

// aims are the ratios to reach, with the best number of connections on both sides.
var aims = map[string]float64{"create": 20, "read": 50, "since0": 50, "since10": 50, "batch": 50}

// checkTarget compares a workload with its target.
func (p *part) checkTarget(r *row, syncs spread) {
	aim := aims[r.name]
	if aim == 0 {
		return
	}
	q := slices.MaxFunc(r.quinto, func(a, b []cell) int { return cmp.Compare(over(a, rate).median, over(b, rate).median) })
	found := ratio(q, r.kinto, rate)
	p.aim(found.median >= aim && failures(q) == "0", fmt.Sprintf("%s times, errors: %s", found, failures(q)), "%s, %d connections: ≥ %.0f times Kinto's best, no error", r.what, q[0].Conns, aim)
	if r.name == "create" {
		limit, found := 2*syncs.median+milliseconds(createOverhead), over(r.quinto[0], p50)
		p.aim(found.median <= limit, found.String()+" ms", "create, 1 connection: p50 ≤ two fdatasyncs + 3 ms = %s ms", rounded(limit))
	}
}

// measureSync repeatedly appends 4 KiB to a file in dir and calls fdatasync. It returns the
// median, which is the minimum time for a durable write on this disk.
func measureSync(dir string) (time.Duration, error) {
	f, err := os.Create(filepath.Join(dir, "fdatasync"))
	if err != nil {
		return 0, err
	}
	defer os.Remove(f.Name())
	defer f.Close()
	took := make([]time.Duration, syncTries)
	for i := range took {
		begun := time.Now()
		if _, err := f.Write(make([]byte, syncBytes)); err != nil {
			return 0, err
		}
		if err := syscall.Fdatasync(int(f.Fd())); err != nil {
			return 0, err
		}
		took[i] = time.Since(begun)
	}
	return cellOf(took).P50, nil
}
