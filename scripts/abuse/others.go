package main

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"quinto/scripts/internal/testcluster"
)

const (
	bystanders = 6                      // users who write and read their own records
	pace       = 20 * time.Millisecond  // minimum pause between two requests of one user
	visitEach  = 100 * time.Millisecond // pause between new connections that ask for a live stream
	followEach = 200 * time.Millisecond // pause between two reads of the feed of changes
	lateLogins = 3                      // accounts that log in for the first time during the abuse
	claimLimit = 15 * time.Second       // for each thing that must still work for the others
	once       = "/buckets/v0/collections/c/records"
)

// others are the honest users of a cluster. Each has a login and a bucket.
type others struct {
	nodes      []*testcluster.Node
	principals []string
	made       string // id of a record that was created with an Idempotency-Key
	accounts   bool
}

// doing has the results of one kind of request.
type doing struct {
	took    []time.Duration // durations of successful requests
	last    time.Time
	silence time.Duration // longest time without a successful answer
}

func (d *doing) note(took time.Duration, now time.Time) {
	d.took = append(d.took, took)
	d.silence, d.last = max(d.silence, now.Sub(d.last)), now
}

// seen is what the others noticed in one measurement.
type seen struct {
	mu                    sync.Mutex
	writes, reads, visits doing
	refused               int
	wrong                 []string // answers that must never happen
	length                time.Duration
}

func bystander(i int) (user, bucket string) {
	return fmt.Sprintf("v%d:secret", i), fmt.Sprintf("/buckets/v%d", i)
}

// settle creates their buckets, a record with an Idempotency-Key, and accounts if required.
func (o *others) settle(ctx context.Context, accounts bool) error {
	o.accounts = accounts
	nobody := &caller{ctx: ctx, addr: o.nodes[0].HTTP}
	defer nobody.drop()
	for i := range lateLogins + 1 {
		if !accounts {
			break
		}
		if err := nobody.must(http.MethodPut, fmt.Sprintf("/accounts/late%d", i), `{"data":{"password":"secret"}}`); err != nil {
			return err
		}
	}
	for i := range bystanders {
		user, bucket := bystander(i)
		if accounts {
			if err := nobody.must(http.MethodPut, fmt.Sprintf("/accounts/v%d", i), `{"data":{"password":"secret"}}`); err != nil {
				return err
			}
		}
		c := nobody.as(user)
		defer c.drop()
		name, err := c.whoami()
		if err != nil {
			return err
		}
		o.principals = append(o.principals, name)
		for _, path := range []string{bucket, bucket + "/collections/c"} {
			if err := c.must(http.MethodPut, path, ""); err != nil {
				return err
			}
		}
	}
	var err error
	o.made, err = o.makeOnce(ctx)
	return err
}

// measure lets them work for some time.
func (o *others) measure(ctx context.Context, length time.Duration) *seen {
	now := time.Now()
	s := &seen{length: length, writes: doing{last: now}, reads: doing{last: now}, visits: doing{last: now}}
	end := now.Add(length)
	var wg sync.WaitGroup
	for i := range bystanders {
		wg.Go(func() { o.live(ctx, i, end, s) })
	}
	wg.Go(func() { o.visit(ctx, end, s) })
	wg.Go(func() { o.follow(ctx, end, s) })
	wg.Wait()
	for _, d := range []*doing{&s.writes, &s.reads, &s.visits} {
		d.silence = max(d.silence, time.Since(d.last))
		slices.Sort(d.took)
	}
	return s
}

// live writes a record and reads it again until end, each time through another node.
func (o *others) live(ctx context.Context, i int, end time.Time, s *seen) {
	user, bucket := bystander(i)
	path := fmt.Sprintf("%s/collections/c/records/r", bucket)
	conns := make([]*caller, len(o.nodes))
	for k, n := range o.nodes {
		conns[k] = &caller{ctx: ctx, addr: n.HTTP, user: user}
		defer conns[k].drop()
	}
	value := "" // the value that a read must return; empty: not known
	for j := i; time.Now().Before(end) && ctx.Err() == nil; j++ {
		begun, c := time.Now(), conns[j%len(conns)]
		if j%2 == 0 {
			next := fmt.Sprintf("%d-%d", i, begun.UnixNano())
			status, _, err := c.do(http.MethodPut, path, `{"data":{"v":"`+next+`"}}`)
			if value = next; !s.count(&s.writes, begun, status, err, "") {
				value = ""
			}
		} else {
			status, answer, err := c.do(http.MethodGet, path, "")
			if value != "" || status != http.StatusNotFound {
				s.count(&s.reads, begun, status, err, stale(value, status, answer))
			}
		}
		time.Sleep(pace - time.Since(begun))
	}
}

