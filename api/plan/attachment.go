package plan

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"quinto/api/attach/links"
	"quinto/api/kinds"
	"quinto/api/protocol"
	"quinto/api/protocol/reply"
	"quinto/fsm"
	"quinto/fsm/canon"
	"quinto/plugins"
)

// POST and DELETE of a record's attachment are a PATCH of the record, or a PUT if there is none. The
// same transaction changes the rows of package links.

const (
	// attachmentField is the field of a record, and the last segment of the endpoint.
	attachmentField = "attachment"
	// MaxDeletedFiles bounds the page of a DELETE of records in a collection with files, so that their
	// rows fit into the transaction.
	MaxDeletedFiles = 2500
)

// attachmentCall checks everything about a request to an attachment that does not depend on its
// body. It returns the write of the record that the request stands for, without a body.
func (p *Plan) attachmentCall(r *protocol.Request) (*call, error) {
	meant := *r
	meant.Method, meant.Path, meant.Body = http.MethodPut, strings.TrimSuffix(r.Path, "/"+attachmentField), nil
	meant.Header = protocol.Header{}
	maps.Copy(meant.Header, r.Header)
	meant.Header["content-type"] = protocol.JSON
	delete(meant.Header, "response-behavior")
	rt, ok := p.table.Route(meant.Path)
	if !ok {
		return nil, protocol.NoRoute()
	}
	who, err := p.Identify(&meant)
	if err != nil {
		return nil, err
	}
	c := &call{access: newAccess(p, rt, who), r: &meant, attaches: true}
	if !c.last().Path.IsObject() || c.checkID() != nil {
		return nil, protocol.InvalidID()
	}
	if err := c.readCurrent(); err != nil {
		return nil, err
	}
	if c.current.Exists() {
		meant.Method = http.MethodPatch
	}
	if err := c.authorize(); err != nil {
		return nil, err
	}
	if err := p.CheckOrigin(r); err != nil {
		return nil, err
	}
	if err := checkParams(r.Query, "gzipped"); err != nil { // of kinto-http.js; kinto-attachment ignores it too
		return nil, err
	}
	return c, c.checkParents()
}

// attachment answers a request to an attachment.
func (p *Plan) attachment(r *protocol.Request) (*reply.Reply, error) {
	c, err := p.attachmentCall(r)
	switch {
	case err != nil:
		return nil, err
	case r.Method == http.MethodDelete:
		return c.detach()
	case r.Upload != nil && r.Upload.Resumable != "":
		return c.resume(r.Upload)
	case r.Upload != nil:
		if err := c.endResumable(c.last().Path); err != nil {
			return nil, err
		}
		return c.attach(r.Upload)
	case strings.Contains(r.Header["content-type"], formData): // a part of a batch
		return nil, &protocol.Error{Status: 400, Errno: protocol.ErrnoInvalidPostedData, Message: "Attachment missing."}
	}
	return nil, &protocol.Error{Status: 400, Errno: protocol.ErrnoInvalidParameters, Message: "Content-Type should be " + formData}
}

// detach answers DELETE. As in Kinto, the field becomes null, even if that creates the record.
func (c *call) detach() (*reply.Reply, error) {
	if _, err := c.unlink(c.last().Path); err != nil {
		return nil, err
	}
	out, err := c.setAttachment(canon.Value(`{"data":{}}`), canon.Value("null"))
	if err != nil {
		return nil, err
	}
	if out.Status = http.StatusNoContent; c.batch { // Kinto makes a body, which only HTTP drops
		out.Literal([]byte("null"))
	}
	return out, nil
}

