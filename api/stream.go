package api

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net"
	"net/url"
	"strings"

	"github.com/gobwas/ws"
	"github.com/valyala/fasthttp"

	"quinto/api/auth/ticket"
	"quinto/api/live"
	"quinto/api/live/watch"
	"quinto/api/protocol"
)

const (
	eventStreamType = "text/event-stream"
	lastEventHeader = "last-event-id"
	// hiddenSecret replaces tickets and keys in logs.
	hiddenSecret = "hidden"
)

// wantsStream reports whether a request asks for a stream: for Server-Sent Events, by an Accept
// header with that type alone, or for a WebSocket.
func (s *Server) wantsStream(ctx *fasthttp.RequestCtx, r *protocol.Request) (socket, ok bool) {
	if s.options.Live == nil || r.Method != fasthttp.MethodGet {
		return false, false
	}
	socket = wantsSocket(ctx)
	if !socket && !wantsEvents(r) {
		return false, false
	}
	return socket, s.options.Live.Watches(r.Path)
}

func wantsEvents(r *protocol.Request) bool {
	media, _, _ := strings.Cut(r.Header["accept"], ";")
	return strings.EqualFold(strings.TrimSpace(media), eventStreamType)
}

func wantsSocket(ctx *fasthttp.RequestCtx) bool {
	return ctx.Request.Header.ConnectionUpgrade() && strings.EqualFold(string(ctx.Request.Header.Peek(fasthttp.HeaderUpgrade)), "websocket")
}

// stream answers a request with a stream, or with a refusal.
func (s *Server) stream(ctx *fasthttp.RequestCtx, work context.Context, r *protocol.Request, socket bool) {
	asked, refusal := s.streamRequest(work, r, socket)
	var head []byte
	if refusal == nil {
		if head, refusal = s.streamHead(ctx, r, socket); refusal == nil {
			s.startStream(ctx, work, asked, head)
			return
		}
	}
	s.render(ctx, refusal)
}

func (s *Server) startStream(ctx *fasthttp.RequestCtx, work context.Context, asked *live.Request, head []byte) {
	st, refusal := s.options.Live.Open(work, asked)
	if refusal != nil {
		s.render(ctx, refusal)
		return
	}
	status := fasthttp.StatusOK
	if asked.Socket {
		status = fasthttp.StatusSwitchingProtocols
	}
	s.handOver(ctx, &protocol.Response{Status: status, UserID: st.User()}, head, st.Start)
}

// handOver gives the connection to start, which sends head. logged is the answer for the log and the
// metrics.
func (s *Server) handOver(ctx *fasthttp.RequestCtx, logged *protocol.Response, head []byte, start func(net.Conn, []byte)) {
	ctx.SetStatusCode(logged.Status)
	if x := s.exchange(ctx); x != nil {
		x.answer = logged
	}
	ctx.HijackSetNoResponse(true)
	ctx.Hijack(func(c net.Conn) { // the connection stays open, because of KeepHijackedConns
		if whole, ok := c.(interface{ UnsafeConn() net.Conn }); ok {
			c = whole.UnsafeConn() // without the buffer that fasthttp has used
		}
		start(detach(c), head)
	})
}

// streamRequest reads what the client wants to follow. It uses up the ticket, and hides it from the
// log.
func (s *Server) streamRequest(ctx context.Context, r *protocol.Request, socket bool) (*live.Request, *protocol.Response) {
	values, err := url.ParseQuery(r.Query)
	if err != nil {
		return nil, s.unrouted(r, s.problem(badQuery(r.Query)))
	}
	asked := &live.Request{Request: r, Socket: socket}
	switch values.Get(watch.SnapshotParam) {
	case "true", "1":
		asked.Snapshot = true
	case "", "false", "0":
	default:
		return nil, s.badStream(r, watch.SnapshotParam+" in querystring: true or false is needed.")
	}
	id, place := r.Header[lastEventHeader], "Last-Event-ID in header"
	if id == "" {
		id, place = values.Get(watch.SinceParam), watch.SinceParam+" in querystring"
	}
	if id != "" {
		if asked.Since, err = live.ParseEventID(id); err != nil {
			return nil, s.badStream(r, place+": not the id of an event.")
		}
		asked.Resumes = true
	}
	if asked.Seen, err = live.ParseSeen(values[watch.SeenParam]); err != nil {
		return nil, s.badStream(r, fmt.Sprintf("%s in querystring: up to %d ids of events are needed.", watch.SeenParam, live.MaxSeen))
	}
	if t := values.Get(ticket.Param); t != "" {
		values.Set(ticket.Param, hiddenSecret)
		r.Query = values.Encode()
		var refusal *protocol.Response
		if asked.Owner, refusal = s.options.Live.ClaimTicket(ctx, r, t); refusal != nil {
			return nil, refusal
		}
	}
	return asked, nil
}

func (s *Server) badStream(r *protocol.Request, why string) *protocol.Response {
	return s.unrouted(r, s.problem(&edgeError{invalid(400, why), false}))
}

// openEndedHead returns the head of an answer that is sent as it comes, until the connection closes.
func (s *Server) openEndedHead(r *protocol.Request, media string) []byte {
	var b bytes.Buffer
	write := func(name, value string) { b.WriteString(name + ": " + value + "\r\n") }
	b.WriteString("HTTP/1.1 200 OK\r\n")
	write(fasthttp.HeaderContentType, media)
	write(fasthttp.HeaderCacheControl, "no-store, no-transform")
	write(fasthttp.HeaderContentSecurityPolicy, contentSecurityPolicy)
	write("X-Accel-Buffering", "no") // tells nginx to forward data at once
	write(fasthttp.HeaderConnection, "close")
	for _, f := range s.options.Live.CORSHeader(r) {
		write(f.Name, f.Value)
	}
	write(fasthttp.HeaderXContentTypeOptions, contentTypeOptions)
	b.WriteString("\r\n")
	return b.Bytes()
}

// streamHead returns the head of the answer that starts a stream.
func (s *Server) streamHead(ctx *fasthttp.RequestCtx, r *protocol.Request, socket bool) ([]byte, *protocol.Response) {
	if !socket {
		return s.openEndedHead(r, eventStreamType), nil
	}
	var b bytes.Buffer
	request := bytes.TrimRight(ctx.Request.Header.RawHeaders(), "\r\n")
	asked := io.MultiReader(strings.NewReader("GET / HTTP/1.1\r\n"), bytes.NewReader(request), strings.NewReader("\r\n\r\n"))
	upgrader := ws.Upgrader{ReadBufferSize: len(request) + spareBuffer}
	if _, err := upgrader.Upgrade(struct {
		io.Reader
		io.Writer
	}{asked, &b}); err != nil {
		return nil, s.badStream(r, "The WebSocket handshake is not well formed.")
	}
	return b.Bytes(), nil
}
