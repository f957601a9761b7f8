package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/valyala/fasthttp"

	"quinto/internal/servers"
)

// Limits of the load.
const (
	requestTimeout = 30 * time.Second
	maxAnswerBytes = 64 << 20
	warmUpShare    = 5 // the warm-up takes a fifth of a cell's time
	maxWarmUp      = 10 * time.Second
	minOperations  = 30                    // a slow cell continues until it has this many…
	maxStretch     = 3                     // …but at most for this multiple of its time
	failurePause   = 20 * time.Millisecond // after a connection was refused or cut
	maxWaiting     = 1 << 16               // operations at a fixed rate that wait for a connection
)

// operation fills in the next request, and returns the check for its answer.
type operation func(r *rand.Rand, req *fasthttp.Request) check

// check says what is wrong with an answer. nil means that it counts as done.
type check func(status int, body []byte) error

// cell is one measurement. Measurements without a load, such as the time from a change to its
// webhook, only fill in some fields.
type cell struct {
	Conns     int
	Rate      float64 // operations per second that succeeded
	Done      int
	Errors    int // wrong answers, including every status other than 2xx
	FirstErr  string
	P50, P99  time.Duration // of successful operations
	ClientCPU float64       // cores that this program used
	ServerCPU time.Duration // processor time of all the contender's processes for one successful operation
	Seconds   []int         // operations in each whole second
}

// cellOf returns a cell for these durations.
func cellOf(took []time.Duration) cell {
	slices.Sort(took)
	return cell{Done: len(took), P50: servers.Percentile(took, 0.50), P99: servers.Percentile(took, 0.99)}
}

// clean returns an error if an operation failed.
func (c cell) clean() error {
	if c.Errors > 0 {
		return fmt.Errorf("%d operations failed, the first: %s", c.Errors, c.FirstErr)
	}
	return nil
}

// load runs operations on several connections for some time.
type load struct {
	on    *contender
	conns int
	time  time.Duration
	op    operation
	// open opens the session of one connection. nil: HTTP, with op.
	open func(number int) (session, error)
	// rate is how many operations are due each second, at random moments, like those of
	// independent users. If all connections are busy, an operation waits, and that time counts.
	// 0: each connection sends its next request as soon as it has the last answer.
	rate float64
}

// session is one connection that does one operation after another.
type session interface {
	do(r *rand.Rand) error
	close()
}

// worker is a session and its results.
type worker struct {
	session
	rng      *rand.Rand
	took     []time.Duration
	seconds  []int // operations completed in each second after the warm-up
	errors   int
	firstErr string
	measured time.Duration
}

// run measures one cell. Without a rate, each connection is measured from its first request that
// ends after the warm-up to its last answer, so that slow requests at the end do not distort its
// rate. The cell's rate is the sum.
func (ld load) run(ctx context.Context) (cell, error) {
	workers := make([]*worker, ld.conns)
	for i := range workers {
		workers[i] = &worker{rng: rand.New(rand.NewPCG(uint64(i), uint64(time.Now().UnixNano())))}
		if ld.open == nil {
			workers[i].session = ld.on.session(i, ld.conns, ld.op)
			continue
		}
		var err error
		if workers[i].session, err = ld.open(i); err != nil {
			return cell{}, err
		}
	}
	clientBefore, serverBefore, begun := ownTime(), ld.on.cpuTime(), time.Now()
	start, next := ld.asFastAsTheyCan(ctx)
	if ld.rate > 0 {
		start, next = begun, ld.atRate(ctx)
	}
	var wg sync.WaitGroup
	for _, w := range workers {
		wg.Go(func() { w.work(ctx, start, next) })
	}
	done := make(chan struct{})
	go func() {
		wg.Wait()
		close(done)
	}()
	select {
	case <-done:
	case <-ctx.Done(): // requests that hang end when the servers do
	}
	if err := ctx.Err(); err != nil {
		return cell{}, err
	}
	span := time.Since(begun).Seconds()
	c := sum(workers, int(ld.time/time.Second))
	if ld.rate > 0 {
		c.Rate = float64(c.Done) / span
	}
	c.Conns, c.ClientCPU = ld.conns, (ownTime()-clientBefore).Seconds()/span
	if c.Rate > 0 {
		c.ServerCPU = time.Duration(float64(ld.on.cpuTime()-serverBefore) / span / c.Rate)
	}
	return c, nil
}

// warmUp returns how long a load runs before a cell of this length is measured.
func warmUp(span time.Duration) time.Duration { return min(maxWarmUp, span/warmUpShare) }

// asFastAsTheyCan returns the end of the warm-up, and a function that says when a connection's
// next operation starts: at once, until the time is over.
func (ld load) asFastAsTheyCan(ctx context.Context) (start time.Time, next func(done int) (time.Time, bool)) {
	start = time.Now().Add(warmUp(ld.time))
	var all atomic.Int64
	return start, func(done int) (time.Time, bool) {
		now, enough := time.Now(), all.Add(int64(done)) >= minOperations
		return now, ctx.Err() == nil && (now.Before(start.Add(ld.time)) || !enough && now.Before(start.Add(maxStretch*ld.time)))
	}
}