// attach answers POST.
func (c *call) attach(u *protocol.Upload) (*reply.Reply, error) {
	media, _, _ := strings.Cut(u.Type, ";")
	charset := u.Type[len(media):] // only downloads show it
	row := &links.Row{File: u.File, Size: u.Size, Type: cmp.Or(c.rules.MediaType(u.Filename), media) + charset, Filename: u.Filename,
		Record: c.last().Path, User: c.who.User, Small: u.Content != nil, Content: string(u.Content)}
	freed, err := c.unlink(row.Record)
	if err != nil {
		return nil, err
	}
	allowed, err := c.allowance(true)
	if err != nil {
		return nil, err
	}
	if f := cmp.Or(allowed.Check(u.Size), allowed.CheckFilename(u.Filename), checkText("Content-Type", u.Type)); f != nil {
		return nil, f
	}
	if allowed.encrypted {
		row.Type = encryptedType
	}
	sent, err := c.formBody(u)
	if err != nil {
		return nil, err
	}
	if row.Location, err = c.freeLocation(u.Filename, freed); err != nil {
		return nil, err
	}
	c.files.Link(row)
	if err := c.guardQuotas(allowed); err != nil {
		return nil, err
	}
	value := c.describeFile(row, u.Hash)
	out, err := c.setAttachment(sent, value)
	if err != nil {
		return nil, err
	}
	out.Header = append(out.Header, protocol.ContentTypeJSON, protocol.Field("Location", c.r.URL(string(row.Record))))
	out.Literal(value)
	return out, nil
}

// describeFile returns the value of the record's field.
func (p *Planner) describeFile(row *links.Row, hash string) canon.Value {
	var b canon.ObjectBuilder
	b.Add("filename", canon.AppendString(nil, row.Filename))
	b.Add("location", canon.AppendString(nil, p.rules.URL(row.Location)))
	b.Add("hash", canon.AppendString(nil, hash))
	media, _, _ := strings.Cut(row.Type, ";")
	b.Add("mimetype", canon.AppendString(nil, cmp.Or(media, "text/plain")))
	b.Add("size", strconv.AppendInt(nil, row.Size, 10))
	return b.Value()
}

// formBody makes the body of a write from the parts of a form.
func (p *Planner) formBody(u *protocol.Upload) (canon.Value, error) {
	sent := canon.Value(`{"data":{}}`)
	for _, part := range []struct {
		name string
		text []byte
	}{{"data", u.Data}, {"permissions", u.Permissions}} {
		if part.text == nil {
			continue
		}
		value, err := canon.Canonical(part.text, p.jsonLimits())
		if err != nil {
			return nil, &protocol.Error{Status: 400, Errno: protocol.ErrnoInvalidPostedData,
				Message: fmt.Sprintf("body: %s is not valid JSON (%s)", part.name, strings.TrimPrefix(err.Error(), "Invalid JSON: "))}
		}
		sent = canon.Set(sent, part.name, value)
	}
	return sent, nil
}

// setAttachment writes the record with a body and a value for the field. The answer has no body yet.
func (c *call) setAttachment(sent, value canon.Value) (*reply.Reply, error) {
	if data, _ := sent.Get("data"); data.Kind() == canon.Object { // the write refuses anything else
		sent = canon.Set(sent, "data", canon.Set(data, attachmentField, value))
	}
	c.r.Body = sent
	written, err := c.answer()
	if err != nil {
		return nil, err
	}
	out := &reply.Reply{Status: written.Status, Stamp: written.Stamp}
	c.noteReplaced(out)
	if c.current.Exists() {
		out.Header = []protocol.HeaderField{protocol.NoStore}
	}
	return out, c.stageRest()
}

// locationSeed is what is left to chance in a location. A request that is decided again has the
// same one, for the reason that makeID gives.
type locationSeed struct {
	uuid string
	now  fsm.Timestamp
}

// freeLocation finds the location for a new file. freed is one that the request gives up.
func (c *call) freeLocation(filename, freed string) (string, error) {
	d := locationSeed{kinds.NewUUID(), c.now}
	if earlier, ok := plugins.Recall(c.ctx, locationSeed{}); ok {
		d = earlier.(locationSeed)
	}
	plugins.Remember(c.ctx, locationSeed{}, d)
	for location := range c.rules.Locations(c.last().Path, filename, d.uuid, d.now) {
		row, err := links.At(c.state, location)
		taken := row != nil
		if !taken && err == nil && !strings.Contains(location, d.uuid) { // a published record can name one without a file
			taken, err = c.rules.CopiesIn(c.state).Hold(&links.Row{Location: location, Record: c.last().Path})
		}
		if !taken || location == freed || err != nil {
			return location, err
		}
	}
	return "", &protocol.Error{Status: 409, Errno: protocol.ErrnoConstraint, Message: "No location is free for this file."}
}

