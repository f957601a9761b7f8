package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"net/http"
	"path/filepath"
	"runtime/debug"
	"sync"
	"sync/atomic"
	"time"

	"github.com/valyala/fasthttp"
	"golang.org/x/sync/errgroup"

	"quinto/internal/servers"
	"quinto/scripts/internal/testcluster"
)

// Targets for live streams.
const (
	liveMemoryAim = 32 << 10 // memory of the node for each stream, in bytes
	liveFanOutAim = time.Second
	liveWriterAim = 1.2 // maximum ratio of the writers' p99 with streams to that without
)

const (
	liveCollections = 100             // collections for idle streams
	liveWatchers    = 10              // streams on the collection that is written
	liveFanOuts     = 5               // writes that go to all streams
	liveWriters     = 4               // connections that write as fast as they can
	liveConns       = 64              // for writes at a fixed rate; more than are ever needed at once
	liveDialers     = 32              // streams that are opened at the same time
	liveSettle      = 2 * time.Second // time for the garbage collection after streams were opened or closed
	clientMemory    = 1 << 30         // this program does not collect garbage below this limit
)

func liveCollection(i int) string { return fmt.Sprintf("%s/collections/live%d", bucketPath, i) }

// streams are the live streams of one user on a node.
type streams struct {
	on             *contender
	watching, idle int // on the collection that is written, and on the others
	open           []net.Conn
	readers        sync.WaitGroup
	changes, ended atomic.Int64
}

// want opens and closes streams until there are this many.
func (s *streams) want(ctx context.Context, watching, idle int) error {
	if s.watching == watching && s.idle == idle {
		return nil
	}
	for _, c := range s.open {
		_ = c.Close() // there is nothing left to read
	}
	s.readers.Wait()
	s.ended.Store(0)
	s.watching, s.idle, s.open = watching, idle, make([]net.Conn, watching+idle)
	var group errgroup.Group
	group.SetLimit(liveDialers)
	for i := range s.open {
		group.Go(func() (err error) {
			of := 0
			if i >= watching {
				of = 1 + i%liveCollections
			}
			s.open[i], err = s.start(ctx, liveCollection(of))
			return err
		})
	}
	err := group.Wait()
	time.Sleep(liveSettle)
	return err
}

// start returns when the stream is live.
func (s *streams) start(ctx context.Context, collection string) (net.Conn, error) {
	c, err := (&net.Dialer{}).DialContext(ctx, "tcp4", s.on.Addrs[0])
	if err != nil {
		return nil, err
	}
	fmt.Fprintf(c, "GET /v1%s/records HTTP/1.1\r\nHost: quinto\r\nAuthorization: %s\r\nAccept: text/event-stream\r\n\r\n", collection, s.on.auth)
	lines := bufio.NewReaderSize(c, 512)
	if status, _, err := lines.ReadLine(); err != nil || string(status) != "HTTP/1.1 200 OK" {
		return c, errors.Join(err, fmt.Errorf("no stream: %s", status))
	}
	s.readers.Go(func() {
		for {
			switch line, _, err := lines.ReadLine(); {
			case err != nil || string(line) == "event: end":
				s.ended.Add(1)
				return
			case string(line) == "event: change":
				s.changes.Add(1)
			}
		}
	})
	return c, nil
}

// got waits until the streams have got exactly this many changes.
func (s *streams) got(ctx context.Context, want int64) error {
	for end := time.Now().Add(callTimeout); s.changes.Load() < want && s.ended.Load() == 0 && time.Now().Before(end) && ctx.Err() == nil; {
		time.Sleep(time.Millisecond)
	}
	if got, ended := s.changes.Load(), s.ended.Load(); got != want || ended > 0 {
		return fmt.Errorf("%d changes came to the streams, of %d; %d streams ended", got, want, ended)
	}
	return nil
}

// write writes to the watched collection. Each watching stream must get each write exactly once.
func (s *streams) write(ctx context.Context, conns int, span time.Duration, rate float64) (cell, error) {
	s.changes.Store(0)
	var written atomic.Int64
	uri, body := recordsOf(liveCollection(0))+"/w", []byte(`{"data":{"title":"a record of some size","n":1}}`)
	c, err := load{on: s.on, conns: conns, time: span, rate: rate, op: func(r *rand.Rand, req *fasthttp.Request) check {
		send(req, http.MethodPut, fmt.Sprint(uri, r.IntN(400)), body)
		return func(status int, body []byte) error {
			if status > http.StatusCreated {
				return wrong(status, body)
			}
			written.Add(1)
			return nil
		}
	}}.run(ctx)
	if err = errors.Join(err, c.clean()); err == nil {
		err = s.got(ctx, written.Load()*int64(s.watching))
	}
	return c, err
}

