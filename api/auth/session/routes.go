package session

import (
	"context"
	_ "embed"
	"errors"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"quinto/api/auth"
	"quinto/fsm"
	"quinto/plugins"
)

// current is the id of the session that sends the request.
const current = "current"

// IsPath reports whether a path is about sessions, second factors or locks. A read-only server answers
// these too: like tickets, sessions change nothing that a client reads.
func IsPath(path string) bool {
	return strings.HasPrefix(path+"/", Path+"/") || strings.HasPrefix(path+"/", TOTPPath+"/") ||
		strings.HasPrefix(path, PasskeysPath+"/") || strings.HasPrefix(path, LocksPath+"/")
}

// shown is a session as its user sees it.
type shown struct {
	ID      string        `json:"id"`
	Name    string        `json:"name"`
	Agent   string        `json:"agent"`
	Created fsm.Timestamp `json:"created"`
	Renewed fsm.Timestamp `json:"renewed"`
	Until   fsm.Timestamp `json:"until"`
	Current bool          `json:"current"`
	Grants  []auth.Grant  `json:"grants,omitempty"`
	Sudo    bool          `json:"sudo,omitempty"`
}

func (s *row) shown(current fsm.Path, now fsm.Timestamp) shown {
	return shown{s.at.ID(), s.Name, s.Agent, s.Created, s.Renewed, s.Until, s.at == current, s.Grants, s.sudo(now)}
}

//go:embed openapi.yaml
var openAPI string

// Routes returns the endpoints.
func (s *Sessions) Routes() []plugins.Route {
	return append([]plugins.Route{
		{Method: http.MethodPost, Path: Path, Name: "sessions", Plan: s.open, Query: []string{"short"}, OpenAPI: openAPI},
		{Method: http.MethodGet, Path: Path, Name: "sessions", Handle: s.list, OpenAPI: openAPI},
		{Method: http.MethodDelete, Path: Path, Name: "sessions", Plan: s.endOthers, Query: []string{"user"}, OpenAPI: openAPI},
		{Method: http.MethodPatch, Path: Path + "/:id", Name: "session", Plan: s.renew, OpenAPI: openAPI},
		{Method: http.MethodDelete, Path: Path + "/:id", Name: "session", Plan: s.end, OpenAPI: openAPI},
	}, slices.Concat(s.lockRoutes(), s.totpRoutes())...)
}

// of returns the rows of a user, the one that was not renewed for longest first.
func of(user string, r fsm.Reader) (all []*row, err error) {
	err = r.Scan(tokens.List(plugins.Digest(user)), fsm.ScanOptions{}, func(o *fsm.Object) bool {
		if one := decode(o); one != nil && one.User == user {
			all = append(all, one)
		}
		return true
	})
	return all, err
}

// list answers with the user's sessions, the latest first.
func (s *Sessions) list(_ context.Context, r *plugins.RouteRequest) *plugins.RouteResponse {
	if r.UserID == "" {
		return &plugins.RouteResponse{Err: plugins.ErrDenied}
	}
	mine, err := find(r.Header["authorization"], r.View)
	all, failed := of(r.UserID, r.View)
	if err = errors.Join(err, failed); err != nil {
		return &plugins.RouteResponse{Err: err}
	}
	var at fsm.Path
	if mine != nil {
		at = mine.at
	}
	data := []shown{}
	for _, one := range slices.Backward(all) {
		lasts, err := s.lasts(one, r.View)
		if err != nil {
			return &plugins.RouteResponse{Err: err}
		}
		if lasts && !one.Link {
			data = append(data, one.shown(at, r.Now))
		}
	}
	out := plugins.Data(http.StatusOK, data)
	return &out
}

// asked returns the session that a request is about.
func (s *Sessions) asked(r *plugins.RouteRequest) (*row, error) {
	if r.UserID == "" {
		return nil, plugins.ErrDenied
	}
	var found *row
	var err error
	id := r.Params["id"]
	if id == current {
		found, err = find(r.Header["authorization"], r.View)
	} else if idForm(id) {
		found, err = load(tokens.List(plugins.Digest(r.UserID)).Child(id), r.View)
	}
	if err == nil && (found == nil || found.User != r.UserID || found.Link) {
		err = &plugins.Error{Status: http.StatusNotFound, Message: "You have no such session."}
	}
	return found, err
}

// idForm reports whether a text can be the id of a session.
func idForm(id string) bool {
	return len(id) == 2*idBytes && strings.Trim(id, "0123456789abcdef") == ""
}

// renew lets the session that asks last longer.
func (s *Sessions) renew(_ context.Context, r *plugins.RouteRequest) (*plugins.RoutePlan, error) {
	one, err := s.asked(r)
	if err != nil {
		return nil, err
	}
	if r.Params["id"] != current {
		return nil, &plugins.Error{Status: http.StatusForbidden, Message: "Only the session that asks can be renewed: use the id current."}
	}
	s.extend(one, r.Now)
	ops, err := store(r, one)
	out := plugins.Data(http.StatusOK, one.shown(one.at, r.Now))
	return &plugins.RoutePlan{Ops: ops, Response: out, Audit: plugins.Audit{Skip: true}}, err
}

// end ends one session.
func (s *Sessions) end(_ context.Context, r *plugins.RouteRequest) (*plugins.RoutePlan, error) {
	one, err := s.asked(r)
	if err != nil {
		return nil, err
	}
	ended := one.audit("delete")
	ended.Routine = ended.Routine && r.Params["id"] == current
	out := plugins.Data(http.StatusOK, map[string]string{"id": one.at.ID()})
	return &plugins.RoutePlan{Ops: remove(one), Response: out, Audit: ended}, nil
}

// endOthers ends all sessions of the user, except the one that asks. API keys stay. With the parameter
// user, an administrator ends all that this user has.
func (s *Sessions) endOthers(_ context.Context, r *plugins.RouteRequest) (*plugins.RoutePlan, error) {
	if r.UserID == "" {
		return nil, plugins.ErrDenied
	}
	switch values, _ := url.ParseQuery(r.Query); { // the server has checked it
	case values.Get("user") != "":
		return s.revoke(r, values.Get("user"), false)
	case values.Has("user"): // it would end the administrator's own sessions
		return nil, &plugins.Error{Status: http.StatusBadRequest, Location: "querystring", Name: "user", Message: "The id of a user is needed"}
	}
	mine, err := find(r.Header["authorization"], r.View)
	all, failed := of(r.UserID, r.View)
	all = slices.DeleteFunc(all, func(one *row) bool { return one.Grants != nil || mine != nil && one.at == mine.at })
	ids := []string{}
	for _, one := range all {
		ids = append(ids, one.at.ID())
	}
	out := plugins.Data(http.StatusOK, ids)
	return &plugins.RoutePlan{Ops: remove(all...), Response: out}, errors.Join(err, failed)
}
