package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/gobwas/ws"
	"github.com/gobwas/ws/wsutil"
	"golang.org/x/sync/errgroup"

	"quinto/internal/servers"
	"quinto/scripts/internal/clients"
	"quinto/scripts/internal/testcluster"
)

// socketsPerAddress is how many clients have the same address, as behind a router.
const socketsPerAddress = 1000

// crowdLimit is for one trial. On two slow cores, the largest takes five minutes only to sign up.
const crowdLimit = 30 * time.Minute

// crowd is users who each have a session, a bucket and a socket at /live.
type crowd struct {
	node            *testcluster.Node
	lists           int // in each socket
	live            atomic.Int64
	connections     atomic.Int64 // that were made; one that is lost costs the node all its work again
	evicted, resets atomic.Int64
}

func measureClients(ctx context.Context, o options, dir string) (*part, error) {
	var files syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &files); err != nil {
		return nil, err
	}
	most := min(o.records, int(files.Cur/10*7))
	p := &part{title: "Many live clients", how: fmt.Sprintf("Three nodes with the default limits. All sockets are on one follower, each with its own user, session and bucket. "+
		"That node is stopped and started while the leader takes 500 creates a second. Clients try again every 1 to 3 s, and resume. "+
		"The time counts from the new start. A process may open %d files on this machine.", files.Cur)}
	p.table("sockets", "lists in each", "memory of the node, MB", "more than without them, MB", "at rest, % of a core", "all are back after, s", "peak memory then, MB", "connections lost again", "pushed out", "started over")
	sizes := [][2]int{{most / 4, 1}, {most / 2, 1}, {most, 1}}
	if most < o.records {
		sizes = append(sizes, [2]int{most, o.records/most + 1})
	}
	for i, size := range sizes {
		if !o.workloads.MatchString(fmt.Sprintf("%dx%d", size[0], size[1])) {
			continue
		}
		progress("%d sockets with %d lists", size[0], size[1])
		own := filepath.Join(dir, fmt.Sprint(i))
		if err := errors.Join(os.Mkdir(own, 0o700), (&crowd{lists: size[1]}).measure(ctx, o, own, size[0], p)); err != nil {
			return nil, err
		}
	}
	return p, nil
}

func (c *crowd) measure(ctx context.Context, o options, dir string, sockets int, p *part) (err error) {
	var running sync.WaitGroup
	defer running.Wait()
	ctx, cancel := context.WithTimeout(ctx, crowdLimit)
	defer cancel()
	cluster, err := testcluster.New(testcluster.Options{Binary: o.quinto, Dir: dir, Nodes: 3})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, cluster.Close()) }()
	if err := cluster.Start(ctx); err != nil {
		return err
	}
	leader, err := cluster.Leader(ctx)
	if err != nil {
		return err
	}
	if c.node = cluster.Nodes[0]; c.node == leader {
		c.node = cluster.Nodes[1]
	}
	tokens, err := c.signUp(ctx, leader, sockets)
	if err != nil {
		return err
	}
	memory := func(name string) int64 { return servers.Memory(c.node.PID(), name) / 1e6 }
	allLive := func() bool { return c.live.Load() == int64(sockets*c.lists) }
	progress("they connect")
	without := memory("VmRSS")
	for user, token := range tokens {
		running.Go(func() { c.follow(ctx, user, token) })
	}
	_, err = timeUntil(ctx, allLive)
	progress("all are live")
	const rest = 15 * time.Second // each gets a heartbeat
	before := processorTime(c.node.PID())
	err = errors.Join(err, servers.Sleep(ctx, rest))
	busy, with := processorTime(c.node.PID())-before, memory("VmRSS")
	c.connections.Store(0)
	w := startWriters(ctx, leader, 500, 300)
	defer w.stop()
	err = errors.Join(err, servers.Sleep(ctx, o.time), c.node.Stop(), servers.Sleep(ctx, time.Second), c.node.Start())
	back, late := timeUntil(ctx, allLive)
	p.row(sockets, c.lists, with, with-without, rounded(100*busy.Seconds()/rest.Seconds()), rounded(back.Seconds()), memory("VmHWM"),
		c.connections.Load()-int64(sockets), c.evicted.Load(), c.resets.Load())
	return errors.Join(err, late)
}

