package plan

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"quinto/api/auth"
	"quinto/api/protocol"
	"quinto/api/protocol/reply"
	"quinto/fsm"
	"quinto/fsm/canon"
	"quinto/plugins"
)

const batchPath = "/batch"

var batchMethods = []string{http.MethodPost}

// IsBatch reports whether a request is a batch.
func IsBatch(r *protocol.Request) bool { return r.Path == batchPath }

// ReadBatch reads the body of a batch. The error is a *protocol.Error.
func (p *Planner) ReadBatch(r *protocol.Request) (*protocol.Batch, error) {
	if r.Method != http.MethodPost {
		return nil, protocol.MethodNotAllowed(p.cors.Allow(batchMethods))
	}
	if err := protocol.CheckMedia(protocol.MediaType(r.Header["content-type"]), protocol.JSON); err != nil {
		return nil, err
	}
	if err := checkParams(r.Query); err != nil {
		return nil, err
	}
	var problems []protocol.FieldError
	if bad := p.cors.Refuse(r); bad != nil {
		problems = append(problems, *bad)
	}
	var text body
	text.parse(r.Body, p.jsonLimits())
	switch {
	case text.err != nil:
		return nil, text.err
	case text.fault != nil:
		return nil, protocol.Invalid(append(problems, *text.fault, protocol.FieldError{Location: "body", Description: protocol.Required})...)
	case text.empty:
		text.value = canon.Value("{}")
	}
	b, fieldErrors, err := protocol.ParseBatch(text.value, p.cfg.Current().Limits.BatchRequests, p.cfg.Current().Limits.BodyBytes)
	if err != nil {
		return nil, err
	}
	if problems = append(problems, inBody("", fieldErrors)...); len(problems) > 0 {
		return nil, protocol.Invalid(problems...)
	}
	for i := range b.Parts {
		if path, _, _ := strings.Cut(r.WithoutPrefix(b.Parts[i].Path), "?"); strings.TrimRight(path, "/") == batchPath {
			return nil, protocol.Invalid(protocol.FieldError{Location: "body", Name: "requests", Description: "Recursive call on /batch endpoint is forbidden."})
		}
	}
	return b, nil
}

// decideBatch decides all parts, each on the state that the earlier ones leave. If a part ends in a
// 5xx, nothing of the batch is done. In a transaction, the same holds for any error.
func (p *Plan) decideBatch(outer *protocol.Request, b *protocol.Batch) (*reply.Reply, error) {
	p.batch, p.parts = p.overlay != nil, true
	out := &reply.Reply{Status: 200, Header: []protocol.HeaderField{protocol.ContentTypeJSON}, Batch: []reply.Entry{}}
	if p.trail.sender = p.User(); p.trail.who != nil { // no part may use these credentials
		p.conclude(outer, http.StatusOK)
	}
	p.whole = &plugins.Batch{Transaction: b.Transaction, Parts: func() []plugins.BatchPart { return partsOf(outer, b) }}
	for i := range b.Parts {
		r, echo, ok := b.Parts[i].Request(outer)
		p.trail.part, p.trail.who = r, nil
		part, err := p.decidePart(&b.Parts[i], r, ok)
		if err != nil {
			return nil, err
		}
		p.endPart(outer, r, part.Status)
		p.whole.Statuses = append(p.whole.Statuses, part.Status)
		if p.cfg.Current().Backoff > 0 && !part.Raised && rand.IntN(100) < p.cfg.Current().BackoffPercentage {
			part.Header = append(slices.Clip(part.Header), protocol.Field("Backoff", strconv.Itoa(p.cfg.Current().Backoff)))
		}
		e := reply.Entry{Path: echo, Head: r.Method == http.MethodHead, Out: part}
		p.share(&e, r)
		out.Batch = append(out.Batch, e)
		if b.Transaction && part.Status >= 400 {
			p.ops = nil
			return failedTransaction(out.Batch, b, outer), nil
		}
	}
	return out, nil
}

func partsOf(outer *protocol.Request, b *protocol.Batch) (parts []plugins.BatchPart) {
	for i := range b.Parts {
		r, _, _ := b.Parts[i].Request(outer)
		parts = append(parts, plugins.BatchPart{Method: r.Method, Path: r.Path, Query: r.Query, Body: r.Body})
	}
	return parts
}

// DryRun is what stands in for the credentials and the effects of batches that are only decided.
type DryRun struct {
	User string               // the sender
	Used map[string]fsm.Usage // by scope, what quotas would count after the batches so far
}

