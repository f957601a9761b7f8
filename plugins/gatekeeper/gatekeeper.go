// Package gatekeeper asks an external program, over HTTP, about each write before it is
// committed. The program can allow the write, refuse it with a 4xx, or edit the data of a
// record.
//
// It has the settings of a listener:
//
//	event_listeners.gate.use = quinto.gatekeeper
//	event_listeners.gate.url = https://example.com/may
//	event_listeners.gate.secret = whsec_…
//	event_listeners.gate.failure = closed
//	event_listeners.gate.timeout_seconds = 3
//
// and the filters of the webhook. No locks are held while the receiver is asked. The request is
// decided again with its answer. Its API is not stable.
package gatekeeper

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"golang.org/x/time/rate"

	"quinto/fsm"
	"quinto/fsm/canon"
	"quinto/plugins"
	"quinto/plugins/kit/listener"
	"quinto/plugins/kit/outbound"
)

// Name is the name of the module in the configuration.
const Name = "quinto.gatekeeper"

// Limits for a gatekeeper.
const (
	DefaultTimeout   = 3 * time.Second
	MaxTimeout       = 10 * time.Second
	MaxAnswerBytes   = 2 << 20   // room for an edited record
	MaxBatchBytes    = 256 << 10 // of the requests of a batch in one question
	MaxMessageBytes  = 500       // of the message that a refusal gives the client
	MaxAsks          = 5         // questions about one object in one request, if other clients keep changing it
	MaxObjects       = plugins.MaxWorks - MaxAsks
	userAgent        = "quinto-gatekeeper"
	policyOpen       = "open"
	policyClosed     = "closed"
	recordKind       = "record"
	settingFailure   = "failure"
	settingExempt    = "exempt_principals"
	settingTimeout   = "timeout_seconds"
	logPause         = time.Second // between two log lines about failures
	firstRefusal     = 400
	firstServerError = 500
)

// kinds are the kinds that it is asked about. None of them has passwords.
var kinds = [...]string{"bucket", "group", "collection", recordKind}

func init() {
	plugins.Register(plugins.Module{Name: Name, New: func() any { return new(Gatekeeper) }})
}

// Gatekeeper is a hook that asks one URL.
type Gatekeeper struct {
	name    string
	log     *slog.Logger
	url     *url.URL
	signers outbound.Signers
	filter  plugins.Filter
	open    bool     // writes are allowed if the receiver does not answer
	exempt  []string // principals whose writes need no question
	timeout time.Duration
	client  *http.Client
	quiet   rate.Sometimes // limits how often failures are logged
}

// Provision reads the settings. Errors name the setting, never a secret.
func (g *Gatekeeper) Provision(_ context.Context, s plugins.Settings) error {
	g.name, g.log = s.Name, s.Log.With("gatekeeper", s.Name)
	g.quiet.Interval = logPause
	var err error
	if s.Params["events"] != "" {
		return errors.New("events: a gatekeeper is asked before a change has a name")
	}
	if g.filter, err = plugins.NewFilter(s); err != nil {
		return err
	}
	for _, r := range s.Resources {
		if !slices.Contains(kinds[:], r) {
			return fmt.Errorf("resources: %q is not bucket, group, collection or record", r)
		}
	}
	if g.timeout, err = listener.Seconds(&s, settingTimeout, DefaultTimeout, MaxTimeout); err != nil {
		return err
	}
	switch text := s.Params[settingFailure]; text {
	case "", policyClosed:
	case policyOpen:
		g.open = true
	default:
		return fmt.Errorf("%s = %q: %s or %s", settingFailure, text, policyOpen, policyClosed)
	}
	g.exempt = strings.Fields(s.Params[settingExempt])
	listener.WarnUnknown(g.log, "a gatekeeper", s.Params, settingTimeout, settingFailure, settingExempt)
	if g.url, err = outbound.ParseURL(s.URL); err != nil {
		return err
	}
	if g.signers, err = outbound.ReadSecrets(s.Secret); err != nil {
		return err
	}
	g.client = outbound.NewClient(nil) // the operator chose the address, so it may be internal
	return nil
}

