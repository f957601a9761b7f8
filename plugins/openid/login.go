package openid

import (
	"context"
	"errors"
	"net/url"
	"slices"
	"strings"

	"quinto/fsm"
	"quinto/fsm/canon"
	"quinto/plugins"
	"quinto/plugins/kit/trusted"
)

// errnoInvalidAuthToken is Kinto's errno in the details about an invalid state.
const errnoInvalidAuthToken = 105

// Errors for the callback when the provider fails (RFC 6749, 4.1.2.1).
const (
	unavailable = "temporarily_unavailable"
	serverError = "server_error"
)

const (
	required      = "Required"
	inQuerystring = "querystring"
)

// arguments parses the query of a request, and returns at most one value for each name in known.
// A name that is given more than once is a problem, with Kinto's description.
func arguments(r *plugins.RouteRequest, known ...string) (values url.Values, problems []plugins.FieldError) {
	values, _ = url.ParseQuery(r.Query) // invalid parts are left out
	for _, name := range known {
		if len(values[name]) < 2 {
			continue
		}
		var list canon.ArrayBuilder
		for _, value := range values[name] {
			list.Add(canon.AppendString(nil, value))
		}
		problems = append(problems, plugins.FieldError{Location: inQuerystring, Name: name,
			Description: canon.Python(list.Value()) + " is not a string: {'" + name + "': ''}"})
		delete(values, name)
	}
	return values, problems
}

func refuse(problems ...plugins.FieldError) error { return &plugins.Error{Fields: problems} }

// withProvider finds the provider of a request, and adds a problem if there is none.
func (o *OpenID) withProvider(r *plugins.RouteRequest, problems []plugins.FieldError) (*provider, error) {
	name := r.Params["provider"]
	p := o.find(name)
	if p == nil {
		problems = append(problems, plugins.FieldError{Location: "path", Name: "provider",
			Description: "Unknown provider " + canon.Python(canon.AppendString(nil, name))})
	}
	if len(problems) > 0 {
		return nil, refuse(problems...)
	}
	return p, nil
}

// login sends a browser to the provider, and remembers the callback.
func (o *OpenID) login(ctx context.Context, r *plugins.RouteRequest) (*plugins.RoutePlan, error) {
	q, problems := arguments(r, "callback", "scope", "prompt")
	callback, scope, prompt := q.Get("callback"), q.Get("scope"), q.Get("prompt")
	p, err := o.withProvider(r, checkLogin(callback, scope, prompt, problems))
	if err != nil {
		return nil, err
	}
	scopes := strings.Fields(scope)
	if err := o.checkPolicy(p, callback, scopes); err != nil {
		return nil, err
	}
	found, err := o.metadata(ctx, p)
	if _, later := errors.AsType[*plugins.Deferred](err); later {
		return nil, err
	}
	if err != nil {
		return &plugins.RoutePlan{Response: providerFailed(callback, err)}, nil
	}
	state, kept, ops, err := begin(r.View, r.Now, p, pending{Callback: callback, RedirectURI: redirectURI(r, p)}, p.verifyIDToken && slices.Contains(scopes, "openid"))
	if err != nil {
		return nil, err
	}
	// Kinto's parameters in Kinto's order, and then ours.
	challenge, method := kept.challenge()
	to := found.Authorization
	for i, pair := range [...][2]string{{"client_id", p.clientID}, {"response_type", "code"}, {"scope", scope}, {"redirect_uri", kept.RedirectURI},
		{"state", state}, {"prompt", prompt}, {"audience", p.audience}, {"nonce", kept.Nonce}, {"code_challenge", challenge}, {"code_challenge_method", method}} {
		switch {
		case pair[1] == "":
			continue
		case i == 0 && !strings.Contains(to, "?"):
			to += "?"
		default:
			to += "&"
		}
		to += pair[0] + "=" + url.QueryEscape(pair[1])
	}
	return &plugins.RoutePlan{Ops: ops, Response: plugins.RouteResponse{Redirect: to}}, nil
}

// redirectURI returns the URL to which the provider sends the browser back.
func redirectURI(r *plugins.RouteRequest, p *provider) string {
	return r.Base + "/openid/" + url.PathEscape(p.name) + "/token"
}

// checkLogin checks the query against Kinto's schema.
func checkLogin(callback, scope, prompt string, problems []plugins.FieldError) []plugins.FieldError {
	add := func(name, description string) {
		if slices.ContainsFunc(problems, func(p plugins.FieldError) bool { return p.Name == name }) {
			return
		}
		problems = append(problems, plugins.FieldError{Location: inQuerystring, Name: name, Description: description})
	}
	switch trimmed := strings.TrimSpace(callback); {
	case callback == "":
		add("callback", required)
	case !urlForm.MatchString(trimmed):
		add("callback", "Must be a URL")
	case len(trimmed) > maxCallbackBytes:
		add("callback", "Longer than maximum length 2048")
	}
	if scope == "" {
		add("scope", required)
	}
	if prompt != "" && !strings.HasPrefix(prompt, "none") {
		add("prompt", "String does not match expected pattern")
	}
	return problems
}