// unlink takes the file from a record, and returns the location that becomes free; "": none.
func (c *call) unlink(record fsm.Path) (freed string, err error) {
	if c.rules.Copies(record.Parent()) != nil { // it may be the last to name the file of another
		o, err := c.state.Get(record)
		location, failed := c.rules.Find(c.state, o.Data)
		if err = cmp.Or(err, failed); err != nil {
			return "", err
		}
		if location != "" {
			c.released = append(c.released, location)
		}
	}
	row, err := links.Of(c.state, record)
	if row == nil {
		return "", err
	}
	keep := c.rules != nil && c.rules.KeepsOld(record) && !c.erasing
	if !keep {
		if c.copies == nil {
			c.copies = c.rules.CopiesIn(c.state)
		}
		keep, err = c.copies.Hold(row)
	}
	if c.files.Unlink(row, keep); keep || err != nil {
		return "", err
	}
	return row.Location, nil
}

// hasFiles reports whether objects of the list may have files. The answer need not be compared,
// because a record that gets a file changes too. It is also asked without the plugin, or the next
// record with the same id would get the file.
func (c *call) hasFiles() (bool, error) {
	if c.Kind.Name != "record" {
		return false, nil
	}
	return links.AnyIn(c.view, c.List.List())
}

// dropFile takes the file from an object that is deleted. Those of a tree are left to links.Sweep.
func (c *call) dropFile(at fsm.Path) error {
	if len(c.Kind.Children) > 0 {
		named, err := c.rules.CopiesIn(c.state).NamedUnder(at)
		c.released = append(c.released, named...)
		return err
	}
	has, err := c.hasFiles()
	if err == nil && (has || c.rules.Copies(at.Parent()) != nil) {
		_, err = c.unlink(at)
	}
	return err
}

// followFile lets the rows follow a write of a plugin. A record that names another file than before
// loses its own, and gets back an earlier one that has stayed.
func (c *call) followFile(op *fsm.Op) error {
	if c.Kind.Name != "record" || c.rules == nil {
		if op.Type == fsm.OpPut {
			return nil
		}
		return c.dropFile(op.Path)
	}
	before, err1 := c.rules.Find(c.state, c.current.Data)
	after, err2 := c.rules.Find(c.state, op.Data)
	if err := cmp.Or(err1, err2, c.checkFile(op, after)); err != nil || before == after && op.Type == fsm.OpPut {
		return err
	}
	if before != "" {
		c.released = append(c.released, before)
	}
	var own *links.Row
	has, err := c.hasFiles()
	if has {
		own, err = links.Of(c.state, op.Path)
	}
	if err != nil || own != nil && own.Location == after {
		return err
	}
	if own != nil {
		c.files.Unlink(own, true)
		c.released = append(c.released, own.Location)
	}
	if after == "" || len(after) > fsm.MaxNameBytes {
		return nil
	}
	return c.nameFile(op, after)
}

func hashIn(data canon.Value) (string, bool) {
	hash, _ := data.GetPath(attachmentField, "hash")
	return hash.String()
}

func hasHash(row *links.Row, hash string) bool {
	return len(hash) == 2*sha256.Size && strings.HasPrefix(row.File, hash)
}

// fileOf returns the file at the location that op's record names, or nil. Anybody can take a location
// without a file. So an upload to another collection only counts if the record has its hash, and does not
// have that location in a copy yet.
func (c *call) fileOf(op *fsm.Op, location string) (*links.Row, error) {
	row, err := links.At(c.state, location)
	sharing := c.rules.Copies(op.Path.Parent())
	if row == nil || sharing == nil || row.User == links.ImportedUser || slices.Contains(sharing, row.Record.Parent()) {
		return row, err
	}
	if c.rules.LocationIn(op.Data) != location { // a URL that only ends like it
		return nil, nil
	}
	hash, _ := hashIn(op.Data)
	if copied, err := c.wasCopied(op.Path, location); err != nil || copied || !hasHash(row, hash) {
		return nil, err
	}
	return row, nil
}

