package attach

import (
	"bufio"
	"cmp"
	"errors"
	"io"
	"net/http"
	"slices"
	"time"

	"quinto/api/attach/files"
	"quinto/api/attach/links"
	"quinto/api/plan"
	"quinto/api/protocol"
)

// A long PATCH is committed in pieces of at most pieceBytes and pieceTime. So the client loses little
// if this node dies, or does not notice that the connection is gone.
const (
	pieceBytes = 32 << 20
	pieceTime  = 10 * time.Second
)

func (c *call) beginPatch(open *links.Resumable) (step, error) {
	offset, err := c.bytesIn("Upload-Offset")
	switch {
	case mediaType(c.r.Header["content-type"]) != tusType:
		return nil, errTusType
	case err != nil:
		return nil, err
	case offset != open.Offset:
		return nil, plan.ErrOffset
	case c.client.Length() > open.Size-offset:
		return nil, errBeyond
	case open.Pieces >= plan.MaxPieces:
		return nil, plan.ErrPieces
	}
	return func() (*protocol.Response, error) { return c.patch(open) }, c.makeRoom(c.client.Length())
}

// patch stores the body. If that breaks off, what has arrived is kept.
func (c *call) patch(open *links.Resumable) (*protocol.Response, error) {
	answer, body := &protocol.Response{Status: http.StatusNoContent, Header: plan.Progress(open)}, bufio.NewReader(c.client)
	for offset, pieces := open.Offset, open.Pieces; ; pieces++ {
		if _, err := body.Peek(1); errors.Is(err, io.EOF) {
			// Clients count on their own bytes, even if another request has come further.
			answer.Header = append(slices.DeleteFunc(slices.Clone(answer.Header), func(f protocol.HeaderField) bool { return f.Name == "Upload-Offset" }),
				number("Upload-Offset", offset))
			return answer, nil
		} else if err != nil || offset == open.Size {
			return nil, cmp.Or[error](err, errBeyond)
		}
		next, most := &piece{from: body}, open.Size-offset
		if pieces < plan.MaxPieces/2 { // the others are for the client to make
			next.until, most = time.Now().Add(pieceTime), min(most, pieceBytes)
		}
		file, err := c.store.Put(c.ctx, c.throttle.on(c.ctx, io.LimitReader(next, most)), most)
		if err != nil {
			return nil, err
		}
		if answer, err = c.advance(protocol.Upload{Step: protocol.StepPiece, Resumable: open.ID, Offset: offset}, file); err != nil {
			return nil, err
		}
		offset += file.Size
	}
}

// piece reads a body until it ends or fails, or a time has come.
type piece struct {
	from  io.Reader
	until time.Time // zero: never
}

// Read implements io.Reader. The Client repeats its error for the next reader.
func (p *piece) Read(b []byte) (int, error) {
	n, err := p.from.Read(b)
	if err != nil || !p.until.IsZero() && time.Now().After(p.until) {
		return n, io.EOF
	}
	return n, nil
}

// attachResumable answers a form that names an upload. It makes one file of the pieces.
func (c *call) attachResumable(u protocol.Upload) (*protocol.Response, error) {
	ctx, cancel := c.brief()
	defer cancel()
	open, pieces, err := c.service.FindResumable(ctx, c.allowed, u.Resumable, true)
	if errors.Is(err, plan.ErrNoResumable) { // the leader knows whether this request has attached it before
		return c.commit(c.r, u, files.File{})
	}
	if err != nil {
		return nil, err
	}
	if open.Offset < open.Size {
		return nil, plan.ErrIncomplete
	}
	if u.Filename, u.Type, err = readMetadata(open.Metadata); err != nil {
		return nil, err
	}
	if err := c.store.Room(open.Size); err != nil {
		return nil, err
	}
	if _, err := c.advance(protocol.Upload{Step: protocol.StepJoin, Resumable: open.ID}, files.File{}); err != nil {
		return nil, err
	}
	whole := &joined{call: c, pieces: pieces}
	file, err := c.store.Put(c.ctx, whole, open.Size)
	if whole.closePiece(); err != nil {
		return nil, err
	}
	return c.commit(c.r, u, file)
}

// joined reads the pieces of an upload as one file. Each is read whole, so that its hash is checked.
type joined struct {
	*call
	pieces  []links.Piece // after current
	current io.ReadCloser
	offset  int64
}

// Read implements io.Reader.
func (j *joined) Read(b []byte) (int, error) {
	if j.current == nil {
		if len(j.pieces) == 0 {
			return 0, io.EOF
		}
		p := j.pieces[0]
		content, err := j.store.Open(j.ctx, files.File{Name: p.File, Size: p.Size}, 0, p.Size)
		if err != nil {
			return 0, err
		}
		j.current, j.pieces = content, j.pieces[1:]
		if _, err := io.CopyN(io.Discard, content, j.offset-p.Offset); err != nil {
			return 0, err
		}
	}
	n, err := j.current.Read(b)
	if j.offset += int64(n); err == io.EOF { //nolint:errorlint // a wrapped one is a broken connection
		j.closePiece()
		return n, nil
	}
	return n, err
}

func (j *joined) closePiece() {
	if j.current != nil {
		_ = j.current.Close() // it was only read
	}
	j.current = nil
}
