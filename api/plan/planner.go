package plan

import (
	"cmp"
	"context"
	"log/slog"
	"slices"

	"quinto/api/attach/links"
	"quinto/api/audit"
	"quinto/api/auth/session"
	"quinto/api/auth/ticket"
	"quinto/api/config"
	"quinto/api/kinds"
	"quinto/api/plan/quotas"
	"quinto/api/protocol"
	"quinto/api/protocol/cors"
	"quinto/fsm/canon"
	"quinto/plugins"
	"quinto/plugins/kit/rate"
)

// Options of a Planner. Config is needed.
type Options struct {
	Config         *config.Config
	Authenticators []plugins.Authenticator // tried in order
	Sessions       *session.Sessions       // nil: there are none
	Announcer      plugins.Announcer       // of new API keys and passkeys; nil: none
	Hooks          []plugins.BeforeCommit  // asked in order about each write
	Kinds          []*kinds.Kind           // nil: kinds.Core()
	Capabilities   []plugins.Capability    // for the hello view, besides those of the settings
	Providers      []plugins.CapabilityProvider
	Endpoints      []plugins.Route // answered besides the table of kinds, also in batches
	Aliases        []plugins.Alias // asked in order about each path
	Attachments    *links.Rules    // nil: records have no files
	Quotas         *quotas.Limits  // nil: buckets and collections have none
	Version        string          // of the program, for the hello view
	ConfigInfo     []byte          // JSON for the hello view's config; nil: null
	Meter          *plugins.Meter  // of durations; nil: none
	Logger         *slog.Logger    // of errors that clients only see as 500; nil: none
	Audit          *audit.Log      // nil: plans note no events
	// Declarations read keys of data.quinto, besides those of the core.
	Declarations []plugins.DeclarationReader
	// MaxGranted replaces the constant in tests; 0: it does not.
	MaxGranted int
	// Other answers a part of a batch whose path leads to none of these, such as the utility
	// endpoints. If it returns nil, the answer is a 404. It must not write.
	Other func(ctx context.Context, r *protocol.Request) *protocol.Response
}

// Planner decides requests. It is safe for concurrent use.
type Planner struct {
	cfg        *config.Config
	policies   []plugins.Authenticator
	sessions   *session.Sessions
	requests   *rate.Limit // by user
	quotas     *quotas.Limits
	challenges []protocol.HeaderField // of the policies, for a 401
	hooks      []plugins.BeforeCommit
	table      *kinds.Table
	endpoints  kinds.Endpoints
	indexes    *kinds.Endpoint // one of them
	trials     *kinds.Endpoint // another
	aliases    []plugins.Alias
	other      func(context.Context, *protocol.Request) *protocol.Response
	cors       *cors.Policy
	schemas    kinds.SchemaCache
	unshared   unsharedLists
	slow       slowLists
	meter      *plugins.Meter
	log        *slog.Logger
	auditing   auditing

	// Both are nil if records have no files.
	rules       *links.Rules
	attachments *kinds.Endpoint

	// For the hello view.
	capabilities []plugins.Capability
	providers    []plugins.CapabilityProvider
	version      string
	configInfo   []byte

	declarations []plugins.DeclarationReader
	enforcers    // all that they have

	hasHidden  bool // some kind has hidden fields
	maxGranted int  // see MaxGranted
}

