package plan

import (
	"net/http"

	"quinto/api/auth/session"
	"quinto/api/cells"
	"quinto/api/protocol"
	"quinto/api/protocol/reply"
	"quinto/fsm"
)

// What a request with the header Quinto-Sync gets: docs/explanation/consistency.md.

// readSync reads the header. It refuses a token that has ended, which otherwise counts as no
// credentials: the sender would write as a stranger, and his Idempotency-Keys would seem unused.
func (p *Plan) readSync(r *protocol.Request) (err error) {
	if p.sync, err = protocol.ParseSync(r); !p.sync.Given || !session.IsToken(r.Header["authorization"]) {
		return err
	}
	who, err := p.Identify(r)
	if err == nil && who.User == "" {
		err = p.Deny(who)
	}
	return err
}

// noteReplaced makes the answer to a write of a record say which version it replaced.
func (c *call) noteReplaced(out *reply.Reply) {
	if !c.sync.Given || c.Kind.Name != "record" {
		return
	}
	if out.Replaces = true; c.current.Exists() {
		out.Replaced = c.current.LastModified
	}
}

// checkRetry refuses the write of a record that the sender has perhaps done before, though his
// Idempotency-Key is not known. Doing it again could undo what others have written since. It comes
// before the conditions, which his own write would have made false.
func (c *call) checkRetry() error {
	if c.sync.Fingerprint == "" || c.Kind.Name != "record" || c.r.Safe() {
		return nil
	}
	o := &c.current
	switch {
	case o.Revision == 0:
		return nil
	case o.Revision >= fsm.StagedRevision: // by an earlier part, which has passed this check
		return nil
	case o.Deleted && c.r.Method == http.MethodDelete: // it has no effect either way
		return nil
	}
	if unknown, err := c.mayHaveWritten(o); err != nil || !unknown {
		return err
	}
	existing, err := c.existing()
	if err != nil {
		return err
	}
	details := []byte(`{"outcome":"unknown"`)
	if existing != nil {
		details = append(append(details, ','), existing...)
	}
	return &protocol.Error{Status: http.StatusConflict, Errno: protocol.ErrnoConstraint, Details: append(details, '}'),
		Message: "This write was perhaps done before, and the record has changed since it was first sent."}
}

// mayHaveWritten reports whether an earlier attempt can have written o without being remembered.
func (c *call) mayHaveWritten(o *fsm.Object) (bool, error) {
	history, err := protocol.HistoryOf(c.view)
	if err == nil && len(history.Others) > 0 && !history.Continues(c.sync.Fingerprint, 0) {
		return cells.MayHaveWritten(c.view, o, c.sync.Fingerprint, c.sync.Revision)
	}
	if err != nil || o.Revision <= c.sync.Revision || !history.Continues(c.sync.Fingerprint, c.sync.Revision) {
		return false, err
	}
	// No condition keeps a deleted record from being created again, so that does not rely on the
	// key, which a proxy can have changed.
	revives := o.Deleted && c.ifNoneMatch.Any && c.sync.Fingerprint == history.Fingerprint
	return c.view.RequestFloor() > c.sync.Revision || revives, nil
}
