// Package push tells browsers and phones about changes in collections by Web Push (RFC 8030), also
// while the application is closed.
//
//	includes = quinto.plugins.push
//	quinto.push_subject = mailto:ops@example.com
//
// A change is delivered in two steps. The notifier only writes down that a collection has news
// (notice.go). On the leader, a sender takes them to each device (sender.go), and removes them when
// all have been served. So a push service that fails or hangs holds back no other device, and a new
// leader finds what is left to do. Decision 26 has the reasons. Its API is not stable.
package push

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/mail"
	"net/url"
	"path"
	"strings"
	"sync/atomic"
	"time"

	"quinto/fsm"
	"quinto/plugins"
	"quinto/plugins/kit/fairqueue"
	"quinto/plugins/kit/outbound"
)

// Name is the name of the plugin in `includes`, and of its notifier.
const Name = "quinto.plugins.push"

// Limits of push.
const (
	PerUser          = 20             // subscriptions; a new one then ends the oldest
	MaxLists         = 50             // of one subscription
	MaxDevices       = 10_000         // subscriptions to one collection
	MaxEndpointBytes = 2048           // of a subscription's URL
	MaxTemplateBytes = 300            // of each template in a collection's metadata
	MaxRefusals      = 10             // in a row by its push service, after which a subscription ends
	Lifetime         = 24 * time.Hour // of a notice here, and then at the push service
)

func init() {
	plugins.Register(plugins.Module{Name: Name, New: func() any { return new(Push) },
		Settings: []plugins.Setting{{Name: "quinto.push_subject quinto.push_hosts quinto.push_allow", PerNode: true, Doc: "`quinto.plugins.push`: see [Web Push](push.md)"}}})
}

// Push is the plugin.
type Push struct {
	log     *slog.Logger
	host    plugins.Host
	vapid   *vapid
	hosts   []string // patterns for the names of push services; empty: any
	guard   *outbound.Guard
	client  *http.Client
	turns   *fairqueue.Queue       // for all that computes, so that push takes one processor at most
	sending atomic.Pointer[sender] // nil: this node does not lead
}

// Provision reads the settings quinto.push_*.
func (p *Push) Provision(_ context.Context, s plugins.Settings) error {
	subject, err := readSubject(s.Text("quinto.push_subject", ""))
	if err != nil {
		return err
	}
	secret := s.Text("userid_hmac_secret", "")
	if secret == "" {
		return errors.New("userid_hmac_secret is needed: the key for push services is made from it")
	}
	if p.vapid, err = newVAPID(secret, subject); err != nil {
		return err
	}
	p.hosts = s.List("quinto.push_hosts")
	for _, pattern := range p.hosts {
		if _, err := path.Match(pattern, ""); err != nil {
			return fmt.Errorf("quinto.push_hosts: %q is not a valid pattern", pattern)
		}
	}
	if p.guard, err = outbound.NewGuard(s.List("quinto.push_allow")); err != nil {
		return fmt.Errorf("quinto.push_allow: %w", err)
	}
	p.log, p.client, p.turns = s.Log, outbound.NewClient(p.guard), fairqueue.New(1)
	return nil
}

// readSubject returns the setting as a mailto: or https: URL (RFC 8292 §2.1). It refuses local
// names, because Apple's service then refuses every message.
func readSubject(text string) (string, error) {
	host, address := "", strings.TrimPrefix(text, "mailto:")
	if u, err := url.Parse(text); err == nil && u.Scheme == "https" {
		host = u.Hostname()
	} else if parsed, err := mail.ParseAddress(address); err == nil && parsed.Address == address {
		text, host = "mailto:"+address, address[strings.LastIndex(address, "@")+1:]
	}
	if top := strings.ToLower(path.Ext(host)); top == "" || top == ".local" || top == ".localhost" {
		return "", fmt.Errorf("quinto.push_subject: %q cannot be used (allowed: a public mail address or https URL at which push services can reach you)", text)
	}
	return text, nil
}

// Attach implements plugins.LeaderTask.
func (p *Push) Attach(h plugins.Host) { p.host = h }

// Close closes the connections to push services.
func (p *Push) Close() error {
	if p.client != nil {
		p.client.CloseIdleConnections()
	}
	return nil
}

// Capabilities implements plugins.CapabilityProvider. A browser needs the key to subscribe.
func (p *Push) Capabilities() []plugins.Capability {
	return []plugins.Capability{{Name: "push", Body: `{"description":"Sends notifications by Web Push.","url":"https://www.w3.org/TR/push-api/","vapid":"` + p.vapid.public + `"}`}}
}

// compute calls f with the current state when it is who's turn. Long reads let others go first.
func (p *Push) compute(ctx context.Context, who string, f func(*fsm.View) error) error {
	turn, err := p.turns.Enter(ctx, fairqueue.By("", who))
	if err != nil {
		return err
	}
	defer turn.Leave()
	work := fsm.NewWork(ctx)
	work.Yielder = turn
	return p.host.Read(func(v *fsm.View) error { return f(v.For(work)) })
}

var (
	_ plugins.Notifier           = (*Push)(nil)
	_ plugins.LeaderTask         = (*Push)(nil)
	_ plugins.RouteProvider      = (*Push)(nil)
	_ plugins.BeforeCommit       = (*Push)(nil)
	_ plugins.Provisioner        = (*Push)(nil)
	_ plugins.CapabilityProvider = (*Push)(nil)
)
