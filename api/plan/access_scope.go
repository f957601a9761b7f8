package plan

import (
	"net/http"
	"slices"

	"quinto/api/kinds"
	"quinto/api/protocol"
	"quinto/api/protocol/reply"
	"quinto/fsm"
	"quinto/fsm/canon"
	"quinto/plugins"
)

// findScope asks the kind which objects exist for the request. The error is a refusal. It counts
// before the permissions of a write, and after those of a read.
func (c *call) findScope() error {
	if c.Kind.Scope == nil {
		return nil
	}
	who, err := c.Identify(c.r)
	if err != nil {
		return err
	}
	c.who = who
	asked := &plugins.ScopeRequest{Method: c.r.Method, UserID: who.User, Is: who.Is,
		Authorization: c.r.Header["authorization"], View: c.state, Now: c.now}
	if c.r.Method == http.MethodPatch {
		c.body.parse(c.r.Body, c.jsonLimits())
		asked.Patch = c.body.value
	}
	switch {
	case c.Object:
		asked.Named, asked.ID = true, c.last().ID
	case c.r.Method == http.MethodPost:
		c.body.parse(c.r.Body, c.jsonLimits())
		var id canon.Value
		id, asked.Named = c.body.value.GetPath("data", "id")
		asked.ID, _ = id.String()
	}
	c.spelled = asked.ID
	if c.scope, err = c.Kind.Scope(asked); c.Object && c.scope.Means != "" && c.scope.Means != asked.ID {
		c.Links = append(slices.Clone(c.Links[:len(c.Links)-1]), kinds.Link{Kind: c.Kind, ID: c.scope.Means, Path: c.List.Child(c.scope.Means)})
		c.setPath(c.Links)
	}
	return err
}

// scoped reports whether only one object of the list exists for the request: c.scope.ID.
func (c *call) scoped() bool { return c.Kind.Scope != nil && !c.scope.All }

// scopedTime returns the time of the list. If only one object exists for the request, that is the
// time of the object, even if it is deleted: Kinto keeps such an object in a list of its own.
func (c *call) scopedTime(list fsm.Timestamp) (fsm.Timestamp, error) {
	if !c.scoped() || c.scope.Blind || c.scope.ID == "" || !c.Kind.ValidID(c.scope.ID) {
		return list, nil
	}
	o, err := c.state.Get(c.List.Child(c.scope.ID))
	if err != nil || o.LastModified == 0 {
		return list, err
	}
	return o.LastModified, nil
}

// storeBlind stores a new object, unless a hook has discarded it. Nothing that the sender can see
// tells which: the answer, the time of the list and the number of revisions are the same.
func (w *write) storeBlind(op fsm.Op) (*reply.Reply, error) {
	l, err := w.state.List(w.List)
	if err != nil {
		return nil, err
	}
	op.LastModified, op.HasTime = max(w.now, l.Timestamp+1), true
	shown := w.Visible(fsm.Object{Path: op.Path, LastModified: op.LastModified, Data: op.Data})
	out := &reply.Reply{Status: http.StatusCreated, Header: append(protocol.Stamp(op.LastModified), protocol.ContentTypeJSON)}
	head := append(w.appendPermissions([]byte(`{"permissions":`), op.ACL), `,"data":`...)
	out.Literal(append(reply.AppendObject(head, &shown), '}'))
	if w.discard {
		op = fsm.Op{Type: fsm.OpSetListTimestamp, Path: w.List, LastModified: op.LastModified, HasTime: true}
	}
	_, err = w.stage(op)
	return out, err
}
