package main

import (
	"context"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"net/http"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"quinto/cluster/certs"
	"quinto/internal/servers"
	"quinto/scripts/internal/testcluster"
)

// badDay is a fault and what is done about it.
type badDay struct {
	name, story string
	do          func(s *site, ctx context.Context, leader *testcluster.Node) error
	silent      bool // no alert may fire
}

// The upgrade is first, because the cluster is started with the old program.
var badDays = []badDay{
	{name: "upgrade", do: (*site).upgradeAll, silent: true,
		story: "To a program with a higher feature level, one node after another, with `cluster wait` in between."},
	{name: "lost disk", do: (*site).loseDisk,
		story: "The leader is killed, and starts again with an empty file system."},
	{name: "lost machine", do: (*site).loseMachine,
		story: "The leader's machine goes silent. After the alert, an empty one starts with its name and settings at another address, as a cloud would do it."},
	{name: "changed addresses", do: (*site).changeAddresses,
		story: "All three nodes are unplugged and killed at once, and start at new addresses. Only DNS changes."},
	{name: "expired certificates", do: (*site).expireCertificates,
		story: "The alert is ignored, and the certificates of all nodes expire together. They are renewed 10 s later."},
	{name: "full disk", do: (*site).fillDisk,
		story: "Another file takes the last byte of the leader's disk, until the alerts fire."},
	{name: "partition", do: (*site).cutLeader,
		story: "The leader is cut off from the other nodes, but not from HAProxy, until the alerts fire."},
	{name: "wrong clock", do: (*site).setClock,
		story: "The leader's clock is ten minutes ahead, until the alert fires. Only the program's clock is changed."},
	{name: "two of three lost", do: (*site).loseMajority,
		story: "The leader and a follower are gone for good. On this day alone, the last acknowledged writes [can be lost](../docs/how-to/repair.md#what-you-may-lose)."},
	{name: "deleted bucket", do: (*site).deleteBucket,
		story: "The administrator deletes the bucket that the clients write to. No alert knows that this is a mistake. The restore waits up to 10 s for the archived log."},
	{name: "flood", do: (*site).flood,
		story: "Another user writes and lists on 32 connections without a pause, for 20 s."},
}

func (s *site) upgradeAll(ctx context.Context, _ *testcluster.Node) error {
	s.today.hands = "planned: one loop"
	return each(s.cluster.Nodes, func(n *testcluster.Node) error {
		n.Binary = s.o.quinto
		if err := errors.Join(n.Stop(), n.Start()); err != nil {
			return err
		}
		_, err := s.command(ctx, n, "cluster", "wait")
		return err
	})
}

// comeBack starts the nodes that are down with their usual flags, and notes how long they take.
func (s *site) comeBack(ctx context.Context) error {
	begun := time.Now()
	err := errors.Join(each(s.cluster.Nodes, start), s.whole(ctx))
	s.note("Three voters were ready %.0f s after the start.", time.Since(begun).Seconds())
	return err
}

func (s *site) powerOff(n *testcluster.Node) error {
	s.network.Unplug(n)
	return n.Kill()
}

func (s *site) move(n *testcluster.Node) error {
	err := n.Move()
	s.register(n)
	return err
}

func (s *site) newMachine(n *testcluster.Node) error { return errors.Join(s.disk(n).wipe(), s.move(n)) }

func (s *site) loseDisk(ctx context.Context, leader *testcluster.Node) error {
	return errors.Join(leader.Kill(), s.disk(leader).wipe(), s.comeBack(ctx))
}

func (s *site) loseMachine(ctx context.Context, leader *testcluster.Node) error {
	s.today.hands = "no, if something starts a new machine"
	return errors.Join(s.powerOff(leader), s.alerted(ctx, "QuintoNodeDown"), s.newMachine(leader), s.comeBack(ctx))
}

// changeAddresses also times a new client. If HAProxy learns the new addresses before two checks have
// failed, it ends no request, and the other clients wait for the old machines until their own limit.
func (s *site) changeAddresses(ctx context.Context, _ *testcluster.Node) error {
	begun := time.Now()
	err := errors.Join(each(s.cluster.Nodes, s.powerOff), each(s.cluster.Nodes, s.move), s.comeBack(ctx),
		until(ctx, func() error { return refusal(s.request(ctx, writer, http.MethodPut, shopRecords+"/moved", "")) }))
	s.note("A new client had its write acknowledged %.1f s after the first node was unplugged.", time.Since(begun).Seconds())
	return err
}

func (s *site) expireCertificates(ctx context.Context, _ *testcluster.Node) error {
	s.today.hands = "yes: renew them, no restart"
	end := time.Now().Add(25 * time.Second) // after the alert
	return errors.Join(
		each(s.cluster.Nodes, func(n *testcluster.Node) error { return s.shorten(s.path(n.Name+".pem"), end) }),
		s.alerted(ctx, "QuintoCertificateExpiring"),
		servers.Sleep(ctx, time.Until(end)+10*time.Second),
		each(s.cluster.Nodes, func(n *testcluster.Node) error { return s.issue(n.Name) }))
}

