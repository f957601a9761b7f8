package plan

import (
	"net/http"
	"slices"

	"quinto/api/kinds"
	"quinto/api/protocol"
	"quinto/api/protocol/cors"
	"quinto/api/protocol/reply"
	"quinto/plugins"
)

// AppendCORS adds the headers of CORS to an answer to r.
func (p *Planner) AppendCORS(r *protocol.Request, answer *protocol.Response) {
	answer.Header = p.cors.Append(answer.Header, p.exposure(r, answer.Status), r.Header["origin"])
}

// CORSHeader returns the headers of CORS for an answer to r that is made elsewhere.
func (p *Planner) CORSHeader(r *protocol.Request, e cors.Exposure) []protocol.HeaderField {
	return p.cors.Append(nil, e, r.Header["origin"])
}

// CheckOrigin refuses a request whose origin is not allowed.
func (p *Planner) CheckOrigin(r *protocol.Request) error {
	if bad := p.cors.Refuse(r); bad != nil {
		return protocol.InvalidSchema(*bad)
	}
	return nil
}

// exposure returns which headers an answer to r with this status exposes.
func (p *Planner) exposure(r *protocol.Request, status int) cors.Exposure {
	switch r.Path {
	case "/":
		return baseIf(r.Safe())
	case batchPath:
		return baseIf(r.Method == http.MethodPost)
	}
	if at := p.endpoints.At(r.Path); at != nil {
		if at == p.attachments && status == http.StatusUnauthorized && p.IsAlias(r.Path) { // see below
			return cors.None
		}
		route := at.Route(r.Method)
		if route != nil && route.Listing {
			return cors.List
		}
		return baseIf(route != nil)
	}
	rt, ok := p.table.Route(r.Path)
	if p.IsAlias(r.Path) {
		// What Kinto refuses before it has resolved an alias does not come from an endpoint.
		switch {
		case status == http.StatusUnauthorized:
			return cors.None
		case status == http.StatusForbidden, status == http.StatusMethodNotAllowed, status == http.StatusBadRequest && !validCollection(&rt):
			return cors.Unrouted
		}
	}
	switch {
	case !ok:
		return cors.Unrouted
	case !rt.Allows(r.Method):
		return cors.Nothing
	case rt.Object && r.Safe():
		return cors.Object
	case r.Method == http.MethodGet, r.Method == http.MethodHead && rt.Methods.PlainHead:
		return cors.List
	case r.Method == http.MethodHead:
		return cors.Totals
	}
	return cors.Base
}

// validCollection reports whether the collection in a path can exist. Without one it is true.
func validCollection(rt *kinds.Route) bool {
	return len(rt.Links) < 2 || rt.Links[1].Kind.Name != "collection" || rt.Links[1].Kind.ValidID(rt.Links[1].ID)
}

func baseIf(has bool) cors.Exposure {
	if has {
		return cors.Base
	}
	return cors.Nothing
}

// Preflight answers an OPTIONS request; nil: CORS is turned off, or r is another request.
func (p *Planner) Preflight(r *protocol.Request) *protocol.Response {
	if r.Method != http.MethodOptions || !p.cors.Enabled() {
		return nil
	}
	switch r.Path {
	case "/":
		return p.cors.Preflight(r, helloMethods, cors.Base)
	case batchPath:
		return p.cors.Preflight(r, batchMethods, cors.Base)
	}
	if at := p.endpoints.At(r.Path); at != nil {
		e := cors.Base
		if slices.ContainsFunc(at.Routes, func(route plugins.Route) bool { return route.Listing }) {
			e = cors.List
		}
		return p.cors.Preflight(r, at.Methods(), e)
	}
	rt, ok := p.table.Route(r.Path)
	if !ok {
		return protocol.NoRoute().Response()
	}
	methods, e := rt.Methods.Names, cors.Base
	switch reads := slices.Contains(methods, http.MethodGet); {
	case rt.Object && reads:
		e = cors.Object
	case reads && rt.Methods.PlainHead:
		e = cors.List
	case reads, slices.Contains(methods, http.MethodHead):
		e = cors.Totals
	}
	return p.cors.Preflight(r, methods, e)
}

// share adds to a part of a batch what its headers of CORS depend on. Kinto sends none with a 401
// that is about permissions. Utility endpoints have added theirs.
func (p *Planner) share(e *reply.Entry, r *protocol.Request) {
	if !p.cors.Enabled() || e.Out.HasCORS || e.Out.Status == http.StatusUnauthorized && !e.Out.FromView {
		return
	}
	if exposed := p.exposure(r, e.Out.Status); exposed != cors.None {
		e.Exposed, e.Origin = exposed, p.cors.Allowed(r.Header["origin"], exposed)
	}
}
