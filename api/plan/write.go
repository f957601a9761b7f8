package plan

import (
	"cmp"
	"maps"
	"math"
	"net/http"
	"slices"

	"quinto/api/kinds"
	"quinto/api/protocol"
	"quinto/api/protocol/reply"
	"quinto/fsm"
	"quinto/fsm/canon"
	"quinto/plugins"
)

// write is a POST, PUT or PATCH: it stores one object.
type write struct {
	*call
	sent    payload
	unnamed bool // a POST without an id
	fresh   bool // the id is a random UUID that was made for this object
}

// readPayload checks the body of a POST, PUT or PATCH together with the headers, whose problems it
// gets.
func (w *write) readPayload(patch bool, problems []protocol.FieldError) error {
	w.body.parse(w.r.Body, w.jsonLimits())
	if w.body.err != nil {
		return w.body.err
	}
	var found []protocol.FieldError
	w.sent, found = w.body.validate(w.Kind, patch)
	found = append(slices.Clip(w.foreign), found...)
	if w.body.fault == nil {
		found = append(found, problems...) // without a valid body, Kinto does not look at headers
	}
	if len(found) > 0 {
		return protocol.InvalidSchema(found...)
	}
	return nil
}

// checkSentID refuses a body that names another object.
func (w *write) checkSentID() error {
	if w.sent.id == nil {
		return nil
	}
	if id, ok := w.sent.id.String(); !ok || id != w.last().ID && (id != w.spelled || id == "") {
		return protocol.Invalid(protocol.FieldError{Location: "body", Name: "id", Description: "Object id does not match existing object"})
	}
	return nil
}

// post answers POST on a list. If the object exists, it changes nothing.
func (w *write) post(problems []protocol.FieldError) (*reply.Reply, error) {
	if err := w.readPayload(false, problems); err != nil {
		return nil, err
	}
	if err := w.checkObject(); err != nil {
		return nil, err
	}
	if w.current.Exists() {
		out := &reply.Reply{Status: 200, Header: append(protocol.Stamp(w.current.LastModified), protocol.ContentTypeJSON)}
		w.showWithPermissions(out, &w.current)
		return out, nil
	}
	if w.sent.id == nil {
		id := w.makeID()
		w.setID(id)
		w.unnamed, w.fresh = true, kinds.IsRandomUUID(id)
	}
	data := w.sent.data
	if !w.sent.hasData {
		data = canon.Value("{}")
	}
	return w.store(data)
}

// madeID is the key of an id that was made for the nth POST of a request.
type madeID struct {
	kind string
	nth  int
}

// makeID makes the id for a POST without one. If the request has to be decided again, the object
// gets the same id, so that a hook that had to ask another service recognizes it.
func (w *write) makeID() string {
	if len(w.hooks) == 0 {
		return w.Kind.NewID()
	}
	w.drawn++
	key := madeID{w.Kind.Name, w.drawn}
	if id, ok := plugins.Recall(w.ctx, key); ok {
		return id.(string)
	}
	id := w.Kind.NewID()
	plugins.Remember(w.ctx, key, id)
	return id
}

// put answers PUT: it creates or replaces an object (conformance row 4.3).
func (w *write) put(problems []protocol.FieldError) (*reply.Reply, error) {
	if err := w.readPayload(false, problems); err != nil {
		return nil, err
	}
	if err := w.checkID(); err != nil {
		return nil, err
	}
	if err := w.checkObject(); err != nil {
		return nil, err
	}
	if err := w.checkSentID(); err != nil {
		return nil, err
	}
	data := w.sent.data
	if !w.sent.hasData {
		data = canon.Value("{}")
		if w.current.Exists() {
			data = w.current.Data
		}
	}
	return w.store(data)
}

