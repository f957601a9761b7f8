package main

import (
	"cmp"
	"context"
	"crypto/tls"
	"fmt"
	"math/rand/v2"
	"net"
	"net/http"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/valyala/fasthttp"

	"quinto/cluster/certs"
	"quinto/internal/servers"
	"quinto/scripts/internal/testcluster"
)

const (
	slowClients = 8 // honest clients
	slowAim     = 2.0
	drip        = 2 * time.Second // between two bytes of a slow connection
	comeBack    = 5 * time.Second // before a new connection, after the server has closed one
	standing    = 5 * time.Second // how long all connections must be open before the measurement
)

// flood is a way to keep slow connections to a port.
type flood struct {
	name   string
	addr   func(n *testcluster.Node) string
	head   string // sent at once; after that, one byte per drip
	next   string
	secure bool // after a TLS handshake
}

const (
	endless      = "GET /v1/ HTTP/1.1\r\nHost: x\r\nX-A: "
	endlessBody  = "POST /v1/buckets HTTP/1.1\r\nHost: x\r\nContent-Type: application/json\r\nContent-Length: %d\r\n\r\n{"
	halfAnHello  = "\x16\x03\x01\x02\x00\x01\x00\x01"
	halfAMessage = "\x06"
)

func public(n *testcluster.Node) string { return n.HTTP }
func peer(n *testcluster.Node) string   { return n.Peer }
func gossip(n *testcluster.Node) string { return n.Gossip }

// floods has the floods for a cluster with plaintext, and for one with TLS on all ports,
// including the public one.
var floods = map[bool][]flood{
	false: {
		{name: "HTTP, a header that never ends", addr: public, head: endless, next: "a"},
		{name: "HTTP, a body that never ends", addr: public, head: fmt.Sprintf(endlessBody, 4000), next: " "},
		{name: "HTTP, a body of 4 MiB that never ends", addr: public, head: fmt.Sprintf(endlessBody, 4<<20), next: " "},
		{name: "HTTP, nothing at all", addr: public},
		{name: "cluster port, half a preamble", addr: peer, head: "QNTO", next: "\x01"},
		{name: "gossip port, half a message", addr: gossip, head: halfAMessage},
	},
	true: {
		{name: "HTTPS, no handshake", addr: public},
		{name: "HTTPS, half a handshake", addr: public, head: halfAnHello, next: "\xfc"},
		{name: "HTTPS, a header that never ends", addr: public, head: endless, next: "a", secure: true},
		{name: "cluster port with TLS, half a handshake", addr: peer, head: halfAnHello, next: "\xfc"},
	},
}

// measureSlow measures how much slow and silent connections harm others: the latency of a few
// honest clients, with and without thousands of connections that only send a byte now and then.
func measureSlow(ctx context.Context, o options, dir string) (*part, error) {
	connections := o.records / 50
	p := &part{title: fmt.Sprintf("%d slow connections on one node of three", connections), how: fmt.Sprintf(
		"%d honest clients read and write through all three nodes; %d rounds without and with slow connections, in turn, cells of %s; medians (least..most). A slow connection sends a byte every %s; one that the server closes comes again after %s.",
		slowClients, o.rounds, o.time, drip, comeBack)}
	p.table("slow connections", "p50 / p99 ms without", "p50 / p99 ms with", "errors", "ratio of the p99")
	var noticed []string
	for _, secure := range []bool{false, true} {
		if err := p.endure(ctx, o, filepath.Join(dir, fmt.Sprint("tls-", secure)), secure, connections, &noticed); err != nil {
			return nil, err
		}
	}
	p.aim(len(noticed) == 0, cmp.Or(strings.Join(noticed, "; "), "all"), "each p99 below %.0f times that without, no error", slowAim)
	return p, nil
}