// checkPolicy checks the client's parameters against the settings.
func (o *OpenID) checkPolicy(p *provider, callback string, scopes []string) error {
	var foreign []string
	for _, scope := range scopes {
		if !slices.Contains(p.scopes, scope) {
			foreign = append(foreign, scope)
		}
	}
	patterns := p.callbacks
	if len(patterns) == 0 {
		patterns = o.callbacks
	}
	switch {
	case len(foreign) > 0:
		slices.Sort(foreign)
		return refuse(plugins.FieldError{Location: "body", Name: "scope", Description: "Scopes not allowed: " + strings.Join(slices.Compact(foreign), ", ")})
	case !trusted.URL(callback, patterns):
		return refuse(plugins.FieldError{Location: "body", Name: "callback", Description: "Untrusted callback URL"})
	case p.userIDField == "email" && !slices.Contains(scopes, "email"):
		return refuse(plugins.FieldError{Location: "body", Name: "scope", Description: "Provider " + p.name + " requires 'email' scope"})
	}
	return nil
}

// metadata returns the metadata of a provider, or why there are none. If they must be fetched
// first, the error is a *plugins.Deferred.
func (o *OpenID) metadata(ctx context.Context, p *provider) (*metadata, error) {
	if found, ok := plugins.Recall(ctx, p); ok {
		m, _ := found.(*metadata)
		err, _ := found.(error)
		return m, err
	}
	if m := p.refresh(); m != nil {
		return m, nil
	}
	return nil, &plugins.Deferred{Work: func(ctx context.Context) error {
		m, err := p.discover(ctx)
		if ctx.Err() != nil {
			return ctx.Err()
		}
		if err != nil {
			o.settings.Log.Warn("a login failed because its OpenID provider sent no valid metadata", "policy", p.name, "error", err)
			plugins.Remember(ctx, p, err)
			return nil
		}
		plugins.Remember(ctx, p, m)
		return nil
	}}
}

// failed sends a browser back with an error, in the same way as Kinto forwards errors of a
// provider.
func failed(callback, code, description string) plugins.RouteResponse {
	to := callback + "error=" + url.QueryEscape(code)
	if description != "" {
		to += "&error_description=" + url.QueryEscape(description)
	}
	return plugins.RouteResponse{Redirect: to}
}

// providerFailed sends a browser back with the reason why a provider cannot be used.
func providerFailed(callback string, err error) plugins.RouteResponse {
	switch {
	case errors.Is(err, errRefused):
		return failed(callback, serverError, "The provider's answer cannot be trusted.")
	case errors.Is(err, errMetadata):
		return failed(callback, serverError, "The issuer in the settings has no valid discovery document.")
	}
	return failed(callback, unavailable, "The provider does not answer.")
}

// tradeKey is the key under which a request remembers the result of exchanging a code.
type tradeKey struct{ state fsm.Path }

// traded is what a provider returned for a code.
type traded struct {
	body []byte
	row  fsm.Path // of obtained; "": none
	err  error
	used bool // the code was already exchanged
}

// token completes a login: the browser gets what the provider returns for its code.
func (o *OpenID) token(ctx context.Context, r *plugins.RouteRequest) (*plugins.RoutePlan, error) {
	q, problems := arguments(r, "code", "state", "error", "error_description")
	code, state, problem := q.Get("code"), q.Get("state"), q.Get("error")
	switch {
	case problems != nil:
	case state == "":
		problems = []plugins.FieldError{{Location: inQuerystring, Name: "state", Description: required}}
	case (code == "") == (problem == ""):
		problems = []plugins.FieldError{{Location: inQuerystring,
			Description: "Provide either 'state' and 'code', or 'error' and 'error_description', but not both."}}
	}
	p, err := o.withProvider(r, problems)
	if err != nil {
		return nil, err
	}
	path, kept, err := resume(r.View, r.Now, p.name, state)
	if err != nil {
		return nil, err
	}
	if kept.RedirectURI != redirectURI(r, p) && !p.asKinto { // somebody has begun this login under another host
		return nil, invalidState()
	}
	plan := &plugins.RoutePlan{Ops: []fsm.Op{states.Delete(path)}}
	if problem != "" {
		plan.Response = failed(kept.Callback, problem, q.Get("error_description"))
		return plan, nil
	}
	found, known := plugins.Recall(ctx, tradeKey{path})
	if !known {
		kept.RedirectURI = redirectURI(r, p)
		return nil, o.trade(p, path, code, kept)
	}
	got, _ := found.(traded)
	switch {
	case got.used:
		return nil, invalidState()
	case got.err != nil:
		plan.Response = providerFailed(kept.Callback, got.err)
	default:
		plan.Response = failed(kept.Callback, serverError, "The answer was lost on its way.")
		plan.Unstored = &plugins.RouteResponse{Redirect: kept.Callback + encodeAnswer(got.body)}
	}
	if got.row != "" {
		ops, err := keep(r.View, got.row)
		if err != nil {
			return nil, err
		}
		plan.Ops = append(plan.Ops, ops...)
	}
	return plan, nil
}

// trade returns a *plugins.Deferred that exchanges a code at the provider, with no locks held.
func (o *OpenID) trade(p *provider, state fsm.Path, code string, login pending) error {
	return &plugins.Deferred{Work: func(ctx context.Context) error {
		if !o.claim(state, p.clock()) {
			plugins.Remember(ctx, tradeKey{state}, traded{used: true})
			return nil
		}
		var got traded
		if got.body, got.err = p.exchange(ctx, code, login); got.err == nil {
			got.row, got.err = p.rowFor(ctx, got.body)
		}
		if got.err != nil {
			o.settings.Log.Warn("a login failed at the OpenID provider", "policy", p.name, "error", got.err)
		}
		plugins.Remember(ctx, tradeKey{state}, got)
		return nil
	}}
}
