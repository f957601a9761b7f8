package plan

import (
	"cmp"
	"fmt"
	"net/url"
	"strconv"
	"strings"

	"quinto/api/kinds"
	"quinto/api/protocol"
	"quinto/api/protocol/reply"
	"quinto/api/query"
	"quinto/fsm"
	"quinto/fsm/canon"
)

// get answers GET and HEAD of an object.
func (c *call) get(problems []protocol.FieldError) (*reply.Reply, error) {
	if err := c.checkNoPayload(problems); err != nil {
		return nil, err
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
	o := &c.current
	if out := c.unmodified(o.LastModified); out != nil {
		return out, nil
	}
	if err := c.checkObject(); err != nil {
		return nil, err
	}
	out := &reply.Reply{Status: 200, Header: append(protocol.AppendStamp(make([]protocol.HeaderField, 0, 6), o.LastModified), protocol.ContentTypeJSON)}
	var err error
	if out.Header, err = c.appendCaching(out.Header); err != nil {
		return nil, err
	}
	if !strings.Contains(c.r.Query, "fields") {
		c.showWithPermissions(out, o)
		return out, nil
	}
	fields, err := query.ParseFields(c.r.Query, query.Options{})
	if err != nil {
		return nil, QueryError(err)
	}
	if fields == nil {
		c.showWithPermissions(out, o)
		return out, nil
	}
	visible := c.Visible(*o)
	data := fields.Project(query.Object{ID: o.Path.ID(), LastModified: int64(o.LastModified), Data: visible.Data})
	out.Literal(append(canon.Splice([]byte(`{"data":`), o.Path.ID(), int64(o.LastModified), data), '}'))
	return out, nil
}

// showWithPermissions makes the body: an object with its permissions.
func (c *call) showWithPermissions(out *reply.Reply, o *fsm.Object) {
	head := make([]byte, 0, len(o.Data)+len(o.ACL)+128)
	head = append(c.appendPermissions(append(head, `{"permissions":`...), o.ACL), `,"data":`...)
	if !c.batch {
		visible := c.Visible(*o)
		out.Literal(append(reply.AppendObject(head, &visible), '}'))
		return
	}
	// The answer to a batch may be stored, so it refers to the object.
	out.Literal(head)
	out.Parts = append(out.Parts, c.reference(o))
	out.Literal([]byte{'}'})
}

// reference returns a part of an answer that shows o.
func (p *Plan) reference(o *fsm.Object) reply.Part {
	if i, ok := p.made[o.Path]; ok {
		return reply.Part{Ops: reply.Op(i)}
	}
	stored := p.Visible(*o)
	return reply.Part{Stored: &stored}
}

// appendPermissions appends the permissions of an object; {} if the sender may not write it.
func (c *call) appendPermissions(b []byte, acl fsm.ACL) []byte {
	if c.seesPermissions(acl) || c.scope.Principal != "" && acl.Grants(map[string]bool{c.scope.Principal: true}, "write") {
		return acl.AppendJSON(b)
	}
	return append(b, "{}"...)
}

// seesPermissions reports whether the sender sees the permissions of the last object in the path.
// Kinto shows them to a writer of a parent only once he has changed the object.
func (c *call) seesPermissions(acl fsm.ACL) bool {
	if own := c.who.May(acl, "write"); own || c.cfg.AsKinto {
		return own || c.isAdmin(c.who)
	}
	above, err := c.writesFromAbove()
	return above && err == nil
}

// appendCaching appends the headers that say how long a read can be cached (conformance row 8.4).
// Only answers to anonymous users can be: settings say for how long, and collections for their
// records.
func (c *call) appendCaching(header []protocol.HeaderField) ([]protocol.HeaderField, error) {
	if c.who.User != "" {
		return append(header, protocol.NoStore), nil
	}
	seconds, set, err := c.anonymousCaching()
	if !set {
		return append(header, protocol.NoStore), err
	}
	return append(header, protocol.CacheFor(seconds, c.now)...), nil
}

// anonymousCaching returns for how long the answer to an anonymous read can be cached.
func (c *call) anonymousCaching() (seconds int64, set bool, err error) {
	if c.Kind.Name == "record" {
		return c.recordCaching()
	}
	seconds = c.cfg.CacheExpires[c.Kind.Name]
	return seconds, seconds != 0, nil
}

// recordCaching returns the most specific setting, or the cache_expires of the collection if that
// is longer.
func (c *call) recordCaching() (seconds int64, set bool, err error) {
	parents := c.Parents()
	bucket, collection := parents[0].ID, parents[1].ID
	for _, name := range []string{bucket + "." + collection + ".record", bucket + ".record", "record",
		bucket + "_" + collection + "_record", bucket + "_record"} {
		if seconds, set = c.cfg.CacheExpires[name]; set {
			break
		}
	}
	o, err := c.load(len(parents) - 1)
	if err != nil {
		return 0, false, err
	}
	expires, _ := canon.Value(o.Data).Get("cache_expires")
	if own, ok := expires.Int(); ok {
		if !set || seconds == 0 {
			seconds = -1
		}
		seconds, set = max(seconds, own), true
	}
	return min(seconds, kinds.MaxCacheSeconds), set, nil
}

// delete answers DELETE of an object. Everything below it is deleted too.
func (c *call) delete(problems []protocol.FieldError) (*reply.Reply, error) {
	if err := c.checkNoPayload(problems); err != nil {
		return nil, err
	}
	if err := c.checkID(); err != nil {
		return nil, err
	}
	if !c.current.Exists() {
		return nil, c.missing()
	}
	if err := c.checkObject(); err != nil {
		return nil, err
	}
	op := c.removal(c.current.Path)
	given, err := c.givenTime()
	if err != nil {
		return nil, err
	}
	if given > c.current.LastModified && given != 0 {
		op.LastModified, op.HasTime = given, true
	}
	if c.erasing, err = c.wantsErasure(); err != nil {
		return nil, err
	}
	if err := c.askHooks(&c.current, &op); err != nil {
		return nil, err
	}
	if more, err := c.deleteUser(); more != nil || err != nil {
		return more, err
	}
	if err := cmp.Or(c.dropFile(op.Path), c.endResumable(op.Path)); err != nil {
		return nil, err
	}
	i, err := c.stage(op)
	if err != nil {
		return nil, err
	}
	out := &reply.Reply{Status: 200, Header: []protocol.HeaderField{protocol.ContentTypeJSON}, Stamp: reply.Op(i)}
	c.noteReplaced(out)
	out.Literal([]byte(`{"data":`))
	out.Parts = append(out.Parts, reply.Part{Ops: reply.Op(i)})
	out.Literal([]byte{'}'})
	return out, nil
}

// givenTime reads ?last_modified= of a DELETE (conformance row 3.8); 0 if absent. If it is not an
// integer, Kinto answers 500, and this server 400.
func (c *call) givenTime() (fsm.Timestamp, error) {
	const name = timeParam
	values, _ := url.ParseQuery(c.r.Query) // see checkParams
	if !values.Has(name) {
		return 0, nil
	}
	text := values.Get(name)
	n, err := strconv.ParseInt(text, 10, 64)
	if err != nil {
		return 0, protocol.Invalid(protocol.FieldError{Location: "querystring", Name: name, Description: fmt.Sprintf(`"%s" is not a number`, text)})
	}
	return fsm.Timestamp(n), c.checkFuture("querystring", name, fsm.Timestamp(n))
}

// checkFuture refuses a time that is too far in the future: by more than
// quinto.last_modified_ahead_hours after now, and after the time of the list.
func (c *call) checkFuture(location, name string, t fsm.Timestamp) error {
	ahead := c.cfg.Current().Limits.Ahead
	if t < c.now+fsm.Timestamp(ahead.Milliseconds()) {
		return nil
	}
	l, err := c.view.List(c.List)
	if err != nil || t < l.Timestamp+fsm.Timestamp(ahead.Milliseconds()) {
		return err
	}
	return protocol.Invalid(protocol.FieldError{Location: location, Name: name, Description: fmt.Sprintf("%d is more than %.0f hours in the future", t, ahead.Hours())})
}
