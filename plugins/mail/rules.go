package mail

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"quinto/fsm"
	"quinto/plugins"
	"quinto/plugins/kit/mailer"
	"quinto/plugins/kit/rate"
)

// A hook makes the server send in the operator's name. So the operator says who can write hooks and
// which senders they can have, and their mails count like all others.

const (
	principalsSetting = "quinto.emailer_principals"
	sendersSetting    = "quinto.emailer_senders"
	// hookShare multiplies quinto.rate_mail for the mails that one user causes. A hook has many recipients.
	hookShare = 100
	// namedShare multiplies it for events with a name, such as a request for review, on which somebody waits.
	namedShare = 20
)

// rules are the operator's rules for hooks. Kinto has none, which is nil.
type rules struct {
	authors   []string    // principals
	senders   []string    // addresses
	mailboxes *rate.Limit // by recipient
	users     *rate.Limit // by the user who causes a mail
	named     *rate.Limit // replaces mailboxes for events with a name
}

func readRules(s *plugins.Settings) (r *rules, err error) {
	if none, err := s.AsKinto(); none || err != nil {
		return nil, err
	}
	r = &rules{authors: append(s.List(principalsSetting), s.Admins()...)}
	for _, text := range s.List(sendersSetting) {
		a, err := mailer.ParseAddress(text)
		if err != nil {
			return nil, fmt.Errorf("%s: %q is not an address like editors@example.com", sendersSetting, text)
		}
		r.senders = append(r.senders, strings.ToLower(a.Address))
	}
	r.mailboxes, err = rate.Open(s, mailer.MailboxRate)
	r.users, r.named = r.mailboxes.Times(hookShare), r.mailboxes.Times(namedShare)
	return r, err
}

// of returns the rules for the mails of an event.
func (r *rules) of(e *fsm.Event) *rules {
	if r == nil || e.Annotation == "" {
		return r
	}
	return &rules{mailboxes: r.named, users: r.users}
}

// allowsSender reports whether a hook can have a sender.
func (r *rules) allowsSender(text string) bool {
	a, err := mailer.ParseAddress(text)
	return err == nil && (r == nil || slices.Contains(r.senders, strings.ToLower(a.Address)))
}

// check refuses a write that adds or changes hooks against the rules. Every writer can leave them as
// they are, or remove the member. An empty list counts, because it silences the bucket's hooks.
func (r *rules) check(c *plugins.Change, hooks []hook) error {
	if r == nil {
		return nil
	}
	if !slices.ContainsFunc(r.authors, c.Is) {
		return &plugins.Error{Status: http.StatusForbidden, Message: "Only administrators and " + principalsSetting + " can write hooks of " + metadata + "."}
	}
	for _, h := range hooks {
		if h.sender != "" && !r.allowsSender(h.sender) {
			return &plugins.Error{Status: http.StatusBadRequest, Location: "body", Message: "Invalid sender " + h.sender + ": it is not in " + sendersSetting}
		}
	}
	return nil
}

// send sends a mail that a change of user has caused, to the recipients that have not had their share.
// For the others the error is permanent.
func (r *rules) send(ctx context.Context, server *mailer.Server, user string, l mailer.Message) (taken []string, err error) {
	if r == nil {
		return server.Send(ctx, &l)
	}
	var over error
	l.To = slices.DeleteFunc(slices.Clone(l.To), func(to string) bool {
		if err := r.admit(user, to); err != nil {
			over = plugins.Permanent(fmt.Errorf("%s: %w", to, err))
			return true
		}
		return false
	})
	if len(l.To) > 0 {
		taken, err = server.Send(ctx, &l)
	}
	if err == nil || plugins.IsPermanent(err) {
		return taken, errors.Join(err, over)
	}
	for _, to := range l.To {
		if !slices.Contains(taken, to) { // the next attempt counts it again
			r.refund(user, to)
		}
	}
	return taken, err
}

// admit counts a mail to a recipient, which a change of user has caused. The error says that one of
// them has had their share. A delivery cannot write, so the counts are in memory.
func (r *rules) admit(user, recipient string) error {
	ctx := context.Background() // without a memo, each call counts
	if err := r.users.Take(ctx, cmp.Or(user, plugins.Everyone), ""); err != nil {
		return err
	}
	err := r.mailboxes.Take(ctx, mailer.Mailbox(recipient), "")
	if err != nil {
		r.users.Return(cmp.Or(user, plugins.Everyone))
	}
	return err
}

// refund undoes admit, for a mail that will be tried again.
func (r *rules) refund(user, recipient string) {
	r.users.Return(cmp.Or(user, plugins.Everyone))
	r.mailboxes.Return(mailer.Mailbox(recipient))
}