// stale says what is wrong with the answer to a read that must return value.
func stale(value string, status int, answer []byte) string {
	if value == "" || status != http.StatusOK || strings.Contains(string(answer), value) {
		return ""
	}
	return fmt.Sprintf("read %.100s after %s was written", answer, value)
}

// visit repeatedly opens a new connection and asks for a live stream.
func (o *others) visit(ctx context.Context, end time.Time, s *seen) {
	user, bucket := bystander(0)
	for j := 0; time.Now().Before(end) && ctx.Err() == nil; j++ {
		begun := time.Now()
		c := &caller{ctx: ctx, addr: o.nodes[j%len(o.nodes)].HTTP, user: user}
		status, err := c.stream(bucket + "/collections/c/records")
		c.drop()
		s.count(&s.visits, begun, status, err, "")
		time.Sleep(visitEach - time.Since(begun))
	}
}

// count records one answer, and reports whether it was successful.
func (s *seen) count(d *doing, begun time.Time, status int, err error, wrong string) bool {
	now := time.Now()
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case wrong != "":
		s.wrong = append(s.wrong, wrong)
	case err != nil || status == http.StatusServiceUnavailable || status == http.StatusRequestTimeout:
		s.refused++
	case status >= 300:
		s.wrong = append(s.wrong, fmt.Sprintf("status %d", status))
	default:
		d.note(now.Sub(begun), now)
		return true
	}
	return false
}

// follow reads the feed of changes repeatedly. What strangers do to their own objects must not
// reset it.
func (o *others) follow(ctx context.Context, end time.Time, s *seen) {
	user, _ := bystander(1)
	c := &caller{ctx: ctx, addr: o.nodes[0].HTTP, user: user}
	defer c.drop()
	at := ""
	for time.Now().Before(end) && ctx.Err() == nil {
		var page struct {
			Next  string
			Reset bool
		}
		if status, answer, err := c.do(http.MethodGet, "/changes?_limit=1000"+at, ""); err == nil && status == http.StatusOK && json.Unmarshal(answer, &page) == nil {
			if page.Reset {
				s.mu.Lock()
				s.wrong = append(s.wrong, "the feed of changes was reset")
				s.mu.Unlock()
			}
			at = "&_since_revision=" + page.Next
		}
		time.Sleep(followEach)
	}
}

// makeOnce creates a record with an Idempotency-Key, and returns its id. The same key must
// always return the same record.
func (o *others) makeOnce(ctx context.Context) (string, error) {
	user, _ := bystander(0)
	c := &caller{ctx: ctx, addr: o.nodes[0].HTTP, user: user}
	defer c.drop()
	answer, err := c.insist(http.MethodPost, once, `{"data":{}}`, "Idempotency-Key: once")
	var made struct{ Data struct{ ID string } }
	if err == nil {
		err = json.Unmarshal(answer, &made)
	}
	return made.Data.ID, err
}

// claim asks for what must still work for the others during the abuse, and returns what does
// not. full means that the limit of webhooks may be reached.
func (o *others) claim(ctx context.Context, full bool) (missing []string) {
	limited := func(what string, f func(ctx context.Context) error) {
		ctx, cancel := context.WithTimeout(ctx, claimLimit)
		defer cancel()
		if err := f(ctx); err != nil {
			missing = append(missing, what+": "+err.Error())
		}
	}
	limited("a retry", func(ctx context.Context) error {
		id, err := o.makeOnce(ctx)
		if err == nil && id != o.made {
			err = fmt.Errorf("created record %s, but the first time it was %s", id, o.made)
		}
		return err
	})
	limited("a webhook", func(ctx context.Context) error {
		user, bucket := bystander(2)
		c := &caller{ctx: ctx, addr: o.nodes[0].HTTP, user: user}
		defer c.drop()
		if full {
			return nil
		}
		return c.must(http.MethodPut, bucket+"/collections/hook", webhooks(1, "x"))
	})
	for i := range lateLogins {
		if !o.accounts {
			break
		}
		limited("a login", func(ctx context.Context) error {
			c := &caller{ctx: ctx, addr: o.nodes[0].HTTP, user: fmt.Sprintf("late%d:secret", i+1)}
			defer c.drop()
			name, err := c.whoami()
			if err == nil && !strings.HasPrefix(name, "account:") {
				err = fmt.Errorf("the right password gives the user %q", name)
			}
			return err
		})
	}
	return missing
}
