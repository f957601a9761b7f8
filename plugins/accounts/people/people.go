// Package people is the plugin quinto.people. With it, the users of an application find each other
// by name or address, publish a key for encryption, and invite others to what they own. It works for
// the users of every policy. Its API is not stable.
package people

import (
	"context"
	_ "embed"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"quinto/fsm"
	"quinto/fsm/canon"
	"quinto/plugins"
	"quinto/plugins/accounts/accountmail"
	"quinto/plugins/kit/rate"
)

// Name is the name of the plugin in `includes`.
const Name = "quinto.people"

// maxBodyBytes limits the body of a request.
const maxBodyBytes = 16 << 10

var searchRate = plugins.Setting{Name: "quinto.rate_people", DefaultRate: "30/60", Doc: "Searches for people by one user"}

func init() {
	plugins.Register(plugins.Module{Name: Name, New: func() any { return new(plugin) },
		Settings: append([]plugins.Setting{searchRate}, accountmail.Settings...)})
}

type plugin struct {
	mailPolicy *accountmail.Policy
	searches   *rate.Limit
}

// Provision reads the settings.
func (p *plugin) Provision(_ context.Context, s plugins.Settings) (err error) {
	if s.Text("userid_hmac_secret", "") == "" {
		return accountmail.ErrNoSecret
	}
	if p.mailPolicy, err = accountmail.Open(&s); err == nil {
		p.searches, err = rate.Open(&s, searchRate)
	}
	return err
}

// Capabilities implements plugins.CapabilityProvider.
func (p *plugin) Capabilities() []plugins.Capability {
	return []plugins.Capability{{Name: "people", BodyAt: func(base string) string {
		return fmt.Sprintf(`{"description":"Find people, and invite them.","url":%s,"mail":%t}`, canon.AppendString(nil, base+"/__api__"), p.mailPolicy.Mails)
	}}}
}

//go:embed openapi.yaml
var openAPI string

// Routes implements plugins.RouteProvider.
func (p *plugin) Routes() []plugins.Route {
	erasure := route("DELETE /people/me", erase)
	erasure.Concurrent = true // thousands of objects take longer than a lock lasts
	find := route("GET /people", p.find)
	find.Query = []string{"id", "email"}
	return []plugins.Route{
		find,
		route("GET /people/me", p.show),
		route("PATCH /people/me", p.publish),
		erasure,
		route("GET /invitations", p.list),
		route("POST /invitations", p.invite),
		route("DELETE /invitations/:id", withdraw),
		route("POST /invitations/:id/accept", p.accept),
	}
}

// handler decides the request of a user who is signed in.
type handler func(context.Context, *plugins.RouteRequest) (*plugins.RoutePlan, error)

// route makes a route for users.
func route(request string, h handler) plugins.Route {
	method, path, _ := strings.Cut(request, " ")
	out := plugins.Route{Method: method, Path: path, Name: strings.Split(path, "/")[1], OpenAPI: openAPI}
	if method == http.MethodGet {
		out.Handle = h.read
	} else {
		out.Plan = h.plan
	}
	return out
}

func (h handler) plan(ctx context.Context, r *plugins.RouteRequest) (*plugins.RoutePlan, error) {
	if r.UserID == "" {
		return nil, plugins.ErrDenied
	}
	return h(ctx, r)
}

func (h handler) read(ctx context.Context, r *plugins.RouteRequest) *plugins.RouteResponse {
	out, err := h.plan(ctx, r)
	if err != nil {
		return &plugins.RouteResponse{Err: err}
	}
	return &out.Response
}

// answer returns an answer that is only for the sender.
func answer(status int, data any, ops ...fsm.Op) *plugins.RoutePlan {
	return &plugins.RoutePlan{Ops: ops, Response: plugins.Data(status, data)}
}

// readBody returns the body. Any web page can make a browser send text, so it has to be JSON.
func readBody(r *plugins.RouteRequest) (canon.Value, error) {
	media, _, _ := strings.Cut(strings.ToLower(r.Header["content-type"]), ";")
	if media = strings.TrimSpace(media); media != "application/json" && media != "application/merge-patch+json" {
		return nil, &plugins.Error{Status: http.StatusUnsupportedMediaType, Message: "The Content-Type must be application/json."}
	}
	body, err := canon.Canonical(r.Body[:min(len(r.Body), maxBodyBytes)], canon.Limits{})
	if err != nil {
		return nil, accountmail.Invalid("", "JSON of at most 16 KiB is needed")
	}
	return body, nil
}

// readData returns the members of the body's data. It refuses those that are not allowed.
func readData(r *plugins.RouteRequest, allowed ...string) (map[string]canon.Value, error) {
	body, err := readBody(r)
	if err != nil {
		return nil, err
	}
	data, _ := body.Get("data")
	known := data.Kind() == canon.Object
	data.Each(func(name string, _ canon.Value) bool {
		known = slices.Contains(allowed, name)
		return known
	})
	if !known {
		return nil, accountmail.Invalid("data", "An object is needed, with nothing but "+strings.Join(allowed, ", "))
	}
	return data.Members(), nil
}