// measureLive measures the live streams of one node: the memory for each stream, how long one
// write takes to reach all streams, and how much idle streams slow down writers.
func measureLive(ctx context.Context, o options, dir string) (_ *part, err error) {
	defer debug.SetGCPercent(debug.SetGCPercent(-1))
	debug.SetMemoryLimit(clientMemory)
	all := o.records / 10
	c, err := startQuinto(ctx, testcluster.Options{Binary: o.quinto, Dir: filepath.Join(dir, "quinto"),
		Settings: []string{fmt.Sprintf("quinto.limit_streams = %d", 4*all), fmt.Sprintf("quinto.limit_user_streams = %d", 2*all)}})
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, c.stop()) }()
	for i := range liveCollections + 1 {
		if err := c.make(ctx, liveCollection(i)); err != nil {
			return nil, err
		}
	}
	s := &streams{on: c}
	// The first writes are slow because files are new, so they are not measured.
	warm, err := s.write(ctx, liveWriters, 2*o.time, 0)
	if err != nil {
		return nil, err
	}
	p := &part{title: fmt.Sprintf("%d streams on one node", all)}
	if err := p.fanOut(ctx, s, all); err != nil {
		return nil, err
	}
	half := warm.Rate / 2
	rows := [2]struct {
		what          string
		conns         int
		rate          float64
		without, with []cell
	}{
		{what: fmt.Sprintf("%.0f writes a second", half), conns: liveConns, rate: half},
		{what: fmt.Sprintf("%d writers as fast as they can", liveWriters), conns: liveWriters},
	}
	var steps []step
	for _, with := range []bool{false, true} {
		for i := range rows {
			r := &rows[i]
			what, watching, idle, into := "without streams, "+r.what, 0, 0, &r.without
			if with {
				what, watching, idle, into = "with streams, "+r.what, liveWatchers, all-liveWatchers, &r.with
			}
			steps = append(steps, step{what, func() (cell, error) {
				if err := s.want(ctx, watching, idle); err != nil {
					return cell{}, err
				}
				return s.write(ctx, r.conns, o.time, r.rate)
			}, into})
		}
	}
	if err := errors.Join(takeRounds(ctx, o.rounds, steps), s.want(ctx, 0, 0)); err != nil {
		return nil, err
	}
	p.how = fmt.Sprintf("One node and all its clients on one machine, streams of Server-Sent Events. %d rounds without streams and with them, in turn, cells of %s; medians (least..most). "+
		"With streams, %d of them are on the written collection, where each write came to each of them exactly once, or the run fails; the others are idle.\n\n"+
		"The fixed rate is half of what the writers reached before. Its writes are due at random moments, and one that finds all connections busy waits, which counts: this is how a node is used that has room left. "+
		"Writers that are as fast as they can keep the cores busy, so what the streams and their receiver compute is taken from them.", o.rounds, o.time, liveWatchers)
	p.table("writes", "/s without", "/s with streams", "p50 / p99 ms without", "p50 / p99 ms with", "CPU ms without", "CPU ms with", "ratio of the p99")
	for _, r := range rows {
		slower := ratio(r.with, r.without, p99)
		p.row(r.what, over(r.without, rate), over(r.with, rate), latencies(r.without...), latencies(r.with...), rounded(over(r.without, processor).median), rounded(over(r.with, processor).median), fmt.Sprintf("**%s**", slower))
		p.aim(slower.median <= liveWriterAim, slower, "writers' p99 with streams, of that without, %s: ≤ %.1f", r.what, liveWriterAim)
	}
	return p, nil
}

// fanOut opens all streams on one collection, and writes to it.
func (p *part) fanOut(ctx context.Context, s *streams, all int) error {
	memory := func() int64 { return servers.Memory(s.on.Nodes[0].PID(), "VmRSS") }
	before := memory()
	if err := s.want(ctx, all, 0); err != nil {
		return err
	}
	each := (memory() - before) / int64(all)
	var took []float64
	for range liveFanOuts {
		s.changes.Store(0)
		begun := time.Now()
		if _, _, err := s.on.call(ctx, http.MethodPut, liveCollection(0)+"/records/fan", nil); err != nil {
			return err
		}
		if err := s.got(ctx, int64(all)); err != nil {
			return err
		}
		took = append(took, milliseconds(time.Since(begun)))
		time.Sleep(settle)
	}
	found := spreadOf(took)
	p.aim(each <= liveMemoryAim, fmt.Sprintf("%.1f KiB", float64(each)/1024), "memory of the node for each stream ≤ %d KiB", liveMemoryAim>>10)
	p.aim(found.most <= milliseconds(liveFanOutAim), found.String()+" ms", "one write until all streams have it, the slowest of %d ≤ %d ms", liveFanOuts, liveFanOutAim.Milliseconds())
	return nil
}