// store stores the object with new data and returns the answer.
func (w *write) store(data canon.Value) (*reply.Reply, error) {
	op := fsm.Op{Type: fsm.OpPut, Path: w.last().Path, Data: data, Fresh: w.fresh}
	if op.Path.CheckObject() != nil {
		return nil, protocol.InvalidID()
	}
	if !w.current.Exists() {
		if err := w.checkName(); err != nil {
			return nil, err
		}
	}
	var err error
	if op.Data, err = w.complete(data); err != nil {
		return nil, err
	}
	if op.LastModified, op.HasTime, err = w.sentTime(); err != nil {
		return nil, err
	}
	w.shares = w.changesPermissions()
	if op.Data, err = w.checkData(op.Data); err != nil {
		return nil, err
	}
	action, status := fsm.ActionCreate, 201
	if w.current.Exists() {
		action, status = fsm.ActionUpdate, 200
	} else if w.List == "/buckets" {
		op.Name = w.who.Principal() // for quotas, also for those that are set later
	}
	if op.ACL, err = w.newACL(); err != nil {
		return nil, err
	}
	if err := w.askHooks(&w.current, &op); err != nil {
		return nil, err
	}
	if err := w.checkSize(&op); err != nil {
		return nil, err
	}
	if w.Kind.Members != nil {
		op.Members = w.Kind.Members(op.Data)
	}
	if w.scope.Blind {
		return w.storeBlind(op)
	}
	i, err := w.stage(op)
	if err != nil {
		return nil, err
	}
	if action == fsm.ActionCreate {
		if err := w.createLists(&op); err != nil {
			return nil, err
		}
	}
	out := &reply.Reply{Status: status, Header: []protocol.HeaderField{protocol.ContentTypeJSON}, Stamp: reply.Op(i)}
	w.noteReplaced(out)
	out.Literal(append(w.appendPermissions([]byte(`{"permissions":`), op.ACL), `,"data":`...))
	out.Parts = append(out.Parts, reply.Part{Ops: reply.Op(i)})
	out.Literal([]byte{'}'})
	return out, nil
}

// checkData checks new data by the rules of the object and its parents, and returns those to store.
func (w *write) checkData(data canon.Value) (_ canon.Value, err error) {
	if err := w.checkDeclarations(data); err != nil {
		return nil, err
	}
	if err := w.checkEncryption(data); err != nil {
		return nil, err
	}
	if data, err = w.mutate(data); err != nil {
		return nil, err
	}
	if w.cfg.SchemaValidation {
		if data, err = w.checkSchemas(data); err != nil {
			return nil, err
		}
	}
	if err := w.checkIndexes(data); err != nil {
		return nil, err
	}
	return data, w.checkAttachmentField(data)
}

// complete asks the kind for the data to store.
func (w *write) complete(data canon.Value) (canon.Value, error) {
	if w.Kind.Complete == nil {
		return data, nil
	}
	d := &plugins.Draft{Method: w.r.Method, ID: w.last().ID, Scope: w.scope, Sent: w.sent.data, New: data}
	if w.unnamed {
		d.ID = ""
	}
	if !w.sent.hasData {
		d.Sent = []byte("{}")
	}
	if w.isJSONPatch() {
		d.Sent = nil
	}
	if w.current.Exists() {
		d.Old = w.current.Data
	}
	return w.Kind.Complete(w.ctx, d)
}

// sentTime returns the last_modified in the body, if it counts: it has to be an integer, and later
// than that of the object that it replaces (conformance rows 3.5, 3.6). 0 always counts.
func (w *write) sentTime() (t fsm.Timestamp, ok bool, err error) {
	if !w.sent.modified.IsInt() {
		return 0, false, nil
	}
	n, fits := w.sent.modified.Int()
	if !fits {
		n = math.MaxInt64
	}
	if n == math.MinInt64 { // queries take it for no bound, so no list would show the object
		return 0, false, protocol.Invalid(protocol.FieldError{Location: "body", Name: "data.last_modified", Description: "The time is too far in the past."})
	}
	t = fsm.Timestamp(n)
	if w.current.Exists() && t <= w.current.LastModified && t != 0 {
		return 0, false, nil
	}
	return t, true, w.checkFuture("body", "data.last_modified", t)
}

