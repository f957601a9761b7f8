// Package mail is the plugin kinto-emailer: it sends the mails that hooks in the metadata of a
// collection or a bucket define. It behaves like kinto_emailer 4.0.0.
//
//	includes = kinto_emailer
//	mail.host = smtp.example.com
//	mail.tls = true
//	mail.username = kinto
//	mail.password = …
//	mail.default_sender = Kinto <kinto@example.com>
//
// The API of this package is not stable.
package mail

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"sync"

	"quinto/fsm"
	"quinto/plugins"
	"quinto/plugins/kit/hooks"
	"quinto/plugins/kit/mailer"
)

// Name is the name of the plugin in `includes`.
const Name = "kinto_emailer"

// Limits of mail.
const (
	MaxHooks         = hooks.Max           // in the metadata of one object
	MaxAddresses     = 100                 // in one hook
	MaxRecipients    = 500                 // of one mail, after expanding groups
	MaxTemplateBytes = 64 << 10            // of a template; a subject can have MaxLineBytes
	MaxMailBytes     = 4 << 20             // of a body, after filling in the placeholders
	MaxLineBytes     = mailer.MaxLineBytes // of an address, a subject, a filter
	MaxConnections   = 8                   // to the SMTP server
	maxRemembered    = 10_000              // recipients that got a mail whose delivery to others failed
)

func init() {
	plugins.Register(plugins.Module{Name: Name, New: func() any { return new(Mail) },
		Settings: []plugins.Setting{
			mailer.ServerSettings,
			mailer.MailboxRate,
			{Name: principalsSetting + " " + sendersSetting, Doc: "`kinto_emailer`, only in quinto: who can write hooks, and which senders they can have; see [Mail](plugins.md#mail)"},
		}})
}

// Mail is the plugin.
type Mail struct {
	hooks.Notifier
	log      *slog.Logger
	server   mailer.Server
	context  hooks.Values // placeholders from the settings
	sender   string       // for hooks without a sender
	rules    *rules
	capacity chan struct{}

	mu     sync.Mutex
	served map[string]bool // keys: Message-ID and recipient
}

// Provision reads the settings mail.*. Errors never contain the password.
func (m *Mail) Provision(_ context.Context, s plugins.Settings) (err error) {
	m.log, m.served, m.capacity = s.Log, map[string]bool{}, make(chan struct{}, MaxConnections)
	if m.server, err = mailer.NewServer(&s); err != nil {
		return err
	}
	if m.sender = s.Text("mail.default_sender", ""); m.sender != "" {
		if _, err := mailer.ParseAddress(m.sender); err != nil {
			return fmt.Errorf("mail.default_sender: %q is not an address", m.sender)
		}
	}
	m.context = hooks.ServerValues(&s)
	if !m.server.Debug {
		m.rules, err = readRules(&s)
	}
	return err
}

// Capabilities implements plugins.CapabilityProvider, with kinto-emailer's texts.
func (m *Mail) Capabilities() []plugins.Capability {
	return []plugins.Capability{{Name: "emailer", Synchronous: m.server.Debug,
		Body: `{"description":"Provide emailing capabilities to the server.","url":"https://github.com/Kinto/kinto-emailer/"}`}}
}

// BeforeCommit refuses invalid hooks, as kinto-emailer does, and those against the rules.
func (m *Mail) BeforeCommit(_ context.Context, c *plugins.Change) error {
	if !hooks.Changed(c, metadata) {
		return nil
	}
	all, why := hooksOf(c.New.Data, bucketOf(c.Path))
	if why != "" {
		return &plugins.Error{Status: http.StatusBadRequest, Location: "body", Message: why}
	}
	return m.rules.check(c, all)
}

// Name implements plugins.Notifier.
func (m *Mail) Name() string { return Name }

// Enrich makes the mails for a change, from the current hooks and groups.
func (m *Mail) Enrich(r fsm.Reader, d *plugins.Delivery) (any, error) {
	data, err := hooks.Metadata(r, d, metadata)
	list, why := hooksOf(data, bucketOf(d.Event.Path))
	if why != "" { // they are older than the plugin
		m.log.Warn("invalid hooks send no mail", "of", d.Event.Path, "reason", why)
	}
	if err != nil || why != "" || len(list) == 0 {
		return nil, err
	}
	events := m.context.Events(d)
	var all mails
	for i := range len(list) * len(events) {
		h, values := &list[i%len(list)], events[i/len(list)]
		if ok, slow := h.filters.Match(values); !ok {
			all.slow = errors.Join(all.slow, slow)
			continue
		}
		l := mailer.Message{ID: fmt.Sprintf("%s.%d", d.ID, i), Time: d.Event.Time, From: h.sender,
			Subject: mailer.OneLine(mailer.Format(h.subject, values, MaxLineBytes)), Body: mailer.Format(h.template, values, MaxMailBytes)}
		if !m.rules.allowsSender(l.From) { // none, or the hook is older than the rules
			l.From = m.sender
		}
		if l.To, err = m.expand(r, h, values, bucketOf(d.Event.Path)); err != nil {
			return nil, err
		}
		if len(l.To) > 0 {
			all.messages = append(all.messages, l)
		}
	}
	return all, nil
}

