package session

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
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

// Parts of the API document.

const nameProperty = `"name":{"type":"string","maxLength":100}`

func responses(status, text string) string {
	return `{"` + status + `":{"description":"` + text + `","schema":{"type":"object"}}}`
}

func bodyParameter(name string, required bool, properties string) string {
	return fmt.Sprintf(`{"in":"body","name":%q,"required":%t,"schema":{"type":"object","properties":{"data":{"type":"object","properties":{%s}}}}}`, name, required, properties)
}

// Routes returns the endpoints.
func (s *Sessions) Routes() []plugins.Route {
	const id = `{"in":"path","name":"id","required":true,"type":"string","description":"the id of a session, or current"}`
	doc := func(id, responses string, parameters ...string) *plugins.Doc {
		d := &plugins.Doc{ID: id, Tag: "Sessions", Responses: responses, Parameters: parameters}
		if id == "create_session" {
			d.Consumes = []string{"application/json"}
		}
		return d
	}
	return append([]plugins.Route{
		{Method: http.MethodPost, Path: Path, Name: "sessions", Plan: s.open, Query: []string{"short"},
			Doc: doc("create_session", responses("201", "A token that replaces the credentials until the session ends."),
				bodyParameter("session", false, nameProperty+`,"code":{"type":"string"},"sudo":{"type":"boolean"},"until":{"type":"integer"},"grants":{"type":"array","minItems":1,"maxItems":20,"items":`+
					`{"type":"object","required":["uri","right"],"properties":{"uri":{"type":"string"},"right":{"type":"string","enum":["read","write"]}}}}`),
				`{"in":"query","name":"short","required":false,"type":"string","description":"true: a session like those of the admin page"}`)},
		{Method: http.MethodGet, Path: Path, Name: "sessions", Handle: s.list, Doc: doc("get_sessions", responses("200", "The sessions of the user."))},
		{Method: http.MethodDelete, Path: Path, Name: "sessions", Plan: s.endOthers, Query: []string{"user"}, Doc: doc("delete_sessions", responses("200", "All other sessions of the user have ended."),
			`{"in":"query","name":"user","required":false,"type":"string","description":"for administrators: end all sessions, API keys and passkeys of this user"}`)},
		{Method: http.MethodPatch, Path: Path + "/:id", Name: "session", Plan: s.renew, Doc: doc("renew_session", responses("200", "The session lasts longer."), id)},
		{Method: http.MethodDelete, Path: Path + "/:id", Name: "session", Plan: s.end, Doc: doc("delete_session", responses("200", "The session has ended."), id)},
	}, slices.Concat(s.lockRoutes(), s.totpRoutes())...)
}

// private is in all answers: they are for nobody else.
var private = map[string]string{"Cache-Control": "no-store"}

func answer(status int, data any) (plugins.RouteResponse, error) {
	body, err := json.Marshal(map[string]any{"data": data})
	return plugins.RouteResponse{Status: status, Header: private, Body: body}, err
}

// of returns the rows of a user, the one that was not renewed for longest first.
func of(user string, r fsm.Reader) (all []*row, err error) {
	err = r.Scan(listOf(user), fsm.ScanOptions{}, func(o *fsm.Object) bool {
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
	out, err := answer(http.StatusOK, data)
	out.Err = err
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
		found, err = load(listOf(r.UserID).Child(id), r.View)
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
	out, failed := answer(http.StatusOK, one.shown(one.at, r.Now))
	return &plugins.RoutePlan{Ops: ops, Response: out, Audit: plugins.Audit{Skip: true}}, errors.Join(err, failed)
}

// end ends one session.
func (s *Sessions) end(_ context.Context, r *plugins.RouteRequest) (*plugins.RoutePlan, error) {
	one, err := s.asked(r)
	if err != nil {
		return nil, err
	}
	ended := one.audit("delete")
	ended.Routine = ended.Routine && r.Params["id"] == current
	out, err := answer(http.StatusOK, map[string]string{"id": one.at.ID()})
	return &plugins.RoutePlan{Ops: remove(one), Response: out, Audit: ended}, err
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
	out, unmade := answer(http.StatusOK, ids)
	return &plugins.RoutePlan{Ops: remove(all...), Response: out}, errors.Join(err, failed, unmade)
}
