package push

import (
	"context"
	"slices"

	"quinto/fsm"
	"quinto/plugins"
)

// lookAhead is how many later events are searched for those that make a notice needless.
const lookAhead = 64

// notice is a message that has not reached all devices yet.
type notice struct {
	Revision fsm.Revision  `json:"revision"` // of the change
	Time     fsm.Timestamp `json:"time"`
	Record   fsm.Path      `json:"record"`
	Author   string        `json:"author"` // as device.user
	Message  message       `json:"message"`
	Only     []device      `json:"only,omitempty"` // all others have been served
}

// news are the notices of a collection. A device only needs the latest one that is not by its own
// user. So there are two at most: the latest, and the latest by another author.
type news struct {
	Notices []notice `json:"notices"`
}

// with returns the news after a later notice. n can be nil.
func (n *news) with(latest notice) *news {
	next := &news{Notices: []notice{latest}}
	if other := n.notBy(latest.Author); other != nil {
		next.Notices = append(next.Notices, *other)
	}
	return next
}

// notBy returns the latest notice by somebody else, or nil. n can be nil.
func (n *news) notBy(user string) *notice {
	for i := 0; n != nil && i < len(n.Notices); i++ {
		if n.Notices[i].Author != user {
			return &n.Notices[i]
		}
	}
	return nil
}

// latest returns the revision of the latest notice; 0: there is none. n can be nil.
func (n *news) latest() fsm.Revision {
	if n == nil || len(n.Notices) == 0 {
		return 0
	}
	return n.Notices[0].Revision
}

// to returns the notice for a device, or nil.
func (n *news) to(d device) *notice {
	one := n.notBy(d.user())
	if one == nil || one.Only != nil && !slices.Contains(one.Only, d) {
		return nil
	}
	return one
}

// Name implements plugins.Notifier.
func (p *Push) Name() string { return Name }

// FilterHash implements plugins.Notifier.
func (p *Push) FilterHash() []byte { return []byte("1") }

// Match implements plugins.Notifier.
func (p *Push) Match(e *fsm.Event) bool {
	return e.Action != fsm.ActionFlush && plugins.KindName(e.Path) == "record"
}

// Partition implements plugins.Notifier.
func (p *Push) Partition(e *fsm.Event) string { return plugins.CollectionPartition(e) }

// Deliver puts the notice about a change into the log, if a device wants the collection.
func (p *Push) Deliver(ctx context.Context, d plugins.Delivery) error {
	one, err := p.noticeOf(ctx, &d)
	if err != nil || one == nil {
		return err
	}
	at := newsOf(d.Event.Path.Parent())
	err = p.host.Write(ctx, func(v *fsm.View) ([]fsm.Op, error) {
		old, _, err := allNews.Get(v, at)
		if err != nil || old.latest() >= one.Revision {
			return nil, err
		}
		op, err := allNews.Put(at, *old.with(*one))
		return []fsm.Op{op}, err
	})
	if s := p.sending.Load(); s != nil { // otherwise the next sender finds the row when it begins
		s.wake(at)
	}
	return err
}

// noticeOf returns the notice about a change, or nil if none is needed.
func (p *Push) noticeOf(ctx context.Context, d *plugins.Delivery) (one *notice, err error) {
	e, collection := d.Event, d.Event.Path.Parent()
	var devices fsm.ListInfo
	err = p.host.Read(func(v *fsm.View) (err error) {
		devices, err = v.List(audience(collection))
		return err
	})
	if err != nil || devices.Count == 0 {
		return nil, err
	}
	author := plugins.Digest(e.UserID)
	err = p.compute(ctx, author, func(v *fsm.View) error {
		o, err := v.Get(collection)
		if err != nil || !o.Exists() {
			return err
		}
		t, _ := templatesOf(o.Data) // invalid ones are older than the plugin
		if t.wants(e) && !t.superseded(v, e) {
			one = &notice{Revision: e.Revision, Time: e.Time, Record: e.Path, Author: author, Message: t.fill(d)}
		}
		return nil
	})
	return one, err
}

// superseded reports whether later changes will replace the notice about e for every device. It
// saves a write to the log for most changes of a busy collection.
func (t templates) superseded(v *fsm.View, e *fsm.Event) (yes bool) {
	left, authors := lookAhead, map[string]bool{}
	err := v.Events(e.Revision, func(later *fsm.Event) bool {
		if !later.Quiet && t.wants(later) && later.Path.List() == e.Path.List() {
			authors[later.UserID] = true
			yes = authors[e.UserID] || len(authors) > 1
		}
		left--
		return !yes && left > 0
	})
	return yes && err == nil
}
