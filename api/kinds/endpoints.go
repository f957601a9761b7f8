package kinds

import (
	"fmt"
	"net/http"
	"slices"
	"strings"

	"quinto/plugins"
)

// Endpoints finds the endpoints of plugins by their paths.
type Endpoints []*Endpoint

// Endpoint is one pattern of paths with its methods.
type Endpoint struct {
	Routes   []plugins.Route // one for each method
	segments []string        // ":name" takes one segment, "*name" at the end takes the rest
}

// NewEndpoints makes the table. It returns an error if a route is not complete, is there twice, or
// if an earlier pattern takes all its requests.
func NewEndpoints(routes []plugins.Route) (all Endpoints, err error) {
	for _, r := range routes {
		if (r.Handle == nil) == (r.Plan == nil) || !strings.HasPrefix(r.Path, "/") {
			return nil, fmt.Errorf("routes: %s %q needs a path and one of Handle and Plan", r.Method, r.Path)
		}
		segments := strings.Split(r.Path[1:], "/")
		at := slices.IndexFunc(all, func(e *Endpoint) bool { return slices.Equal(e.segments, segments) })
		if at < 0 {
			e := &Endpoint{segments: segments}
			if first := all.At(r.Path); first != nil && (first.takesRest() || !e.takesRest()) {
				return nil, fmt.Errorf("routes: no request can reach %s %q, because %q comes first", r.Method, r.Path, first.Routes[0].Path)
			}
			at, all = len(all), append(all, e)
		}
		if all[at].Route(r.Method) != nil {
			return nil, fmt.Errorf("routes: %s %q is there twice", r.Method, r.Path)
		}
		all[at].Routes = append(all[at].Routes, r)
	}
	return all, nil
}

// Add adds an endpoint that the caller answers itself. Its routes have the same path, and neither
// Handle nor Plan.
func (t *Endpoints) Add(routes []plugins.Route) *Endpoint {
	e := &Endpoint{Routes: routes, segments: strings.Split(routes[0].Path[1:], "/")}
	*t = append(*t, e)
	return e
}

// At returns the endpoint of a path; nil: there is none.
func (t Endpoints) At(path string) *Endpoint {
	// Each request asks several times, so most patterns are ruled out by their length.
	length := strings.Count(strings.TrimPrefix(path, "/"), "/") + 1
	for _, e := range t {
		if (len(e.segments) == length || e.takesRest()) && e.match(path, nil) {
			return e
		}
	}
	return nil
}

func (e *Endpoint) takesRest() bool { return strings.HasPrefix(e.segments[len(e.segments)-1], "*") }

// Plans reports whether a request is decided on the leader.
func (t Endpoints) Plans(method, path string) bool {
	e := t.At(path)
	if e == nil {
		return false
	}
	r := e.Route(method)
	return r != nil && r.Plan != nil
}

// PlansAlone reports whether such a request relies on being the only one for its path.
func (t Endpoints) PlansAlone(method, path string) bool {
	return t.Plans(method, path) && !t.At(path).Route(method).Concurrent
}

// Local reports whether a path is answered from the node's own state.
func (t Endpoints) Local(path string) bool {
	e := t.At(path)
	return e != nil && e.Routes[0].Local
}

// Here reports whether the node that gets a request for a path answers it, whatever its method.
func (t Endpoints) Here(path string) bool {
	e := t.At(path)
	return e != nil && e.Routes[0].Here
}

// Name is the name for measurements: that of the first route, or the pattern.
func (e *Endpoint) Name() string {
	if name := e.Routes[0].Name; name != "" {
		return name
	}
	return strings.Join(e.segments, "/")
}

// Params returns the segments of a path by their names in the pattern.
func (e *Endpoint) Params(path string) map[string]string {
	params := map[string]string{}
	e.match(path, params)
	return params
}

// Masked returns a path of this endpoint with mask in place of the segments with these names.
func (e *Endpoint) Masked(path string, names []string, mask string) string {
	segments := strings.SplitN(strings.TrimPrefix(path, "/"), "/", len(e.segments))
	for i := range segments {
		if name := strings.TrimLeft(e.segments[i], ":*"); name != e.segments[i] && slices.Contains(names, name) {
			segments[i] = mask
		}
	}
	return "/" + strings.Join(segments, "/")
}

// match reports whether a path has the pattern. It fills params, unless it is nil: every request is
// compared with every pattern, and should not make a map for each.
func (e *Endpoint) match(path string, params map[string]string) bool {
	rest := strings.TrimPrefix(path, "/")
	for i, segment := range e.segments {
		if name, all := strings.CutPrefix(segment, "*"); all {
			setParam(params, name, rest)
			return true
		}
		part, tail, more := strings.Cut(rest, "/")
		switch name, named := strings.CutPrefix(segment, ":"); {
		case named && part != "":
			setParam(params, name, part)
		case segment != part:
			return false
		}
		if more == (i == len(e.segments)-1) {
			return false
		}
		rest = tail
	}
	return true
}

func setParam(params map[string]string, name, value string) {
	if params != nil {
		params[name] = value
	}
}

// Route returns the route of a method; nil: there is none. That of GET also answers HEAD.
func (e *Endpoint) Route(method string) *plugins.Route {
	for i := range e.Routes {
		if m := e.Routes[i].Method; m == method || m == http.MethodGet && method == http.MethodHead {
			return &e.Routes[i]
		}
	}
	return nil
}

// Methods returns the methods, in the order in which they were given.
func (e *Endpoint) Methods() (methods []string) {
	for i := range e.Routes {
		methods = append(methods, e.Routes[i].Method)
		if e.Routes[i].Method == http.MethodGet {
			methods = append(methods, http.MethodHead)
		}
	}
	return methods
}
