package plan

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"slices"
	"strings"

	"quinto/api/kinds"
	"quinto/api/protocol"
	"quinto/api/query"
	"quinto/fsm"
	"quinto/plugins"
)

// Get is an allowed GET of an object or a list, without an answer. Streams begin with it.
type Get struct{ c *call }

// Get checks a GET as Decide does, for the identity that was set with SetIdentity. The error can be
// a refusal.
func (p *Plan) Get(r *protocol.Request) (*Get, error) {
	rt, ok := p.table.Route(r.Path)
	if !ok {
		return nil, protocol.NoRoute()
	}
	c := &call{access: newAccess(p, rt, nil), r: r}
	if err := c.prepare(); err != nil {
		return nil, err
	}
	if !rt.Object {
		return &Get{c}, nil
	}
	if err := c.checkID(); err != nil {
		return nil, err
	}
	if err := c.readCurrent(); err != nil {
		return nil, err
	}
	if !c.current.Exists() {
		return nil, c.missing()
	}
	return &Get{c}, nil
}

// Shared says what of a list is shared with the sender; nil: he may see all. It does not keep the
// view.
func (g *Get) Shared() *Sharing {
	if g.c.shared == nil {
		return nil
	}
	return &Sharing{Permissions: g.c.shared.Permissions}
}

// Object returns the object, and its kind.
func (g *Get) Object() (fsm.Object, *kinds.Kind) { return g.c.Visible(g.c.current), g.c.Kind }

// Each calls f for the objects of the list that match a query, the oldest first, until f returns an
// error. If after is not nil, it leaves out those up to there. The object is only valid during the
// call.
func (g *Get) Each(q *query.Query, after *fsm.Position, f func(o *fsm.Object) error) error {
	l, bounds := &listing{call: g.c, q: q.Snapshot(g.c.spend)}, fsm.ScanOptions{Borrow: true}
	if after != nil {
		bounds.Start = &fsm.Position{LastModified: after.LastModified}
	}
	from, err := l.choose(bounds, true)
	if err == nil && from.name == byIDs { // in the order of the list
		ids, _ := l.q.IDs()
		ids = slices.DeleteFunc(ids, func(id string) bool { return !l.Kind.ValidID(id) })
		from.each = func(f func(*fsm.Object) bool) error { return l.view.ScanIDs(l.List, ids, bounds, f) }
	} else if err == nil && !from.ordered {
		from, err = l.unindexed(bounds, false)
	}
	if err != nil {
		return err
	}
	var failed error
	err = l.scanShown(from, func(o *fsm.Object, _ query.Object) bool {
		if after == nil || o.LastModified > after.LastModified || o.Path.ID() > after.ID {
			failed = f(o)
		}
		return failed == nil
	})
	return errors.Join(failed, err)
}

// Table returns the table of kinds.
func (p *Planner) Table() *kinds.Table { return p.table }

// StreamsShowUsers reports whether streams and feeds say who made a change.
func (p *Planner) StreamsShowUsers() bool { return p.cfg.HTTP.StreamUsers }

// ReadersFingerprints returns hashes of what the settings let users read of the objects of some
// kinds. A user whom they name has one of his own. The key "" has that of all others, unless it is
// empty.
func (p *Planner) ReadersFingerprints(kinds []string) map[string]string {
	grants := map[string][]string{}
	add := func(setting string, principals []string) {
		for _, principal := range principals {
			switch {
			case principal == plugins.LocalAdministrator:
			case principal == plugins.Everyone, principal == plugins.Authenticated, strings.HasPrefix(principal, "/"):
				grants[""] = append(grants[""], setting+" "+principal)
			default:
				grants[principal] = append(grants[principal], setting+" "+principal)
			}
		}
	}
	add("", p.cfg.Admins)
	for _, kind := range kinds {
		add(kind+"_read", p.cfg.Granted(kind, "read"))
		add(kind+"_write", p.cfg.Granted(kind, "write"))
	}
	marks := map[string]string{}
	for user, own := range grants {
		all := slices.Concat(own, grants[""])
		slices.Sort(all)
		mac := hmac.New(sha256.New, []byte(p.cfg.Auth.UserIDSecret)) // so that nobody can try out names
		mac.Write([]byte(strings.Join(slices.Compact(all), "\n")))
		marks[user] = hex.EncodeToString(mac.Sum(nil)[:4])
	}
	return marks
}

// IsPrivileged reports whether a setting gives rights to a principal for which is holds.
func (p *Planner) IsPrivileged(is func(principal string) bool) bool {
	return slices.ContainsFunc(p.cfg.Privileged, is) || slices.ContainsFunc(p.cfg.Admins, is)
}

// StreamQuery reads the query string of a stream of a list. The error can be a refusal.
func (p *Plan) StreamQuery(raw string, list fsm.Path) (*query.Query, error) {
	q, err := p.parseQuery(list, raw, query.Options{Now: int64(p.now), MaxFetch: p.cfg.Current().Limits.FetchSize})
	return q, QueryError(err)
}
