package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"quinto/internal/servers"
	"quinto/scripts/internal/checker"
	"quinto/scripts/internal/clients"
)

const (
	steadyWriters = 8
	steadyPause   = 5 * time.Millisecond
	staleEvery    = 20 * time.Millisecond
)

// failover is one way to lose the leader.
type failover struct {
	title, fault string
	times        int
	hold         time.Duration
	bar          time.Duration // that p99 must not pass
}

var failovers = []failover{
	{"SIGKILL of the leader", "kill-leader", 100, 3 * time.Second, 3 * time.Second},
	{"planned stop of the leader", "stop-leader", 20, 2 * time.Second, 300 * time.Millisecond},
	{"the leader's disk hangs", "hung-disk-leader", 3, 15 * time.Second, 10 * time.Second},
}

// runFailover measures how long nothing is acknowledged when a leader is lost, and whether
// the other nodes answer stale reads all the time.
func (o *options) runFailover(ctx context.Context) error {
	if err := o.probe(); err != nil {
		return err
	}
	if err := o.build(ctx); err != nil {
		return err
	}
	o.before, o.after = time.Second, time.Second
	r, err := o.newRun(ctx, &fault{name: "failover", disks: o.noDisks == "", measured: true}, 3, o.seed)
	if err != nil {
		return r.finish(err)
	}
	steady, stop := context.WithCancel(ctx)
	reads := r.readStale(steady)
	var writing sync.WaitGroup
	for i := range steadyWriters {
		writing.Go(func() { r.writeSteadily(steady, i) })
	}
	var failed error
	for _, f := range failovers {
		h := *faultNamed(f.fault)
		if failed == nil && h.missing(o) == "" { // after a failure the cluster may not be whole
			h.times, h.hold, h.do = min(f.times, cmp.Or(o.count, f.times)), f.hold, untilReady(h.do)
			r.fault = &h
			failed = r.inject(ctx)
		}
	}
	stop()
	writing.Wait()
	stale := reads()
	failed = errors.Join(failed, r.close())
	history, err := checker.LoadFile(r.history())
	if err == nil {
		err = o.reportFailover(history, stale, failed)
	}
	r.leave(err == nil)
	return err
}

// writeSteadily writes one record after another, so that short gaps show, and records when
// each was acknowledged. It turns to another node when one does not answer.
func (r *run) writeSteadily(ctx context.Context, writer int) {
	for i, at := 0, writer; servers.Sleep(ctx, steadyPause) == nil; i++ {
		req := &clients.Request{Method: http.MethodPut, Path: fmt.Sprintf("%s/w%d-%d", clients.RecordsPath, writer, i%100), User: clients.Owner,
			Body: fmt.Appendf(nil, `{"data":{"v":"%d"}}`, i), Header: map[string]string{"Idempotency-Key": fmt.Sprintf("%d-%d", writer, i)}}
		for {
			a := send(ctx, r.cluster.Nodes[at%len(r.cluster.Nodes)], req, time.Second)
			if a.Decided() {
				break
			}
			at++
			if servers.Sleep(ctx, steadyPause) != nil {
				return
			}
		}
		r.rec.Add(&checker.Line{Op: &checker.Op{Return: r.load.Now(), Status: http.StatusOK, Parts: []checker.Part{{Kind: checker.Put}}}})
	}
}

// untilReady makes healing take until all nodes serve, so that the next leader is not missed
// for two reasons.
func untilReady(do injector) injector {
	return func(ctx context.Context, r *run) (string, func() error, error) {
		hit, heal, err := do(ctx, r)
		return hit, func() error { return errors.Join(heal(), r.cluster.WaitReady(ctx, r.cluster.Nodes...)) }, err
	}
}

// staleRead is one read at the level `stale`.
type staleRead struct {
	node        string
	call, until int64
	answer      clients.Answer
}

// readStale reads from every node until ctx ends. The result waits for the last answers.
func (r *run) readStale(ctx context.Context) func() []staleRead {
	req := &clients.Request{Method: http.MethodGet, Path: clients.CollectionPath, User: clients.Owner, Header: map[string]string{"Quinto-Consistency": "stale"}}
	all := make([][]staleRead, len(r.cluster.Nodes))
	var wg sync.WaitGroup
	for i, n := range r.cluster.Nodes {
		wg.Go(func() {
			for servers.Sleep(ctx, staleEvery) == nil {
				s := staleRead{node: n.Name, call: r.load.Now()}
				s.answer = send(context.Background(), n, req, time.Second)
				s.until = r.load.Now()
				all[i] = append(all[i], s)
			}
		})
	}
	return func() []staleRead {
		wg.Wait()
		return slices.Concat(all...)
	}
}

// hit says whether the node was down, or about to be, during the read.
func (s *staleRead) hit(faults []*checker.Fault) bool {
	return slices.ContainsFunc(faults, func(f *checker.Fault) bool { return f.Target == s.node && s.until >= f.Begin && s.call <= f.Healed })
}

func (o *options) reportFailover(h *checker.History, reads []staleRead, failed error) error {
	var rows [][]any
	for _, f := range failovers {
		var all []time.Duration
		for _, t := range timesOf(h, f.hold) {
			if t.fault.Name == f.fault {
				all = append(all, t.outage)
			}
		}
		if len(all) == 0 {
			rows = append(rows, []any{f.title, "skipped: " + cmp.Or(faultNamed(f.fault).missing(o), "none was seen through"), "", "", "", "", f.bar.String()})
			continue
		}
		slices.Sort(all)
		p99 := servers.Percentile(all, 0.99)
		rows = append(rows, []any{f.title, len(all), servers.Percentile(all, 0.5), servers.Percentile(all, 0.95), p99, all[len(all)-1], f.bar.String()})
		if p99 > f.bar {
			failed = errors.Join(failed, fmt.Errorf("%s: p99 is %s, the bar %s", f.title, p99, f.bar))
		}
	}
	stale, err := checkStale(reads, h.Faults)
	failed = errors.Join(failed, err)
	p := &page{"# Failover"}
	p.text("Made by `make soak ONLY=failover`: three nodes with the default settings, %d writers that turn to another node when one does not answer, and a reader of\n"+
		"`stale` at each node. The table has the longest time without an acknowledged write around the event.", steadyWriters)
	p.table("event | times | p50 | p95 | p99 | longest | bar (p99)", rows)
	if failed != nil {
		p.text("Not as it should be:\n\n- %s", strings.ReplaceAll(failed.Error(), "\n", "\n- "))
	}
	p.text("Reads at `stale` from nodes that lived: %s", stale)
	fmt.Print(p)
	return errors.Join(failed, o.write(p))
}

// checkStale says how the nodes that were not hit answered.
func checkStale(reads []staleRead, faults []*checker.Fault) (string, error) {
	var answered, unanswered int
	var longest time.Duration
	var first error
	last := map[string]int64{} // answer of a node
	for _, s := range reads {
		switch {
		case s.hit(faults):
			delete(last, s.node)
		case !s.answer.Decided(): // a 404 is an answer: a node that has just started shows an older state
			unanswered++
			if first == nil {
				first = errors.Join(fmt.Errorf("%s did not answer a stale read: %d %.100s", s.node, s.answer.Status, s.answer.Body), s.answer.Err)
			}
		default:
			if before, ok := last[s.node]; ok {
				longest = max(longest, time.Duration(s.until-before))
			}
			last[s.node] = s.until
			answered++
		}
	}
	return fmt.Sprintf("%d answered, %d not; the longest pause between two answers of one node was %d ms.", answered, unanswered, longest.Milliseconds()), first
}