// atRate returns a function that waits until the next operation at the rate is due, and returns
// that time.
func (ld load) atRate(ctx context.Context) (next func(int) (time.Time, bool)) {
	moments := make(chan time.Time, maxWaiting)
	go func() {
		defer close(moments)
		r := rand.New(rand.NewPCG(1, 1)) // the same moments each time, so that cells can be compared
		for due, end := time.Now(), time.Now().Add(ld.time); due.Before(end) && ctx.Err() == nil; {
			time.Sleep(time.Until(due))
			moments <- time.Now() // the current time, because it is not the server's fault if this program wakes up late
			due = due.Add(time.Duration(r.ExpFloat64() / ld.rate * float64(time.Second)))
		}
	}()
	return func(int) (time.Time, bool) {
		due, ok := <-moments
		return due, ok
	}
}

// work runs operations until next returns false. next gets the number of operations since its
// last call.
func (w *worker) work(ctx context.Context, start time.Time, next func(done int) (time.Time, bool)) {
	defer w.close()
	var first time.Time
	var done int
	for begun, more := next(0); more; begun, more = next(done) {
		done = 0
		err := w.do(w.rng)
		ended := time.Now()
		// A request that ends after the warm-up counts, and its connection's time starts with
		// it. Otherwise a server that is slower than the warm-up would seem to do nothing.
		if ended.Before(start) {
			continue
		}
		if first.IsZero() {
			first = begun
		}
		if err == nil {
			done = 1
			w.took = append(w.took, ended.Sub(begun))
			for second := int(ended.Sub(start) / time.Second); len(w.seconds) <= second; {
				w.seconds = append(w.seconds, 0)
			}
			w.seconds[len(w.seconds)-1]++
		} else if ctx.Err() == nil {
			w.fail(err)
		}
		w.measured = time.Since(first)
	}
}

// fail counts an error and waits a moment, so that a server which refuses at once is not
// flooded.
func (w *worker) fail(err error) {
	w.errors++
	if w.firstErr == "" {
		w.firstErr = err.Error()
	}
	if !errors.Is(err, errWrong) {
		time.Sleep(failurePause)
	}
}

// sum adds up the results of all workers, also for each of the first seconds.
func sum(workers []*worker, seconds int) cell {
	var took []time.Duration
	for _, w := range workers {
		took = append(took, w.took...)
	}
	c := cellOf(took)
	c.Seconds = make([]int, seconds)
	for _, w := range workers {
		c.Errors += w.errors
		if c.FirstErr == "" {
			c.FirstErr = w.firstErr
		}
		if w.measured > 0 {
			c.Rate += float64(len(w.took)) / w.measured.Seconds()
		}
		for i, done := range w.seconds[:min(seconds, len(w.seconds))] {
			c.Seconds[i] += done
		}
	}
	return c
}

// errWrong means that an answer does not fit the request.
var errWrong = errors.New("a wrong answer")

func wrong(status int, body []byte) error {
	return fmt.Errorf("%w: %d %s", errWrong, status, body[:min(len(body), 200)])
}

// httpSession sends the requests that op fills in. If there are fewer connections than
// addresses, it has a connection to each address and uses them in turn. Otherwise it only uses
// its own address.
type httpSession struct {
	clients []*fasthttp.HostClient
	op      operation
	auth    string
	turn    int
	req     fasthttp.Request
	resp    fasthttp.Response
}

func (c *contender) session(number, conns int, op operation) *httpSession {
	s := &httpSession{op: op, auth: c.auth}
	addrs := c.Addrs
	if conns >= len(addrs) {
		addrs = addrs[number%len(addrs):][:1]
	}
	for _, addr := range addrs {
		s.clients = append(s.clients, &fasthttp.HostClient{
			Addr: addr, IsTLS: c.secure, TLSConfig: anyCertificate, MaxConns: 1, MaxIdemponentCallAttempts: 1,
			ReadTimeout: requestTimeout, WriteTimeout: requestTimeout, MaxIdleConnDuration: time.Minute,
			MaxResponseBodySize: maxAnswerBytes, NoDefaultUserAgentHeader: true,
			DisablePathNormalizing: true, ReadBufferSize: 16 << 10,
		})
	}
	return s
}

func (s *httpSession) do(r *rand.Rand) error {
	s.req.Reset()
	s.resp.Reset()
	client := s.clients[s.turn%len(s.clients)]
	s.turn++
	verify := s.op(r, &s.req)
	if client.IsTLS {
		s.req.URI().SetScheme("https")
	}
	s.req.Header.SetHost(client.Addr)
	s.req.Header.Set("Authorization", s.auth)
	if err := client.Do(&s.req, &s.resp); err != nil {
		return err
	}
	return verify(s.resp.StatusCode(), s.resp.Body())
}

func (s *httpSession) close() {
	for _, client := range s.clients {
		client.CloseIdleConnections()
	}
}

// send fills in a request with a JSON body.
func send(req *fasthttp.Request, method, uri string, body []byte) {
	req.Header.SetMethod(method)
	req.Header.SetContentType("application/json")
	req.SetRequestURI(uri)
	req.SetBodyRaw(body)
}

func post(req *fasthttp.Request, uri string, body []byte) { send(req, http.MethodPost, uri, body) }

// ownTime returns the processor time of this program so far.
func ownTime() time.Duration {
	var u syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &u); err != nil {
		return 0
	}
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}
