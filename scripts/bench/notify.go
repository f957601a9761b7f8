package main

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"net"
	"net/http"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/valyala/fasthttp"

	"quinto/internal/freeport"
	"quinto/scripts/internal/testcluster"
)

// Targets for webhooks.
const (
	notifyRateAim   = 2000 // events delivered per second
	notifyAim       = 20   // ms from a write to its delivery
	notifyDeadAim   = 1.2  // maximum ratio to the metrics without dead receivers
	notifyRepeatAim = 2.0  // seconds of deliveries before a failover that may be repeated
)

const (
	partitions  = 50                      // number of collections, written in turn
	steadyRate  = 2500                    // events per second, in batches
	paceRate    = 100                     // single writes per second
	notifyConns = 64                      // more than are ever needed at once
	pauseTakes  = 2500 * time.Millisecond // the leader checks every second whether a listener is paused
)

// hooked is a cluster with a webhook for every change of a record, and its receiver.
type hooked struct {
	*contender
	*receiver
	next int // number of the next record

	mu   sync.Mutex
	sent map[string]time.Time // when each acknowledged record was sent, by its path
}

// startHooked starts a cluster. With dead, there are two more listeners: one receiver refuses
// connections, and the other never answers.
func startHooked(ctx context.Context, o options, dir string, dead bool) (h *hooked, err error) {
	h = &hooked{sent: map[string]time.Time{}}
	if h.receiver, err = newReceiver(); err != nil {
		return nil, err
	}
	url, stop, err := receive(h.serve)
	if err != nil {
		return nil, err
	}
	hook := func(name, url string) []string {
		return []string{name, "use = quinto.webhook", "url = " + url, "secret = " + secret, "resources = record"}
	}
	hooks := [][]string{hook("hook", url)}
	if dead {
		refusing, err := freeport.Addr()
		if err != nil {
			return nil, err
		}
		silent, err := net.Listen("tcp4", "127.0.0.1:0") // connections are never accepted
		if err != nil {
			return nil, err
		}
		hooks = append(hooks, hook("refusing", "http://"+refusing+"/"), hook("hanging", "http://"+silent.Addr().String()+"/"))
	}
	if h.contender, err = startQuinto(ctx, testcluster.Options{Binary: o.quinto, Dir: dir, Nodes: nodes, Settings: listeners(hooks...)}); err != nil {
		return nil, errors.Join(err, stop())
	}
	end := h.stop
	h.stop = func() error { return errors.Join(end(), stop()) }
	err = h.make(ctx, deadPath)
	for i := range partitions {
		err = errors.Join(err, h.make(ctx, partition(i)))
	}
	if err == nil {
		_, _, err = h.pace(ctx, o) // registers the listener, and warms everything up
	}
	if err != nil {
		return nil, errors.Join(err, h.stop())
	}
	return h, nil
}

func partition(i int) string {
	return fmt.Sprintf("%s/collections/partition%d", bucketPath, i%partitions)
}

func partitionRecord(i int) string { return fmt.Sprintf("%s/records/r%d", partition(i), i) }

func deadRecord(i int) string { return fmt.Sprintf("%s/records/r%d", deadPath, i) }

// fill writes n records as fast as it can, and returns their paths.
func (h *hooked) fill(ctx context.Context, n int, pathOf func(i int) string) ([]string, error) {
	paths := make([]string, n)
	for i := range paths {
		paths[i] = pathOf(h.next + i)
	}
	h.next += n
	return paths, h.put(ctx, h.next-n, h.next, batchSize, pathOf)
}

// write writes this many records per second, size in each request, and records which were
// acknowledged.
func (h *hooked) write(ctx context.Context, span time.Duration, rate, size int) (cell, map[string]time.Time, error) {
	h.mu.Lock()
	h.sent = map[string]time.Time{}
	h.mu.Unlock()
	c, err := load{on: h.contender, conns: notifyConns, time: span, rate: float64(rate / size), op: func(_ *rand.Rand, req *fasthttp.Request) check {
		h.mu.Lock()
		from, sent := h.next, time.Now()
		h.next += size
		h.mu.Unlock()
		verify := check(checkCreated)
		if size == 1 {
			send(req, http.MethodPut, "http://bench/v1"+partitionRecord(from), fmt.Appendf(nil, `{"data":%s}`, appendRecord(nil, from)))
		} else {
			post(req, "http://bench/v1/batch", batchOf(from, from+size, partitionRecord))
			verify = checkBatch(size)
		}
		return func(status int, body []byte) error {
			err := verify(status, body)
			h.mu.Lock()
			defer h.mu.Unlock()
			for i := from; i < from+size && err == nil; i++ {
				h.sent[partitionRecord(i)] = sent
			}
			return err
		}
	}}.run(ctx)
	return c, h.sent, err
}

