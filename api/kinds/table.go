package kinds

import (
	"fmt"
	"slices"
	"strings"

	"quinto/api/config"
	"quinto/fsm"
)

// Table finds the kind that a path belongs to.
type Table struct {
	Kinds     []*Kind // parents before children
	byList    map[listKey]*Kind
	endpoints map[endpointKey]Methods
}

// listKey names the lists of a kind by the parent's name and the segment of the URL.
type listKey struct{ parent, plural string }

// endpointKey names one of the two endpoints of a kind.
type endpointKey struct {
	kind   *Kind
	object bool // else the list
}

// Methods are those of an endpoint, in Kinto's order.
type Methods struct {
	Names []string
	// PlainHead says that HEAD of the list is GET without the body, and does not count.
	PlainHead bool
}

// Check returns an error if no table can be made of kinds.
func Check(kinds []*Kind) error {
	_, err := NewTable(kinds, &config.Config{})
	return err
}

// NewTable makes the table of kinds, with the ids and methods that cfg says. It changes the kinds.
func NewTable(kinds []*Kind, cfg *config.Config) (*Table, error) {
	t := &Table{Kinds: kinds, byList: map[listKey]*Kind{}, endpoints: map[endpointKey]Methods{}}
	names := map[string]bool{"": true}
	for _, k := range kinds {
		if g, ok := generators[cfg.IDGenerators[k.Name]]; ok {
			k.NewID, k.ValidID = g.newID, g.validID
		}
		at := listKey{k.Parent, k.Plural}
		if k.Name == "" || k.Plural == "" || names[k.Name] || t.byList[at] != nil {
			return nil, fmt.Errorf("resource: kind %q at %q is empty or there twice", k.Name, k.Plural)
		}
		if !names[k.Parent] {
			return nil, fmt.Errorf("resource: kind %q comes before its parent %q", k.Name, k.Parent)
		}
		if k.NewID == nil || k.ValidID == nil {
			return nil, fmt.Errorf("resource: kind %q has no rule for ids", k.Name)
		}
		names[k.Name] = true
		t.byList[at] = k
		t.endpoints[endpointKey{k, false}] = enabledMethods(cfg, "plural", k, k.ListMethods, listMethods)
		t.endpoints[endpointKey{k, true}] = enabledMethods(cfg, "object", k, k.ObjectMethods, objectMethods)
	}
	return t, nil
}

var (
	listMethods   = []string{"HEAD", "GET", "POST", "DELETE"}
	objectMethods = []string{"GET", "PUT", "PATCH", "DELETE"}
)

// enabledMethods returns the methods of an endpoint without those that settings turn off
// (conformance rows 8.2, 8.5). own are the kind's methods; nil: all. GET brings HEAD with it.
func enabledMethods(cfg *config.Config, endpoint string, k *Kind, own, all []string) (m Methods) {
	m.PlainHead = endpoint == "plural" && k.PlainHead
	if own != nil {
		all = own
	}
	for _, method := range all {
		safe := method == "GET" || method == "HEAD"
		if cfg.ReadOnly && !safe || !cfg.EndpointEnabled(endpoint, k.Name, method) || endpoint == "object" && method == "HEAD" ||
			slices.Contains(m.Names, method) {
			continue
		}
		m.Names = append(m.Names, method)
		if method == "GET" && !slices.Contains(m.Names, "HEAD") {
			m.Names = append(m.Names, "HEAD")
			m.PlainHead = endpoint == "plural"
		}
	}
	return m
}

// Child returns the kind with this segment of the URL below a parent; nil: there is none.
func (t *Table) Child(parent, plural string) *Kind { return t.byList[listKey{parent, plural}] }

// MethodsOf returns the methods of the list of a kind, or of its objects.
func (t *Table) MethodsOf(k *Kind, object bool) []string {
	return t.endpoints[endpointKey{k, object}].Names
}

// Path returns the template of the URL of a kind's list, as in "/buckets/{bucket_id}/groups".
func (t *Table) Path(k *Kind) string {
	path := "/" + k.Plural
	for k.Parent != "" {
		k = t.Kinds[slices.IndexFunc(t.Kinds, func(p *Kind) bool { return p.Name == k.Parent })]
		path = "/" + k.Plural + "/{" + k.Name + "_id}" + path
	}
	return path
}

// Link is one object in a path.
type Link struct {
	Kind *Kind
	ID   string
	Path fsm.Path
}

// Route is what a path leads to: a list, or an object in it.
type Route struct {
	Kind    *Kind
	Links   []Link // the objects in the path, the outermost first
	List    fsm.Path
	Object  bool // the last link; else the list
	Methods Methods
}

// maxSegments bounds the depth of a path. Records have 6 segments.
const maxSegments = 16

// Route finds what a path leads to; ok is false if it leads nowhere.
func (t *Table) Route(path string) (rt Route, ok bool) {
	segments := strings.Count(path, "/")
	if len(path) < 2 || path[0] != '/' || segments > maxSegments {
		return rt, false
	}
	rt.Links = slices.Grow(rt.Links, (segments+1)/2) // a POST adds the link of its new object
	parent, rest, at := "", path[1:], 0
	for {
		plural, tail, more := strings.Cut(rest, "/")
		at += 1 + len(plural)
		rt.Kind = t.Child(parent, plural)
		if rt.Kind == nil {
			return rt, false
		}
		rt.List = fsm.Path(path[:at])
		if !more {
			rt.Methods = t.endpoints[endpointKey{rt.Kind, false}]
			return rt, true // as in Kinto, a list without methods answers 405
		}
		id, tail, more := strings.Cut(tail, "/")
		at += 1 + len(id)
		if id == "" {
			return rt, false
		}
		rt.Links = append(rt.Links, Link{rt.Kind, id, fsm.Path(path[:at])})
		if !more {
			rt.Object = true
			rt.Methods = t.endpoints[endpointKey{rt.Kind, true}]
			return rt, exists(rt.Kind.ObjectMethods)
		}
		parent, rest = rt.Kind.Name, tail
	}
}

// exists reports whether objects have an endpoint, by the kind's methods for it: nil means all. If
// settings turn all methods off, it still exists, and answers 405.
func exists(own []string) bool { return own == nil || len(own) > 0 }

// Parents returns the objects above the object or list.
func (rt *Route) Parents() []Link {
	if rt.Object {
		return rt.Links[:len(rt.Links)-1]
	}
	return rt.Links
}

// Allows reports whether the route has a method.
func (rt *Route) Allows(method string) bool { return slices.Contains(rt.Methods.Names, method) }
