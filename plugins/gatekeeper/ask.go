package gatekeeper

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"time"

	"quinto/fsm"
	"quinto/fsm/canon"
	"quinto/plugins"
	"quinto/plugins/kit/outbound"
)

// query is a question about a change.
type query struct {
	body   []byte
	record bool           // the receiver may edit it
	batch  *plugins.Batch // nil: the request is none
}

// question returns the question: the fields of Kinto's events, with the object as it is and as
// it will be. The same decision always gives the same question.
func question(c *plugins.Change) query {
	text := func(b []byte, name, value string) []byte {
		b = append(canon.AppendString(append(b, ','), name), ':')
		return canon.AppendString(b, value)
	}
	b := text([]byte(`{"type":"before_commit"`), "action", c.Action.String())
	b = text(b, "uri", string(c.Path))
	if c.UserID == "" {
		b = append(b, `,"user_id":null`...)
	} else {
		b = text(b, "user_id", c.UserID)
	}
	b = text(b, "resource_name", c.Kind)
	plugins.Segments(c.Path, func(plural, id string) bool {
		b = text(b, strings.TrimSuffix(plural, "s")+"_id", id)
		return true
	})
	for _, o := range []struct {
		name   string
		object *fsm.Object
	}{{"old", c.Old}, {"new", c.New}} {
		if o.object != nil {
			b = append(canon.AppendString(append(b, ','), o.name), ':')
			b = append(b, canon.Set(o.object.Data, "id", canon.AppendString(nil, c.Path.ID()))...)
			b = o.object.ACL.AppendJSON(append(b, `,"`+o.name+`_permissions":`...))
		}
	}
	var principals canon.ArrayBuilder
	for _, p := range slices.Sorted(slices.Values(c.Principals())) {
		// Anybody can put the sender into groups of his own, again and again, to change the question.
		if bucket, _ := fsm.Scopes(c.Path); !strings.HasPrefix(p, "/") || fsm.Path(p).Under(bucket) && c.Is(p) {
			principals.Add(canon.AppendString(nil, p))
		}
	}
	b = append(append(b, `,"principals":`...), principals.Value()...)
	return query{body: append(b, '}'), record: c.Kind == recordKind && c.New != nil, batch: c.Batch}
}

// withBatch returns the question with the requests of its batch. Only the bodies of records and groups
// are shown, because others can have secrets. Those in other buckets may be another gatekeeper's business.
func (q query) withBatch() query {
	if q.batch == nil {
		return q
	}
	var requests canon.ArrayBuilder
	parts, left := q.batch.Parts(), MaxBatchBytes
	bucket := inBucket.FindString(parts[len(q.batch.Statuses)].Path)
	for i, part := range parts {
		var r canon.ObjectBuilder
		r.Add("method", canon.AppendString(nil, part.Method))
		shown := bucket != "" && inBucket.FindString(part.Path) == bucket
		if shown {
			left -= len(part.Path) + len(part.Query) + len(part.Body)
		}
		if shown && left >= 0 {
			r.Add("path", canon.AppendString(nil, part.Path))
			r.Add("query", canon.AppendString(nil, part.Query))
			if body, err := canon.Canonical(part.Body, canon.Limits{}); err == nil && withoutSecrets.MatchString(part.Path) {
				r.Add("body", body)
			}
		}
		if i < len(q.batch.Statuses) {
			r.Add("status", fmt.Append(nil, q.batch.Statuses[i]))
		}
		requests.Add(r.Value())
	}
	q.body = canon.Set(q.body, "batch", fmt.Appendf(nil, `{"transaction":%t,"index":%d,"truncated":%t,"requests":%s}`,
		q.batch.Transaction, len(q.batch.Statuses), left < 0, []byte(requests.Value())))
	return q
}

var inBucket = regexp.MustCompile(`^/buckets/[^/]+`)

var withoutSecrets = regexp.MustCompile(`^/buckets/[^/]+/(groups|collections/[^/]+/records)(/[^/]+)?$`)

func (q query) hash() []byte {
	sum := sha256.New()
	sum.Write(q.body)
	if q.batch != nil {
		fmt.Fprint(sum, q.batch.Statuses)
	}
	return sum.Sum(nil)
}

