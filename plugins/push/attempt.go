package push

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strconv"
	"time"

	"quinto/fsm"
	"quinto/plugins"
	"quinto/plugins/kit/fairqueue"
	"quinto/plugins/kit/outbound"
)

const (
	requestTimeout = 10 * time.Second
	maxAnswerBytes = 4 << 10     // that are read, so that the connection can be used again
	warnEvery      = time.Minute // users choose the push services, and must not fill the log
	maxCounted     = 100_000     // devices whose refusals are counted
)

// retry says that an attempt has to be repeated, and how long the push service wants to wait.
type retry struct{ after time.Duration }

// attempt sends a notice to a device. nil: that is done, or will never be possible.
func (s *sender) attempt(d device, one *notice) *retry {
	if s.host.Now()-one.Time > fsm.Timestamp(Lifetime.Milliseconds()) {
		return nil
	}
	turn, err := s.requests.Enter(s.ctx, fairqueue.By("", d.user()))
	if err != nil {
		return &retry{}
	}
	defer turn.Leave()
	got, err := s.send(d, one, one.Message)
	if got.status == http.StatusRequestEntityTooLarge {
		short := one.Message
		short.Body = ""
		got, err = s.send(d, one, short)
	}
	switch {
	case errors.Is(err, outbound.ErrNotPublic):
		s.refused(d, got)
	case err != nil, got.status == http.StatusRequestTimeout, got.status == http.StatusTooManyRequests, got.status >= http.StatusInternalServerError:
		s.warn("a push failed and will be tried again", "service", got.service, "status", got.status, "error", outbound.Plain(err))
		return &retry{got.after}
	case got.status == http.StatusNotFound, got.status == http.StatusGone:
		s.end(d)
	case got.status >= http.StatusMultipleChoices:
		s.refused(d, got)
	default:
		s.forgive(d)
	}
	return nil
}

// reply is the answer of a push service.
type reply struct {
	service string        // its host; the rest of an endpoint is a secret
	status  int           // 0: nothing was sent, or nothing came back
	after   time.Duration // Retry-After
}

// send makes one request, if the device may have the notice. Otherwise it removes the rows that
// have led here in vain.
func (s *sender) send(d device, one *notice, m message) (reply, error) {
	var request *http.Request
	var stale []fsm.Op
	err := s.compute(s.ctx, d.user(), func(v *fsm.View) (err error) {
		var to *subscription
		if to, stale, err = s.recipient(v, d, one); err == nil && to != nil {
			request, err = s.request(to, m)
		}
		return err
	})
	if err == nil && len(stale) > 0 {
		err = s.host.Write(s.ctx, func(v *fsm.View) ([]fsm.Op, error) {
			_, ops, err := s.recipient(v, d, one) // the client may have subscribed again
			return ops, err
		})
	}
	if err != nil || request == nil {
		return reply{}, err
	}
	ctx, cancel := context.WithTimeout(outbound.For(s.ctx, d.user()), requestTimeout)
	defer cancel()
	answer, err := s.client.Do(request.WithContext(ctx))
	if err != nil {
		return reply{service: request.URL.Host}, err
	}
	defer answer.Body.Close()
	_, _ = io.CopyN(io.Discard, answer.Body, maxAnswerBytes) // only the status counts
	return reply{request.URL.Host, answer.StatusCode, outbound.RetryAfter(answer.Header.Get("Retry-After"), time.Now())}, nil
}

// recipient returns the subscription of a device if its user could read the record at the time of
// the change, and can read the collection now. stale removes what can get no more notices.
func (s *sender) recipient(v *fsm.View, d device, one *notice) (to *subscription, stale []fsm.Op, err error) {
	collection := one.Record.Parent()
	member, err := v.Get(d.in(collection))
	if err != nil || !member.Exists() || member.Revision > one.Revision { // the last: it came after the change
		return nil, nil, err
	}
	leave := []fsm.Op{audiences.Delete(member.Path)}
	row, found, err := subscriptions.Get(v, d.path())
	if !found {
		return nil, leave, err
	}
	to = &row
	if lasts, err := s.host.SessionLasts(to.Session, v); err != nil || !lasts {
		return nil, append(leave, to.end(d.path())...), err
	}
	if may, err := s.host.CouldRead(s.ctx, v, to.User, anyRecord(collection), v.Revision()); err != nil || !may || !slices.Contains(to.Lists, collection) {
		return nil, leave, err
	}
	if could, err := s.host.CouldRead(s.ctx, v, to.User, one.Record, one.Revision); err != nil || !could || one.erased(v) {
		return nil, nil, err
	}
	return to, nil, nil
}

// request returns the request that takes a message to a device (RFC 8030 §5).
func (p *Push) request(to *subscription, m message) (*http.Request, error) {
	endpoint, err := p.parseEndpoint(to.Endpoint)
	if err != nil { // the settings have changed
		return nil, fmt.Errorf("%w: %w", outbound.ErrNotPublic, err)
	}
	body, unsealed := to.Keys.seal(m.encode())
	authorization, unsigned := p.vapid.authorization(endpoint, time.UnixMilli(int64(p.host.Now())))
	r, err := http.NewRequest(http.MethodPost, endpoint.String(), bytes.NewReader(body))
	if err = errors.Join(unsealed, unsigned, err); err != nil {
		return nil, err
	}
	r.Header.Set("Authorization", authorization)
	r.Header.Set("Content-Type", "application/octet-stream")
	r.Header.Set("Content-Encoding", "aes128gcm")
	r.Header.Set("TTL", strconv.Itoa(int(Lifetime.Seconds())))
	r.Header.Set("Urgency", "normal")
	r.Header.Set("Topic", plugins.Digest(to.Keys.Auth+m.Tag)) // with a secret, so that the service cannot tell who shares a list
	return r, nil
}

// refused counts an answer that another attempt would not change.
func (s *sender) refused(d device, got reply) {
	s.mu.Lock()
	if len(s.refusals) >= maxCounted {
		clear(s.refusals)
	}
	s.refusals[d]++
	count := s.refusals[d]
	s.mu.Unlock()
	s.warn("a push was refused", "service", got.service, "status", got.status, "in_a_row", count, "subscription_ends_at", MaxRefusals)
	if count >= MaxRefusals {
		s.end(d)
	}
}

func (s *sender) forgive(d device) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.refusals, d)
}

// end deletes a subscription. If that fails, the next notice leads here again.
func (s *sender) end(d device) {
	err := s.host.Write(s.ctx, func(v *fsm.View) ([]fsm.Op, error) {
		row, found, err := subscriptions.Get(v, d.path())
		if !found {
			return nil, err
		}
		return row.end(d.path()), nil
	})
	if err == nil {
		s.forgive(d)
	}
}

// warn logs a warning, or a line for debugging if there was one a moment ago.
func (s *sender) warn(text string, details ...any) {
	s.mu.Lock()
	log := s.log.Debug
	if s.ctx.Err() == nil && time.Since(s.warned) > warnEvery {
		log, s.warned = s.log.Warn, time.Now()
	}
	s.mu.Unlock()
	log(text, details...)
}
