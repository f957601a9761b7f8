package plan

import (
	"cmp"
	"errors"
	"maps"
	"net/http"
	"slices"
	"strings"

	"quinto/api/admission"
	"quinto/api/auth"
	"quinto/api/kinds"
	"quinto/api/protocol"
	"quinto/api/protocol/reply"
	"quinto/api/query"
	"quinto/fsm"
	"quinto/fsm/canon"
	"quinto/plugins"
)

// Serves reports whether a path, below the version prefix, leads to the endpoint of a plugin.
func (p *Planner) Serves(path string) bool { return p.endpoints.At(path) != nil }

// endpoint answers a request for the endpoint of a plugin.
func (p *Plan) endpoint(r *protocol.Request, at *kinds.Endpoint) (*reply.Reply, error) {
	route := at.Route(r.Method)
	if route == nil {
		return nil, protocol.MethodNotAllowed(p.cors.Allow(at.Methods()))
	}
	if at == p.attachments {
		return p.attachment(r)
	}
	if err := p.CheckOrigin(r); err != nil {
		return nil, err
	}
	who, err := p.Identify(r)
	if err != nil {
		return nil, err
	}
	if err := checkParams(r.Query, route.Query...); err != nil {
		return nil, err
	}
	switch at {
	case p.indexes:
		return p.showIndexes(r, who)
	case p.trials:
		return p.try(r, who)
	}
	asked := &plugins.RouteRequest{Method: r.Method, Path: r.Path, Query: r.Query, Base: r.URL(""), Params: at.Params(r.Path), Header: r.Header,
		Body: r.Body, UserID: who.User, Is: p.noting(who.Is), Principals: who.All, View: p.state, Now: p.now, Client: r.Client,
		BySession: p.bySession(r), InBatch: p.parts, Page: p.pageOf, Grow: p.grow,
		May: func(permission string, at fsm.Path) (bool, error) { return p.May(who, permission, at) },
		Could: func(permission string, at fsm.Path, r fsm.Revision) (bool, error) {
			return p.couldHave(who, permission, at, r)
		},
		Named: func(o *fsm.Object, permissions ...string) (bool, error) {
			return who.Named(p.view, o, permissions...), who.Err()
		}}
	if route.Plan == nil {
		answer := route.Handle(p.ctx, asked)
		p.listed += len(answer.Body)
		p.noteRoute(r, at, plugins.Audit{})
		return p.replyOf(answer, r), p.routeError(answer.Err, who)
	}
	asked.As = func(user string) plugins.Actor { return &actor{p, r, auth.NewIdentity(user, p.state)} }
	asked.SignIn = func(user, via, code string, sudo bool) (*plugins.RoutePlan, error) {
		if p.parts || p.sessions == nil { // a batch could undo the count of a wrong code
			return nil, forbidden("A batch cannot sign in.")
		}
		return p.sessions.SignIn(*asked, user, via, code, sudo)
	}
	planned, err := route.Plan(p.ctx, asked)
	if err == nil {
		err = planned.Response.Err
	}
	if err := p.routeError(err, who); err != nil {
		return nil, err
	}
	if err := p.stageAll(planned.Ops); err != nil {
		return nil, err
	}
	p.noteRoute(r, at, planned.Audit)
	out := p.replyOf(&planned.Response, r)
	if planned.Unstored != nil {
		out.Unstored = p.replyOf(planned.Unstored, r)
	}
	return out, nil
}

// grow is plugins.RouteRequest.Grow.
func (p *Plan) grow(bytes int) error {
	if p.parts && bytes > p.bytesLeft() {
		return protocol.TooLarge("The answer does not fit into that of the batch. Ask for it alone.")
	}
	return admission.Grow(p.ctx, p.listed+bytes)
}

// pageOf is plugins.RouteRequest.Page.
func (p *Plan) pageOf(text string, all []fsm.Object, at fsm.Timestamp, fields []string) (page plugins.Page, err error) {
	q, err := query.Parse(text, query.Options{Now: int64(max(p.now, at)), KnownFields: fields})
	if bad := new(query.Error); errors.As(err, &bad) && len(bad.Details) > 0 {
		d := bad.Details[0]
		err = &plugins.Error{Status: http.StatusBadRequest, Location: cmp.Or(d.Location, query.Location), Name: d.Name, Message: d.Description}
	}
	if err != nil {
		return page, err
	}
	sorted := q.NewPage(0)
	for i := range all {
		if o := (query.Object{ID: all[i].Path.ID(), LastModified: int64(all[i].LastModified), Data: all[i].Data}); q.Match(o) {
			sorted.Add(o)
		}
	}
	shown, more := sorted.Objects()
	var objects canon.ArrayBuilder
	for _, o := range shown {
		if q.Fields != nil {
			o.Data = q.Fields.Project(o)
		}
		objects.Add(canon.Splice(nil, o.ID, o.LastModified, o.Data))
	}
	began := q.Began(int64(at))
	page = plugins.Page{Objects: objects.Value(), Timestamp: fsm.Timestamp(began)}
	if more {
		var token string
		token, err = q.EncodeToken(shown[len(shown)-1], query.Token{Revision: uint64(p.state.Revision()), Timestamp: began})
		page.Next = q.NextPage(token)
	}
	return page, err
}

// routeError returns the error of a plugin's route as an answer, if it is ErrDenied.
func (p *Planner) routeError(err error, who *auth.Identity) error {
	if errors.Is(err, plugins.ErrDenied) {
		return p.Deny(who)
	}
	return err
}

// replyOf returns the answer of a plugin's route.
func (p *Plan) replyOf(answer *plugins.RouteResponse, r *protocol.Request) *reply.Reply {
	out := &reply.Reply{Status: answer.Status}
	text := answer.Body
	switch {
	case answer.Redirect != "":
		contentType, page := protocol.RedirectPage(r.Header["accept"], answer.Redirect)
		if out.Status, text = http.StatusTemporaryRedirect, []byte(page); p.parts {
			text = canon.AppendString(nil, page) // the answer to a batch is JSON
		}
		out.Header = []protocol.HeaderField{protocol.Field("Content-Type", contentType), protocol.Field("Location", answer.Redirect)}
	case answer.Status == http.StatusNotModified:
		out.Raised = true
	case answer.Status == http.StatusNoContent && r.Safe():
	case !slices.ContainsFunc(slices.Collect(maps.Keys(answer.Header)), func(name string) bool { return strings.EqualFold(name, "content-type") }):
		out.Header = []protocol.HeaderField{protocol.ContentTypeJSON}
	}
	out.Header = append(out.Header, headerFields(answer.Header)...)
	out.Literal(text)
	return out
}

// headerFields returns the headers of a plugin's answer, sorted by name.
func headerFields(header map[string]string) (fields []protocol.HeaderField) {
	for _, name := range slices.Sorted(maps.Keys(header)) {
		fields = append(fields, protocol.Field(name, header[name]))
	}
	return fields
}
