package api

import (
	"errors"
	"io"
	"net"
	"net/http"
	"reflect"
	"strings"
	"time"

	"github.com/valyala/fasthttp"

	"quinto/api/admission"
	"quinto/plugins/kit/fairqueue"
)

const (
	// bodiesInFlight times the size of the largest body is the memory for all request bodies
	// together.
	bodiesInFlight = 24
	// answerBytes is the memory for all answers together, until they are sent.
	answerBytes = 48 << 20
	// freeBody bytes of each body do not count: the buffers of a connection are as large.
	freeBody = 16 << 10
	// The names of these limits.
	bodiesLimit  = "bodies in memory"
	answersLimit = "answers in memory"
	// idleLimit is how long a connection or body has to be idle before its owner loses it to a new
	// one of their own. Answers get more time, because they may be on their way.
	idleLimit       = time.Second
	idleAnswerLimit = 10 * time.Second
)

// receive reads the whole body of a request into memory of its own. It takes the memory as the data
// arrives, so a large Content-Length alone costs nothing.
func (s *Server) receive(ctx *fasthttp.RequestCtx) ([]byte, *edgeError) {
	stream, promised, most := ctx.RequestBodyStream(), ctx.Request.Header.ContentLength(), s.limits().BodyBytes
	if stream == nil || promised == 0 {
		return nil, nil
	}
	ahead := 8 // take at most this many times the memory of what has arrived
	if promised < 0 {
		promised, ahead = most+1, 2 // the length of a body in chunks is not known
	}
	source := stream
	if strings.EqualFold(string(ctx.Request.Header.ContentEncoding()), bodyEncoding) {
		var e *edgeError
		if source, e = s.decompress(ctx, stream); e != nil {
			return nil, e
		}
		promised, ahead = most+1, 2
	}
	body := make([]byte, 0, min(promised, freeBody))
	for piece := admission.BodyPiece; ; { // where the current one ends
		if len(body) == piece {
			if !s.pace(ctx) {
				return nil, busy(bodiesLimit)
			}
			piece += admission.BodyPiece
		}
		n, err := source.Read(body[len(body):min(cap(body), piece)])
		body = body[:len(body)+n]
		switch {
		case len(body) > most || len(body)+restOfChunk(source) > most:
			return nil, errBodyTooLarge
		case errors.Is(err, io.EOF) && len(body) < promised && promised <= most:
			return nil, errEndsEarly
		case errors.Is(err, io.EOF):
			return body, nil
		case err != nil:
			return nil, readError(counted(ctx.Conn()), err)
		case len(body) == cap(body) && len(body) < promised:
			more := min((ahead-1)*cap(body), promised-cap(body))
			if !counted(ctx.Conn()).takeMemory(s.bodies, s.sender(ctx), more) {
				return nil, busy(bodiesLimit)
			}
			body = append(make([]byte, 0, cap(body)+more), body...)
		}
	}
}

// pace waits between two pieces of a body. Meanwhile its memory counts as idle, so that those who hold
// less can still take it. It returns false if they have.
func (s *Server) pace(ctx *fasthttp.RequestCtx) bool {
	c := counted(ctx.Conn())
	c.writingSince.Store(fairqueue.Nanos())
	s.options.Service.PaceBody(s.base, s.sender(ctx))
	c.writingSince.Store(0)
	c.in.resume()
	return !c.cutOff.Load()
}

// readError returns the answer for a body that cannot be read to its end.
func readError(c *countedConn, err error) *edgeError {
	var timeout net.Error
	switch {
	case errors.As(err, new(*http.MaxBytesError)): // even the compressed data is larger than a body may be
		return errBodyTooLarge
	case c.cutOff.Load():
		return busy(bodiesLimit)
	case errors.As(err, &timeout) && timeout.Timeout():
		return errSlow
	}
	return errMalformed
}

// restOfChunk returns how much of the current chunk is still to come. With this, a chunk that is
// too long is refused at once, and not only after the maximum has arrived. fasthttp does not export
// the number.
func restOfChunk(stream io.Reader) int {
	if left := reflect.Indirect(reflect.ValueOf(stream)).FieldByName("chunkLeft"); left.IsValid() && left.CanInt() {
		return int(left.Int())
	}
	return 0
}

// finish prepares an answer for sending: it takes memory for the answer, because the client may
// read slowly, and compresses it. If there is no memory left, the client of a write is told that
// the outcome is unknown.
func (s *Server) finish(ctx *fasthttp.RequestCtx) {
	c := counted(ctx.Conn())
	c.freeMemory()
	ctx.Request.ResetBody()
	c.answering.Store(true)
	stream, n := ctx.Response.IsBodyStream(), searchAnswer
	if !stream { // otherwise Body would wait for all of it
		n = len(ctx.Response.Body())
	}
	if n > freeBody && !ctx.IsHead() && !c.takeMemory(s.answers, s.sender(ctx), n) {
		ctx.Response.Reset()
		if ctx.IsGet() {
			s.fail(ctx, busy(answersLimit))
		} else {
			s.fail(ctx, errUnanswered)
		}
		return
	}
	if stream {
		ctx.Response.Header.SetContentEncoding("identity") // a proxy that compresses would hold it back
		return
	}
	s.compressAnswer(ctx)
	if slot := c.memory.Load(); slot != nil {
		slot.Less(n - len(ctx.Response.Body()))
	}
}
