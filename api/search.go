package api

import (
	"context"
	"errors"
	"io"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/valyala/fasthttp"

	"quinto/api/protocol"
	"quinto/api/search"
	"quinto/plugins/kit/fairqueue"
)

const (
	// MaxSearches is how many searches a node does at a time, and searchesLimit the name of this
	// limit.
	MaxSearches   = 16
	searchesLimit = "searches"
	// searchAnswer is the memory that the answer to a search can take until the client has read it.
	searchAnswer = search.MaxBytes + 64<<10
	// searchPulse is how often the client gets something, if only a line end, so that neither side
	// takes the other for dead.
	searchPulse = 500 * time.Millisecond
)

// errSearch breaks the answer off, because its status is already sent.
var errSearch = errors.New("api: a search has failed")

// search answers a search. The client gets each hit when it is found.
func (s *Server) search(ctx *fasthttp.RequestCtx, r *protocol.Request) {
	work, cancel := context.WithTimeout(s.base, s.options.Config.Timeouts.Request)
	work = withClient(work, cancel, counted(ctx.Conn()).Conn)
	var body *searchBody
	head := s.cors.Endpoint(r, []string{fasthttp.MethodGet}, func() *protocol.Response {
		found, refusal := s.options.Service.Search(work, r)
		if refusal != nil {
			return refusal
		}
		use := &searchUse{begun: fairqueue.Nanos()}
		slot := s.searches.Take(fairqueue.By(r.Client, r.Header["authorization"]), 1, use)
		if slot == nil {
			found.Close()
			return s.problem(busy(searchesLimit))
		}
		body = &searchBody{lines: make(chan []byte, search.MaxHits+2), cancel: cancel}
		go s.runSearch(work, r, found, body, func() bool { return use.ended.Load() }, slot.Free)
		resp := jsonResponse(fasthttp.StatusOK, nil)
		resp.UserID = found.User()
		resp.Header = append(resp.Header, protocol.NoStore, protocol.Field(protocol.RevisionHeader, strconv.FormatUint(uint64(found.Revision()), 10)),
			protocol.Field("X-Accel-Buffering", "no")) // tells nginx to forward data at once
		return resp
	})
	s.render(ctx, head)
	if x := s.exchange(ctx); x != nil {
		x.name = "search"
	}
	if body == nil {
		cancel()
		return
	}
	if ctx.Request.Header.IsHTTP11() {
		ctx.Response.SetBodyStream(body, -1)
		return
	}
	whole, err := io.ReadAll(body) // HTTP/1.0 has no chunks
	if _ = body.Close(); err != nil {
		s.fail(ctx, errInternal)
		return
	}
	ctx.Response.SetBodyRaw(whole)
}

// runSearch searches and writes the lines of the answer. It never waits for the client: there is room
// for all lines.
func (s *Server) runSearch(ctx context.Context, r *protocol.Request, found *search.Search, body *searchBody, stop func() bool, free func()) {
	defer close(body.lines)
	defer free()
	defer found.Close()
	body.lines <- []byte(`{"data":[`)
	var result search.Result
	var err error
	hits := 0
	if late := s.options.Service.Compute(ctx, r, func(ctx context.Context) {
		result, err = found.Run(ctx, stop, func(hit []byte) {
			if hits++; hits > 1 {
				hit = append([]byte{','}, hit...)
			}
			body.lines <- hit
		})
	}); late != nil {
		result = found.Postponed()
	}
	if err != nil {
		s.logger.Error("a search has failed", "error", err)
		body.failed = true
		return
	}
	end := strconv.AppendInt([]byte(`],"searched":`), int64(result.Searched), 10)
	if result.Next != "" {
		end = append(append(append(end, `,"next":"`...), result.Next...), '"')
	}
	body.lines <- append(end, '}')
}

// searchBody is the answer as the HTTP server reads it, line by line.
type searchBody struct {
	lines  chan []byte
	rest   []byte
	failed bool // set before lines is closed
	cancel context.CancelFunc
}

// Read implements io.Reader.
func (b *searchBody) Read(p []byte) (int, error) {
	if len(b.rest) == 0 {
		pulse := time.NewTimer(searchPulse)
		defer pulse.Stop()
		select {
		case line, more := <-b.lines:
			if !more && b.failed {
				return 0, errSearch
			}
			if !more {
				return 0, io.EOF
			}
			b.rest = append(line, '\n')
		case <-pulse.C:
			b.rest = []byte{'\n'}
		}
	}
	n := copy(p, b.rest)
	b.rest = b.rest[n:]
	return n, nil
}

// Close implements io.Closer. The HTTP server calls it after the answer, or when the client has left.
func (b *searchBody) Close() error {
	b.cancel()
	return nil
}

// searchUse is the use of a slot for searches.
type searchUse struct {
	begun int64
	ended atomic.Bool
}

// Idle implements fairqueue.Use. If a user has to give up a search, it is the oldest.
func (u *searchUse) Idle() int64 { return u.begun }

// End implements fairqueue.Use. The answer then ends early, with a token to go on.
func (u *searchUse) End() bool {
	u.ended.Store(true)
	return true
}
