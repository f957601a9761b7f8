package main

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"runtime"
	"slices"
	"strings"
	"sync"
	"time"

	"quinto/internal/servers"
	"quinto/scripts/internal/clients"
	"quinto/scripts/internal/testcluster"
)

const (
	writer       = "tester" // the user of testcluster, which reads the records back
	flooder      = "flooder"
	shopRecords  = "/buckets/shop/collections/orders/records"
	orderPause   = 200 * time.Millisecond // of each worker, after a try
	restartPause = 5 * time.Second        // RestartSec of quinto.service
	dayLimit     = 5 * time.Minute
)

// diary is what happened on one day.
type diary struct {
	hands    string // what the operator did
	notes    []string
	mayLose  bool // the day is beyond what a cluster promises
	mu       sync.Mutex
	acked    []string
	last     time.Time     // of the newest acknowledgement
	gap      time.Duration // the longest between two
	slowest  time.Duration // of a write, with all its tries
	repeated int           // writes that needed several tries
}

// runProduction takes one cluster through all bad days.
func (o *options) runProduction(ctx context.Context) error {
	if os.Getenv(isolated) == "" {
		return errors.New("production needs root on Linux")
	}
	if err := o.build(ctx); err != nil {
		return err
	}
	if err := o.probe(); err != nil {
		return err
	}
	if why := cmp.Or(o.noNetwork, o.noDisks, o.noSkewing); why != "" {
		return errors.New(why)
	}
	w, err := o.newWorld("production", o.seed)
	if err != nil {
		return err
	}
	s := &site{world: w, today: &diary{}, failed: map[*testcluster.Node]time.Time{}}
	p, err := s.play(ctx)
	if err := w.finish(err); err != nil {
		return err
	}
	return o.write(p)
}

func (s *site) play(ctx context.Context) (p *page, err error) {
	binary := s.o.quinto
	if s.o.only.MatchString("upgrade") {
		// From that day on, the nodes and the commands use the new program.
		if s.o.quinto, err = buildNext(ctx, s.dir); err != nil {
			return nil, err
		}
	}
	begun := time.Now()
	if err := s.install(ctx, binary); err != nil {
		return nil, err
	}
	if err := s.openShop(ctx); err != nil {
		return nil, err
	}
	var rows [][]any
	var stories []string
	var loads []float64
	for _, d := range badDays {
		if !s.o.only.MatchString(d.name) {
			continue
		}
		row, err := s.live(ctx, d)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", d.name, err)
		}
		s.o.say("%v %v", row, s.today.notes)
		rows, loads = append(rows, row), append(loads, servers.LoadAverage())
		stories = append(stories, strings.Join(append([]string{"- **" + d.name + ".**", d.story}, s.today.notes...), " "))
	}
	if len(rows) == 0 {
		return nil, errors.New("--only matches no day")
	}
	p = &page{"# Bad days in production"}
	p.text("Written by `make soak ONLY=production` on %s: one run of %.0f s, on one machine with %d cores. Its load average at the ends of the days was %.1f to %.1f.",
		begun.Format(time.DateOnly), time.Since(begun).Seconds(), runtime.NumCPU(), slices.Min(loads), slices.Max(loads))
	p.table("day | seconds without writes | slowest write, seconds | alerts that fired | hands | acknowledged | sent again | lost", rows)
	p.text("%s", strings.Join(stories, "\n"))
	p.text(productionMethod, workers, orderPause, tryLimit, alertSpeed)
	return p, nil
}

const productionMethod = `## How it is measured

- One cluster lives through all days. Each node has its own network namespace and file system. The files of quinto, HAProxy and Prometheus come from
  [Production](../docs/how-to/production.md), with DNS names and a shared folder for backups. There is no systemd: the test starts a node again if it fails.
- %d clients write through HAProxy. Each pauses %s between tries, gives a try %s, and repeats a write until it is acknowledged.
  "Without writes" is the longest time in which none of them got an acknowledgement, so that pause is its normal value.
- Prometheus has the shipped rules, but **all their times are divided by %d**, and it scrapes each second. A real alert takes that much longer.
  The operator is a script that acts at once. Where hands are needed, add your own time.
- A day ends when three voters are ready and no alert is pending. Every node must then have every record of all days, and the same hash.
- There are only some thousand small records. With more data, an empty node and a restore take longer.`