// pace writes single records at a moderate rate, and measures the time from each write to its
// delivery.
func (h *hooked) pace(ctx context.Context, o options) (writes, deliveries cell, err error) {
	writes, sent, err := h.write(ctx, o.time, paceRate, 1)
	if err = errors.Join(err, writes.clean()); err != nil {
		return writes, deliveries, err
	}
	came, err := h.came(ctx, slices.Collect(maps.Keys(sent)))
	var took []time.Duration
	for path, at := range came {
		took = append(took, at.Sub(sent[path]))
	}
	return writes, cellOf(took), err
}

// burst measures the time from the first of n writes until all are delivered.
func (h *hooked) burst(ctx context.Context, n int) (cell, error) {
	begun := time.Now()
	paths, err := h.fill(ctx, n, partitionRecord)
	if err != nil {
		return cell{}, err
	}
	_, err = h.came(ctx, paths)
	return cellOf([]time.Duration{time.Since(begun)}), err
}

// waiting pauses deliveries until n events wait, and measures how fast they are then delivered.
func (h *hooked) waiting(ctx context.Context, n int) (cell, error) {
	if _, err := h.command(ctx, "hooks", "pause", "hook"); err != nil {
		return cell{}, err
	}
	time.Sleep(pauseTakes)
	paths, err := h.fill(ctx, n, partitionRecord)
	if err != nil {
		return cell{}, err
	}
	if _, err := h.command(ctx, "hooks", "resume", "hook"); err != nil {
		return cell{}, err
	}
	came, err := h.came(ctx, paths)
	return cell{Rate: pace(came), Done: n}, err
}

// pace returns the deliveries per second, from the first to the last.
func pace(came map[string]time.Time) float64 {
	times := slices.SortedFunc(maps.Values(came), time.Time.Compare)
	if len(times) < 2 {
		return 0
	}
	return float64(len(times)-1) / times[len(times)-1].Sub(times[0]).Seconds()
}

// steady writes at an even rate, and counts the deliveries in the same time.
func (h *hooked) steady(ctx context.Context, o options) (cell, error) {
	begun := time.Now()
	writes, sent, err := h.write(ctx, o.time, steadyRate, batchSize)
	if err = errors.Join(err, writes.clean()); err != nil {
		return cell{}, err
	}
	ended := time.Now()
	came, err := h.came(ctx, slices.Collect(maps.Keys(sent)))
	in := 0
	for _, at := range came {
		if at.Before(ended) {
			in++
		}
	}
	return cell{Rate: float64(in) / ended.Sub(begun).Seconds(), Done: in}, err
}

// measureNotify measures webhooks on three nodes.
func measureNotify(ctx context.Context, o options, dir string) (_ *part, err error) {
	alone, err := startHooked(ctx, o, filepath.Join(dir, "alone"), false)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, alone.stop()) }()
	p := &part{title: "From a write to its delivery"}
	dead, err := p.besideDead(ctx, o, dir, alone)
	if err != nil {
		return nil, err
	}
	var waiting, steady []cell
	events := o.records / 5
	if err := takeRounds(ctx, o.rounds, []step{
		{"waiting events", func() (cell, error) { return alone.waiting(ctx, events) }, &waiting},
		{"events at an even rate", func() (cell, error) { return alone.steady(ctx, o) }, &steady},
	}); err != nil {
		return nil, err
	}
	found := over(waiting, rate)
	p.aim(found.median >= notifyRateAim, found, "%d waiting events of %d collections: ≥ %d delivered a second", events, partitions, notifyRateAim)
	found = over(steady, rate)
	p.aim(found.median >= notifyRateAim, found, "%d events a second written by batches of %d meanwhile: ≥ %d delivered a second", steadyRate, batchSize, notifyRateAim)
	if err := p.failovers(ctx, o, alone); err != nil {
		return nil, err
	}
	p.how = fmt.Sprintf("Three nodes, clients and the receiver on one machine; %d rounds of %s, medians (least..most). Each of the %d changes came, with a good signature, in the order of its collection; what came twice had the id of the first.",
		o.rounds, o.time, len(alone.first)+dead)
	return p, nil
}