// askedPermissions returns the permissions that the sender asks for. PUT replaces the old ones if it
// has any, PATCH changes those that it names.
func (w *write) askedPermissions() map[string][]string {
	acl := map[string][]string{}
	if w.current.Exists() && (len(w.sent.permissions) == 0 || w.r.Method == http.MethodPatch) {
		acl = w.current.ACL.Map()
	}
	maps.Copy(acl, w.sent.permissions)
	return acl
}

// changesPermissions reports whether these are not what the object has. It does not count whether the
// sender names himself as a writer where he would be one anyway.
func (w *write) changesPermissions() bool {
	if len(w.sent.permissions) == 0 {
		return false
	}
	unasked := write{call: w.call}
	with, err := w.newACL()
	without, failed := unasked.newACL()
	return err != nil || failed != nil || !slices.Equal(with, without) // store returns the error
}

// newACL returns the permissions after the write. The sender gets the write permission (conformance
// rows 4.3, 4.4, 5.2), if he needs it.
func (w *write) newACL() (fsm.ACL, error) {
	acl := w.askedPermissions()
	inherits, err := w.inherits()
	edits, failed := w.onlyEdits()
	if err = cmp.Or(err, failed); err == nil && edits {
		err = w.checkEditor()
	}
	if err != nil || inherits || edits || !w.cfg.ExplicitPermissions {
		return fsm.NewACL(acl), err
	}
	writer := w.scope.Principal
	if writer == "" {
		if needs, err := w.needsPermission(acl); !needs || err != nil {
			return fsm.NewACL(acl), err
		}
		writer = w.who.Principal()
	}
	acl["write"] = append(slices.Clip(acl["write"]), writer)
	return fsm.NewACL(acl), nil
}

// needsPermission reports whether the sender is added to the writers in acl. An administrator never
// is: he would stay in the permissions of whatever he helped with. Nor is somebody who changes an
// object by a right from elsewhere, such as the bucket or a group: he loses the object with that right.
func (w *write) needsPermission(acl map[string][]string) (bool, error) {
	switch {
	case w.isAdmin(w.who):
		return false, nil
	case w.cfg.AsKinto || !w.current.Exists() || w.current.ACL.Grants(map[string]bool{w.who.Principal(): true}, "write"):
		return true, nil
	}
	above, err := w.writesFromAbove()
	return !above && !w.who.IsAny(acl["write"]), err
}

// inherits reports whether the sender wants no permission of his own on a record, and needs none
// because he may write the collection. He then loses the record when he loses the collection.
func (w *write) inherits() (bool, error) {
	value, sent := w.r.Header["quinto-permissions"]
	if !sent || w.Kind.Name != "record" {
		return false, nil
	}
	if value != "inherit" {
		return false, protocol.Invalid(protocol.FieldError{Location: "header", Name: "Quinto-Permissions", Description: "The value should be inherit."})
	}
	return w.allowed(w.onList("write"), "write")
}

// maxAhead is how far, in milliseconds, many writes can move the time of a list ahead of the clock.
// A time that is further ahead comes from a client.
const maxAhead = 1000

// createLists gives the lists below a new object their times. They are later than that of the
// object, as in Kinto, which creates the times when the lists are first read. A hook can choose another.
func (w *write) createLists(op *fsm.Op) error {
	created := w.overlay.Staged(op.Path)
	if op.HasTime || created > w.now+maxAhead { // a time from a client says nothing about the lists
		created = w.now
	}
	created = max(w.now, created)
	for i, plural := range w.Kind.Children {
		list := op.Path.Child(plural)
		if slices.ContainsFunc(w.also, func(o fsm.Op) bool { return o.Type == fsm.OpSetListTimestamp && o.Path == list && o.HasTime }) {
			continue
		}
		_, err := w.stage(fsm.Op{Type: fsm.OpSetListTimestamp, Path: list, LastModified: created + fsm.Timestamp(i+1),
			HasTime: true, IfAbsent: true})
		if err != nil {
			return err
		}
	}
	return nil
}
