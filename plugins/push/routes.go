package push

import (
	"context"
	_ "embed"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/netip"
	"net/url"
	"path"
	"reflect"
	"regexp"
	"slices"
	"strings"

	"quinto/fsm"
	"quinto/plugins"
	"quinto/plugins/kit/outbound"
)

var collectionURI = regexp.MustCompile(`^/buckets/[\w-]{1,255}/collections/[\w-]{1,255}$`)

// maxBodyBytes limits the body of a subscription.
const maxBodyBytes = 32 << 10

// errnoMissing is Kinto's errno for an object that does not exist.
const errnoMissing = 110

var (
	errNoSession = &plugins.Error{Status: http.StatusForbidden, Message: "A subscription ends with its session: send the token of one."}
	errMissing   = &plugins.Error{Status: http.StatusNotFound, Errno: errnoMissing, Message: "There is no such subscription."}
)

//go:embed openapi.yaml
var openAPI string

// Routes implements plugins.RouteProvider.
func (p *Push) Routes() []plugins.Route {
	return []plugins.Route{
		{Method: http.MethodGet, Path: "/push", Name: "push-plural", Handle: p.list, OpenAPI: openAPI},
		{Method: http.MethodPut, Path: "/push/:id", Name: "push-object", Plan: p.subscribe, OpenAPI: openAPI},
		{Method: http.MethodDelete, Path: "/push/:id", Name: "push-object", Plan: unsubscribe, OpenAPI: openAPI},
	}
}

// shown is a subscription as its user sees it.
type shown struct {
	ID       string              `json:"id"`
	Endpoint string              `json:"endpoint"`
	Lists    []fsm.Path          `json:"lists"`
	Refused  map[fsm.Path]string `json:"refused,omitempty"` // why a PUT has left lists out
}

func invalid(name, why string) error {
	return &plugins.Error{Status: http.StatusBadRequest, Location: "body", Name: name, Message: why}
}

// subscribe answers a PUT. Clients repeat it at each start, so it writes only what has changed.
func (p *Push) subscribe(_ context.Context, r *plugins.RouteRequest) (*plugins.RoutePlan, error) {
	s, err := p.readSubscription(r)
	if err != nil {
		return nil, err
	}
	at := subscriptions.Of(r.UserID).Child(r.Params["id"])
	old, found, err := subscriptions.Get(r.View, at)
	if err != nil {
		return nil, err
	}
	ops, refused, err := s.join(r, deviceAt(at))
	if err != nil {
		return nil, err
	}
	if !found {
		// A scan is not part of a decision. With a row that they all read and write, PUTs at the same
		// time cannot pass the limit together.
		fence := fences.List().Child(plugins.Digest(r.UserID)[:2])
		_, unread := r.View.Get(fence)
		room, err := p.prune(r.View, at.List(), PerUser-1)
		if err = errors.Join(unread, err); err != nil {
			return nil, err
		}
		ops = append(append(ops, room...), fences.PutEmpty(fence))
	}
	for _, collection := range old.Lists {
		if !slices.Contains(s.Lists, collection) {
			ops = append(ops, audiences.Delete(deviceAt(at).in(collection)))
		}
	}
	row, err := subscriptions.Put(at, *s)
	if len(ops) > 0 || !reflect.DeepEqual(&old, s) {
		ops = append(ops, row)
	}
	return &plugins.RoutePlan{Ops: ops, Response: plugins.Data(http.StatusOK, shown{at.ID(), s.Endpoint, s.Lists, refused})}, err
}

// readSubscription returns what a PUT asks for, or its refusal.
func (p *Push) readSubscription(r *plugins.RouteRequest) (*subscription, error) {
	if r.UserID == "" {
		return nil, plugins.ErrDenied
	}
	session, err := p.host.Session(r.Header["authorization"], r.View)
	if err != nil {
		return nil, err
	}
	if session == "" {
		return nil, errNoSession
	}
	var body struct{ Data subscription }
	if len(r.Body) > maxBodyBytes || json.Unmarshal(r.Body, &body) != nil {
		return nil, invalid("data", fmt.Sprintf("an object with endpoint, keys and lists is needed, in up to %d bytes", maxBodyBytes))
	}
	s := &body.Data
	s.User, s.Session = r.UserID, session
	if _, err := p.parseEndpoint(s.Endpoint); err != nil {
		return nil, invalid("data.endpoint", err.Error())
	}
	if id := idOf(s.Endpoint); id != r.Params["id"] {
		return nil, &plugins.Error{Status: http.StatusBadRequest, Location: "path", Name: "id", Message: "the id of this endpoint is " + id}
	}
	if _, _, err := s.Keys.decode(); err != nil {
		return nil, invalid("data.keys", err.Error())
	}
	if len(s.Lists) > MaxLists || slices.ContainsFunc(s.Lists, func(c fsm.Path) bool { return !collectionURI.MatchString(string(c)) }) {
		return nil, invalid("data.lists", fmt.Sprintf("up to %d URIs like /buckets/b/collections/c are allowed, with ids of up to 255 characters", MaxLists))
	}
	return s, nil
}