// besideDead compares a cluster without dead receivers to one with them. It returns how many
// changes the second one delivered.
func (p *part) besideDead(ctx context.Context, o options, dir string, alone *hooked) (changes int, err error) {
	beside, err := startHooked(ctx, o, filepath.Join(dir, "dead"), true)
	if err != nil {
		return 0, err
	}
	defer func() { err = errors.Join(err, beside.stop()) }()
	var writes, deliveries, bursts [2][]cell
	var steps []step
	for i, h := range []*hooked{alone, beside} {
		what := []string{"without", "with"}[i] + " dead receivers: "
		steps = append(steps, step{what + "deliveries", func() (cell, error) {
			w, d, err := h.pace(ctx, o)
			writes[i] = append(writes[i], w)
			return d, err
		}, &deliveries[i]}, step{what + "a burst", func() (cell, error) { return h.burst(ctx, o.records/20) }, &bursts[i]})
	}
	if err := takeRounds(ctx, o.rounds, steps); err != nil {
		return 0, err
	}
	p.say("%d single writes a second through all nodes; a burst is %d events. Without dead receivers, and with two more listeners that want every change: the receiver of one refuses connections, that of the other never answers.", paceRate, o.records/20)
	p.table("ms", "without", "with", "ratio of the rounds")
	for _, row := range []struct {
		what  string
		cells [2][]cell
		of    func(cell) float64
	}{
		{"a write, p50", writes, p50}, {"a write, p99", writes, p99}, {"from a write to its delivery, p50", deliveries, p50},
		{"from a write to its delivery, p99", deliveries, p99}, {"a burst until all is delivered", bursts, p50},
	} {
		slower := ratio(row.cells[1], row.cells[0], row.of)
		p.row(row.what, over(row.cells[0], row.of), over(row.cells[1], row.of), slower)
		if !strings.HasSuffix(row.what, "p99") {
			p.aim(slower.median <= notifyDeadAim, slower, "two dead receivers, %s: ≤ %.1f times that without", row.what, notifyDeadAim)
		}
	}
	found := over(deliveries[0], p50)
	p.aim(found.median <= notifyAim, found.String()+" ms", "from a write to its delivery at %d writes a second: p50 ≤ %d ms", paceRate, notifyAim)
	return len(beside.first), nil
}

// failovers refuses the deliveries of one collection, kills the leader while it delivers the
// others, and checks what is repeated. Then it accepts the collection again.
func (p *part) failovers(ctx context.Context, o options, h *hooked) error {
	behind := o.records / 10
	p.say("One collection is refused with %d events waiting, the others get events at an even rate, and the leader is killed:", behind)
	p.table("delivered before", "of them came twice", "the oldest of these, s before the kill", "s until the next delivery", "events a second of the refused collection, once it is taken again")
	oldest := 0.0
	for range o.rounds {
		h.refuse.Store(true)
		dead, err := h.fill(ctx, behind, deadRecord)
		if err != nil {
			return err
		}
		leader, err := h.Leader(ctx)
		if err != nil {
			return err
		}
		begun, killed := time.Now(), make(chan time.Time, 1)
		time.AfterFunc(o.time, func() {
			at := time.Now()
			_ = leader.Kill() // if this fails, the start below fails too
			killed <- at
		})
		_, sent, err := h.write(ctx, o.time+time.Second/2, steadyRate/5, batchSize) // some writes fail because the node is down
		if err != nil {
			return err
		}
		at := <-killed
		if err := errors.Join(leader.Start(), leader.WaitReady(ctx)); err != nil {
			return err
		}
		// One more change of each collection comes after everything before.
		last, err := h.fill(ctx, partitions, partitionRecord)
		if err != nil {
			return err
		}
		if _, err := h.came(ctx, slices.AppendSeq(last, maps.Keys(sent))); err != nil {
			return err
		}
		before, twice, old, gap := h.around(begun, at)
		oldest = max(oldest, old)
		h.refuse.Store(false)
		came, err := h.came(ctx, dead)
		if err != nil {
			return err
		}
		p.row(before, twice, rounded(old), rounded(gap), rounded(pace(came)))
	}
	p.aim(oldest <= notifyRepeatAim, rounded(oldest)+" s", "kill -9 of the leader with %d events in a dead partition: what is repeated of the others is ≤ %.0f s old", behind, notifyRepeatAim)
	return nil
}

// around counts the deliveries from begun until the leader was killed, and how many of them were
// repeated. oldest is how many seconds before the kill the oldest repeated one first arrived,
// and gap is how long after the kill the next delivery arrived.
func (r *receiver) around(begun, killed time.Time) (before, twice int, oldest, gap float64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	next := time.Now()
	for _, a := range r.first {
		if a.at.After(killed) && a.at.Before(next) {
			next = a.at
		} else if a.at.After(begun) && a.at.Before(killed) {
			before++
		}
	}
	for _, again := range r.repeats {
		if again.first.Before(killed) && again.again.After(killed) {
			if again.again.Before(next) {
				next = again.again
			}
			twice++
			oldest = max(oldest, killed.Sub(again.first).Seconds())
		}
	}
	return before, twice, oldest, next.Sub(killed).Seconds()
}
