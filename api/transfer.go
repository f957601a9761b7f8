package api

import (
	"bytes"
	"context"
	"errors"
	"io"
	"strconv"
	"strings"
	"sync"

	"github.com/valyala/fasthttp"

	"quinto/api/attach"
	"quinto/api/protocol"
	"quinto/api/query"
	"quinto/plugins/kit/fairqueue"
)

// Files answers the requests whose bodies or answers need not fit into memory. *attach.Files
// implements it.
type Files interface {
	// Endpoint returns the name of the endpoint for a method and a path under /v1, for the metrics;
	// "": the request is not for Files.
	Endpoint(method, path string) string
	// Begin decides by the head of a request. It returns either the answer, or what remains to be
	// done. Only in the second case is the client asked for its body; if it leaves, rest is not
	// called. ctx has no deadline, and lasts until the answer is sent.
	Begin(ctx context.Context, r *protocol.Request, c attach.Client) (answer *protocol.Response, rest attach.Transfer)
	// Limiters returns the limits of uploads and downloads. Each slot counts as an open file.
	Limiters() []*fairqueue.Limiter
}

// contentPiece is how many bytes of a streamed answer are in memory at a time.
const contentPiece = 32 << 10

var contentPieces = sync.Pool{New: func() any { return new([contentPiece]byte) }}

// fileEndpoint returns the name of the endpoint if a request is for Files, and otherwise "".
func (s *Server) fileEndpoint(h *fasthttp.RequestHeader) string {
	if s.options.Files == nil {
		return ""
	}
	raw, _, _ := bytes.Cut(h.RequestURI(), []byte{'?'})
	if !bytes.Contains(raw, []byte(attach.Word)) && bytes.IndexByte(raw, '%') < 0 {
		return ""
	}
	target, e := originForm(string(raw))
	if path := query.Unescape(target); e == nil && strings.HasPrefix(path, prefix+"/") {
		return s.options.Files.Endpoint(string(h.Method()), path[len(prefix):])
	}
	return ""
}

// transfer is one request for Files. It is a value of the fasthttp request, so fasthttp closes it
// however the request ends.
type transfer struct {
	server  *Server
	conn    *countedConn
	sender  fairqueue.Client
	request *protocol.Request
	rest    attach.Transfer
	cancel  context.CancelFunc
	slot    *fairqueue.Reservation
	limit   string // the name of the limit that others can take from this request

	body         io.Reader
	length, read int64
	err          error // of the last Read
}

// transferKey is the key of the transfer in the values of a fasthttp request.
type transferKey struct{}

// admit decides by the head of a request for Files. If it returns nil, it has answered.
func (s *Server) admit(ctx *fasthttp.RequestCtx, endpoint string) *transfer {
	h := &ctx.Request.Header
	t := &transfer{server: s, conn: counted(ctx.Conn()), sender: s.sender(ctx), limit: bodiesLimit}
	if n := h.ContentLength(); n >= -1 { // otherwise there is no body
		t.length = int64(n)
	}
	e := s.barred(ctx)
	if encoding := h.ContentEncoding(); e == nil && len(encoding) > 0 && !equalFold(encoding, "identity") {
		e = errFileEncoding
	}
	if e == nil {
		t.request, e = s.request(ctx)
	}
	if e != nil {
		s.fail(ctx, e)
		t.closeUnread(ctx)
		return nil
	}
	work, cancel := context.WithCancel(s.traced(ctx))
	t.cancel = cancel
	ctx.SetUserValue(transferKey{}, t)
	var answer *protocol.Response
	if answer, t.rest = s.options.Files.Begin(work, t.request, t); answer != nil {
		t.answer(ctx, endpoint, answer, nil)
		return nil
	}
	t.conn.in.resume()
	return t
}

// transfer answers a request for Files.
func (s *Server) transfer(ctx *fasthttp.RequestCtx, endpoint string) {
	t, _ := ctx.UserValue(transferKey{}).(*transfer) // from expect
	if t == nil {
		if t = s.admit(ctx, endpoint); t == nil {
			return
		}
	}
	t.body = ctx.RequestBodyStream()
	answer, content := t.rest()
	t.answer(ctx, endpoint, answer, content)
}

