package webhook

import (
	"errors"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"time"

	"quinto/fsm"
	"quinto/plugins"
)

// reservationTTL is how long an allowed write may take until its hooks are in the state.
const reservationTTL = 5 * time.Second

// reservations are the hooks of allowed writes that may not be in the state yet. Without them, many
// simultaneous writes would all see the same free places.
type reservations struct {
	mu  sync.Mutex
	all map[fsm.Path]reservation
}

type reservation struct {
	by          string
	hooks, more int64 // hooks of the object, and how many of them are new
	until       time.Time
	asked, seen fsm.Revision // revision of the state that it was checked on, and of the oldest state that has it
}

// missing counts the hooks that rows, read at a revision, do not have yet, and how many of them
// belong to user. Other requests may use newer or older states. The caller holds the lock.
func (p *reservations) missing(rows map[fsm.Path]int64, at fsm.Revision, user string) (all, own int64) {
	for path, one := range p.all {
		there := rows[path] >= one.hooks
		if there && at > one.asked && (one.seen == 0 || at < one.seen) { // in the state, and not only in this request
			one.seen = at
			p.all[path] = one
		}
		switch {
		case time.Now().After(one.until):
			delete(p.all, path)
		case there || one.seen != 0 && at >= one.seen: // or it was in the state, and was removed
		default:
			if all += one.more; one.by == user {
				own += one.more
			}
		}
	}
	return all, own
}

// room refuses more hooks than webhooks.max_hooks. It also refuses a new hook if the user
// already has as many as are still free. Otherwise one user could take all of them.
func (m *Metadata) room(settings fsm.SettingReader, c *plugins.Change, now, before int64) error {
	if now <= before {
		return nil
	}
	m.reservations.mu.Lock()
	defer m.reservations.mu.Unlock()
	var failed error
	var all, own int64
	rows := map[fsm.Path]int64{}
	err := settings.Settings(rowPrefix+"/", func(name string, value []byte) bool {
		var r row
		r, failed = readRow(value)
		rows[fsm.Path(strings.TrimPrefix(name, rowPrefix))] = int64(len(r.Hooks))
		all += int64(len(r.Hooks))
		for i := range r.Hooks {
			if r.Hooks[i].By == c.UserID {
				own++
			}
		}
		return failed == nil
	})
	if err := errors.Join(err, failed); err != nil {
		return err
	}
	delete(m.reservations.all, c.Path) // this write is planned again, or comes after that one
	at := c.View.Revision()
	reserved, his := m.reservations.missing(rows, at, c.UserID)
	all, own = all+reserved, own+his
	switch free := m.most - all; {
	case now-before > free:
		return refusal("This server allows at most %d webhooks in metadata (webhooks.max_hooks).", m.most)
	case own >= free:
		return refusal("You have already declared %d webhooks in metadata. The remaining ones are reserved for others (webhooks.max_hooks).", own)
	}
	if m.reservations.all == nil {
		m.reservations.all = map[fsm.Path]reservation{}
	}
	m.reservations.all[c.Path] = reservation{by: c.UserID, hooks: now, more: now - before, until: time.Now().Add(reservationTTL), asked: at}
	return nil
}

func refusal(format string, number int64) error {
	return &plugins.Error{Status: http.StatusForbidden, Message: fmt.Sprintf(format, number)}
}
