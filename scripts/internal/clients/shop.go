package clients

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"quinto/scripts/internal/checker"
)

const (
	shopPath    = "/buckets/shop/collections/"
	shopTry     = 2 * time.Second       // for one try of a request
	shopPause   = 30 * time.Millisecond // between two tries
	settleLimit = 30 * time.Second      // for cascades, once the faults are over
	adders      = 16
	referrers   = 6 // that race with the deletion of their target
)

var deleteModes = []string{"refuse", "cascade", "null"}

// Shop lets clients race for unique values, stock, counters and references, and checks that the constraints
// hold. Each request is repeated with its Idempotency-Key until it is answered, so all outcomes are known.
// The nodes must check schemas.
type Shop struct {
	Nodes func() []Node
	// In each round, so many clients write one slug, buy one of so many mugs, and add 1 to a counter.
	Writers, Buyers, Mugs, Additions int

	turn   atomic.Int64
	mu     sync.Mutex
	report checker.Report
	rounds int
}

// expect notes a violation of an invariant if two numbers differ.
func (s *Shop) expect(invariant, what string, got, want int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if got == want {
		return
	}
	if s.report.Counts[invariant]++; s.report.Counts[invariant] <= 3 {
		s.report.Violations = append(s.report.Violations, fmt.Sprintf("%s: %s: %d, not %d", invariant, what, got, want))
	}
}

func shopRequest(method, path, body string, args ...any) *Request {
	return &Request{Method: method, Path: shopPath + path, Body: fmt.Appendf(nil, body, args...), User: Owner, Header: map[string]string{"Idempotency-Key": rand.Text()}}
}

// send repeats a request on one node after the other. refusal is the one status above 299 that it may get.
func (s *Shop) send(ctx context.Context, r *Request, refusal int) (body []byte, done bool) {
	for ; ctx.Err() == nil; time.Sleep(shopPause) {
		nodes := s.Nodes()
		try, cancel := context.WithTimeout(ctx, shopTry)
		a := nodes[s.turn.Add(1)%int64(len(nodes))].Send(try, r)
		cancel()
		if a.Err != nil || a.Status == http.StatusServiceUnavailable || a.Status == http.StatusInsufficientStorage { // both have Retry-After
			continue
		}
		if a.Status >= http.StatusMultipleChoices {
			s.expect("answers", fmt.Sprintf("%s %s: %.200s", r.Method, r.Path, a.Body), a.Status, refusal)
			return nil, false
		}
		s.mu.Lock()
		defer s.mu.Unlock()
		if r.Method != http.MethodGet {
			s.report.Acked++
		}
		return a.Body, true
	}
	s.expect("liveness", "answers to "+r.Path, 0, 1)
	return nil, false
}

// Open creates the collections.
func (s *Shop) Open(ctx context.Context) {
	s.report.Counts = map[string]int{}
	s.send(ctx, &Request{Method: http.MethodPut, Path: "/buckets/shop", User: Owner}, 0)
	all := map[string]string{"slugs": `{"quinto":{"unique":{"slug":["slug"]}}}`, "targets": `{}`,
		"products": `{"schema":{"properties":{"stock":{"minimum":0}}}}`,
		"orders":   `{"quinto":{"refs":{"to":{"to":"products","add":{"stock":"-1"}}}}}`}
	for _, mode := range deleteModes {
		all[mode] = `{"quinto":{"refs":{"to":{"to":"targets","delete":"` + mode + `"}}}}`
	}
	for id, data := range all {
		s.send(ctx, shopRequest(http.MethodPut, id, `{"data":%s}`, data), 0)
	}
}

// race calls f from n goroutines at once, and returns how many have succeeded.
func race(n int, f func(i int) bool) int {
	var all sync.WaitGroup
	var won atomic.Int64
	for i := range n {
		all.Go(func() {
			if f(i) {
				won.Add(1)
			}
		})
	}
	all.Wait()
	return int(won.Load())
}

// Round runs each race once. Only one round can run at a time.
func (s *Shop) Round(ctx context.Context) {
	id := fmt.Sprint("r", s.rounds)
	s.rounds++
	create := func(list, field, value string, refusal int) bool {
		_, done := s.send(ctx, shopRequest(http.MethodPost, list+"/records", `{"data":{%q:%q}}`, field, value), refusal)
		return done
	}
	s.send(ctx, shopRequest(http.MethodPut, "products/records/"+id, `{"data":{"stock":%d}}`, s.Mugs), 0)
	s.expect("unique", "winners of a slug", race(s.Writers, func(int) bool { return create("slugs", "slug", id, http.StatusConflict) }), 1)
	s.expect("stock", "buyers with a mug", race(s.Buyers, func(int) bool { return create("orders", "to", id, http.StatusBadRequest) }), s.Mugs)
	for _, mode := range deleteModes {
		s.send(ctx, shopRequest(http.MethodPut, "targets/records/"+id+mode, "{}"), 0)
		race(1+referrers, func(i int) bool {
			if i != s.rounds%referrers {
				return create(mode, "to", id+mode, http.StatusBadRequest)
			}
			_, done := s.send(ctx, shopRequest(http.MethodDelete, "targets/records/"+id+mode, ""), map[string]int{"refuse": http.StatusConflict}[mode])
			return done
		})
	}
	race(adders, func(first int) bool {
		for i := first; i < s.Additions; i += adders {
			add := shopRequest(http.MethodPatch, "products/records/"+id, `{"add":{"views":1}}`)
			if s.send(ctx, add, 0); i%10 == 0 {
				s.send(ctx, add, 0)
			}
		}
		return true
	})
}

type shopRecord struct {
	ID, To       string
	Stock, Views int
}

func (s *Shop) list(ctx context.Context, collection string) []shopRecord {
	var page struct{ Data []shopRecord }
	if body, _ := s.send(ctx, &Request{Method: http.MethodGet, Path: shopPath + collection + "/records", User: Owner}, 0); json.Unmarshal(body, &page) != nil {
		s.expect("answers", "lists of "+collection, 0, 1)
	}
	return page.Data
}

// Check compares what is stored with the rounds, and returns all violations.
func (s *Shop) Check(ctx context.Context) *checker.Report {
	s.expect("unique", "slugs", len(s.list(ctx, "slugs")), s.rounds)
	s.expect("stock", "orders", len(s.list(ctx, "orders")), s.rounds*s.Mugs)
	products := s.list(ctx, "products")
	s.expect("stock", "products", len(products), s.rounds)
	for _, p := range products {
		s.expect("stock", "mugs that are left", p.Stock, 0)
		s.expect("sums", "views", p.Views, s.Additions)
	}
	exists := map[string]bool{}
	for _, target := range s.list(ctx, "targets") {
		exists[target.ID] = true
	}
	end := time.Now().Add(settleLimit)
	for _, mode := range deleteModes {
		dangling := func() (n int) {
			for _, r := range s.list(ctx, mode) {
				if !exists[r.To] && (mode != "null" || r.To != "") {
					n++
				}
			}
			return n
		}
		for mode != "refuse" && dangling() > 0 && time.Now().Before(end) {
			time.Sleep(shopPause)
		}
		s.expect("references", "that dangle with "+mode, dangling(), 0)
	}
	return &s.report
}
