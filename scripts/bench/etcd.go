package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"

	"quinto/internal/freeport"
	"quinto/internal/servers"
)

// startEtcd starts three nodes of etcd, which are used through etcd's own client. Records are
// keys with JSON as their value, without users, permissions or schemas.
func startEtcd(ctx context.Context, program, dir string) (_ *contender, err error) {
	c := &contender{Name: "etcd"}
	c.open, c.fill, c.leader = openEtcd, c.fillEtcd, c.etcdLeader
	var all []*servers.Process
	c.stop = func() (err error) {
		for _, p := range all {
			err = errors.Join(err, p.Kill())
		}
		return err
	}
	defer func() {
		if err != nil {
			err = errors.Join(err, c.stop())
		}
	}()
	var peers, members []string
	for i := range nodes {
		for _, list := range []*[]string{&c.Addrs, &peers} {
			addr, err := freeport.Addr()
			if err != nil {
				return nil, err
			}
			*list = append(*list, addr)
		}
		members = append(members, fmt.Sprintf("e%d=http://%s", i, peers[i]))
	}
	for i := range nodes {
		client, peer := "http://"+c.Addrs[i], "http://"+peers[i]
		data := filepath.Join(dir, fmt.Sprint("etcd", i))
		p, err := servers.Start(data+".log", exec.Command(program, "--name", fmt.Sprint("e", i), "--data-dir", data, "--log-level", "error",
			"--listen-client-urls", client, "--advertise-client-urls", client, "--listen-peer-urls", peer, "--initial-advertise-peer-urls", peer,
			"--initial-cluster", strings.Join(members, ","), "--quota-backend-bytes", fmt.Sprint(8<<30)))
		if err != nil {
			return nil, err
		}
		all, c.processes = append(all, p), append(c.processes, p)
	}
	ctx, cancel := context.WithTimeout(ctx, startLimit)
	defer cancel()
	return c, all[0].Wait(ctx, func(ctx context.Context) error { return c.fill(ctx, 1) })
}

func (c *contender) fillEtcd(ctx context.Context, records int) error {
	s, err := openEtcd(ctx, c.Addrs, "", 0)(0)
	if err != nil {
		return err
	}
	defer s.close()
	for from := 0; from < records; from += etcdTxn {
		var puts []clientv3.Op
		for i := from; i < min(records, from+etcdTxn); i++ {
			puts = append(puts, clientv3.OpPut("seed/"+recordID(i), string(appendRecord(nil, i))))
		}
		if _, err := s.(*etcdSession).client.Txn(ctx).Then(puts...).Commit(); err != nil {
			return err
		}
	}
	return nil
}

func (c *contender) etcdLeader(ctx context.Context) (string, error) {
	s, err := openEtcd(ctx, c.Addrs, "", 0)(0)
	if err != nil {
		return "", err
	}
	defer s.close()
	for _, addr := range c.Addrs {
		status, err := s.(*etcdSession).client.Status(ctx, addr)
		if err != nil {
			return "", err
		}
		if status.Leader == status.Header.MemberId {
			return addr, nil
		}
	}
	return "", errors.New("etcd has no leader")
}

// etcdTxn is the default limit of operations in one transaction.
const etcdTxn = 128

// etcdSession is a client with one connection.
type etcdSession struct {
	ctx      context.Context
	client   *clientv3.Client
	workload string
	records  int
	bodies   []string
}

func openEtcd(ctx context.Context, addrs []string, workload string, records int) func(int) (session, error) {
	bodies := make([]string, payloads)
	for i := range bodies {
		bodies[i] = string(appendRecord(nil, payloadBase+i))
	}
	return func(number int) (session, error) {
		client, err := clientv3.New(clientv3.Config{
			Endpoints: addrs[number%len(addrs):][:1], DialTimeout: callTimeout, Context: ctx, Logger: zap.NewNop(),
		})
		return &etcdSession{ctx, client, workload, records, bodies}, err
	}
}

func (s *etcdSession) close() { _ = s.client.Close() }

func (s *etcdSession) do(r *rand.Rand) error {
	ctx, cancel := context.WithTimeout(s.ctx, requestTimeout)
	defer cancel()
	workload := s.workload
	if workload == "mixed" {
		if workload = "read"; r.IntN(100) < writeShare {
			workload = "create"
		}
	}
	switch workload {
	case "read":
		got, err := s.client.Get(ctx, "seed/"+recordID(r.IntN(s.records)))
		if err == nil && len(got.Kvs) != 1 {
			err = errWrong
		}
		return err
	case "batch":
		var puts []clientv3.Op
		for range batchSize {
			puts = append(puts, s.put(r))
		}
		_, err := s.client.Txn(ctx).Then(puts...).Commit()
		return err
	}
	_, err := s.client.Do(ctx, s.put(r))
	return err
}

func (s *etcdSession) put(r *rand.Rand) clientv3.Op {
	return clientv3.OpPut(fmt.Sprintf("load/%016x%016x", r.Uint64(), uint64(time.Now().UnixNano())), s.bodies[r.IntN(len(s.bodies))])
}