// verdict is the result of a question. The request also remembers a failure, so a receiver that
// is down costs each request only one timeout.
type verdict struct {
	failed  string // why there is no answer, as a text for the client
	refused *plugins.Error
	data    []byte // canonical; nil: unchanged
}

func failed(format string, args ...any) *verdict {
	return &verdict{failed: fmt.Sprintf(format, args...)}
}

// ask sends the question once. Failures are logged.
func (g *Gatekeeper) ask(ctx context.Context, q query) *verdict {
	// If a request is sent again, the same question has the same id.
	v := g.send(ctx, "ask_"+hex.EncodeToString(q.hash()[:16]), q.body, q.record)
	if v.failed != "" && ctx.Err() == nil {
		policy := policyClosed
		if g.open {
			policy = policyOpen
		}
		g.quiet.Do(func() { g.log.Warn("a gatekeeper has failed", "why", v.failed, "failure", policy) })
	}
	return v
}

func (g *Gatekeeper) send(ctx context.Context, id string, body []byte, record bool) *verdict {
	ctx, cancel := context.WithTimeout(ctx, g.timeout)
	defer cancel()
	r, err := http.NewRequestWithContext(ctx, http.MethodPost, g.url.String(), bytes.NewReader(body))
	if err != nil {
		return failed("the question could not be sent")
	}
	r.Header.Set("Content-Type", "application/json")
	r.Header.Set("User-Agent", userAgent)
	if err := g.signers.Sign(r.Header, id, time.Now(), body); err != nil {
		return failed("the question could not be sent")
	}
	resp, err := g.client.Do(r)
	if err != nil {
		return g.unanswered(ctx)
	}
	defer func() { _ = resp.Body.Close() }() // only reading, so nothing is lost
	answer, err := outbound.Read(resp.Body, MaxAnswerBytes)
	switch {
	case errors.Is(err, outbound.ErrTooLong):
		return failed("its answer is too long")
	case err != nil:
		return g.unanswered(ctx)
	}
	return g.interpret(resp.StatusCode, answer, record)
}

// unanswered returns a verdict that tells clients nothing more than this, because a network
// error may contain internal addresses.
func (g *Gatekeeper) unanswered(ctx context.Context) *verdict {
	if errors.Is(ctx.Err(), context.DeadlineExceeded) {
		return failed("it did not answer within %v", g.timeout)
	}
	return failed("it does not answer")
}

// interpret makes a verdict of an answer. 408 and 429 are about the call, and do not refuse the
// change.
func (g *Gatekeeper) interpret(status int, answer []byte, record bool) *verdict {
	switch {
	case status >= 200 && status <= 299:
		return allowed(answer, record)
	case status == http.StatusRequestTimeout, status == http.StatusTooManyRequests, status < firstRefusal, status >= firstServerError:
		return failed("it answered %d", status)
	}
	refused := &plugins.Error{Status: status, Message: fmt.Sprintf("refused by gatekeeper %q", g.name)}
	if http.StatusText(status) == "" {
		refused.Title = "Refused"
	}
	if v, err := canon.Canonical(answer, canon.Limits{}); err == nil {
		if told, ok := canon.Value(v).Get("message"); ok {
			if text, ok := told.String(); ok && text != "" {
				refused.Message = strings.ToValidUTF8(text[:min(len(text), MaxMessageBytes)], "")
			}
		}
	}
	return &verdict{refused: refused}
}

// allowed interprets an answer that allows the change, perhaps with other data.
func allowed(answer []byte, record bool) *verdict {
	if len(bytes.TrimSpace(answer)) == 0 {
		return &verdict{}
	}
	v, err := canon.Canonical(answer, canon.Limits{})
	if err != nil || canon.Value(v).Kind() != canon.Object {
		return failed("its answer is not a JSON object")
	}
	data, ok := canon.Value(v).Get("data")
	switch {
	case !ok:
		return &verdict{}
	case !record:
		return failed("it edited an object that is not a record")
	case data.Kind() != canon.Object:
		return failed("its data is not a JSON object")
	}
	return &verdict{data: canon.Delete(canon.Delete(data, "id"), "last_modified")}
}
