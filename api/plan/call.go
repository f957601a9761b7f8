package plan

import (
	"cmp"
	"net/http"
	"slices"

	"quinto/api/attach/links"
	"quinto/api/auth"
	"quinto/api/kinds"
	"quinto/api/protocol"
	"quinto/api/protocol/reply"
	"quinto/fsm"
	"quinto/plugins"
)

// call is a request about an object or a list.
type call struct {
	*access
	r        *protocol.Request
	body     body
	scope    plugins.Scope // what exists for the request, if the kind has a rule for that
	spelled  string        // the id as the request has it, if the kind has such a rule
	current  fsm.Object    // the object of the request; for POST the one that the body names
	shared   *Sharing      // not nil: only what is shared with the sender exists
	grantees []string      // see findGrantees

	ifMatch, ifNoneMatch protocol.Condition
	foreign              []protocol.FieldError // an origin that is not allowed; reported before everything else

	also     []fsm.Op                 // what hooks write besides
	after    []func(plugins.Tx) error // see plugins.Change.After
	gone     []string                 // the users whose accounts it deletes
	files    links.Change             // what becomes of the files of records
	copies   *links.Copies            // see unlink; nil: not needed yet
	uploads  map[fsm.Path]bool        // see endResumable; nil: not read yet
	pieces   int                      // of the uploads that endResumable has ended
	attaches bool                     // it stands for a request to the record's attachment
	discard  bool                     // see plugins.Change.Discard
	shares   bool                     // see plugins.Change.Shares
	byPlugin bool                     // see plugins.Change.ByPlugin
	enforced *enforcers               // nil: not looked up yet
}

// stageRest stages what follows from the request's own operations.
func (c *call) stageRest() error {
	if err := c.stageAll(append(c.also, c.files.Ops()...)); err != nil {
		return err
	}
	if err := c.runAfter(); err != nil {
		return err
	}
	if err := c.forgetGone(); err != nil {
		return err
	}
	if c.depth == 0 { // a nested plan waits until the plugin has finished
		if err := c.releaseFiles(); err != nil {
			return err
		}
	}
	return c.stageReservations()
}

// answer decides the request after prepare.
func (c *call) answer() (*reply.Reply, error) {
	problems := c.readConditions()
	if err := c.checkRetry(); err != nil {
		return nil, err
	}
	switch {
	case c.Kind.Name == permissionsName:
		return c.listPermissions(problems)
	case !c.Object && c.r.Method != http.MethodPost:
		return c.list(problems)
	}
	w := &write{call: c}
	switch c.r.Method {
	case http.MethodPost:
		return w.post(problems)
	case http.MethodPut:
		return w.put(problems)
	case http.MethodPatch:
		return w.patch(problems)
	case http.MethodDelete:
		return c.delete(problems)
	}
	out, err := c.get(problems)
	if err != nil {
		return nil, err
	}
	return out, c.showQuota(out)
}

// prepare does what Kinto does before a view, in the same order. For a write these are the parents
// and the object, the headers about media types, and permissions. A read checks the parents last.
func (c *call) prepare() (err error) {
	writes := c.r.Method == http.MethodPost || c.Object && !c.r.Safe()
	outOfScope := c.findScope()
	if writes {
		if outOfScope != nil {
			return outOfScope
		}
		if err := c.checkParents(); err != nil {
			return err
		}
		if err := c.loadCurrent(); err != nil {
			return err
		}
	}
	if err := c.checkMedia(); err != nil {
		return err
	}
	if c.who, err = c.Identify(c.r); err != nil {
		return err
	}
	if c.scope.As != "" {
		c.who = auth.NewIdentity(c.scope.As, c.state)
		c.trail.who = c.who
		c.note(plugins.Audit{Action: c.Kind.Name + ".reset"})
	}
	if err := c.authorize(); err != nil {
		return err
	}
	if writes {
		return nil
	}
	if outOfScope != nil {
		return outOfScope
	}
	return c.checkParents()
}

// checkParents returns a 404 for parents that cannot exist. For kinds that need their parent, it
// also does if the parent does not exist.
func (c *call) checkParents() error {
	parents := c.Parents()
	for _, l := range parents {
		if !l.Kind.ValidID(l.ID) {
			return protocol.NoParent(l.Kind.Name, l.ID)
		}
	}
	if !c.Kind.NeedsParent || len(parents) == 0 {
		return nil
	}
	o, err := c.load(len(parents) - 1)
	if err != nil {
		return err
	}
	if !o.Exists() {
		l := parents[len(parents)-1]
		return protocol.NoParent(l.Kind.Name, l.ID)
	}
	return nil
}

// loadCurrent reads the object that a write is about. For POST that is the one that data.id names.
// As in Kinto, the body can be of any type, and the id is checked before permissions.
func (c *call) loadCurrent() error {
	if c.Object {
		return c.readCurrent()
	}
	c.body.parse(c.r.Body, c.jsonLimits())
	id, ok := c.body.value.GetPath("data", "id")
	if !ok {
		return nil
	}
	text, ok := id.String()
	if text = cmp.Or(c.scope.Means, text); !ok || !c.Kind.ValidID(text) {
		return protocol.InvalidID()
	}
	c.setID(text)
	return c.readCurrent()
}

// readCurrent reads the last object in the path, if it exists for the request.
func (c *call) readCurrent() error {
	o, err := c.load(len(c.path) - 1)
	if err == nil && !c.scope.Blind && (!c.scoped() || o.Path.ID() == c.scope.ID) {
		c.current = *o
	}
	return err
}

// setID appends an object of the list to the path.
func (c *call) setID(id string) {
	c.setPath(append(slices.Clip(c.Links), kinds.Link{Kind: c.Kind, ID: id, Path: c.List.Child(id)}))
}

// checkMedia returns a 406 or a 415.
func (c *call) checkMedia() error {
	if err := protocol.CheckAccept(c.r); err != nil {
		return err
	}
	media := protocol.MediaType(c.r.Header["content-type"])
	switch c.r.Method {
	case http.MethodPost, http.MethodPut:
		return protocol.CheckMedia(media, protocol.JSON)
	case http.MethodPatch:
		return protocol.CheckMedia(media, protocol.JSONPatch, protocol.JSON, protocol.MergePatch)
	}
	return nil
}

// checkNoPayload checks the body of a request that needs none: if it claims to be JSON, it has to
// be JSON.
func (c *call) checkNoPayload(problems []protocol.FieldError) error {
	if len(c.r.Body) > 0 && protocol.IsJSON(protocol.MediaType(c.r.Header["content-type"])) {
		c.body.parse(c.r.Body, c.jsonLimits())
		if c.body.err != nil {
			return c.body.err
		}
		if c.body.fault != nil {
			return protocol.InvalidSchema(append(c.foreign, *c.body.fault)...)
		}
	}
	problems = append(c.foreign, problems...)
	if len(problems) > 0 {
		return protocol.InvalidSchema(problems...)
	}
	return nil
}

func (c *call) checkID() error {
	if !c.Kind.ValidID(c.last().ID) {
		return protocol.InvalidID()
	}
	return nil
}

// missing is the 404 for the object of the request.
func (c *call) missing() error { return protocol.NoObject(c.Kind.Name, c.last().ID) }

// removal is the operation that deletes an object of this kind.
func (c *call) removal(p fsm.Path) fsm.Op {
	if len(c.Kind.Children) > 0 {
		return fsm.Op{Type: fsm.OpDeleteTree, Path: p}
	}
	return fsm.Op{Type: fsm.OpDelete, Path: p}
}