// DecideDry is Decide for a batch that will not be proposed. Hooks are asked, and quotas count on
// from d, which it updates. Parts that would succeed have only their status.
func (p *Plan) DecideDry(r *protocol.Request, b *protocol.Batch, d *DryRun) (*reply.Reply, error) {
	p.SetIdentity(auth.NewIdentity(d.User, p.state), "")
	p.sender.assumed = true
	p.tally = fsm.NewTally(p.view, p.overlay, p.quotaOf)
	if err := p.tally.Assume(d.Used); err != nil {
		return nil, err
	}
	out, err := p.Decide(r, b)
	if err != nil {
		return nil, err
	}
	for i := range out.Batch {
		if e := &out.Batch[i]; e.Out.Status < http.StatusMultipleChoices {
			e.Out = &reply.Reply{Status: e.Out.Status}
			e.Out.Literal([]byte("{}"))
		}
	}
	d.Used = p.tally.Used()
	return out, nil
}

// decidePart decides one part, of which r was made. It only returns errors that end the whole
// batch. decodes is false if the path of the part cannot be decoded.
func (p *Plan) decidePart(sent *protocol.BatchPart, r *protocol.Request, decodes bool) (*reply.Reply, error) {
	if !decodes {
		return reply.OfError(&protocol.Error{Status: 400, Errno: protocol.ErrnoInvalidParameters, Message: "Invalid URL path."}), nil
	}
	if p.endpoints.Here(r.Path) {
		return reply.OfError(protocol.NoRoute()), nil
	}
	// An empty id must not stand for all. Kinto lets it, and for DELETE no setting brings that back.
	// Nor is a parent deleted by a slash that is left of the id "..".
	if deletes := r.Method == http.MethodDelete; !sent.Literal() {
		if many := p.isList(r.Path); many && deletes || (many || deletes) && !p.cfg.AsKinto {
			return reply.OfError(protocol.StraySlash()), nil
		}
	}
	before := len(p.ops)
	p.part = sent
	out, err := p.decide(r)
	if err == nil {
		return out, nil
	}
	if errors.Is(err, ErrWrites) || SlowWork(err) != nil {
		return nil, err
	}
	f := p.Error(err)
	if serverFailed(f) || len(p.ops) != before {
		return nil, err // otherwise half of this part would be done
	}
	return reply.OfError(f), nil
}

// isList reports whether a path becomes that of one object when an id is appended.
func (p *Planner) isList(path string) bool {
	if rt, ok := p.table.Route(path); ok {
		return !rt.Object
	}
	return p.endpoints.At(path) != nil && p.endpoints.At(path+"/id") != nil
}

// failedTransaction is the answer to a transaction that failed in the last entry of done. It has
// the status of that entry and its index. All others get a 424.
func failedTransaction(done []reply.Entry, b *protocol.Batch, outer *protocol.Request) *reply.Reply {
	at := len(done) - 1
	out := &reply.Reply{Status: done[at].Out.Status, Header: []protocol.HeaderField{protocol.ContentTypeJSON,
		protocol.Field(protocol.FailedRequestHeader, strconv.Itoa(at))}, Batch: done}
	for i := range b.Parts {
		if i == at {
			continue
		}
		skipped := reply.OfError(&protocol.Error{Status: 424, Errno: protocol.ErrnoConstraint, Message: fmt.Sprintf("Not done, because request %d of the transaction failed.", at)})
		if i < at {
			out.Batch[i].Out = skipped
			continue
		}
		r, echo, _ := b.Parts[i].Request(outer)
		out.Batch = append(out.Batch, reply.Entry{Path: echo, Head: r.Method == http.MethodHead, Out: skipped})
	}
	return out
}

// DecideLeftOut decides again the parts of a batch that a stored answer leaves out, and completes
// the answer. The error can be a *plugins.Deferred. It is fsm.ErrTrimmed for what can no longer be
// read.
func (p *Plan) DecideLeftOut(out *reply.Reply, r *protocol.Request, b *protocol.Batch) error {
	p.batch, p.parts = true, true
	for i := range out.Batch {
		if !out.Batch[i].Out.LeftOut() {
			continue
		}
		if b == nil || i >= len(b.Parts) {
			return fsm.ErrCorrupt // the hash says that it is the same request
		}
		part, _, ok := b.Parts[i].Request(r)
		answer, err := p.decidePart(&b.Parts[i], part, ok)
		if errors.Is(err, ErrWrites) { // an alias for something that was deleted since then
			err = fsm.ErrTrimmed
		}
		if err != nil {
			return err
		}
		out.Batch[i].Out = answer
	}
	return nil
}