// parseEndpoint refuses a URL that must not be called. The addresses of a name are checked when they
// are dialled.
func (p *Push) parseEndpoint(text string) (*url.URL, error) {
	u, err := outbound.ParseURL(text)
	if err != nil || u.User != nil || u.Hostname() == "" || len(text) > MaxEndpointBytes {
		return nil, fmt.Errorf("an https URL of up to %d bytes is needed", MaxEndpointBytes)
	}
	known := func(pattern string) bool {
		ok, _ := path.Match(strings.ToLower(pattern), strings.ToLower(u.Hostname())) // Provision has checked the pattern
		return ok
	}
	if len(p.hosts) > 0 && !slices.ContainsFunc(p.hosts, known) {
		return nil, errors.New("this push service is not in quinto.push_hosts")
	}
	if address, err := netip.ParseAddr(u.Hostname()); err == nil && new(outbound.Guard).Check(address) != nil {
		return u, p.guard.Check(address) // in a network of quinto.push_allow, http will do
	}
	if u.Scheme != "https" {
		return nil, errors.New("an https URL is needed")
	}
	return u, nil
}

// join returns the operations that add a device to the audiences of its lists. It takes those that
// are refused out of s, without an error: one list that is no longer shared must not cost a client
// all others.
func (s *subscription) join(r *plugins.RouteRequest, d device) (ops []fsm.Op, refused map[fsm.Path]string, err error) {
	wanted := slices.Compact(slices.Sorted(slices.Values(s.Lists)))
	s.Lists, refused = []fsm.Path{}, map[fsm.Path]string{}
	for _, collection := range wanted {
		may, noRights := r.May("read", anyRecord(collection))
		o, noCollection := r.View.Get(collection)
		member, noMember := r.View.Get(d.in(collection))
		others, noOthers := r.View.List(audience(collection))
		switch err := errors.Join(noRights, noCollection, noMember, noOthers); {
		case err != nil:
			return nil, nil, err
		case !may:
			refused[collection] = "permissions"
		case !o.Exists():
			refused[collection] = "gone"
		case member.Exists():
			s.Lists = append(s.Lists, collection)
		case others.Count >= MaxDevices:
			refused[collection] = "full"
		default:
			s.Lists, ops = append(s.Lists, collection), append(ops, audiences.PutEmpty(d.in(collection)))
		}
	}
	return ops, refused, nil
}

// each calls f for the subscriptions in a user's list, the newest first.
func (p *Push) each(r fsm.Reader, list fsm.Path, f func(at fsm.Path, s *subscription, lasts bool) error) error {
	all, err := paths(r, list)
	if err != nil {
		return err
	}
	for _, at := range slices.Backward(all) {
		s, found, err := subscriptions.Get(r, at)
		if !found {
			return err
		}
		lasts, err := p.host.SessionLasts(s.Session, r)
		if err == nil {
			err = f(at, &s, lasts)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// prune returns the operations that leave only the newest subscriptions in a user's list, and none
// whose session has ended.
func (p *Push) prune(r fsm.Reader, list fsm.Path, keep int) (ops []fsm.Op, err error) {
	err = p.each(r, list, func(at fsm.Path, s *subscription, lasts bool) error {
		if lasts && keep > 0 {
			keep--
		} else {
			ops = append(ops, s.end(at)...)
		}
		return nil
	})
	return ops, err
}

func (p *Push) list(_ context.Context, r *plugins.RouteRequest) *plugins.RouteResponse {
	if r.UserID == "" {
		return &plugins.RouteResponse{Err: plugins.ErrDenied}
	}
	all := []shown{}
	err := p.each(r.View, subscriptions.Of(r.UserID), func(at fsm.Path, s *subscription, lasts bool) error {
		if !lasts {
			return nil
		}
		one := shown{ID: at.ID(), Endpoint: s.Endpoint, Lists: []fsm.Path{}}
		for _, collection := range s.Lists {
			member, err := r.View.Get(deviceAt(at).in(collection))
			if err != nil {
				return err
			}
			if member.Exists() {
				one.Lists = append(one.Lists, collection)
			}
		}
		all = append(all, one)
		return nil
	})
	if err != nil {
		return &plugins.RouteResponse{Err: err}
	}
	out := plugins.Data(http.StatusOK, all)
	return &out
}

func unsubscribe(_ context.Context, r *plugins.RouteRequest) (*plugins.RoutePlan, error) {
	if r.UserID == "" {
		return nil, plugins.ErrDenied
	}
	at := subscriptions.Of(r.UserID).Child(r.Params["id"])
	s, found, err := subscriptions.Get(r.View, at)
	if err != nil {
		return nil, err
	}
	if !found {
		return nil, errMissing
	}
	return &plugins.RoutePlan{Ops: s.end(at), Response: plugins.Data(http.StatusOK, map[string]any{"id": at.ID(), "deleted": true})}, nil
}