// shorten signs a certificate again with another end. `quinto certs` only knows whole days.
func (s *site) shorten(file string, end time.Time) error {
	authority, err := tls.LoadX509KeyPair(s.path(certs.CAFile), s.path(certs.CAKeyFile))
	if err != nil {
		return err
	}
	chain, err := certs.ReadCertificates(file)
	if err != nil {
		return err
	}
	chain[0].NotAfter = end
	der, err := x509.CreateCertificate(rand.Reader, chain[0], authority.Leaf, chain[0].PublicKey, authority.PrivateKey)
	if err != nil {
		return err
	}
	return certs.WriteFile(file, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}), 0o600)
}

func (s *site) fillDisk(ctx context.Context, leader *testcluster.Node) error {
	s.today.hands = "yes: make room"
	filler, err := s.disk(leader).fill()
	return errors.Join(err, s.alerted(ctx, "QuintoDiskLow"), os.Remove(filler))
}

func (s *site) cutLeader(ctx context.Context, leader *testcluster.Node) error {
	defer s.network.Heal()
	for _, n := range s.cluster.Nodes { // gossip uses the same addresses here
		s.network.Set(testcluster.RaftPlane, leader, n, testcluster.Link{Down: true})
		s.network.Set(testcluster.RaftPlane, n, leader, testcluster.Link{Down: true})
	}
	return errors.Join(s.alerted(ctx, "QuintoMemberSilent"), s.alerted(ctx, "QuintoNodeNotReady"))
}

func (s *site) setClock(ctx context.Context, leader *testcluster.Node) error {
	s.today.hands = "yes: set the clock"
	err := errors.Join(s.skew(leader, 10*time.Minute), s.alerted(ctx, "QuintoClocksDiffer"), s.skew(leader, 0))
	a := s.request(ctx, writer, http.MethodGet, shopRecords+"?_limit=1", "")
	if ahead := time.Until(time.UnixMilli(a.ETag)); ahead > time.Minute {
		s.note("Afterwards `last_modified` of the collection was still %.0f minutes ahead, because it never goes back.", ahead.Minutes())
	}
	return errors.Join(err, refusal(a))
}

func (s *site) loseMajority(ctx context.Context, leader *testcluster.Node) error {
	s.today.hands, s.today.mayLose = "yes: `cluster recover`, two new machines", true
	followers := slices.DeleteFunc(slices.Clone(s.cluster.Nodes), func(n *testcluster.Node) bool { return n == leader })
	survivor, lost := followers[0], []*testcluster.Node{leader, followers[1]}
	if err := errors.Join(each(lost, s.powerOff), s.alerted(ctx, "QuintoNoLeader"), survivor.Stop()); err != nil {
		return err
	}
	if _, err := s.command(ctx, survivor, "cluster", "recover", "--yes"); err != nil {
		return err
	}
	return errors.Join(each(lost, s.newMachine), s.comeBack(ctx))
}

// deleteBucket repairs the mistake with the command that `backup find` prints.
func (s *site) deleteBucket(ctx context.Context, leader *testcluster.Node) error {
	s.today.hands = "yes: `backup find`, `restore --bucket`"
	if err := s.administer(ctx, http.MethodDelete, "/buckets/shop", ""); err != nil {
		return err
	}
	var advice string
	err := s.await(ctx, func() error {
		out, err := s.command(ctx, leader, "backup", "find", s.path("backups"), "shop")
		if _, advice, _ = strings.Cut(string(out), "  quinto "); !strings.Contains(string(out), "deleted at") {
			return errors.Join(err, fmt.Errorf("backup find: %s", out))
		}
		return err
	})
	if err != nil {
		return err
	}
	out, err := s.command(ctx, leader, strings.Fields(advice)...)
	if strings.Contains(string(out), "differs: "+shopRecords) && strings.Contains(string(out), ", 1 differ") { // countLost checks this list
		s.note("Clients wrote during the restore, so it reported their list as different, with exit code 1.")
		err = nil
	}
	return err
}

func (s *site) flood(ctx context.Context, _ *testcluster.Node) error {
	ctx, cancel := context.WithTimeout(ctx, 20*time.Second)
	defer cancel()
	var served, limited atomic.Int64
	var wg sync.WaitGroup
	for i := range 32 {
		method, body := http.MethodGet, ""
		if i%2 == 0 {
			method, body = http.MethodPost, fmt.Sprintf(`{"data":{"text":"%01000d"}}`, i)
		}
		wg.Go(func() {
			for ctx.Err() == nil {
				if a := s.request(ctx, flooder, method, "/buckets/default/collections/junk/records", body); refusal(a) == nil {
					served.Add(1)
				} else if a.Status == http.StatusTooManyRequests {
					limited.Add(1)
				}
			}
		})
	}
	wg.Wait()
	if served.Load() == 0 {
		return errors.New("the flood did not reach the nodes")
	}
	s.note("%d of these requests were served, and %d got 429.", served.Load(), limited.Load())
	return nil
}
