package main

import (
	"bytes"
	"context"
	"crypto/tls"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/valyala/fasthttp"
	"golang.org/x/sync/errgroup"

	"quinto/internal/servers"
	"quinto/scripts/internal/testcluster"
)

// The objects that the benchmark creates on Kinto and quinto. The user owns the collections, so
// every request includes authentication and permissions.
const (
	bucketPath = "/buckets/bench"
	// seedPath has the records for reading. Nothing writes to it during the rounds, so that "10
	// changes" stay 10.
	seedPath = bucketPath + "/collections/seed"
	// loadPath is the collection for created records.
	loadPath = bucketPath + "/collections/load"
)

const (
	nodes       = 3
	startLimit  = time.Minute
	callTimeout = 5 * time.Minute // a scan of 50 million records takes more than one
	// fillConns is the number of connections that fill quinto with records.
	fillConns = 8
	// fillTries limits how often one batch is sent. Each part is a PUT, so repeating it does no
	// harm.
	fillTries     = 20
	fillPause     = 200 * time.Millisecond
	progressEvery = 1_000_000 // records
)

var (
	authorization  = basic("bench", "bench")
	anyCertificate = &tls.Config{InsecureSkipVerify: true} // certificates are not part of the measurement
)

// basic returns an Authorization header.
func basic(user, password string) string {
	return "Basic " + base64.StdEncoding.EncodeToString([]byte(user+":"+password))
}

// contender is a server that is measured: one service with one or more addresses.
type contender struct {
	Name      string
	Addrs     []string // host:port; all are equivalent
	processes []interface{ PID() int }
	api       string // beginning of its paths
	auth      string // Authorization header of its requests
	secure    bool   // HTTPS
	stop      func() error
	// leader returns the address of the node that leads. nil: there is only one.
	leader func(ctx context.Context) (string, error)

	*testcluster.Cluster        // the nodes of quinto
	binary               string // the program of the nodes

	// For servers without Kinto's API: fill writes the records for reading, and open opens the
	// connections for a workload.
	fill func(ctx context.Context, records int) error
	open func(ctx context.Context, addrs []string, workload string, records int) func(number int) (session, error)
}

// newQuinto prepares a cluster in a new folder, but does not start it.
func newQuinto(opt testcluster.Options) (*contender, error) {
	if err := os.MkdirAll(opt.Dir, 0o700); err != nil {
		return nil, err
	}
	cluster, err := testcluster.New(opt)
	if err != nil {
		return nil, err
	}
	c := &contender{Name: "quinto", api: "/v1", auth: authorization, secure: opt.HTTPS, stop: cluster.Close, Cluster: cluster, binary: opt.Binary}
	for _, n := range cluster.Nodes {
		c.Addrs, c.processes = append(c.Addrs, n.HTTP), append(c.processes, n)
	}
	if len(cluster.Nodes) > 1 {
		c.leader = c.quintoLeader
	}
	return c, nil
}

func (c *contender) quintoLeader(ctx context.Context) (string, error) {
	n, err := c.Leader(ctx)
	if err != nil {
		return "", err
	}
	return n.HTTP, nil
}

// startQuinto starts a cluster in a new folder, and creates the bucket and the collections.
func startQuinto(ctx context.Context, opt testcluster.Options) (*contender, error) {
	ctx, cancel := context.WithTimeout(ctx, startLimit)
	defer cancel()
	c, err := newQuinto(opt)
	if err != nil {
		return nil, err
	}
	if err = c.Start(ctx); err == nil {
		err = c.make(ctx, bucketPath, seedPath, loadPath)
	}
	if err != nil {
		return nil, errors.Join(err, c.stop())
	}
	return c, nil
}

// stopAll stops the contenders that are not nil.
func stopAll(all []*contender) (err error) {
	for _, c := range all {
		if c != nil {
			err = errors.Join(err, c.stop())
		}
	}
	return err
}

// make creates objects without data.
func (c *contender) make(ctx context.Context, paths ...string) error {
	for _, path := range paths {
		if _, _, err := c.call(ctx, http.MethodPut, path, nil); err != nil {
			return err
		}
	}
	return nil
}

// command runs a command of quinto on the first node.
func (c *contender) command(ctx context.Context, args ...string) (string, error) {
	return servers.Run(exec.CommandContext(ctx, c.binary, append(args, "--ini", c.INI, "--data", c.Nodes[0].Dir)...))
}

// call sends one request that is not measured to the first address. Any answer other than a 2xx
// is an error.
func (c *contender) call(ctx context.Context, method, path string, body []byte) (http.Header, []byte, error) {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	scheme := "http://"
	if c.secure {
		scheme = "https://"
	}
	req, err := http.NewRequestWithContext(ctx, method, scheme+c.Addrs[0]+c.api+path, bytes.NewReader(body))
	if err != nil {
		return nil, nil, err
	}
	req.Header.Set("Authorization", c.auth)
	if len(body) > 0 {
		req.Header.Set("Content-Type", "application/json")
	}
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return nil, nil, err
	}
	defer resp.Body.Close()
	answer, err := io.ReadAll(resp.Body)
	if err == nil && resp.StatusCode/100 != 2 {
		err = fmt.Errorf("%s: %s %s: %d %s", c.Name, method, path, resp.StatusCode, answer[:min(len(answer), 300)])
	}
	return resp.Header, answer, err
}

