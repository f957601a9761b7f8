package main

import (
	"cmp"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"quinto/cluster/certs"
	"quinto/plugins/webhook"
	"quinto/scripts/internal/checker"
	"quinto/scripts/internal/testcluster"
)

const (
	collections = 4
	burst       = 10  // records in each collection before a kill
	hookTimeout = "1" // seconds
)

// notified is a cluster with real receivers of its changes.
type notified struct {
	*world
	title              string
	receivers          func(*notified, context.Context) (settings []string, err error) // starts them
	channels           []channel
	hooks              []*hook // of the first channels
	servers            []*server
	bucket, collection string // their metadata, which declares receivers too

	records int
	last    uint64 // revision of the newest record
	kills   int
	struck  []int // kills right after a delivery, by channel
	rows    [][]any
	took    time.Duration
}

// runNotify kills leaders after they delivered a change and before they noted that. Then it
// checks what the receivers got: HTTP servers in bad health, Redis, NATS and two mail servers,
// which are killed now and then too. Each receiver sees at least --count such kills. The
// servers come from scripts/tools/tools.sh. Postfix has a cluster of its own, because a cluster
// has one mail server, and only root can run it.
func (o *options) runNotify(ctx context.Context) error {
	if err := o.build(ctx); err != nil {
		return err
	}
	own := *o
	var err error
	// Postfix gives up its rights, and then cannot reach a folder below a private one.
	if own.folder, err = os.MkdirTemp("", "quinto-notify-"); err != nil {
		return err
	}
	defer os.Remove(own.folder) // unless something was kept
	if err := os.Chmod(own.folder, 0o755); err != nil {
		return err
	}
	all := []*notified{{title: "first", receivers: (*notified).openAll, bucket: mails}}
	if os.Getuid() == 0 {
		all = append(all, &notified{title: "second", receivers: (*notified).openPostfix, bucket: mails})
	} else {
		o.say("SKIPPED Postfix: only root can run it")
	}
	errs := make([]error, len(all))
	var wg sync.WaitGroup
	for i, n := range all {
		wg.Go(func() {
			if n.world, errs[i] = own.newWorld(n.title, o.seed+uint64(i)); errs[i] == nil {
				errs[i] = n.finish(n.play(ctx))
			}
		})
	}
	wg.Wait()
	if err := errors.Join(errs...); err != nil {
		return err
	}
	p := &page{"# Leaders killed between a delivery and its note"}
	p.text("Made by `make soak ONLY=faults-notify` (seed %d). Three nodes; clients write to %d collections; as soon as a receiver has a change that the leader\n"+
		"has not noted as delivered yet, the leader is killed, and another one goes on. Receivers are real servers, which are killed or fail now and then too.\n"+
		"On every channel nothing was missing, the order of each collection was kept, and a repeat had the id of the first delivery.", o.seed, collections)
	for _, n := range all {
		p.text("The %s cluster, %d kills of the leader in %.0f s:", n.title, n.kills, n.took.Seconds())
		p.table("channel | kills behind one of its deliveries | changes | repeats", n.rows)
		for _, h := range n.hooks {
			p.text("The receiver of %s answered: %s.", h.name, h.told())
		}
	}
	return o.write(p)
}

// openAll starts all receivers but Postfix.
func (n *notified) openAll(ctx context.Context) ([]string, error) {
	settings := []string{"includes = kinto_emailer " + webhook.MetadataName, "event_listeners = webhook list stream nats"}
	for _, open := range []func(context.Context) ([]string, error){n.openHooks, n.openRedis, n.openNATS, n.openSMTP} {
		more, err := open(ctx)
		if err != nil {
			return nil, err
		}
		settings = append(settings, more...)
	}
	return settings, nil
}

