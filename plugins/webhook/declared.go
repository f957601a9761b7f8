package webhook

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"net/url"
	"sync/atomic"

	"quinto/fsm"
	"quinto/plugins"
	"quinto/plugins/kit/outbound"
)

// declaredHash is the FilterHash of all declared webhooks, because their filters may change at
// any time.
var declaredHash = []byte("1")

// declared is the notifier of one webhook in metadata.
type declared struct {
	sender   *poster
	id, name string
	scope    fsm.Path
	now      atomic.Pointer[config]
}

// config has the current values from the metadata.
type config struct {
	text    string // text of the definition, to notice changes
	by      string // who declared it
	url     *url.URL
	signers outbound.Signers
	filter  plugins.Filter
}

// set applies the definition d.
func (h *declared) set(d *definition) error {
	text := fmt.Sprintf("%q", *d)
	if t := h.now.Load(); t != nil && t.text == text {
		return nil
	}
	t := &config{text: text, by: d.By}
	var err error
	if t.url, err = outbound.ParseURL(d.URL); err != nil {
		return err
	}
	if t.signers, err = outbound.ReadSecrets(d.Secret); err != nil {
		return err
	}
	if t.filter, err = d.filter(); err != nil {
		return err
	}
	h.now.Store(t)
	return nil
}

// Name implements plugins.Notifier.
func (h *declared) Name() string { return h.id }

// FilterHash implements plugins.Notifier.
func (h *declared) FilterHash() []byte { return declaredHash }

// Scope implements plugins.ScopedNotifier.
func (h *declared) Scope() fsm.Path { return h.scope }

// Describe implements plugins.ScopedNotifier.
func (h *declared) Describe() plugins.Description {
	return plugins.Description{Of: h.scope, Hook: h.name, URL: shownURL(h.now.Load().url)}
}

// Receiver implements plugins.ScopedNotifier.
func (h *declared) Receiver() string {
	sum := sha256.Sum256([]byte(h.now.Load().url.String()))
	return hex.EncodeToString(sum[:8])
}

// Match implements plugins.Notifier.
func (h *declared) Match(e *fsm.Event) bool {
	if e.Action == fsm.ActionFlush || e.Path != h.scope && !e.Path.Under(h.scope) {
		return false
	}
	return h.now.Load().filter.Match(e)
}

// Partition implements plugins.Notifier: order is kept within a collection.
func (h *declared) Partition(e *fsm.Event) string { return plugins.CollectionPartition(e) }

// Deliver implements plugins.Notifier. It works like Webhook.Deliver.
func (h *declared) Deliver(ctx context.Context, d plugins.Delivery) error {
	t := h.now.Load()
	if !t.filter.Choose(&d) {
		return nil
	}
	return h.post(ctx, t, d.ID, plugins.Payload(&d))
}

// Test implements plugins.Tester.
func (h *declared) Test(ctx context.Context, id string) error {
	return h.post(ctx, h.now.Load(), id, testBody)
}

// Lost implements plugins.LossNotifier.
func (h *declared) Lost(ctx context.Context, l plugins.Loss) error {
	return h.post(ctx, h.now.Load(), l.ID, plugins.LossPayload(l))
}

// post sends a body. Its connection counts for the user who has declared the hook.
func (h *declared) post(ctx context.Context, t *config, id string, body []byte) error {
	return h.sender.post(outbound.For(ctx, t.by), t.url, t.signers, id, body)
}

var (
	_ plugins.LossNotifier   = (*declared)(nil)
	_ plugins.ScopedNotifier = (*declared)(nil)
	_ plugins.Tester         = (*declared)(nil)
)
