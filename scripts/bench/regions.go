package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"quinto/internal/servers"
	"quinto/scripts/internal/clients"
	"quinto/scripts/internal/testcluster"
)

const (
	farRoundTrip = 150 * time.Millisecond
	farLimit     = 10 * time.Minute // for one trial
)

// farTrials each get a new cluster, with so many replicas behind a link.
var farTrials = []struct {
	name     string
	mbit     float64
	replicas int
	run      func(*sites, context.Context, *part) error
}{
	{"keeps-up", 0, 1, (*sites).keepsUp},
	{"far-voter", 0, 0, (*sites).farVoter},
	{"large-writes", 20, 1, (*sites).largeWrites},
	{"behind", 2, 1, (*sites).behind},
	{"cut-off", 0, 1, (*sites).cutOff},
	{"file", 100, 2, (*sites).file},
	{"join", 200, 0, (*sites).join},
}

func measureRegions(ctx context.Context, o options, dir string) (*part, error) {
	p := &part{title: "Far nodes", how: "Three voters with TLS, default timeouts and no plugin but attachments. Each node has a network namespace. " +
		"Far nodes are a round trip of 150 ms away. All nodes, their clients and the router share this machine. Each row is one run."}
	for _, t := range farTrials {
		if !o.workloads.MatchString(t.name) {
			continue
		}
		progress("%s", t.name)
		ctx, cancel := context.WithTimeout(ctx, farLimit)
		s := &sites{o: o, link: testcluster.Link{Delay: farRoundTrip / 2, Mbit: t.mbit}}
		err := s.start(ctx, filepath.Join(dir, t.name))
		for i := 0; i < t.replicas && err == nil; i++ {
			if _, err = s.startReplica(); err == nil {
				err = s.WaitReady(ctx, s.far...)
			}
		}
		if err == nil {
			err = t.run(s, ctx, p)
		}
		cancel()
		if err = errors.Join(err, s.close()); err != nil {
			return nil, fmt.Errorf("%s: %w", t.name, err)
		}
	}
	return p, nil
}

func (s *sites) keepsUp(ctx context.Context, p *part) error {
	const goal = 2000
	// A new replica is ready long before it is this fresh.
	if _, err := timeUntil(ctx, func() bool { a := askStale(ctx, s.far[0]); return a.Err == nil && a.Staleness < 1000 }); err != nil {
		return err
	}
	w := startWriters(ctx, s.leader, goal, 300)
	defer w.stop()
	var took []time.Duration
	var lag, said time.Duration
	for time.Since(w.begun) < 6*s.o.time && servers.Sleep(ctx, 20*time.Millisecond) == nil {
		begun := time.Now()
		a := ask(ctx, s.far[0], http.MethodGet, clients.BucketPath, nil, "Quinto-Max-Staleness", "2000")
		if took = append(took, time.Since(begun)); a.Err != nil {
			return a.Err
		}
		if a.Staleness == 0 {
			return fmt.Errorf("after %v the replica is more than 2 s behind, and has asked the leader", begun.Sub(w.begun))
		}
		lag, said = max(lag, w.lag(a.Revision, begun)), max(said, time.Duration(a.Staleness)*time.Millisecond)
	}
	rate, _ := w.end()
	slices.Sort(took)
	median, slow := milliseconds(servers.Percentile(took, 0.5)), milliseconds(servers.Percentile(took, 0.99))
	p.aim(rate >= 0.99*goal && lag <= time.Second, fmt.Sprintf("at most %.0f ms behind at %.0f a second; it said at most %.0f ms", milliseconds(lag), rate, milliseconds(said)),
		"a replica stays within 1 s at 2,000 creates a second")
	p.aim(median < 2, fmt.Sprintf("median %s ms, p99 %s ms", rounded(median), rounded(slow)), "meanwhile the median read there with a bound of 2 s takes under 2 ms")
	return nil
}

func (s *sites) farVoter(ctx context.Context, p *part) error {
	s.moveAway(s.Nodes[2])
	w := startWriters(ctx, s.leader, 1000, 300)
	err := errors.Join(servers.Sleep(ctx, 3*s.o.time), s.Nodes[1].Kill(), servers.Sleep(ctx, s.o.time))
	_, pause := w.end()
	p.aim(pause <= time.Second && w.failed == 0, fmt.Sprintf("%.0f ms, %d writes failed", milliseconds(pause), w.failed),
		"with a far voter and 1,000 creates a second, losing the near follower stops writes for at most 1 s")
	return err
}

func (s *sites) largeWrites(ctx context.Context, p *part) error {
	before, err := s.leader.Status(ctx)
	begun, last := time.Now(), clients.Answer{Err: err}
	for i := 0; i < 40 && last.Err == nil; i++ {
		last = create(ctx, s.leader, 500_000)
	}
	_, late := timeUntil(ctx, func() bool { return askStale(ctx, s.far[0]).Revision >= last.Revision })
	took := time.Since(begun)
	after, err := s.leader.Status(ctx)
	p.aim(after.Term == before.Term && s.crossed() < 30e6, fmt.Sprintf("%.1f s, %.0f MB sent, %d elections", took.Seconds(), s.crossed()/1e6, after.Term-before.Term),
		"20 MB of writes cross 20 Mbit/s once, without an election")
	return errors.Join(last.Err, late, err)
}

