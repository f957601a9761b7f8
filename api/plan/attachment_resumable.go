package plan

import (
	"cmp"
	"fmt"
	"net/http"
	"strconv"
	"time"

	"quinto/api/attach/links"
	"quinto/api/protocol"
	"quinto/api/protocol/reply"
	"quinto/fsm"
)

// Each step of a resumable upload reaches the leader as a POST of the record's attachment, and so
// needs the same rights (docs/adr/0023-files-through-the-port.md).

const (
	// MaxResumables bounds the unfinished uploads of a user.
	MaxResumables = 100
	// MaxPieces bounds the pieces of an upload, so that one transaction can remove them.
	MaxPieces = 5000
	// MaxJoins bounds the attempts to attach an upload. Each is a small request that copies the file.
	MaxJoins = 5
)

// Refusals of resumable uploads.
var (
	// ErrNoResumable is for an id that the sender does not have at this record.
	ErrNoResumable = &protocol.Error{Status: 404, Errno: protocol.ErrnoMissingResource, Message: "The upload is not known: it was attached, deleted or replaced, or has expired."}
	// ErrOffset is for a piece that does not follow the others.
	ErrOffset = &protocol.Error{Status: 409, Errno: protocol.ErrnoConstraint, Message: "Upload-Offset is not the number of bytes that have arrived."}
	// ErrPieces is for more than MaxPieces.
	ErrPieces = protocol.TooLarge(fmt.Sprintf("An upload may have %d pieces: begin again with larger ones.", MaxPieces))
	// ErrIncomplete is for a form that names an upload too early.
	ErrIncomplete = &protocol.Error{Status: 409, Errno: protocol.ErrnoConstraint, Message: "The upload is not complete."}

	errJoins      = &protocol.Error{Status: 409, Errno: protocol.ErrnoConstraint, Message: fmt.Sprintf("The upload could not be attached %d times: begin again.", MaxJoins)}
	errResumables = &protocol.Error{Status: 403, Errno: protocol.ErrnoForbidden, Message: fmt.Sprintf("A user may have %d unfinished uploads: attach or delete one.", MaxResumables)}
)

// resume decides a step of a resumable upload.
func (c *call) resume(u *protocol.Upload) (*reply.Reply, error) {
	open, err := links.ResumableFor(c.state, c.who.User, c.last().Path)
	switch {
	case err != nil:
	case u.Step == protocol.StepBegin:
		open, err = c.beginResumable(u, open)
	case !open.Is(u.Resumable, c.now):
		err = ErrNoResumable
	case u.Step == protocol.StepPiece:
		err = c.appendPiece(open, links.Piece{File: u.File, Size: u.Size, Offset: u.Offset})
	case u.Step == protocol.StepDelete:
		c.files.End(open)
	case open.Offset < open.Size:
		err = ErrIncomplete
	case u.Step == protocol.StepJoin && open.Joins >= MaxJoins:
		err = errJoins
	case u.Step == protocol.StepJoin:
		open.Joins++
		c.files.Renew(open, c.now)
	case u.Step == protocol.StepAttach && u.File != "" && u.Size == open.Size:
		c.files.End(open)
		return c.attach(u)
	default: // the node that got the request has not found it
		err = ErrNoResumable
	}
	if err != nil {
		return nil, err
	}
	out := &reply.Reply{Status: http.StatusNoContent}
	if u.Step != protocol.StepDelete {
		out.Header = Progress(open)
	}
	return out, c.stageAll(c.files.Ops())
}

// Progress returns the headers of tus that say how far an upload is.
func Progress(u *links.Resumable) []protocol.HeaderField {
	return []protocol.HeaderField{protocol.Field("Upload-Offset", strconv.FormatInt(u.Offset, 10)),
		protocol.Field("Upload-Expires", time.UnixMilli(int64(u.Until)).UTC().Format(http.TimeFormat))}
}

// beginResumable begins an upload in place of old, which may be nil. The record's present file still
// counts for the quotas.
func (c *call) beginResumable(u *protocol.Upload, old *links.Resumable) (*links.Resumable, error) {
	list := links.ResumablesOf(c.who.User)
	switch l, err := c.view.List(list); {
	case err != nil:
		return nil, err
	case old != nil:
		c.files.End(old)
	case l.Count >= MaxResumables:
		return nil, errResumables
	default:
		c.dependOn(list)
	}
	allowed, err := c.allowance(true)
	if err != nil {
		return nil, err
	}
	if f := cmp.Or(allowed.Check(u.Size), allowed.CheckFilename(u.Filename), checkText("Content-Type", u.Type)); f != nil {
		return nil, f
	}
	open := &links.Resumable{ID: u.Resumable, Record: allowed.Record, User: allowed.User, Metadata: u.Metadata, Size: u.Size}
	c.files.Begin(open, c.now)
	return open, c.guardQuotas(allowed)
}

// endResumable ends the sender's upload to a record that is deleted, or gets its file from a form:
// its room was reserved for nothing. Those of other users, and those with more pieces than fit into
// the transaction, are left to links.Expiry.
func (c *call) endResumable(record fsm.Path) (err error) {
	if c.rules == nil || c.Kind.Name != "record" {
		return nil
	}
	if c.uploads == nil { // once for all records of a DELETE
		if c.uploads, err = links.Awaited(c.view, c.who.User); err != nil {
			return err
		}
	}
	if !c.uploads[record] {
		return nil
	}
	open, err := links.ResumableFor(c.state, c.who.User, record)
	if open != nil && c.pieces+open.Pieces <= MaxPieces {
		c.pieces += open.Pieces
		c.files.End(open)
	}
	return err
}

// appendPiece also takes a piece that overlaps others. A client that has lost its connection sends
// bytes again before the node that has them notices.
func (c *call) appendPiece(open *links.Resumable, p links.Piece) error {
	switch end := p.Offset + p.Size; {
	case p.Offset > open.Offset || end > open.Size:
		return ErrOffset
	case end <= open.Offset:
	case open.Pieces >= MaxPieces:
		return ErrPieces
	default:
		c.files.Append(open, p, c.now)
	}
	return nil
}