// openShop creates the users, and the collection that they write to.
func (s *site) openShop(ctx context.Context) error {
	for _, user := range []string{"admin", writer, flooder} {
		if _, err := s.command(ctx, s.cluster.Nodes[0], "create-user", "-u", user, "-p", user); err != nil {
			return err
		}
	}
	return errors.Join(s.administer(ctx, http.MethodPut, "/buckets/shop", `{"permissions":{"write":["account:`+writer+`"]}}`),
		s.administer(ctx, http.MethodPut, "/buckets/shop/collections/orders", ""), s.calm(ctx))
}

// request makes one try through the load balancer.
func (s *site) request(ctx context.Context, user, method, path, body string) clients.Answer {
	ctx, cancel := context.WithTimeout(ctx, tryLimit)
	defer cancel()
	return clients.SendHTTP(ctx, s.client, "https://127.0.0.1/v1"+path, &clients.Request{Method: method, Body: []byte(body), User: user})
}

func refusal(a clients.Answer) error {
	if a.Err == nil && a.Status >= http.StatusMultipleChoices {
		return fmt.Errorf("%d %.200s", a.Status, a.Body)
	}
	return a.Err
}

func (s *site) administer(ctx context.Context, method, path, body string) error {
	return until(ctx, func() error { return refusal(s.request(ctx, "admin", method, path, body)) })
}

// live plays one day while clients write, and returns its row of the table.
func (s *site) live(ctx context.Context, d badDay) ([]any, error) {
	ctx, cancel := context.WithTimeout(ctx, dayLimit)
	defer cancel()
	leader, err := s.cluster.Leader(ctx)
	if err != nil {
		return nil, err
	}
	begun := time.Now()
	t := &diary{hands: "no", last: begun}
	s.today = t
	writing, stop := context.WithCancel(ctx)
	var wg sync.WaitGroup
	for range workers {
		wg.Go(func() {
			for servers.Sleep(writing, orderPause) == nil {
				s.order(ctx)
			}
		})
	}
	if err = errors.Join(servers.Sleep(ctx, time.Second), d.do(s, ctx, leader)); err == nil {
		err = errors.Join(s.whole(ctx), servers.Sleep(ctx, 2*time.Second), s.calm(ctx))
	}
	if stop(); err != nil {
		cancel()
	}
	wg.Wait()
	if err != nil {
		return nil, err
	}
	fired, err := s.query(ctx, fmt.Sprintf(`count by (alertname) (count_over_time(ALERTS{alertstate="firing"}[%dms]))`, time.Since(begun).Milliseconds()))
	if err != nil {
		return nil, err
	}
	if d.silent && len(fired) > 0 {
		return nil, fmt.Errorf("false alarm: %v", fired)
	}
	lost, err := s.countLost(ctx)
	if lost > 0 && !t.mayLose {
		err = fmt.Errorf("%d acknowledged writes are lost", lost)
	}
	return []any{d.name, fmt.Sprintf("%.1f", t.gap.Seconds()), fmt.Sprintf("%.1f", t.slowest.Seconds()),
		cmp.Or(strings.Join(fired, ", "), "none"), t.hands, len(t.acked), t.repeated, lost}, err
}