func (s *sites) behind(ctx context.Context, p *part) error {
	w := startWriters(ctx, s.leader, 200, 4000)
	defer w.stop()
	err, asked := servers.Sleep(ctx, 18*time.Second), time.Now()
	a, balancer := askStale(ctx, s.far[0]), ask(ctx, s.far[0], http.MethodGet, "/__lbheartbeat__", nil).Status
	lag := w.lag(a.Revision, asked).Milliseconds()
	p.aim(a.Staleness >= lag && balancer == http.StatusServiceUnavailable, fmt.Sprintf("%d ms behind, says %d ms, `__lbheartbeat__` %d", lag, a.Staleness, balancer),
		"a replica whose link is too slow says so")
	return errors.Join(err, a.Err)
}

func (s *sites) cutOff(ctx context.Context, p *part) error {
	cut := time.Now().Add(time.Second)
	time.AfterFunc(time.Until(cut), func() { s.network.Unplug(s.far[0]) })
	a := ask(ctx, s.far[0], http.MethodGet, clients.RecordsPath, nil, "Accept", "text/event-stream")
	ended := time.Since(cut)
	s.network.Heal()
	back, err := timeUntil(ctx, func() bool { return ask(ctx, s.far[0], http.MethodGet, "/__lbheartbeat__", nil).Err == nil })
	p.aim(ended > 0 && ended < 20*time.Second, fmt.Sprintf("after %.1f s; ready %.1f s after the cut has ended", ended.Seconds(), back.Seconds()), "a replica that is cut off ends its streams")
	return errors.Join(a.Err, err)
}

// plainTCP returns how long some bytes take from the far end, with the handshake.
func (s *sites) plainTCP(content []byte) (time.Duration, error) {
	host, _, _ := strings.Cut(s.leader.Peer, ":")
	l, err := s.leader.Listen(host + ":0")
	if err != nil {
		return 0, err
	}
	defer func() { _ = l.Close() }()
	begun := time.Now()
	var out net.Conn
	if err := s.far[0].Run(func() (err error) { out, err = net.Dial("tcp", l.Addr().String()); return err }); err != nil {
		return 0, err
	}
	go func() {
		_, _ = out.Write(content) // the reader sees what is missing
		_ = out.Close()
	}()
	in, err := l.Accept()
	if err != nil {
		return 0, err
	}
	defer func() { _ = in.Close() }()
	_, err = io.CopyN(io.Discard, in, int64(len(content)))
	return time.Since(begun), err
}

func (s *sites) file(ctx context.Context, p *part) error {
	for _, megabytes := range []int{20, 100} {
		content := randomBytes(megabytes * 1e6)
		plain, err := s.plainTCP(content)
		form := slices.Concat([]byte("--bound\r\nContent-Disposition: form-data; name=\"attachment\"; filename=\"a.txt\"\r\n\r\n"), content, []byte("\r\n--bound--\r\n"))
		upload := func(at *testcluster.Node) (took time.Duration, times float64) {
			before, begun := s.crossed(), time.Now()
			a := ask(ctx, at, http.MethodPost, fmt.Sprint(clients.RecordsPath, "/", at.Name, megabytes, "/attachment"), form, "Content-Type", "multipart/form-data; boundary=bound")
			took = time.Since(begun)
			err = errors.Join(err, a.Err, servers.Sleep(ctx, plain+2*time.Second)) // for the nodes that it has not waited for
			return took, (s.crossed() - before) / float64(len(content))
		}
		took, inward := upload(s.far[0])
		_, outward := upload(s.leader)
		if err != nil {
			return err
		}
		share := 100 * plain.Seconds() / took.Seconds()
		p.aim(share >= 70, fmt.Sprintf("%.0f %%: %.1f s, and TCP %.1f s", share, took.Seconds(), plain.Seconds()),
			"a whole upload of %d MB at a replica, over 100 Mbit/s, has 70 %% of the pace of plain TCP", megabytes)
		p.aim(max(inward, outward) < 1.2, fmt.Sprintf("%.2f times to three voters, %.2f times to two replicas", inward, outward), "such a file enters a zone once")
	}
	return nil
}

func (s *sites) join(ctx context.Context, p *part) error {
	const size = 100_000
	for range s.o.records / 10 {
		if a := create(ctx, s.leader, size); a.Err != nil {
			return a.Err
		}
	}
	w := startWriters(ctx, s.leader, 500, 300)
	defer w.stop()
	n, err := s.startReplica()
	if err != nil {
		return err
	}
	var received uint64
	snapshots := 0
	took, err := timeUntil(ctx, func() bool {
		status, _ := s.leader.Status(ctx)
		for _, m := range status.Members {
			if now := m.SnapshotReceived; now > 0 {
				if received == 0 || now < received {
					snapshots++
				}
				received = now
			}
		}
		a := askStale(ctx, n)
		return a.Err == nil && a.Staleness < 1000
	})
	rate, _ := w.end()
	p.aim(snapshots == 1, fmt.Sprintf("%d of %d MB, %.0f MB sent; within 1 s after %.0f s, at %.0f creates a second", snapshots, received/1e6, s.crossed()/1e6, took.Seconds(), rate),
		"a replica joins with %d MB of records under load, over 200 Mbit/s, with one snapshot", s.o.records/10*size/1e6)
	return err
}