// openHooks starts the receivers of a webhook in the settings, and of webhooks that the
// metadata of the bucket and of each collection declares. The latter use HTTPS only.
func (n *notified) openHooks(context.Context) ([]string, error) {
	dir := filepath.Join(n.dir, "certs")
	_, err := certs.InitCA(dir, 1)
	if err == nil {
		_, err = certs.IssueNode(dir, certs.NodeRequest{Name: "receiver", Addresses: []string{"127.0.0.1"}, Days: 1})
	}
	if err != nil {
		return nil, err
	}
	pair, err := tls.LoadX509KeyPair(filepath.Join(dir, "receiver.pem"), filepath.Join(dir, "receiver.key"))
	if err != nil {
		return nil, err
	}
	config := &tls.Config{Certificates: []tls.Certificate{pair}, MinVersion: tls.VersionTLS12}
	plain, err := n.openHook("webhook", nil)
	if err != nil {
		return nil, err
	}
	ofBucket, err := n.openHook("webhook of a bucket", config)
	if err != nil {
		return nil, err
	}
	ofCollections, err := n.openHook("webhooks of collections", config)
	if err != nil {
		return nil, err
	}
	declared := func(h *hook) string {
		return fmt.Sprintf(`"quinto":{"webhooks":{"all":{"url":"https://%s/","secret":%q,"resources":["record"]}}}`, h.addr, h.secret)
	}
	n.bucket, n.collection = n.bucket+","+declared(ofBucket), declared(ofCollections)
	_, port1, _ := strings.Cut(ofBucket.addr, ":")
	_, port2, _ := strings.Cut(ofCollections.addr, ":")
	return append(plain.settings(), "event_listeners.webhook.resources = record", "event_listeners.webhook.timeout_seconds = "+hookTimeout,
		"webhooks.allow_networks = 127.0.0.0/8", "webhooks.ca_file = "+filepath.Join(dir, certs.CAFile), "webhooks.ports = "+port1+" "+port2, "webhooks.timeout_seconds = "+hookTimeout), nil
}

func (n *notified) openHook(name string, config *tls.Config) (*hook, error) {
	h, err := newHook(name, config, n.rand.Uint64())
	if err != nil {
		return nil, err
	}
	n.hooks, n.channels, n.ends = append(n.hooks, h), append(n.channels, channel{name, h.read}), append(n.ends, h.close)
	return h, h.open(net.Listen)
}

// play kills leaders until each receiver has seen enough of that, and checks.
func (n *notified) play(ctx context.Context) error {
	begun, wanted := time.Now(), cmp.Or(n.o.count, 20)
	settings, err := n.receivers(n, ctx)
	if err != nil {
		return err
	}
	if err := n.open(ctx, testcluster.Options{Settings: settings}); err != nil {
		return err
	}
	if err := n.prepare(ctx); err != nil {
		return err
	}
	for n.struck = make([]int, len(n.channels)); slices.Min(n.struck) < wanted; n.kills++ {
		if n.kills == 3*wanted {
			return fmt.Errorf("too few of %d kills came right after a delivery: %d", n.kills, n.struck)
		}
		if err := n.round(ctx); err != nil {
			return fmt.Errorf("%s cluster, kill %d: %w", n.title, n.kills+1, err)
		}
	}
	if err := n.check(ctx); err != nil {
		return err
	}
	n.took = time.Since(begun)
	n.o.say("%s cluster: %d kills of the leader in %.0f s: nothing is missing, the order is kept, repeats have the id of the first", n.title, n.kills, n.took.Seconds())
	return nil
}

// prepare makes the bucket and the collections, and writes until each receiver has something.
func (n *notified) prepare(ctx context.Context) error {
	if _, err := n.put(ctx, "/buckets/b", `{"data":{`+n.bucket+`}}`); err != nil {
		return err
	}
	for c := range collections {
		if _, err := n.put(ctx, fmt.Sprintf("/buckets/b/collections/c%d", c), `{"data":{`+n.collection+`}}`); err != nil {
			return err
		}
	}
	return n.untilMore(ctx, make([]int, len(n.channels)), 0)
}

// write makes some records in each collection.
func (n *notified) write(ctx context.Context, records int) (err error) {
	for range records {
		n.records++
		for c := range collections {
			if n.last, err = n.put(ctx, fmt.Sprintf("/buckets/b/collections/c%d/records/r%06d", c, n.records), `{"data":{}}`); err != nil {
				return err
			}
		}
	}
	return nil
}

// counts returns how much each receiver has.
func (n *notified) counts(ctx context.Context) ([]int, error) {
	var all []int
	for _, c := range n.channels {
		got, err := c.read(ctx)
		if err != nil {
			return nil, err
		}
		all = append(all, len(got))
	}
	return all, nil
}