// New returns a Planner. The error is about the kinds or the endpoints.
func New(o Options) (*Planner, error) {
	p := &Planner{cfg: o.Config, policies: o.Authenticators, sessions: o.Sessions, hooks: o.Hooks, aliases: o.Aliases, other: o.Other, cors: cors.New(o.Config),
		schemas: kinds.SchemaCache{Backtrack: o.Config.SchemaBacktracking}, meter: o.Meter, log: o.Logger,
		capabilities: o.Capabilities, providers: o.Providers, version: o.Version, configInfo: o.ConfigInfo,
		declarations: o.Declarations, quotas: o.Quotas, maxGranted: cmp.Or(o.MaxGranted, MaxGranted)}
	p.requests = rate.Follow(config.RateUser, func() plugins.Rate { return o.Config.Current().UserRate })
	p.enforcers = enforcersOf(o.Declarations)
	p.auditing = newAuditing(o.Audit, o.Config)
	if p.configInfo == nil {
		p.configInfo = []byte("null")
	}
	if p.log == nil {
		p.log = slog.New(slog.DiscardHandler)
	}
	if o.Kinds == nil {
		o.Kinds = kinds.Core()
	}
	all := append(slices.Clip(o.Kinds), userDataKind())
	listsPermissions := o.Config.PermissionsEndpoint || slices.Contains(o.Config.Includes, plugins.AdminModule)
	if listsPermissions {
		all = append(all, permissionsKind())
	}
	p.hasHidden = slices.ContainsFunc(all, func(k *kinds.Kind) bool { return len(k.Hidden) > 0 })
	var err error
	if p.table, err = kinds.NewTable(all, o.Config); err != nil {
		return nil, err
	}
	if p.endpoints, err = kinds.NewEndpoints(append([]plugins.Route{p.explainRoute()}, o.Endpoints...)); err != nil {
		return nil, err
	}
	p.indexes = p.endpoints.Add([]plugins.Route{indexesRoute()})
	p.trials = p.endpoints.Add([]plugins.Route{tryRoute()})
	if o.Attachments != nil {
		p.rules, p.attachments = o.Attachments, p.endpoints.Add(attachmentRoutes())
	}
	if slices.ContainsFunc(o.Authenticators, func(a plugins.Authenticator) bool { return a.Name() == basicAuth.Name }) {
		p.capabilities = append([]plugins.Capability{basicAuth}, p.capabilities...)
	}
	if o.Config.SchemaValidation {
		p.capabilities = append(slices.Clip(p.capabilities), schemaCapability)
	}
	if listsPermissions {
		p.capabilities = append(slices.Clip(p.capabilities), permissionsCapability)
	}
	for _, a := range o.Authenticators {
		if c := a.Challenge(); c != "" {
			p.challenges = append(p.challenges, protocol.Field("WWW-Authenticate", c))
		}
	}
	return p, nil
}

// Refuse refuses a request whose path or method does not exist. It needs no state. nil: it exists.
func (p *Planner) Refuse(r *protocol.Request) *protocol.Error {
	if p.cfg.ReadOnly && !r.Safe() && !ticket.IsPath(r.Path) && !session.IsPath(r.Path) {
		return protocol.ReadOnly()
	}
	if r.Path == "/" || r.Path == batchPath || p.alias(r.Path) != nil {
		return nil
	}
	if at := p.endpoints.At(r.Path); at != nil {
		if at.Route(r.Method) == nil {
			return protocol.MethodNotAllowed(p.cors.Allow(at.Methods()))
		}
		return nil
	}
	rt, ok := p.table.Route(r.Path)
	switch {
	case !ok:
		return protocol.NoRoute()
	case !rt.Allows(r.Method):
		return protocol.MethodNotAllowed(p.cors.Allow(rt.Methods.Names))
	}
	return nil
}

// Reads reports whether a request, or every part of a batch, can be decided on any node. b is the
// batch; nil: r is none.
func (p *Planner) Reads(r *protocol.Request, b *protocol.Batch) bool {
	reads := func(r *protocol.Request) bool {
		return (r.Safe() || p.endpoints.Here(r.Path)) && !p.endpoints.Plans(r.Method, r.Path)
	}
	if b == nil {
		return reads(r)
	}
	for i := range b.Parts {
		if part, _, _ := b.Parts[i].Request(r); !reads(part) {
			return false
		}
	}
	return true
}

// ReadsUntracked reports whether a plan for this request can read what its transaction does not
// compare: then it may only be proposed while its locks are held. The plans of plugins' endpoints
// do, unless they are Concurrent.
func (p *Planner) ReadsUntracked(method, path string) bool {
	return p.endpoints.PlansAlone(method, path)
}

// Local reports whether a path is answered from the node's own state, however old it is.
func (p *Planner) Local(path string) bool { return p.endpoints.Local(path) }

func (p *Planner) jsonLimits() canon.Limits {
	l := &p.cfg.Current().Limits
	return canon.Limits{Depth: l.JSONDepth, Members: l.JSONMembers, KeyBytes: l.JSONKeyBytes}
}