// answer sends the answer. Files are never compressed: ranges and hashes are about their own bytes.
func (t *transfer) answer(ctx *fasthttp.RequestCtx, endpoint string, answer *protocol.Response, content io.ReadCloser) {
	if x := t.server.exchange(ctx); x != nil {
		x.name, x.request = endpoint, t.request
	}
	t.server.render(ctx, answer)
	if content == nil {
		_ = t.Close() // now, so that the client's next request finds the slot free
		t.server.finish(ctx)
	} else {
		length, _ := strconv.Atoi(answer.Get(fasthttp.HeaderContentLength)) // see attach.Transfer
		ctx.Response.SetBodyStream(&streamed{content, t.conn}, length)
	}
	t.closeUnread(ctx)
}

// closeUnread ends the connection after the answer, unless the body was read to its end. So nothing
// in the rest of a body can be taken for a request.
func (t *transfer) closeUnread(ctx *fasthttp.RequestCtx) {
	if t.length != 0 && !errors.Is(t.err, io.EOF) {
		ctx.SetConnectionClose()
		t.conn.lingerFor(lingerBodies * t.server.limits().BodyBytes)
	}
}

// Read implements attach.Client.
func (t *transfer) Read(p []byte) (int, error) {
	if t.length == 0 {
		return 0, io.EOF
	}
	if t.err != nil {
		return 0, t.err
	}
	t.conn.in.resume()
	n, err := t.body.Read(p)
	t.read += int64(n)
	switch {
	case err == nil, errors.Is(err, io.EOF) && t.read >= t.length:
		t.err = err
	case errors.Is(err, io.EOF):
		t.err = errEndsEarly.Error
	case t.conn.cutOff.Load():
		t.err = t.busy(t.limit)
	case t.conn.listener.closed.Load(): // the client was not slow: a node that stops gives no more time
		t.err = t.busy("")
	default:
		t.err = readError(t.conn, err).Error
	}
	return n, t.err
}

// Length implements attach.Client.
func (t *transfer) Length() int64 { return t.length }

// Hold implements attach.Client.
func (t *transfer) Hold(limiter *fairqueue.Limiter, who fairqueue.Client) error {
	t.limit = limiter.Limit()
	if t.slot = limiter.Take(who, 1, memoryUse{t.conn}); t.slot == nil {
		return t.busy(t.limit)
	}
	return nil
}

// Memory implements attach.Client.
func (t *transfer) Memory(n int) error {
	if !t.conn.takeMemory(t.server.bodies, t.sender, n) {
		return t.busy(bodiesLimit)
	}
	return nil
}

func (t *transfer) busy(limit string) error {
	return protocol.Unavailable(protocol.Overloaded(limit), int(t.server.options.Config.Timeouts.RetryAfter.Seconds()))
}

// Close implements io.Closer. It can be called more than once, and never fails.
func (t *transfer) Close() error {
	if t.slot != nil {
		t.slot.Free()
	}
	t.cancel()
	return nil
}

// streamed is the body of an answer that is sent while it is read. After an error fasthttp closes
// the connection, so the client gets less than Content-Length.
type streamed struct {
	io.ReadCloser
	conn *countedConn
}

// WriteTo implements io.WriterTo. Without it, fasthttp would send 4 KiB at a time.
func (s *streamed) WriteTo(w io.Writer) (sent int64, err error) {
	piece := contentPieces.Get().(*[contentPiece]byte)
	defer contentPieces.Put(piece)
	for {
		n, readErr := s.Read(piece[:])
		if readErr != nil && !errors.Is(readErr, io.EOF) {
			return sent, readErr
		}
		s.conn.out.resume()
		n, err = w.Write(piece[:n])
		if sent += int64(n); err != nil || readErr != nil {
			return sent, err
		}
	}
}