// untilMore writes until each receiver has more than before. The first channels, which are
// skipped, may have the same.
func (n *notified) untilMore(ctx context.Context, before []int, skip int) error {
	return until(ctx, func() error {
		now, err := n.counts(ctx)
		if err != nil {
			return err
		}
		for c := skip; c < len(now); c++ {
			if now[c] == before[c] {
				return errors.Join(fmt.Errorf("%s got nothing new", n.channels[c].name), n.write(ctx, 1), n.resume(ctx))
			}
		}
		return nil
	})
}

// round kills the leader as soon as each receiver has something new. The leader notes once a
// second what was delivered, so it has not noted all of that. Meanwhile the webhooks'
// receivers are ill, restart in every second round and refuse everything in every fourth one.
// In every third round another receiver is killed.
func (n *notified) round(ctx context.Context) error {
	if err := until(ctx, func() error { return n.resume(ctx) }); err != nil {
		return err
	}
	refuse, skip := n.kills%4 == 1, 0
	if refuse {
		skip = len(n.hooks)
	}
	for _, h := range n.hooks {
		h.fall(refuse)
	}
	before, err := n.counts(ctx)
	if err != nil {
		return err
	}
	leader, err := n.cluster.Leader(ctx)
	if err != nil {
		return err
	}
	if err := n.write(ctx, burst/2); err != nil {
		return err
	}
	for _, h := range n.hooks {
		if n.kills%2 == 0 {
			if err := h.restart(); err != nil {
				return err
			}
		}
	}
	if err := errors.Join(n.write(ctx, burst/2), n.untilMore(ctx, before, skip), leader.Kill()); err != nil {
		return err
	}
	after, err := n.counts(ctx)
	if err != nil {
		return err
	}
	for c := range after {
		if after[c] > before[c] {
			n.struck[c]++
		}
	}
	if n.kills%3 == 2 {
		s := n.servers[n.rand.IntN(len(n.servers))]
		if err := errors.Join(s.stop(), s.start(ctx)); err != nil {
			return err
		}
	}
	n.o.say("%s cluster, kill %d: %s", n.title, n.kills+1, leader.Name)
	return errors.Join(leader.Start(), n.cluster.WaitReady(ctx, n.cluster.Nodes...))
}

// resume lets webhooks go on that a 410 has paused.
func (n *notified) resume(ctx context.Context) error {
	out, err := n.command(ctx, n.cluster.Nodes[0], "hooks", "list", "--json")
	if err != nil {
		return err
	}
	var list struct {
		Listeners []struct {
			Name   string
			Paused *struct{}
		}
	}
	err = json.Unmarshal(out, &list)
	for _, l := range list.Listeners {
		if l.Paused != nil {
			_, failed := n.command(ctx, n.cluster.Nodes[0], "hooks", "resume", l.Name)
			err = errors.Join(err, failed)
		}
	}
	return err
}

// check waits until each receiver has everything.
func (n *notified) check(ctx context.Context) error {
	for i, c := range n.channels {
		var changes, all int
		if err := until(ctx, func() error {
			got, err := c.read(ctx)
			if err != nil {
				return err
			}
			all = len(got)
			if changes, err = complete(got, n.last); err != nil {
				return errors.Join(err, n.resume(ctx))
			}
			return nil
		}); err != nil {
			return fmt.Errorf("%s: %w", c.name, err)
		}
		n.rows = append(n.rows, []any{c.name, n.struck[i], changes, all - changes})
		n.o.say("%-23s %d changes, %d repeats", c.name, changes, all-changes)
	}
	for _, h := range n.hooks {
		n.o.say("%s was answered %s", h.name, h.told())
	}
	return nil
}

// complete counts the changes that a receiver got. All revisions from the first to last must
// be there, those of a collection in their order. A repeat has the id of the first delivery,
// and no other change has it.
func complete(got []*checker.Hook, last uint64) (changes int, err error) {
	for _, v := range checker.Check(&checker.History{Hooks: got, Finals: []*checker.Final{{Revision: last}}}).Violations {
		if strings.HasPrefix(v, checker.Webhooks) { // the others are about what is not in this history
			return 0, errors.New(v)
		}
	}
	revisions := map[string]uint64{} // by id
	for _, k := range got {
		if first, ok := revisions[k.ID]; ok && first != k.Revision {
			return 0, fmt.Errorf("revisions %d and %d have the id %s", first, k.Revision, k.ID)
		}
		revisions[k.ID] = k.Revision
	}
	return len(revisions), nil
}
