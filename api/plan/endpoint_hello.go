package plan

import (
	"cmp"
	"maps"
	"net/http"
	"slices"
	"strconv"
	"time"

	"quinto/api/auth"
	"quinto/api/protocol"
	"quinto/api/protocol/reply"
	"quinto/fsm/canon"
	"quinto/plugins"
)

// APIVersion is the version of Kinto's HTTP API that the answers follow.
const APIVersion = "1.23"

// basicAuth is the capability that exists if a policy has its name.
var basicAuth = plugins.Capability{Name: "basicauth", Body: `{"description":"Very basic authentication sessions. Not for production use.",` +
	`"url":"http://kinto.readthedocs.io/en/stable/api/1.x/authentication.html"}`}

// schemaCapability exists if records are checked by JSON Schemas.
var schemaCapability = plugins.Capability{Name: "schema", Body: `{"description":"Validates collection records with JSON schemas.",` +
	`"url":"https://kinto.readthedocs.io/en/latest/api/1.x/collections.html#collection-json-schema"}`}

// nodesCapability exists if the node has a public URL.
var nodesCapability = plugins.Capability{Name: "nodes", BodyAt: func(base string) string {
	return `{"description":"Lists the URLs of all nodes.","url":` + string(canon.AppendString(nil, base+"/__nodes__")) + `}`
}}

var queriesCapability = plugins.Capability{Name: "queries", BodyAt: func(base string) string {
	return `{"description":"Filters with any, all and none, groups and sums, indexes and text search.","url":` +
		string(canon.AppendString(nil, base+"/__api__")) + `}`
}}

var helloMethods = []string{http.MethodGet, http.MethodHead}

// hello answers GET /.
func (p *Plan) hello(r *protocol.Request) (*reply.Reply, error) {
	if !r.Safe() {
		return nil, protocol.MethodNotAllowed(p.cors.Allow(helloMethods))
	}
	if err := p.CheckOrigin(r); err != nil {
		return nil, err
	}
	var b, settings, capabilities canon.ObjectBuilder
	text := func(name, value string) { b.Add(name, canon.AppendString(nil, value)) }
	text("project_name", p.cfg.Project.Name)
	text("project_version", cmp.Or(p.cfg.Project.Version, p.version))
	text("http_api_version", APIVersion)
	text("project_docs", p.cfg.Project.Docs)
	text("url", r.URL("/"))
	who, err := p.Identify(r)
	if err != nil {
		return nil, err
	}
	b.Add("config", p.describeConfig(who))
	if p.cfg.EOS.Date != "" {
		text("eos", p.cfg.EOS.Date)
	}
	settings.Add("batch_max_requests", strconv.AppendInt(nil, int64(p.cfg.Current().Limits.BatchRequests), 10))
	settings.Add("readonly", strconv.AppendBool(nil, p.cfg.ReadOnly))
	settings.Add("explicit_permissions", strconv.AppendBool(nil, p.cfg.ExplicitPermissions))
	b.Add("settings", settings.Value())
	all, err := p.allCapabilities()
	if err != nil {
		return nil, err
	}
	user, err := p.describeUser(who, all)
	if err != nil {
		return nil, err
	}
	if user != nil {
		b.Add("user", user)
	}
	for _, c := range all {
		if c.BodyAt != nil {
			c.Body = c.BodyAt(r.URL(""))
		}
		capabilities.Add(c.Name, canon.Value(c.Body))
	}
	b.Add("capabilities", capabilities.Value())
	out := &reply.Reply{Status: 200, Header: []protocol.HeaderField{protocol.ContentTypeJSON}}
	if p.cfg.ReadOnly {
		out.Header = append(out.Header, protocol.CacheFor(int64(p.cfg.Project.RootCacheExpires/time.Second), p.now)...)
		if p.cfg.Project.RootCacheExpires == 0 { // Kinto's framework says in this case when the answer was made
			out.Header = append(out.Header, protocol.Field("Last-Modified", time.UnixMilli(int64(p.now)).UTC().Format(http.TimeFormat)))
		}
	}
	out.Literal(b.Value())
	return out, nil
}

// describeConfig returns what the sender may know of the settings file. With its hash, anybody could
// test guesses of the secrets in it.
func (p *Plan) describeConfig(who *auth.Identity) canon.Value {
	if p.cfg.AsKinto || who.Key == nil && p.isAdmin(who) {
		return p.configInfo
	}
	return canon.Value("null")
}

// describeUser returns the sender with his principals and what plugins add; nil: he is anonymous.
func (p *Plan) describeUser(who *auth.Identity, capabilities []plugins.Capability) (canon.Value, error) {
	if who.User == "" {
		return nil, nil
	}
	var user canon.ObjectBuilder
	user.Add("id", canon.AppendString(nil, who.User))
	if who.Key != nil { // package api decides by these principals who sees the cluster
		user.Add("principals", canon.Value("[]"))
		return user.Value(), nil
	}
	var principals canon.ArrayBuilder
	for _, principal := range who.All() {
		principals.Add(canon.AppendString(nil, principal))
	}
	user.Add("principals", principals.Value())
	if p.isAdmin(who) {
		user.Add("administrator", canon.Value("true"))
	}
	for _, c := range capabilities {
		if c.User == nil {
			continue
		}
		info, err := c.User(p.ctx, who.User, p.state)
		if err != nil {
			return nil, err
		}
		for _, name := range slices.Sorted(maps.Keys(info)) {
			user.Add(name, info[name])
		}
	}
	return user.Value(), nil
}

func (p *Plan) allCapabilities() ([]plugins.Capability, error) {
	all := append(slices.Clip(p.capabilities), queriesCapability)
	if p.cfg.HTTP.PublicURL != "" {
		all = append(all, nodesCapability)
	}
	for _, provider := range p.providers {
		for _, c := range provider.Capabilities() {
			if c.Prepare != nil {
				if err := c.Prepare(); err != nil {
					return nil, err
				}
			}
			if c.BodyIn != nil {
				var err error
				if c.Body, err = c.BodyIn(p.state); err != nil {
					return nil, err
				}
			}
			// Several listeners can be of one module.
			if !slices.ContainsFunc(all, func(known plugins.Capability) bool { return known.Name == c.Name }) {
				all = append(all, c)
			}
		}
	}
	return all, nil
}
