package accountmail

import (
	"cmp"
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"math/rand/v2"
	"time"

	"quinto/fsm"
	"quinto/plugins"
	"quinto/plugins/kit/mailer"
	"quinto/plugins/kit/profiles"
)

// A message is an object /accountmail/<slot> that is created and deleted in one transaction. Its
// event stays until the mail is sent, and the state keeps nothing but a tombstone for each slot.
// The rows /accountmail/<slot>/counts/<hash> count the mails to each mailbox.
const (
	// slots is how many paths messages have, so that two requests rarely conflict.
	slots = 256
	// maxSwept is how many old counts a message removes.
	maxSwept = 8
	// noticeTime is how long a mail without a key is worth sending.
	noticeTime = 3 * Day
)

var (
	outbox = plugins.NewOutbox("/accountmail")
	counts = plugins.NewTable[count](plugins.TableOptions{Path: outbox + "/*/counts"})
)

func slot(n int) string { return fmt.Sprintf("%02x", n) }

// count is a token bucket.
type count struct {
	Full fsm.Timestamp `json:"full"` // when it is full again, ms
}

// Allow counts that the client of a request, and its user unless that is "", asks for a mail about
// a subject. The error is a 429. It depends only on the sender, so it tells nothing about others.
func (o *Policy) Allow(ctx context.Context, user, subject string) error {
	if err := o.senders.Take(ctx, user, subject); err != nil {
		return err
	}
	return o.senders.Take(ctx, o.senders.Address(plugins.Client(ctx)), subject)
}

// AllowTo is Allow for a mail to an address that the sender has chosen. Clients that cannot be told
// apart share one count for its mailbox, or they could send it a mail for each new account.
func (o *Policy) AllowTo(ctx context.Context, user, address string) error {
	if err := o.Allow(ctx, user, address); err != nil || o.senders.Address(plugins.Client(ctx)) != "" {
		return err
	}
	return o.senders.Take(ctx, " "+mailer.Mailbox(address), "")
}

// Post returns the operations that send a message. If the mailbox has had its share, an invitation
// is refused with a 429. Any other message loses its recipient, because a refusal would tell that
// the address is in use. A message without a recipient takes the same work as any other.
func (o *Policy) Post(r fsm.Reader, now fsm.Timestamp, l Message) ([]fsm.Op, error) {
	if l.Until == 0 {
		l.Until = now + cmp.Or(o.lasts[l.Purpose], noticeTime)
	}
	if l.hasKey() && l.Stamp == "" {
		l.To = ""
	}
	at := outbox.Child(slot(rand.IntN(slots)))
	ops, err := o.sweep(r, now, counts.List(at.ID()))
	if err != nil {
		return nil, err
	}
	counted, wait, err := o.count(r, now, &l)
	switch {
	case err != nil:
		return nil, err
	case wait > 0 && l.Purpose == Invite:
		return nil, o.mailbox.Refusal(wait)
	case wait > 0:
		l.To = ""
	}
	data, err := l.encode()
	// As its only writer, the user takes the message's event with him when he is erased.
	put := fsm.Op{Type: fsm.OpPut, Path: at, Data: data, ACL: fsm.NewACL(map[string][]string{"write": {l.User}})}
	// The first leader may take requests before it has registered the notifier.
	register := fsm.Op{Type: fsm.OpRegisterNotifier, Name: Name, Value: filterHash}
	return append(append(ops, counted...), register, put, fsm.Op{Type: fsm.OpDelete, Path: at}), err
}

// count counts a message, or returns how long its mailbox has to wait. Each purpose has its own
// count, and so has each user that a message is about. Otherwise strangers could hold back a mail
// in silence.
func (o *Policy) count(r fsm.Reader, now fsm.Timestamp, l *Message) (_ []fsm.Op, wait time.Duration, err error) {
	limit := o.mailbox.Rate()
	if limit.Count == 0 {
		return nil, 0, nil
	}
	box := mailer.Mailbox(l.To)
	if l.Purpose != Invite || l.To == "" { // an invitation is refused aloud
		box = fmt.Sprint(l.Known, " ", l.User, " ", box)
	}
	hash := o.sign("count", string(l.Purpose), box)
	at := counts.List(slot(int(hash[0]))).Child(hex.EncodeToString(hash[1:]))
	c, _, err := counts.Get(r, at)
	full := max(c.Full, now) + fsm.Timestamp(limit.Per.Milliseconds()/int64(limit.Count))
	if wait = time.Duration(full-now)*time.Millisecond - limit.Per; wait <= 0 {
		c.Full = full
	}
	op, failed := counts.Put(at, c)
	return []fsm.Op{op}, wait, errors.Join(err, failed)
}

// sweep removes some counts of a list that are full again.
func (o *Policy) sweep(r fsm.Reader, now fsm.Timestamp, list fsm.Path) (ops []fsm.Op, err error) {
	end := fsm.Position{LastModified: now - fsm.Timestamp(o.mailbox.Rate().Per.Milliseconds())}
	err = r.Scan(list, fsm.ScanOptions{End: &end}, func(old *fsm.Object) bool {
		ops = append(ops, counts.Delete(old.Path))
		return len(ops) < maxSwept
	})
	return ops, err
}

// Notify returns the operations that send a notice to the confirmed address of p, if there is one.
func (o *Policy) Notify(r fsm.Reader, now fsm.Timestamp, p *profiles.Profile, purpose Purpose, values map[string]string) ([]fsm.Op, error) {
	if p.Email == "" || !o.Mails {
		return nil, nil
	}
	return o.Post(r, now, Message{Purpose: purpose, To: p.Email, User: p.User, Known: true, Context: values})
}

// AskToConfirm is Post for a message of Validate. If the address is somebody else's, the mail says
// so instead, and has no key.
func (o *Policy) AskToConfirm(r fsm.Reader, now fsm.Timestamp, l Message) ([]fsm.Op, error) {
	owner, err := profiles.Owner(l.To, r)
	if err != nil {
		return nil, err
	}
	if owner != "" && owner != l.User {
		l.Purpose, l.User = Exists, owner
	}
	return o.Post(r, now, l)
}

// ProfilePrefix begins the name in the link for a user without an account. No account has such a
// name.
const ProfilePrefix = "_"

// ToProfile returns the message with which a user without an account confirms the pending address.
func ToProfile(p *profiles.Profile) Message {
	return Message{Purpose: Validate, To: p.Pending, User: p.User, Name: ProfilePrefix + plugins.Digest(p.User), Stamp: p.Stamp() + plugins.Digest(p.Email)}
}
