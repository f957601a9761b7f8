package plan

import (
	"errors"

	"quinto/api/kinds"
	"quinto/api/protocol"
	"quinto/api/query"
	"quinto/fsm"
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
	return &Sharing{Permissions: g.c.shared.Permissions, Nothing: g.c.shared.Nothing}
}

// Object returns the object, and its kind.
func (g *Get) Object() (fsm.Object, *kinds.Kind) { return g.c.visible(g.c.current), g.c.Kind }

// Each calls f for the objects of the list that match a query, the oldest first, until f returns an
// error. The object is only valid during the call.
func (g *Get) Each(q *query.Query, f func(o *fsm.Object) error) error {
	l, bounds := &listing{call: g.c, q: q.Snapshot(g.c.spend)}, fsm.ScanOptions{Borrow: true}
	from, err := l.choose(bounds, true)
	if err == nil && !from.ordered && from.name != byIDs {
		from, err = l.unindexed(bounds, false)
	}
	if err != nil {
		return err
	}
	var failed error
	err = l.scanShown(from, func(o *fsm.Object, _ query.Object) bool {
		failed = f(o)
		return failed == nil
	})
	return errors.Join(failed, err)
}

// Table returns the table of kinds.
func (p *Planner) Table() *kinds.Table { return p.table }

// StreamsShowUsers reports whether streams and feeds say who made a change.
func (p *Planner) StreamsShowUsers() bool { return p.cfg.HTTP.StreamUsers }

// Visible returns an object as clients see it.
func (p *Planner) Visible(o fsm.Object) fsm.Object { return p.visible(o) }

// StreamQuery reads the query string of a stream of a list. The error can be a refusal.
func (p *Plan) StreamQuery(raw string, list fsm.Path) (*query.Query, error) {
	q, err := p.parseQuery(list, raw, query.Options{Now: int64(p.now), MaxFetch: p.cfg.Current().Limits.FetchSize})
	return q, QueryError(err)
}