// Close closes the idle connections.
func (g *Gatekeeper) Close() error {
	if g.client != nil {
		g.client.CloseIdleConnections()
	}
	return nil
}

// Name returns the listener's name.
func (g *Gatekeeper) Name() string { return g.name }

// Capabilities implements plugins.CapabilityProvider. The receiver can only read what is
// committed, so a client must not send a record in one batch with another that refers to it.
func (g *Gatekeeper) Capabilities() []plugins.Capability {
	return []plugins.Capability{{Name: "gatekeeper", BodyAt: func(base string) string {
		return `{"description":"Another program is asked before writes.","url":` + string(canon.AppendString(nil, base+"/__api__")) + `}`
	}}}
}

// askedKey and countKey are keys of what a request remembers.
type (
	askedKey struct{ gate, question string }
	countKey struct{ gate string }
)

// asked counts the questions of one request.
type asked struct {
	all    int
	byPath map[fsm.Path]int
}

// BeforeCommit implements plugins.BeforeCommit. For a new question it returns a *plugins.Deferred
// that asks it. When the request is decided again, it applies the answer. Nobody is asked
// about an erasure, because no answer would count, nor about what follows from a declaration.
func (g *Gatekeeper) BeforeCommit(ctx context.Context, c *plugins.Change) error {
	if c.Erasure || !slices.Contains(kinds[:], c.Kind) || !g.filter.Accepts(c.Action, c.Path) || !g.filter.Concerns(c.Old, c.New) {
		return nil
	}
	if c.Cause != plugins.ByRequest || slices.ContainsFunc(g.exempt, c.Is) {
		return nil
	}
	q := question(c)
	key := askedKey{g.name, string(q.hash())}
	if known, ok := plugins.Recall(ctx, key); ok {
		return g.apply(known.(*verdict), c)
	}
	counts := asked{byPath: map[fsm.Path]int{}}
	if known, ok := plugins.Recall(ctx, countKey{g.name}); ok {
		counts = known.(asked)
	}
	switch {
	case counts.byPath[c.Path] >= MaxAsks:
		return g.unavailable("other clients keep changing the same object")
	case counts.all >= MaxObjects:
		return &plugins.Error{Status: http.StatusRequestEntityTooLarge, Message: fmt.Sprintf("gatekeeper %q is asked about each object: at most %d in one request; delete a list in pages, with _limit=%[2]d", g.name, MaxObjects)}
	}
	counts.all++
	counts.byPath[c.Path]++
	plugins.Remember(ctx, countKey{g.name}, counts)
	return &plugins.Deferred{Work: func(ctx context.Context) error {
		v := g.ask(ctx, q.withBatch())
		if ctx.Err() != nil {
			return ctx.Err()
		}
		plugins.Remember(ctx, key, v)
		return nil
	}}
}

func (g *Gatekeeper) unavailable(why string) error {
	return &plugins.Unavailable{Message: fmt.Sprintf("gatekeeper %q: %s; nothing was written, please retry later.", g.name, why)}
}

// apply applies the receiver's answer.
func (g *Gatekeeper) apply(v *verdict, c *plugins.Change) error {
	switch {
	case v.failed != "" && g.open:
		return nil
	case v.failed != "":
		return g.unavailable(v.failed)
	case v.refused != nil:
		return v.refused
	case v.data != nil && c.New != nil:
		c.New.Data = slices.Clone(v.data)
	}
	return nil
}

// Test implements plugins.Tester: it asks about {"action":"test"} once.
func (g *Gatekeeper) Test(ctx context.Context, id string) error {
	if v := g.send(ctx, id, []byte(`{"action":"test"}`), false); v.failed != "" {
		return errors.New(v.failed)
	}
	return nil
}

var (
	_ plugins.BeforeCommit       = (*Gatekeeper)(nil)
	_ plugins.CapabilityProvider = (*Gatekeeper)(nil)
	_ plugins.Provisioner        = (*Gatekeeper)(nil)
	_ plugins.Tester             = (*Gatekeeper)(nil)
	_ io.Closer                  = (*Gatekeeper)(nil)
)
