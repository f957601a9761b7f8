package main

import (
	"bytes"
	"cmp"
	"encoding/base64"
	"fmt"
	"math/rand/v2"
	"net/http"
	"strings"
	"time"

	"github.com/valyala/fasthttp"
)

// question is a row of the table. In its requests, {email} and the like are those of a random order.
type question struct {
	what string
	// The query strings. pocket can be "": it has no such query. kinto is "" if it is that of quinto,
	// and "-" if it has none.
	quinto, pocket, kinto string
	// The answer has so many rows, or this total. With neither, it has the random order.
	rows, total    int
	guest, history bool
	goals          [2]float64 // in ms, for up to a million records and for more; 0: none
}

func (n orders) questions() []question {
	cheap := 0
	for i := range int(n) {
		if n.at(i).price < prices/statuses {
			cheap++
		}
	}
	return []question{
		{what: "one record by a field", quinto: "email={email}", pocket: "filter=email='{email}'", goals: [2]float64{0.6, 0.6}},
		{what: "newest 100 with an equal field", quinto: "status={status}", pocket: "filter=status='{status}'&sort=-changed", rows: 100, goals: [2]float64{2, 3}},
		{what: "100 in the order of a field", quinto: "_sort=price", pocket: "sort=price", rows: 100, goals: [2]float64{3, 5}},
		{what: "total of a fifth, by a kept count", quinto: "status=state4", pocket: "filter=status='state4'", total: int(n) / statuses, goals: [2]float64{0.6, 0.6}},
		{what: "total of a fifth, by a range", quinto: fmt.Sprint("lt_price=", prices/statuses), pocket: fmt.Sprint("filter=price%3C", prices/statuses), total: cheap, goals: [2]float64{200, 2000}},
		{what: "counts by status", quinto: "_group=status", kinto: "-", rows: statuses},
		{what: "5 shared records", quinto: "_sort=-last_modified", guest: true, rows: sharedOrders, goals: [2]float64{0.6, 0.6}},
		{what: "a filter without an index (Kinto's GIN index covers it)", quinto: "reference={reference}", pocket: "filter=reference='{reference}'", goals: [2]float64{600, 6000}},
		{what: fmt.Sprintf("history of one record, among %d entries", n/historyShare), quinto: "collection_id=orders&record_id={id}", history: true, goals: [2]float64{2, 2}},
		{what: "search, two words", quinto: "search={words}&_sort=-search", pocket: "filter=title~'{words}'", kinto: "like_title={words}", goals: [2]float64{5, 10}},
		{what: fmt.Sprintf("search, the best 100 of %d hits", n.hits()), quinto: "_sort=-search&search=" + strings.ReplaceAll(commonWords, " ", "+"), kinto: "-", rows: 100, goals: [2]float64{200, 500}},
	}
}

// request returns how a server is asked. uri is "" if it cannot be.
func (q *question) request(c *contender) (method, uri string) {
	method, list, query := http.MethodGet, seedPath+"/records", q.quinto
	switch c.Name {
	case "PocketBase":
		if q.pocket == "" {
			return "", ""
		}
		if q.total > 0 {
			return method, "/collections/orders/records?perPage=1&" + q.pocket
		}
		return method, "/collections/orders/records?perPage=100&skipTotal=1&" + q.pocket
	case "Kinto":
		if query = cmp.Or(q.kinto, query); query == "-" {
			return "", ""
		}
	}
	if q.total > 0 {
		method = http.MethodHead
	}
	if q.history {
		list = pastBucket + "/history"
	}
	return method, list + "?_limit=100&" + query
}

// right reports whether an answer is that to the question about o.
func (q *question) right(resp *fasthttp.Response, o order) bool {
	switch {
	case resp.StatusCode() != http.StatusOK:
		return false
	case q.total > 0:
		return string(resp.Header.Peek("Total-Objects")) == fmt.Sprint(q.total) || bytes.Contains(resp.Body(), fmt.Appendf(nil, `"totalItems":%d,`, q.total))
	case q.rows > 0:
		return bytes.Count(resp.Body(), []byte(`"id":`)) == q.rows
	}
	return bytes.Contains(resp.Body(), []byte(o.id))
}

const (
	// In a round, a question is repeated for askTime, but at most maxAsks times. Once it has taken
	// askBudget in all rounds together, it is not asked again.
	askTime, askBudget = 400 * time.Millisecond, 4 * time.Second
	maxAsks            = 300
)

// answers are the results of one question on one server.
type answers struct {
	took    []time.Duration
	spent   time.Duration
	how     string // quinto's header Quinto-Query
	failure string
}

// ask adds one round to a. A failure is a result too: some servers give up on a large collection.
func (a *answers) ask(c *contender, q *question, n orders, round int) {
	method, uri := q.request(c)
	if uri == "" || a.failure != "" || a.spent > askBudget {
		return
	}
	var target string
	s := c.session(0, 1, func(_ *rand.Rand, req *fasthttp.Request) check {
		req.Header.SetMethod(method)
		req.SetRequestURI(target)
		return func(int, []byte) error { return nil }
	})
	defer s.close()
	if q.guest {
		s.auth = "Basic " + base64.StdEncoding.EncodeToString([]byte("guest:guest"))
	}
	r, among := rand.New(rand.NewPCG(uint64(round), 3)), int(n)
	if q.history {
		among /= historyShare
	}
	for i, end := 0, a.spent+askTime; i < maxAsks && a.spent < end; i++ {
		o := n.at(r.IntN(among))
		target = "http://bench" + c.api + strings.NewReplacer("{id}", o.id, "{email}", o.email, "{status}", o.status,
			"{reference}", o.reference, "{words}", strings.Join(strings.Fields(o.title)[:2], "+")).Replace(uri)
		begun := time.Now()
		err := s.do(nil)
		took := time.Since(begun)
		if err == nil && !q.right(&s.resp, o) {
			err = wrong(s.resp.StatusCode(), s.resp.Body())
		}
		if err != nil {
			progress("%s, %s: %v", c.Name, q.what, err)
			a.failure = fmt.Sprintf("failed after %s s", rounded(took.Seconds()))
			return
		}
		a.took, a.spent, a.how = append(a.took, took), a.spent+took, string(s.resp.Header.Peek("Quinto-Query"))
	}
}

func (a *answers) median() float64 { return p50(cellOf(a.took)) }

// String returns the median in ms, and the number of requests if they are few.
func (a *answers) String() string {
	switch {
	case a.failure != "" || len(a.took) == 0:
		return cmp.Or(a.failure, "–")
	case len(a.took) < 10:
		return fmt.Sprintf("%s (of %d)", rounded(a.median()), len(a.took))
	}
	return rounded(a.median())
}