// order sends a new record until it is acknowledged, or ctx ends.
func (s *site) order(ctx context.Context) {
	id, begun, repeated := rand.Text(), time.Now(), 0
	for refusal(s.request(ctx, writer, http.MethodPut, shopRecords+"/"+id, `{"data":{"content":"`+id+`"}}`)) != nil {
		if repeated = 1; servers.Sleep(ctx, orderPause) != nil {
			return
		}
	}
	t := s.today
	t.mu.Lock()
	defer t.mu.Unlock()
	t.gap, t.slowest, t.last = max(t.gap, time.Since(t.last)), max(t.slowest, time.Since(begun)), time.Now()
	t.acked, t.repeated = append(t.acked, id), t.repeated+repeated
}

// countLost counts the acknowledged records of all days that some node lacks. Each counts once.
func (s *site) countLost(ctx context.Context) (int, error) {
	s.acked = append(s.acked, s.today.acked...)
	all := len(s.acked)
	for _, n := range s.cluster.Nodes {
		stored, err := n.Records(ctx, shopRecords)
		if err != nil {
			return 0, err
		}
		s.acked = slices.DeleteFunc(s.acked, func(id string) bool { return stored[id] != id })
	}
	_, err := s.cluster.SameState(ctx)
	return all - len(s.acked), errors.Join(err, each(s.cluster.Nodes, noPanic))
}

func (s *site) note(format string, args ...any) {
	s.today.notes = append(s.today.notes, fmt.Sprintf(format, args...))
}

// await is like until. Meanwhile it starts nodes again that have failed, as systemd does.
func (s *site) await(ctx context.Context, do func() error) error {
	return until(ctx, func() error {
		for _, n := range s.cluster.Nodes {
			switch {
			case n.ExitCode() <= 0:
				delete(s.failed, n)
			case s.failed[n].IsZero():
				s.failed[n] = time.Now()
			case time.Since(s.failed[n]) >= restartPause:
				s.note("%s ended with code %d, and was started again.", n.Name, n.ExitCode())
				delete(s.failed, n)
				if err := n.Start(); err != nil {
					return err
				}
			}
		}
		if err := do(); err != nil {
			return errors.Join(err, servers.Sleep(ctx, 250*time.Millisecond))
		}
		return nil
	})
}

// whole waits until each node says that it is a ready voter.
func (s *site) whole(ctx context.Context) error {
	return s.await(ctx, func() error {
		return each(s.cluster.Nodes, func(n *testcluster.Node) error {
			_, err := s.command(ctx, n, "cluster", "wait", "--ready", n.Name, "--timeout", "2s")
			return err
		})
	})
}

// calm waits until Prometheus sees three ready nodes, and no alert is pending or fires.
func (s *site) calm(ctx context.Context) error {
	return s.await(ctx, func() error {
		left, err := s.query(ctx, "ALERTS or absent(sum(kinto_ready) == 3)")
		if len(left) > 0 {
			return fmt.Errorf("alerts stay, or a node is not scraped: %q", left)
		}
		return err
	})
}

// alerted waits until an alert fires.
func (s *site) alerted(ctx context.Context, name string) error {
	return s.await(ctx, func() error {
		firing, err := s.query(ctx, `ALERTS{alertstate="firing"}`)
		if err == nil && !slices.Contains(firing, name) {
			err = fmt.Errorf("%s does not fire, only %v", name, firing)
		}
		return err
	})
}

// query asks Prometheus, and returns the label alertname of each series, sorted.
func (s *site) query(ctx context.Context, expression string) (alerts []string, err error) {
	a := clients.SendHTTP(ctx, s.client, "http://"+prometheusAddr+"/api/v1/query?query="+url.QueryEscape(expression), &clients.Request{Method: http.MethodGet})
	var answer struct {
		Data struct {
			Result []struct{ Metric map[string]string }
		}
	}
	if err := cmp.Or(refusal(a), json.Unmarshal(a.Body, &answer)); err != nil {
		return nil, fmt.Errorf("prometheus: %w", err)
	}
	for _, series := range answer.Data.Result {
		alerts = append(alerts, series.Metric["alertname"])
	}
	slices.Sort(alerts)
	return alerts, nil
}