// endure runs all floods against a new cluster, and adds those that the honest clients noticed.
func (p *part) endure(ctx context.Context, o options, dir string, secure bool, connections int, noticed *[]string) error {
	opt := testcluster.Options{Binary: o.quinto, Dir: dir, Nodes: nodes}
	if secure {
		http.DefaultTransport.(*http.Transport).TLSClientConfig = anyCertificate
		if err := protect(&opt); err != nil {
			return err
		}
	}
	c, err := startQuinto(ctx, opt)
	if err != nil {
		return err
	}
	defer func() { _ = c.stop() }() // its folder is deleted anyway
	honest, err := c.honest(ctx)
	if err != nil {
		return err
	}
	cells := make([][2][]cell, len(floods[secure]))
	var steps []step
	for i, f := range floods[secure] {
		take := load{on: c, conns: slowClients, time: o.time, op: honest}.run
		steps = append(steps, step{"without slow connections", func() (cell, error) { return take(ctx) }, &cells[i][0]}, step{f.name, func() (cell, error) {
			end, err := f.begin(ctx, c.Nodes[0], connections)
			defer end()
			if err != nil {
				return cell{}, err
			}
			return take(ctx)
		}, &cells[i][1]})
	}
	if err := takeRounds(ctx, o.rounds, steps); err != nil {
		return err
	}
	for i, f := range floods[secure] {
		without, with := cells[i][0], cells[i][1]
		slower, failed := ratio(with, without, p99), failures(append(without, with...))
		p.row(f.name, latencies(without...), latencies(with...), failed, fmt.Sprintf("**%s**", slower))
		if slower.median >= slowAim || failed != "0" {
			*noticed = append(*noticed, f.name)
		}
	}
	return nil
}

// protect gives each node certificates from a new authority, for all ports.
func protect(o *testcluster.Options) error {
	file := func(name string) string { return filepath.Join(o.Dir, "certs", name) }
	if _, err := certs.InitCA(file(""), 1); err != nil {
		return err
	}
	for i := range o.Nodes {
		if _, err := certs.IssueNode(file(""), certs.NodeRequest{Name: fmt.Sprintf("n%d", i+1), Addresses: []string{"127.0.0.1"}, Days: 1}); err != nil {
			return err
		}
	}
	o.HTTPS = true
	o.NodeFlags = func(n *testcluster.Node) []string {
		cert, key := file(n.Name+".pem"), file(n.Name+".key")
		return []string{"--cluster-tls-ca", file("ca.pem"), "--cluster-tls-cert", cert, "--cluster-tls-key", key, "--http-tls-cert", cert, "--http-tls-key", key}
	}
	return nil
}

// honest creates records, and returns an operation that writes one or, more often, reads one.
func (c *contender) honest(ctx context.Context) (operation, error) {
	if err := c.put(ctx, 0, slowClients, slowClients, seedRecord); err != nil {
		return nil, err
	}
	return func(r *rand.Rand, req *fasthttp.Request) check {
		uri := "http://bench/v1" + seedRecord(r.IntN(slowClients))
		req.SetRequestURI(uri)
		if r.IntN(4) == 0 {
			send(req, http.MethodPut, uri, []byte(`{"data":{"x":1}}`))
		}
		return func(status int, body []byte) error {
			if status != http.StatusOK {
				return wrong(status, body)
			}
			return nil
		}
	}, nil
}

// begin opens slow connections to a node, and waits until all are open, because the handshakes
// are a load too.
func (f flood) begin(ctx context.Context, n *testcluster.Node, connections int) (end func(), err error) {
	ctx, cancel := context.WithCancel(ctx)
	var wg sync.WaitGroup
	var open atomic.Int64
	for range connections {
		wg.Go(func() { f.hold(ctx, f.addr(n), &open) })
	}
	for end := time.Now().Add(standing); open.Load() < int64(connections) && time.Now().Before(end); {
		time.Sleep(10 * time.Millisecond)
	}
	progress("%d connections stand", open.Load())
	time.Sleep(time.Second)
	return func() {
		cancel()
		wg.Wait()
	}, ctx.Err()
}

// hold keeps one slow connection open until ctx ends. If it is closed, it waits before it opens
// a new one. Otherwise it would be a flood of connections, and not a slow one.
func (f flood) hold(ctx context.Context, addr string, open *atomic.Int64) {
	for ctx.Err() == nil {
		conn, err := (&net.Dialer{}).DialContext(ctx, "tcp", addr)
		if err == nil && f.secure {
			secure := tls.Client(conn, anyCertificate)
			err = secure.HandshakeContext(ctx)
			conn = secure
		}
		if err == nil {
			open.Add(1)
			f.trickle(ctx, conn)
			open.Add(-1)
		}
		if conn != nil {
			_ = conn.Close() // it may already be closed
		}
		_ = servers.Sleep(ctx, comeBack)
	}
}

// trickle sends a byte per drip until the other side closes the connection or ctx ends.
func (f flood) trickle(ctx context.Context, conn net.Conn) {
	closed := make(chan struct{})
	go func() {
		defer close(closed)
		_, _ = conn.Read(make([]byte, 1))
	}()
	tick := time.NewTicker(drip)
	defer tick.Stop()
	for text := f.head; ; text = f.next {
		if _, err := conn.Write([]byte(text)); err != nil {
			return
		}
		select {
		case <-ctx.Done():
			return
		case <-closed:
			return
		case <-tick.C:
		}
	}
}
