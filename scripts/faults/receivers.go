package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	"github.com/redis/go-redis/v9"

	"quinto/internal/freeport"
	"quinto/internal/servers"
	"quinto/plugins/kit/mailer/mailtest"
	"quinto/scripts/internal/checker"
)

// channel is one way for changes to leave the cluster. read returns what has arrived, the
// oldest first.
type channel struct {
	name string
	read func(context.Context) ([]*checker.Hook, error)
}

// server is a program that receives changes. It keeps its data when it is killed.
type server struct {
	addr      string
	args, env []string
	log       string
	process   *servers.Process
}

func (s *server) start(ctx context.Context) (err error) {
	cmd := exec.Command(s.args[0], s.args[1:]...)
	cmd.Env = append(os.Environ(), s.env...)
	if s.process, err = servers.Start(s.log, cmd); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, startLimit)
	defer cancel()
	return s.process.Wait(ctx, servers.Listens(s.addr))
}

func (s *server) stop() error { return s.process.Kill() }

// serve starts a server on a free port, which {port} stands for in its arguments.
func (n *notified) serve(ctx context.Context, args ...string) (addr string, err error) {
	port, err := freeport.Get()
	if err != nil {
		return "", err
	}
	for i := range args {
		args[i] = strings.ReplaceAll(args[i], "{port}", strconv.Itoa(port))
	}
	s := &server{addr: fmt.Sprintf("127.0.0.1:%d", port), args: args}
	return s.addr, n.run(ctx, s)
}

func (n *notified) run(ctx context.Context, s *server) error {
	s.log = filepath.Join(n.dir, filepath.Base(s.args[0])+".log")
	n.servers = append(n.servers, s)
	n.ends = append(n.ends, s.stop)
	return s.start(ctx)
}

// collect turns what a receiver has into deliveries.
func collect[T any](all []T, read func(T) (*checker.Hook, error)) (out []*checker.Hook, err error) {
	for _, one := range all {
		k, err := read(one)
		if err != nil {
			return nil, err
		}
		out = append(out, k)
	}
	return out, nil
}

// openRedis starts Redis for a list and a stream.
func (n *notified) openRedis(ctx context.Context) ([]string, error) {
	program, err := servers.Tool(ctx, ".", "redis")
	if err != nil {
		return nil, err
	}
	addr, err := n.serve(ctx, program, "--port", "{port}", "--bind", "127.0.0.1", "--dir", n.dir, "--appendonly", "yes", "--appendfsync", "always", "--save", "")
	if err != nil {
		return nil, err
	}
	client := redis.NewClient(&redis.Options{Addr: addr, Protocol: 2})
	n.ends = append(n.ends, client.Close)
	list := func(ctx context.Context) ([]*checker.Hook, error) {
		bodies, err := client.LRange(ctx, "kinto.core.events", 0, -1).Result()
		if err != nil {
			return nil, err
		}
		slices.Reverse(bodies)
		return collect(bodies, func(body string) (*checker.Hook, error) { return parse([]byte(body), "") })
	}
	stream := func(ctx context.Context) ([]*checker.Hook, error) {
		entries, err := client.XRange(ctx, "s", "-", "+").Result()
		if err != nil {
			return nil, err
		}
		return collect(entries, func(e redis.XMessage) (*checker.Hook, error) {
			return parse(fmt.Append(nil, e.Values["payload"]), fmt.Sprint(e.Values["id"]))
		})
	}
	n.channels = append(n.channels, channel{"Redis list", list}, channel{"Redis stream", stream})
	return []string{
		"event_listeners.list.use = kinto_redis.listeners", "event_listeners.list.url = redis://" + addr, "event_listeners.list.resources = record",
		"event_listeners.stream.use = quinto.redis_stream", "event_listeners.stream.url = redis://" + addr, "event_listeners.stream.resources = record",
		"event_listeners.stream.stream = s",
	}, nil
}

// openNATS starts NATS with a stream of JetStream.
func (n *notified) openNATS(ctx context.Context) ([]string, error) {
	program, err := servers.Tool(ctx, ".", "nats")
	if err != nil {
		return nil, err
	}
	addr, err := n.serve(ctx, program, "-a", "127.0.0.1", "-p", "{port}", "-js", "-sd", filepath.Join(n.dir, "nats"))
	if err != nil {
		return nil, err
	}
	conn, err := nats.Connect("nats://"+addr, nats.MaxReconnects(-1), nats.ReconnectWait(100*time.Millisecond))
	if err != nil {
		return nil, err
	}
	n.ends = append(n.ends, func() error { conn.Close(); return nil })
	js, err := jetstream.New(conn)
	if err != nil {
		return nil, err
	}
	if _, err := js.CreateStream(ctx, jetstream.StreamConfig{Name: "K", Subjects: []string{"kinto.>"}}); err != nil {
		return nil, err
	}
	var all []*checker.Hook
	n.channels = append(n.channels, channel{"NATS JetStream", func(ctx context.Context) ([]*checker.Hook, error) {
		s, err := js.Stream(ctx, "K")
		if err != nil {
			return nil, err
		}
		for last := s.CachedInfo().State.LastSeq; uint64(len(all)) < last; {
			m, err := s.GetMsg(ctx, uint64(len(all))+1)
			if err != nil {
				return nil, err
			}
			k, err := parse(m.Data, m.Header.Get(jetstream.MsgIDHeader))
			if err != nil {
				return nil, err
			}
			all = append(all, k)
		}
		return all, nil
	}})
	return []string{"event_listeners.nats.use = quinto.nats", "event_listeners.nats.url = nats://" + addr, "event_listeners.nats.resources = record", "event_listeners.nats.subject = kinto.events"}, nil
}

// mails declare a mail for each record, in the metadata of a bucket.
const mails = `"kinto-emailer":{"hooks":[{"resource_name":"record","template":"{revision} {collection_id} {id}","recipients":["reader@example.com"]}]}`

// parseMail reads the text of such a mail.
func parseMail(id, text string) (*checker.Hook, error) {
	k := &checker.Hook{ID: id}
	if _, err := fmt.Sscan(text, &k.Revision, &k.Partition, &k.Value.Object); err != nil {
		return nil, fmt.Errorf("mail %q: %w", text, err)
	}
	return k, nil
}

func mailSettings(addr string) []string {
	host, port, _ := net.SplitHostPort(addr)
	return []string{"mail.host = " + host, "mail.port = " + port, "mail.default_sender = kinto@example.com",
		"quinto.emailer_principals = system.Authenticated", "quinto.rate_mail = 0"}
}

// openSMTP starts Mailpit, which refuses some mails for the moment.
func (n *notified) openSMTP(ctx context.Context) ([]string, error) {
	program, err := servers.Tool(ctx, ".", "mailpit")
	api, failed := freeport.Get()
	if err := errors.Join(err, failed); err != nil {
		return nil, err
	}
	inbox := &mailtest.Inbox{API: fmt.Sprint("127.0.0.1:", api)}
	command := mailtest.Command(program, filepath.Join(n.dir, "mails.db"), "127.0.0.1:{port}", inbox.API)
	addr, err := n.serve(ctx, append(command, "--chaos-triggers", "Recipient:451:6")...) // in 6 % of the cases
	n.channels = append(n.channels, channel{"mail (Mailpit)", func(ctx context.Context) ([]*checker.Hook, error) {
		all, err := inbox.Read(ctx)
		if err != nil {
			return nil, err
		}
		return collect(all, func(m mailtest.Mail) (*checker.Hook, error) { return parseMail(m.Header("Message-ID"), m.Body) })
	}})
	return mailSettings(addr), err
}
