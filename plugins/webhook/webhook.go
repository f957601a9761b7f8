// Package webhook is the notifier that sends changes to a URL as signed Standard Webhooks
// (https://www.standardwebhooks.com).
//
// It has the settings of a listener:
//
//	event_listeners = hook
//	event_listeners.hook.use = quinto.webhook
//	event_listeners.hook.url = https://example.com/hook
//	event_listeners.hook.secret = whsec_…
//	event_listeners.hook.actions = create update delete
//	event_listeners.hook.resources = record
//	event_listeners.hook.bucket = blog
//	event_listeners.hook.collection = articles comments-*
//	event_listeners.hook.fields = title author.name
//	event_listeners.hook.public_only = true
//	event_listeners.hook.allow_networks = 10.1.0.0/16
//	event_listeners.hook.timeout_seconds = 10
//	event_listeners.hook.grouped = true
//
// The API of this package is not stable.
package webhook

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"quinto/plugins"
	"quinto/plugins/kit/listener"
	"quinto/plugins/kit/outbound"
)

// Names under which the module is registered.
const (
	Name     = "quinto.webhook"
	LongName = "quinto.plugins.webhook"
)

// Limits of a webhook.
const (
	DefaultTimeout   = 10 * time.Second // for one attempt; setting timeout_seconds
	MaxTimeout       = 30 * time.Second
	MaxSecrets       = outbound.MaxSecrets
	MaxResponseBytes = 64 << 10  // read and dropped, so that the connection can be used again
	GonePause        = time.Hour // before the next attempt after a 410, if the dispatcher does not stop
)

func init() {
	for _, name := range []string{Name, LongName} {
		plugins.Register(plugins.Module{Name: name, New: func() any { return new(Webhook) }})
	}
}

var testBody = []byte(`{"action":"test"}`)

// Webhook is a notifier that posts each change to one URL.
type Webhook struct {
	listener.Base
	url     *url.URL
	signers outbound.Signers
	timeout time.Duration
	client  *http.Client
}

// Provision reads the settings. Errors name the setting, and never contain a secret.
func (w *Webhook) Provision(_ context.Context, s plugins.Settings) error {
	var err error
	if w.Base, err = listener.New(s, false); err != nil {
		return err
	}
	if w.timeout, err = listener.Seconds(&s, "timeout_seconds", DefaultTimeout, MaxTimeout); err != nil {
		return err
	}
	if w.url, err = outbound.ParseURL(s.URL); err != nil {
		return err
	}
	if w.signers, err = outbound.ReadSecrets(s.Secret); err != nil {
		return err
	}
	// The operator chose the address, so it may be private or loopback, unless the settings say
	// that only public ones are allowed.
	guard, err := readGuard(&s)
	if err != nil {
		return err
	}
	w.client = outbound.NewClient(guard)
	warnOfUnused(&s)
	return nil
}

// readGuard reads the settings public_only and allow_networks. It returns nil if any address is
// allowed.
func readGuard(s *plugins.Settings) (*outbound.Guard, error) {
	public, err := listener.Flag(s, "public_only", false)
	if err == nil && !public && s.Params["allow_networks"] != "" {
		err = errors.New("allow_networks only has an effect with public_only = true")
	}
	if !public {
		return nil, err
	}
	guard, err := outbound.NewGuard(strings.Fields(s.Params["allow_networks"]))
	if err != nil {
		return nil, fmt.Errorf("allow_networks: %w", err)
	}
	return guard, nil
}

// warnOfUnused warns about settings without effect.
func warnOfUnused(s *plugins.Settings) {
	log := s.Log.With("webhook", s.Name)
	listener.WarnUnknown(log, "a webhook", s.Params, "timeout_seconds", "grouped", "public_only", "allow_networks")
	if slices.Contains(s.Actions, "read") {
		log.Warn("reads are not notified; the action is ignored", "action", "read")
	}
	for _, r := range s.Resources {
		if !slices.Contains([]string{"bucket", "group", "collection", "record"}, r) {
			log.Warn("unknown resource", "resource", r)
		}
	}
}

// Close closes the idle connections.
func (w *Webhook) Close() error {
	if w.client != nil {
		w.client.CloseIdleConnections()
	}
	return nil
}

// Deliver posts d. Any 2xx means accepted, and a redirect is a failure. After a 410, all
// deliveries stop until the operator resumes them. After any other status, the delivery is tried
// again when the dispatcher or the receiver's Retry-After says so.
func (w *Webhook) Deliver(ctx context.Context, d plugins.Delivery) error {
	if !w.Filter.Choose(&d) {
		return nil
	}
	return w.post(ctx, d.ID, plugins.Payload(&d))
}

// Test implements plugins.Tester: it posts {"action":"test"} once.
func (w *Webhook) Test(ctx context.Context, id string) error {
	return w.post(ctx, id, testBody)
}

// Lost implements plugins.LossNotifier.
func (w *Webhook) Lost(ctx context.Context, l plugins.Loss) error {
	return w.post(ctx, l.ID, plugins.LossPayload(l))
}

func (w *Webhook) post(ctx context.Context, id string, body []byte) error {
	return poster{w.client, w.timeout, outbound.Plain}.post(ctx, w.url, w.signers, id, body)
}

var (
	_ plugins.Notifier      = (*Webhook)(nil)
	_ plugins.GroupNotifier = (*Webhook)(nil)
	_ plugins.Tester        = (*Webhook)(nil)
	_ plugins.LossNotifier  = (*Webhook)(nil)
	_ plugins.Provisioner   = (*Webhook)(nil)
	_ io.Closer             = (*Webhook)(nil)
)