// signUp creates the collections of all users, and that of the load. It returns the users' tokens.
func (c *crowd) signUp(ctx context.Context, leader *testcluster.Node, users int) ([]string, error) {
	http.DefaultTransport.(*http.Transport).MaxIdleConnsPerHost = 64
	tokens := make([]string, users)
	var g errgroup.Group
	g.SetLimit(32)
	for user := range users {
		g.Go(func() error {
			batch := fmt.Appendf(nil, `{"defaults":{"method":"PUT"},"requests":[{"path":"/buckets/u%d"}`, user)
			for list := range c.lists {
				batch = fmt.Appendf(batch, `,{"path":"/buckets/u%d/collections/c%d"}`, user, list)
			}
			post := func(path string, body []byte) clients.Answer {
				return clients.SendHTTP(ctx, leader.Client(), leader.URL(path), &clients.Request{Method: http.MethodPost, Body: body, User: fmt.Sprint("u", user)})
			}
			made, a := post("/batch", append(batch, "]}"...)), post("/sessions", []byte("{}"))
			var session struct{ Data struct{ Token string } }
			err := errors.Join(made.Err, a.Err, json.Unmarshal(a.Body, &session))
			if tokens[user] = session.Data.Token; err == nil && (tokens[user] == "" || made.Status != http.StatusOK) {
				err = fmt.Errorf("cannot sign up: %.200s %.200s", made.Body, a.Body)
			}
			return err
		})
	}
	return tokens, errors.Join(g.Wait(), ask(ctx, leader, http.MethodPut, clients.BucketPath, nil).Err, ask(ctx, leader, http.MethodPut, clients.CollectionPath, nil).Err)
}

// follow keeps the lists of a user live.
func (c *crowd) follow(ctx context.Context, user int, token string) {
	ids := make([]string, c.lists)
	from := net.Dialer{LocalAddr: &net.TCPAddr{IP: net.IPv4(127, 0, 1, byte(1+user/socketsPerAddress))}}
	for servers.Sleep(ctx, time.Second+rand.N(2*time.Second)) == nil {
		conn, _, _, err := ws.Dialer{NetDial: from.DialContext, Timeout: 8 * time.Second}.Dial(ctx, "ws://"+c.node.HTTP+"/v1/live")
		if err != nil {
			continue
		}
		c.connections.Add(1)
		stop := context.AfterFunc(ctx, func() { _ = conn.Close() })
		err = wsutil.WriteClientText(conn, fmt.Appendf(nil, `{"authorization":"Bearer %s"}`, token))
		for i, id := range ids {
			err = errors.Join(err, wsutil.WriteClientText(conn, fmt.Appendf(nil,
				`{"n":%d,"get":"/buckets/u%d/collections/c%d/records?_snapshot=true&_since_revision=%s"}`, i+1, user, i, url.QueryEscape(id))))
		}
		if err == nil {
			c.read(conn, ids)
		}
		stop()
		_ = conn.Close()
	}
}

// read counts the lists of a socket as live until one of them ends, and keeps the ids to resume from.
func (c *crowd) read(conn net.Conn, ids []string) {
	live := map[int]bool{}
	defer func() { c.live.Add(-int64(len(live))) }()
	for {
		var n int
		var e struct {
			Event, ID string
			Data      struct{ Reason string }
		}
		text, err := wsutil.ReadServerText(conn)
		if err != nil || json.Unmarshal(text, &[]any{&n, &e}) != nil {
			return
		}
		switch {
		case e.Data.Reason == "evicted":
			c.evicted.Add(1)
			return
		case e.Event == "end", e.Event == "refused":
			return
		case e.Event == "reset":
			c.resets.Add(1)
		case e.Event == "ready" && !live[n]:
			ids[n-1], live[n] = e.ID, true
			c.live.Add(1)
		}
	}
}
