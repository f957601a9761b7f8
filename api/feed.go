package api

import (
	"context"
	"errors"
	"net/url"
	"strconv"
	"time"

	"github.com/valyala/fasthttp"

	"quinto/api/admission"
	"quinto/api/live"
	"quinto/api/live/watch"
	"quinto/api/protocol"
	"quinto/fsm"
)

// Limits of the feeds of changes.
const (
	MaxFeedWait     = 25 * time.Second // less than the time for a request
	DefaultFeedPage = 100
	MaxFeedPage     = 1000
	maxFeedBytes    = 4 << 20 // per page, but a page has at least one change
	maxFeedEvents   = 20_000  // that are read for one page
	// showWork is the cost of deciding whether the user may see a change, in addition to what is
	// read.
	showWork = 8 << 10
)

// feed answers GET of a feed: the changes after a revision that the user may see.
func (s *Server) feed(ctx context.Context, r *protocol.Request) *protocol.Response {
	return s.cors.Endpoint(r, utilityMethods, func() *protocol.Response {
		f, bad := readFeed(r)
		if bad != "" {
			return s.problem(&edgeError{invalid(400, bad), false})
		}
		return s.answerFeed(ctx, r, f)
	})
}

// feedQuery is what the client asks for.
type feedQuery struct {
	since   live.EventID
	resumes bool
	limit   int
	wait    time.Duration
}

func readFeed(r *protocol.Request) (f feedQuery, bad string) {
	values, err := url.ParseQuery(r.Query)
	if err != nil {
		return f, "The query is not well formed."
	}
	f.limit = DefaultFeedPage
	if text := values.Get(watch.SinceParam); text != "" {
		if f.since, err = live.ParseEventID(text); err != nil {
			return f, watch.SinceParam + " in querystring: not the id of a change."
		}
		f.resumes = true
	}
	if text := values.Get("_limit"); text != "" {
		if f.limit, err = strconv.Atoi(text); err != nil || f.limit < 1 {
			return f, "_limit in querystring: a number above 0 is needed."
		}
		f.limit = min(f.limit, MaxFeedPage)
	}
	if text := values.Get(watch.WaitParam); text != "" {
		seconds, err := strconv.ParseUint(text, 10, 16)
		if err != nil {
			return f, watch.WaitParam + " in querystring: a number of seconds is needed."
		}
		f.wait = min(time.Duration(seconds)*time.Second, MaxFeedWait)
	}
	return f, ""
}

func (s *Server) answerFeed(ctx context.Context, r *protocol.Request, f feedQuery) *protocol.Response {
	w, v, refusal := s.options.Live.Watch(ctx, r, f.since.Revision)
	if refusal != nil {
		return refusal
	}
	wait, cancel := context.WithTimeout(ctx, f.wait)
	defer cancel()
	for {
		var p *page
		var err error
		full := s.options.Service.Compute(ctx, r, func(ctx context.Context) {
			p, err = s.feedPage(ctx, w, v.For(admission.Work(ctx)), f)
		})
		v.Close()
		if full != nil || errors.Is(err, fsm.ErrTimeOver) {
			return s.problem(errBusy)
		}
		if err != nil {
			s.logger.Error("a feed of changes could not be read", "error", err)
			return s.problem(errInternal)
		}
		if p.count > 0 || p.more || f.wait == 0 || p.reset {
			return p.response(w)
		}
		err = s.options.Live.Await(wait, w, r.Client, p.at.Revision)
		var none *fsm.Overload
		switch {
		case errors.As(err, &none):
			return s.problem(busy(none.Limit))
		case err != nil: // the time is over, or the node stops
			return p.response(w)
		}
		f.since, f.resumes = live.EventID{Revision: p.at.Revision, Time: p.at.Time}, true
		if v, err = s.options.Live.View(); err != nil {
			return p.response(w)
		}
		if w.Revoked(v, w.User()) { // the next request is refused
			v.Close()
			return p.response(w)
		}
	}
}

// page is one page of a feed.
type page struct {
	body  []byte
	count int
	at    live.EventID // the client then knows all changes up to here
	more  bool
	reset bool
}

func (p *page) response(w *watch.Watch) *protocol.Response {
	b := append(p.body, `],"next":"`+p.at.String()+`","more":`...)
	b = strconv.AppendBool(b, p.more)
	if p.reset {
		b = append(b, `,"reset":true`...)
	}
	resp := jsonResponse(fasthttp.StatusOK, append(b, '}'))
	resp.Header = append(resp.Header, protocol.HeaderField{Name: fasthttp.HeaderCacheControl, Value: "no-store"},
		protocol.HeaderField{Name: protocol.RevisionHeader, Value: strconv.FormatUint(uint64(p.at.Revision), 10)})
	resp.UserID = w.User()
	return resp
}

// feedPage reads a page. If the client gives no event id, the page is empty and says where the feed
// is now. If the changes since the id cannot tell all that has happened, the page says reset.
func (s *Server) feedPage(ctx context.Context, w *watch.Watch, v *fsm.View, f feedQuery) (*page, error) {
	now := s.options.Live.NewestID(v, w.User())
	p := &page{body: []byte(`{"data":[`), at: now}
	if !f.resumes {
		return p, nil
	}
	if reason, err := s.options.Live.Gap(w, v, f.since); err != nil || reason != "" {
		p.reset = true
		return p, err
	}
	p.at.Revision, p.at.Time = f.since.Revision, f.since.Time
	seen := 0
	var failed error
	// Not by the index of streams: the end of a page would tell how busy a bucket is.
	err := v.Events(f.since.Revision, func(e *fsm.Event) bool {
		if p.more = p.count >= f.limit || p.count > 0 && len(p.body) > maxFeedBytes || seen >= maxFeedEvents; p.more {
			return false
		}
		seen++
		var b []byte
		if failed = v.Work().Spend(showWork); failed != nil {
			return false
		}
		if b, failed = s.options.Live.Show(ctx, w, v, e); failed != nil {
			return false
		}
		if b != nil {
			if p.count++; p.count > 1 {
				p.body = append(p.body, ',')
			}
			p.body = append(p.body, b...)
		}
		if p.at = p.at.Of(e); b == nil {
			p.at.Time = 0 // when others have written is none of the client's business
		}
		return true
	})
	if live.MustReset(failed) {
		return &page{body: []byte(`{"data":[`), at: now, reset: true}, nil
	}
	return p, p.end(errors.Join(err, failed), f.since.Revision, now)
}

// end finishes a page that began after a revision. err is the error that ended it, or nil. If time
// is over, the part that was read counts as a page, so that the client can continue from there.
func (p *page) end(err error, since fsm.Revision, newest live.EventID) error {
	switch {
	case errors.Is(err, fsm.ErrTimeOver) && p.at.Revision > since:
		p.more = true
		return nil
	case err == nil && !p.more:
		p.at = newest
	}
	return err
}
