package accountmail

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"strconv"
	"strings"
	"time"

	"quinto/fsm"
	"quinto/fsm/canon"
	"quinto/plugins"
	"quinto/plugins/kit/mailer"
)

// Name is the name of the Sender among the event listeners.
const Name = "quinto.accountmail"

const (
	// maxConnections limits the connections to the SMTP server.
	maxConnections = 8
	// maxDelay limits the random time between a request and its mail.
	maxDelay = 250 * time.Millisecond
	// mailboxAttempts is how often a message is tried whose mailbox is not available. Anybody can make
	// such messages, so they must not pile up.
	mailboxAttempts = 10
	// mailboxUnavailable is the SMTP answer that says so (RFC 5321, 4.2.3).
	mailboxUnavailable = 450
)

var filterHash = []byte("1")

// Sender is the notifier that mails messages.
type Sender struct {
	policy        *Policy
	server        mailer.Server
	from, project string
	templates     map[Purpose]template
	connections   chan struct{}
}

var (
	_ plugins.Notifier = (*Sender)(nil)
	_ plugins.Tester   = (*Sender)(nil)
)

// NewSender reads the settings and the templates. The error names the setting that is wrong.
func NewSender(o *Policy, s *plugins.Settings) (p *Sender, err error) {
	p = &Sender{policy: o, from: fromAddress(s), connections: make(chan struct{}, maxConnections)}
	from, err := mailer.ParseAddress(p.from)
	if err != nil {
		return nil, fmt.Errorf("mail.default_sender or %semail_sender must be an address, not %q", kinto, p.from)
	}
	_, domain, _ := strings.Cut(from.Address, "@")
	p.project = cmp.Or(s.Text("project_name", ""), from.Name, domain)
	if p.server, err = mailer.NewServer(s); err != nil {
		return nil, err
	}
	if p.templates, err = readTemplates(s); err != nil {
		return nil, err
	}
	if o.home == "" && strings.Contains(p.templates[Validate].body+p.templates[Reset].body, "{url}") {
		return nil, fmt.Errorf("%s is empty: set it to the address of your application, to which the links in mails lead", urlsSetting)
	}
	return p, nil
}

// Name implements plugins.Notifier.
func (*Sender) Name() string { return Name }

// FilterHash implements plugins.Notifier.
func (*Sender) FilterHash() []byte { return filterHash }

// Match implements plugins.Notifier.
func (*Sender) Match(e *fsm.Event) bool {
	return e.Action == fsm.ActionCreate && e.Path.List() == outbox
}

// Partition implements plugins.Notifier. Each message has its own, so that none waits for another.
func (*Sender) Partition(e *fsm.Event) string {
	return string(outbox.Child(strconv.FormatUint(uint64(e.Revision), 10)))
}

// Test implements plugins.Tester.
func (p *Sender) Test(ctx context.Context, id string) error { return p.server.Test(ctx, id, p.from) }

// Deliver implements plugins.Notifier. A mail that is sent twice has the same Message-ID and key.
func (p *Sender) Deliver(ctx context.Context, d plugins.Delivery) error {
	// The work of sending must not slow the answer to the request, which would tell that there is a mail.
	if err := sleep(ctx, rand.N(maxDelay)-max(0, time.Since(time.UnixMilli(int64(d.Event.Time))))); err != nil {
		return err
	}
	var l Message
	if err := json.Unmarshal(d.New.Data, &l); err != nil {
		return plugins.Permanent(err)
	}
	t, known := p.templates[l.Purpose]
	switch {
	case l.To == "":
		return nil
	case int64(l.Until) <= time.Now().UnixMilli():
		return plugins.Permanent(errors.New("the mail could not be sent in time"))
	case !known: // a leader of a later release may send it
		return fmt.Errorf("there is no template %q", l.Purpose)
	}
	select {
	case p.connections <- struct{}{}:
		defer func() { <-p.connections }()
	case <-ctx.Done():
		return ctx.Err()
	}
	values := p.values(&l)
	_, err := p.server.Send(ctx, &mailer.Message{ID: d.ID, Time: d.Event.Time, From: p.from, To: []string{l.To},
		Subject: mailer.OneLine(mailer.Format(t.subject, values, mailer.MaxLineBytes)), Body: mailer.Format(t.body, values, maxTextBytes)})
	if mailer.Code(err) == mailboxUnavailable && d.Attempt >= mailboxAttempts {
		return plugins.Permanent(err)
	}
	return err
}

// values returns the placeholders. Those of the server win over those of the request.
func (p *Sender) values(l *Message) map[string]canon.Value {
	values := map[string]canon.Value{}
	set := func(name, text string) { values[name] = canon.AppendString(nil, text) }
	for name, text := range l.Context {
		set(name, unlinked(text))
	}
	_, id, _ := strings.Cut(l.User, ":")
	if !l.Known && l.Purpose != Exists && id != l.To {
		id = unlinked(id)
	}
	key := ""
	if l.hasKey() {
		key = p.policy.Key(l)
	}
	for name, text := range map[string]string{"id": id, "project": p.project, "key": key, "activation-key": key, "reset-password": key,
		"url": p.policy.URL(l, ""), formURL: cmp.Or(l.Context[formURL], p.policy.home),
		"until": time.UnixMilli(int64(l.Until)).UTC().Format("2006-01-02 15:04 UTC")} {
		set(name, text)
	}
	return values
}
