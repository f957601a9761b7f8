package live

import (
	"bufio"
	"bytes"
	"context"
	_ "embed"
	"errors"
	"time"

	"github.com/gobwas/ws"

	"quinto/api/protocol"
)

// OpenAPI describes the endpoints that package api serves with this package.
//
//go:embed openapi.yaml
var OpenAPI string

// Limits of a long poll. Beyond one of them, its answer ends after the next event with an id. So the
// client can always go on from there, and a snapshot that has no ids is sent whole.
const (
	MaxPollBytes = 1 << 20
	MaxPollTime  = 25 * time.Second
)

// Post is the request of a client that has no WebSocket, and so names all its lists at once.
type Post struct {
	Authorization string
	Lists         []List
	// Poll asks for one JSON object that ends. Otherwise the answer is an event stream.
	Poll bool
	// Wait is how long a poll waits for news. It is at most MaxPollTime.
	Wait time.Duration
}

// List is a stream that a client wants in a Mux.
type List struct {
	N   int32  `json:"n"`   // above 0, and not that of another list
	Get string `json:"get"` // a path with a query
}

// opening is a list that is opened or refused, but not yet part of its Mux.
type opening struct {
	n       int32
	st      *Stream
	refusal *protocol.Response
}

// OpenPost is OpenMux for the answer to a POST. It opens the lists at once, within ctx.
func (h *Hub) OpenPost(ctx context.Context, r *protocol.Request, open Opener, p Post) (*Mux, *protocol.Response) {
	m, refusal := h.openMux(r, open, false)
	if refusal != nil {
		return nil, refusal
	}
	if p.Poll {
		m.poll = &longPoll{wait: p.Wait, news: make(chan struct{}, 1)}
	}
	opened := 0
	for _, l := range p.Lists {
		o := m.openList(ctx, p.Authorization, l, opened)
		if m.posted = append(m.posted, o); o.st != nil {
			opened++
		}
	}
	return m, nil
}

// longPoll is the state of a Mux whose answer ends. It is written as it comes, so a poll needs no
// more memory than a stream.
type longPoll struct {
	wait  time.Duration
	begun time.Time
	news  chan struct{} // holds one value: there is something to tell, or the client has left

	// These are guarded by the carrier's lock for writing.
	bytes    int
	complete bool
}

// errAnswered ends a poll whose answer is complete.
var errAnswered = errors.New("live: the poll is answered")

// pollBegin and pollEnd stand around the messages of a poll.
const (
	pollBegin = `{"data":[`
	pollEnd   = "]}\n"
)

func (p *longPoll) wake() {
	select {
	case p.news <- struct{}{}:
	default:
	}
}

// answerPoll waits for news, and ends the answer with a heartbeat. With its id, the next poll has
// nothing to read again.
func (m *Mux) answerPoll() {
	select {
	case <-m.poll.news:
	case <-time.After(m.poll.wait - time.Since(m.poll.begun)):
	}
	m.catchingUp.Lock() // the news may be a reset, whose snapshot is on its way
	defer m.catchingUp.Unlock()
	c, h := m.carrier, m.carrier.hub
	h.mu.Lock()
	defer h.mu.Unlock()
	if _, ok := m.inStep(); ok {
		c.send(heartbeats{}.of(c))
	}
	c.sendClose()
}

// write adds a frame of list n to the answer.
func (p *longPoll) write(out *bufio.Writer, n int32, header ws.Header, payload []byte) {
	switch {
	case p.complete:
		return
	case header.OpCode.IsControl():
		p.complete = n == 0 && header.OpCode == ws.OpClose
	default:
		if p.bytes > 0 {
			_ = out.WriteByte(',')
		}
		writeMessage(out, n, payload)
		p.bytes += len(payload)
		event, hasID := nameOf(payload)
		if event != eventStart && event != eventReady && event != eventBeat {
			p.wake()
		}
		p.complete = hasID && (p.bytes > MaxPollBytes || time.Since(p.begun) > MaxPollTime)
	}
	if p.complete {
		_, _ = out.WriteString(pollEnd)
	}
}

// nameOf returns the name of an event that socketEvent has made, and whether it has an id.
func nameOf(message []byte) (event string, hasID bool) {
	name, rest, _ := bytes.Cut(bytes.TrimPrefix(message, []byte(`{"event":"`)), []byte(`"`))
	return string(name), bytes.HasPrefix(rest, []byte(`,"id":`))
}