// changesBefore returns the timestamp after which exactly n records of the seed collection were
// changed.
func (c *contender) changesBefore(ctx context.Context, n int) (int64, error) {
	_, body, err := c.call(ctx, http.MethodGet, fmt.Sprintf("%s/records?_sort=-last_modified&_limit=%d", seedPath, n+1), nil)
	if err != nil {
		return 0, err
	}
	var page struct {
		Data []struct {
			LastModified int64 `json:"last_modified"`
		} `json:"data"`
	}
	if err := json.Unmarshal(body, &page); err != nil {
		return 0, err
	}
	if len(page.Data) != n+1 {
		return 0, fmt.Errorf("%s: %d records, want %d", c.Name, len(page.Data), n+1)
	}
	return page.Data[n].LastModified, nil
}

// has checks the number of records for reading.
func (c *contender) has(ctx context.Context, records int) error {
	header, _, err := c.call(ctx, http.MethodHead, seedPath+"/records", nil)
	if found := header.Get("Total-Objects"); err == nil && found != strconv.Itoa(records) {
		err = fmt.Errorf("%s has %s records, %d were put", c.Name, found, records)
	}
	return err
}

// put writes the records [from, to) through the API, in batches of size. pathOf returns their
// paths.
func (c *contender) put(ctx context.Context, from, to, size int, pathOf func(i int) string) error {
	return c.putBatches(ctx, from, to, size, func(begin, end int) []byte { return batchOf(begin, end, pathOf) })
}

// putBatches is put for any records. batch returns the request body for some of them.
func (c *contender) putBatches(ctx context.Context, from, to, size int, batch func(begin, end int) []byte) error {
	group, ctx := errgroup.WithContext(ctx)
	var next atomic.Int64
	next.Store(int64(from))
	for i := range fillConns {
		group.Go(func() error {
			var begin, end int
			s := c.session(i, fillConns, func(_ *rand.Rand, req *fasthttp.Request) check {
				post(req, "http://bench/v1/batch", batch(begin, end))
				return checkBatch(end - begin)
			})
			defer s.close()
			for {
				end = int(next.Add(int64(size)))
				begin, end = end-size, min(end, to)
				if begin >= to || ctx.Err() != nil {
					return ctx.Err()
				}
				err := s.do(nil)
				for range fillTries {
					if err == nil || ctx.Err() != nil {
						break
					}
					time.Sleep(fillPause)
					err = s.do(nil)
				}
				if err != nil {
					return fmt.Errorf("a batch of %d records failed %d times: %w", end-begin, fillTries, err)
				}
				if begin/progressEvery != end/progressEvery {
					progress("%d records", end)
				}
			}
		})
	}
	return group.Wait()
}

// batchOf returns the body of a batch that puts the records [from, to).
func batchOf(from, to int, pathOf func(i int) string) []byte {
	b := []byte(`{"defaults":{"method":"PUT"},"requests":[`)
	for i := from; i < to; i++ {
		if i > from {
			b = append(b, ',')
		}
		b = fmt.Appendf(b, `{"path":%q,"body":{"data":`, pathOf(i))
		b = append(appendRecord(b, i), `}}`...)
	}
	return append(b, `]}`...)
}

func seedRecord(i int) string { return seedPath + "/records/" + recordID(i) }

// through returns c with only one of its addresses.
func (c *contender) through(addr string) *contender {
	one := *c
	one.Addrs = []string{addr}
	return &one
}

// measure measures a workload with this number of connections. A single one goes to the leader,
// because the pace of every cluster depends on which node is asked.
func (c *contender) measure(ctx context.Context, w workload, conns int, span time.Duration, records int) (cell, error) {
	if conns == 1 && c.leader != nil {
		asking, cancel := context.WithTimeout(ctx, callTimeout)
		defer cancel()
		addr, err := c.leader(asking)
		if err != nil {
			return cell{}, err
		}
		c = c.through(addr)
	}
	ld := load{on: c, conns: conns, time: span}
	var err error
	if c.open != nil {
		ld.open = c.open(ctx, c.Addrs, w.name, records)
	} else if ld.op, err = w.prepare(ctx, c, records); err != nil {
		return cell{}, err
	}
	return ld.run(ctx)
}

func (c *contender) cpuTime() time.Duration {
	var pids []int
	for _, p := range c.processes {
		pids = append(pids, p.PID())
	}
	return processorTime(pids...)
}

// processorTime returns that of some processes and all their descendants, including those that have ended.
func processorTime(roots ...int) (sum time.Duration) {
	parents, spent := map[int]int{}, map[int]time.Duration{}
	files, _ := filepath.Glob("/proc/[0-9]*/stat")
	for _, file := range files {
		line, _ := os.ReadFile(file)                                    // empty if the process has ended
		fields := bytes.Fields(line[bytes.LastIndexByte(line, ')')+1:]) // after the name, which can contain anything
		if len(fields) < 15 {
			continue
		}
		pid, _ := strconv.Atoi(filepath.Base(filepath.Dir(file)))
		parents[pid], _ = strconv.Atoi(string(fields[1]))
		for _, ticks := range fields[11:15] { // in user space and in the kernel, for the process and for its children that have ended
			n, _ := strconv.Atoi(string(ticks))
			spent[pid] += time.Duration(n) * time.Second / 100 // USER_HZ
		}
	}
	for _, root := range roots {
		for pid, took := range spent {
			for at, depth := pid, 0; at > 1 && depth < len(parents); at, depth = parents[at], depth+1 {
				if at == root {
					sum += took
					break
				}
			}
		}
	}
	return sum
}