// checkFile refuses a copy of a record whose readers would not find the file at its location, or reject it.
func (c *call) checkFile(op *fsm.Op, location string) error {
	if location == "" || c.rules.Copies(op.Path.Parent()) == nil {
		return nil
	}
	row, err := c.fileOf(op, location)
	if row == nil {
		location = c.rules.LocationIn(op.Data)
	}
	switch hash, ok := hashIn(op.Data); {
	case !ok || err != nil:
	case row == nil && len(hash) == 2*sha256.Size && !strings.Contains(location, "://"):
		// If a copy has the location already, it was imported, and its file is on another server.
		if copied, err := c.wasCopied(op.Path, location); err != nil || copied {
			return err
		}
		return forbidden("The file of the record " + op.Path.ID() + " is gone. Upload the file again.")
	case row != nil && !hasHash(row, hash):
		return forbidden("The file of the record " + op.Path.ID() + " has another hash. Upload the file again.")
	}
	return err
}

// wasCopied reports whether a copy of a record names a location.
func (c *call) wasCopied(record fsm.Path, location string) (bool, error) {
	sharing := c.rules.Copies(record.Parent())
	for _, collection := range sharing[:len(sharing)-1] {
		if o, err := c.state.Get(collection.Child("records").Child(record.ID())); err != nil || c.rules.LocationIn(o.Data) == location {
			return err == nil, err
		}
	}
	return false, nil
}

// nameFile refuses a location that op's record may not name. It gets its own file back.
func (c *call) nameFile(op *fsm.Op, location string) error {
	earlier, err := c.fileOf(op, location)
	switch sharing := c.rules.Copies(op.Path.Parent()); {
	case earlier == nil || sharing == nil:
		return err
	case earlier.Record == op.Path:
		c.files.Relink(earlier)
		return nil
	case slices.Contains(sharing, earlier.Record.Parent()):
	case earlier.User == links.ImportedUser && c.rules.KeepsOld(earlier.Record):
		// In Kinto, collections can share a file. Unlike an upload, it has no sender who could be erased.
		return nil
	default:
		return forbidden("The record " + op.Path.ID() + " names a file of another collection, which could delete it. Upload the file again.")
	}
	if same, err := earlier.SameCollection(c.state); same || err != nil { // or its readers would get what only administrators may
		return err
	}
	return forbidden("The record " + op.Path.ID() + " names a file of a deleted collection.")
}

// releaseFiles removes the files that have only stayed for records which no longer name them.
func (p *Plan) releaseFiles() error {
	if len(p.released) == 0 {
		return nil
	}
	ops, err := p.rules.CopiesIn(p.state).Release(p.released)
	if p.released = nil; err != nil {
		return err
	}
	return p.stageAll(ops)
}

// checkAttachmentField refuses new data for a record that describe its file differently. As in
// Kinto, the field may be emptied, and set where it is empty: the file depends on the rows alone.
func (c *call) checkAttachmentField(data canon.Value) error {
	if c.rules == nil || c.attaches || c.Kind.Name != "record" || !bytes.Contains(c.current.Data, []byte(attachmentField)) {
		return nil
	}
	before, had := canon.Value(c.current.Data).Get(attachmentField)
	after, has := data.Get(attachmentField)
	if !had || !has || canon.Falsy(before) || canon.Falsy(after) || canon.Equal(before, after) {
		return nil
	}
	return &protocol.Error{Status: 400, Errno: protocol.ErrnoUndefined, Message: "Attachment metadata cannot be modified."}
}

// formData is the media type of an upload.
const formData = "multipart/form-data"

// attachmentRoutes returns the endpoint of a record's attachment.
func attachmentRoutes() []plugins.Route {
	const path = "/buckets/:bucket_id/collections/:collection_id/records/:id/" + attachmentField
	return []plugins.Route{
		{Method: http.MethodPost, Path: path, Name: attachmentField, OpenAPI: openAPI},
		{Method: http.MethodDelete, Path: path, Name: attachmentField, OpenAPI: openAPI},
	}
}