// mails are the mails for one change.
type mails struct {
	messages []mailer.Message
	slow     error // set if it is not known whether some hooks match the change
}

// Deliver sends the mails. If a delivery fails for some recipients, the next attempt on this
// node leaves out those who already got the mail. A hook whose pattern takes too long is tried
// hooks.PatternAttempts times. Then the change becomes a dead letter.
func (m *Mail) Deliver(ctx context.Context, d plugins.Delivery) error {
	all, _ := d.Extra.(mails)
	messages := all.messages
	var again, never []error
	switch {
	case all.slow != nil && d.Attempt < hooks.PatternAttempts:
		again = []error{all.slow}
	case all.slow != nil:
		never = []error{all.slow}
	case len(messages) == 0:
		return nil
	}
	select {
	case m.capacity <- struct{}{}:
		defer func() { <-m.capacity }()
	case <-ctx.Done():
		return ctx.Err()
	}
	for _, l := range messages {
		if l.To = m.unserved(&l); len(l.To) == 0 {
			continue
		}
		taken, err := m.rules.of(d.Event).send(ctx, &m.server, d.Event.UserID, l)
		m.remember(l.ID, taken)
		switch {
		case plugins.IsPermanent(err):
			never = append(never, err)
		case err != nil:
			again = append(again, err)
		}
	}
	if len(again) > 0 {
		return fmt.Errorf("mail: %w", errors.Join(again...))
	}
	m.forget(messages)
	if len(never) > 0 {
		return plugins.Permanent(fmt.Errorf("mail: %w", errors.Join(never...)))
	}
	return nil
}

// Lost implements plugins.LossNotifier: it mails the addresses in mail.lost_to. The recipients
// of the lost mails are no longer known.
func (m *Mail) Lost(ctx context.Context, l plugins.Loss) error {
	if len(m.server.Operators) == 0 {
		return nil
	}
	_, err := m.server.Send(ctx, &mailer.Message{ID: l.ID, Time: l.Time, From: m.sender, To: m.server.Operators, Subject: "Mails were lost",
		Body: fmt.Sprintf("The mail server could not be reached for so long that changes were given up:\nthose with revisions above %d, up to %d, may never be mailed.\n", l.After, l.UpTo)})
	if plugins.IsPermanent(err) {
		m.log.Error("nobody could be told that mails are lost", "error", err)
		return nil
	}
	return err
}

// Test implements plugins.Tester.
func (m *Mail) Test(ctx context.Context, id string) error { return m.server.Test(ctx, id, m.sender) }

func (m *Mail) unserved(l *mailer.Message) (to []string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, r := range l.To {
		if !m.served[l.ID+" "+r] {
			to = append(to, r)
		}
	}
	return to
}

func (m *Mail) remember(id string, recipients []string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if len(m.served) > maxRemembered { // some may get a mail twice, as after a change of leader
		clear(m.served)
	}
	for _, r := range recipients {
		m.served[id+" "+r] = true
	}
}

// forget removes what is remembered about a finished delivery.
func (m *Mail) forget(messages []mailer.Message) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, l := range messages {
		for _, r := range l.To {
			delete(m.served, l.ID+" "+r)
		}
	}
}

func bucketOf(p fsm.Path) (id string) {
	plugins.Segments(p, func(_, first string) bool {
		id = first
		return false
	})
	return id
}

var (
	_ plugins.Notifier           = (*Mail)(nil)
	_ plugins.Enricher           = (*Mail)(nil)
	_ plugins.LossNotifier       = (*Mail)(nil)
	_ plugins.Tester             = (*Mail)(nil)
	_ plugins.BeforeCommit       = (*Mail)(nil)
	_ plugins.Provisioner        = (*Mail)(nil)
	_ plugins.CapabilityProvider = (*Mail)(nil)
)
