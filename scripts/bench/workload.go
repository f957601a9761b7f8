package main

import (
	"bytes"
	"context"
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"
	"strconv"

	"github.com/valyala/fasthttp"
)

const (
	batchSize   = 25 // Kinto's default batch_max_requests
	pageSize    = 100
	payloads    = 512 // bodies prepared in advance, so that this work does not affect the measurement
	payloadBase = 1 << 40
	writeShare  = 10 // percentage of writes in the mix
)

// workload is one kind of request, with the numbers of connections to measure.
type workload struct {
	name  string
	what  string // for the table
	conns []int  // numbers of connections for quinto
	// tries are numbers of connections for Kinto. The first short round finds the best of them.
	tries []int
	// prepare returns the operation for one contender. It may send requests to find out what the
	// operation needs.
	prepare func(ctx context.Context, c *contender, records int) (operation, error)
}

var tryAll = []int{1, 4, 16, 64}

var workloads = []workload{
	{"create", "create one record", []int{1, 16, 64}, tryAll, prepareCreate},
	{"read", "read one record, random", []int{1, 16, 64}, tryAll, prepareRead},
	{"page", fmt.Sprintf("page of %d", pageSize), []int{16}, tryAll, preparePage},
	{"since0", "`_since`, 0 changes", []int{1, 16, 64}, tryAll, prepareSince(0)},
	{"since10", "`_since`, 10 changes", []int{1, 16, 64}, tryAll, prepareSince(10)},
	// 64 batches at once are 1,600 creates. Kinto needs longer for them than a cell lasts.
	{"batch", fmt.Sprintf("batch of %d creates", batchSize), []int{1, 4, 16}, []int{1, 4, 16}, prepareBatch},
	{"mixed", "90 % reads, 10 % creates", []int{64}, tryAll, prepareMixed},
}

func workloadNamed(name string) workload {
	return workloads[slices.IndexFunc(workloads, func(w workload) bool { return w.name == name })]
}

// recordsOf returns the URL of a collection's records. Its host is a placeholder that the load
// generator replaces.
func recordsOf(collection string) string { return "http://bench/v1" + collection + "/records" }

func createBodies() [][]byte {
	bodies := make([][]byte, payloads)
	for i := range bodies {
		bodies[i] = append(appendRecord([]byte(`{"data":`), payloadBase+i), '}')
	}
	return bodies
}

func prepareCreate(context.Context, *contender, int) (operation, error) {
	return createIn(loadPath), nil
}

// createIn returns an operation that posts records to a collection.
func createIn(collection string) operation {
	bodies, uri := createBodies(), recordsOf(collection)
	return func(r *rand.Rand, req *fasthttp.Request) check {
		post(req, uri, bodies[r.IntN(len(bodies))])
		return checkCreated
	}
}

func checkCreated(status int, body []byte) error {
	if status != http.StatusCreated {
		return wrong(status, body)
	}
	return nil
}

func prepareRead(_ context.Context, _ *contender, records int) (operation, error) {
	prefix := recordsOf(seedPath) + "/"
	return func(r *rand.Rand, req *fasthttp.Request) check {
		id := recordID(r.IntN(records))
		req.SetRequestURI(prefix + id)
		return func(status int, body []byte) error {
			if status != http.StatusOK || !bytes.Contains(body, []byte(id)) {
				return wrong(status, body)
			}
			return nil
		}
	}, nil
}

func preparePage(_ context.Context, _ *contender, records int) (operation, error) {
	return getList(recordsOf(seedPath)+"?_limit="+strconv.Itoa(pageSize), min(pageSize, records)), nil
}

// prepareSince returns operations that ask for the last n changes.
func prepareSince(n int) func(context.Context, *contender, int) (operation, error) {
	return func(ctx context.Context, c *contender, _ int) (operation, error) {
		since, err := c.changesBefore(ctx, n)
		if err != nil {
			return nil, err
		}
		return getList(fmt.Sprintf("%s?_since=%d", recordsOf(seedPath), since), n), nil
	}
}

// getList returns a GET whose answer must have n records with their data.
func getList(uri string, n int) operation {
	verify := func(status int, body []byte) error {
		if status != http.StatusOK || bytes.Count(body, []byte(`"last_modified"`)) != n {
			return wrong(status, body)
		}
		return nil
	}
	return func(_ *rand.Rand, req *fasthttp.Request) check {
		req.SetRequestURI(uri)
		return verify
	}
}

func prepareBatch(context.Context, *contender, int) (operation, error) {
	bodies := make([][]byte, payloads/batchSize+1)
	for i := range bodies {
		b := append([]byte(`{"defaults":{"method":"POST","path":"`), loadPath...)
		b = append(b, `/records"},"requests":[`...)
		for j := range batchSize {
			if j > 0 {
				b = append(b, ',')
			}
			b = append(appendRecord(append(b, `{"body":{"data":`...), payloadBase+i*batchSize+j), `}}`...)
		}
		bodies[i] = append(b, `]}`...)
	}
	return func(r *rand.Rand, req *fasthttp.Request) check {
		post(req, "http://bench/v1/batch", bodies[r.IntN(len(bodies))])
		return checkBatch(batchSize)
	}, nil
}

// checkBatch accepts a batch if every part created a record, or found the one that an earlier
// attempt created.
func checkBatch(parts int) check {
	return func(status int, body []byte) error {
		if status == http.StatusOK && bytes.Count(body, []byte(`"status":201`))+bytes.Count(body, []byte(`"status":200`)) == parts {
			return nil
		}
		if i := bytes.Index(body, []byte(`"errno"`)); i >= 0 {
			body = body[max(0, i-len(`{"code":409,`)):] // the part that failed
		}
		return wrong(status, body)
	}
}

func prepareMixed(ctx context.Context, c *contender, records int) (operation, error) {
	read, err := prepareRead(ctx, c, records)
	if err != nil {
		return nil, err
	}
	create := createIn(loadPath)
	return func(r *rand.Rand, req *fasthttp.Request) check {
		if r.IntN(100) < writeShare {
			return create(r, req)
		}
		return read(r, req)
	}, nil
}
