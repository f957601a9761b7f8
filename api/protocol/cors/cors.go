// Package cors has what browsers need to know about requests from pages of other sites: the headers
// and preflights of CORS, as Kinto answers them, and protection against what such a page
// sends in a user's name. Its API is not stable.
package cors

import (
	"net/http"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"quinto/api/config"
	"quinto/api/protocol"
)

// Exposure names a list of headers that a browser may show to a script
// (Access-Control-Expose-Headers). It is stored with the answers of a batch, so its numbers never
// change.
type Exposure uint8

// The exposures.
const (
	Nothing   Exposure = iota // for methods that the endpoint does not have, and for preflights
	Base                      // for writes and for endpoints without a resource
	Object                    // for GET and HEAD of an object
	List                      // for GET of a list
	Totals                    // for HEAD of a list
	Unrouted                  // for unknown URLs
	Exposures                 // how many there are
	// None is for answers without any header of CORS. It is not stored.
	None = Exposures
)

// What Kinto exposes (kinto.core.Service, kinto.core.resource.viewset).
var (
	exposedBase   = []string{"Backoff", "Retry-After", "Alert", "Content-Length", "Content-Type"}
	exposedObject = append(slices.Clip(exposedBase), "Last-Modified", "ETag", "Cache-Control", "Expires", "Pragma")
	exposedList   = append(slices.Clip(exposedObject), "Next-Page")
	exposedTotals = append(slices.Clip(exposedList), "Total-Objects", "Total-Records")
	exposed       = [Exposures][]string{Base: exposedBase, Object: exposedObject, List: exposedList,
		Totals: exposedTotals, Unrouted: exposedBase}
)

// exposedTexts returns the value of Access-Control-Expose-Headers for each exposure.
func exposedTexts(more ...string) (texts [Exposures]string) {
	for i, names := range exposed {
		if names != nil {
			texts[i] = strings.Join(append(slices.Clip(names), more...), ", ")
		}
	}
	return texts
}

// partTexts are for the parts of a batch, which have no revision.
var partTexts = exposedTexts()

const (
	exposeHeader        = "Access-Control-Expose-Headers"
	allowOriginHeader   = "Access-Control-Allow-Origin"
	requestMethodHeader = "Access-Control-Request-Method"
)

// Policy decides for which sites a browser may show answers, as Kinto does by cors_origins and
// cors_max_age_seconds. It is safe for concurrent use.
type Policy struct {
	origins  []string
	patterns []*regexp.Regexp
	any      bool // one of the origins is "*"
	asKinto  bool
	maxAge   string
	exposed  [Exposures]string
}

// New returns the Policy of a configuration that config.Load has checked. It ignores patterns that
// are not valid.
func New(cfg *config.Config) *Policy {
	c := &Policy{origins: cfg.CORS.Origins, any: slices.Contains(cfg.CORS.Origins, "*"), asKinto: cfg.AsKinto, exposed: exposedTexts()}
	for _, pattern := range cfg.CORS.Origins {
		if re, err := config.OriginPattern(pattern); err == nil {
			c.patterns = append(c.patterns, re)
		}
	}
	if c.Enabled() && cfg.HTTP.AdminApart() { // the page sends Origin with its writes
		for _, origin := range cfg.HTTP.AdminOrigins() {
			c.patterns = append(c.patterns, regexp.MustCompile(`\A`+regexp.QuoteMeta(origin)+`\z`))
		}
	}
	if cfg.CORS.MaxAge > 0 {
		c.maxAge = strconv.Itoa(int(cfg.CORS.MaxAge / time.Second))
	}
	if cfg.ExposeRevision {
		c.exposed = exposedTexts(protocol.RevisionHeader)
	}
	return c
}

// Enabled reports whether any origin is allowed. If none is, there are neither preflights nor
// headers.
func (c *Policy) Enabled() bool { return len(c.patterns) > 0 }

// Allowed returns the Access-Control-Allow-Origin for an origin; "" if it is not allowed. For
// unknown URLs, Kinto does not look at patterns.
func (c *Policy) Allowed(origin string, e Exposure) string {
	switch {
	case origin == "" || !c.Enabled():
		return ""
	case c.any:
		return "*"
	case e == Unrouted && slices.Contains(c.origins, origin),
		e != Unrouted && slices.ContainsFunc(c.patterns, func(p *regexp.Regexp) bool { return p.MatchString(origin) }):
		return origin
	}
	return ""
}

// Append adds the headers of CORS to those of an answer.
func (c *Policy) Append(fields []protocol.HeaderField, e Exposure, origin string) []protocol.HeaderField {
	if !c.Enabled() || e == None {
		return fields
	}
	return appendCORS(fields, c.exposed[e], c.Allowed(origin, e))
}

func appendCORS(fields []protocol.HeaderField, exposed, allowed string) []protocol.HeaderField {
	if exposed != "" {
		fields = append(fields, protocol.Field(exposeHeader, exposed))
	}
	if allowed != "" {
		fields = append(fields, protocol.Field(allowOriginHeader, allowed))
	}
	return fields
}

// PartHeader returns the headers of CORS for a part of a batch. allowed is the result of Allowed
// for it.
func PartHeader(e Exposure, allowed string) []protocol.HeaderField {
	return appendCORS(nil, partTexts[e], allowed)
}

// Unrouted returns the headers of CORS for an answer that comes from no endpoint: unknown URLs,
// redirects, and requests that are refused before their URL is read.
func (c *Policy) Unrouted(origin string) []protocol.HeaderField {
	return c.Append(nil, Unrouted, origin)
}

// Endpoint answers a request to an endpoint with these methods. Preflights, other methods and
// foreign origins it answers itself, everything else by answer. It adds the headers of CORS.
func (c *Policy) Endpoint(r *protocol.Request, methods []string, answer func() *protocol.Response) *protocol.Response {
	e := Nothing
	if slices.Contains(methods, r.Method) {
		e = Base
	}
	resp := c.Intercept(r, methods)
	if resp == nil {
		resp = answer()
	}
	return &protocol.Response{Status: resp.Status, Body: resp.Body, Header: c.Append(slices.Clip(resp.Header), e, r.Header["origin"])}
}

// Intercept answers what an endpoint with these methods does not get: preflights, other methods and
// foreign origins. Otherwise it returns nil. The caller adds the headers of CORS.
func (c *Policy) Intercept(r *protocol.Request, methods []string) *protocol.Response {
	switch bad := c.Refuse(r); {
	case r.Method == http.MethodOptions && c.Enabled():
		return c.Preflight(r, methods, Base)
	case !slices.Contains(methods, r.Method):
		return protocol.MethodNotAllowed(c.Allow(methods)).Response()
	case bad != nil:
		return protocol.InvalidSchema(*bad).Response()
	}
	return nil
}

// Allow returns the Allow header of an endpoint with these methods.
func (c *Policy) Allow(methods []string) string {
	if c.Enabled() {
		methods = append(slices.Clip(methods), http.MethodOptions)
	}
	return strings.Join(methods, ", ")
}

// Refuse says what is wrong with the origin of a request; nil: nothing.
func (c *Policy) Refuse(r *protocol.Request) *protocol.FieldError {
	origin := r.Header["origin"]
	if origin == "" || !c.Enabled() || c.Allowed(origin, Nothing) != "" {
		return nil
	}
	return &protocol.FieldError{Location: "header", Name: "Origin", Description: origin + " not allowed"}
}

// Preflight answers OPTIONS of an endpoint with these methods. e is the largest exposure of its
// answers.
func (c *Policy) Preflight(r *protocol.Request, methods []string, e Exposure) *protocol.Response {
	if bad := c.Refuse(r); bad != nil {
		return protocol.InvalidSchema(*bad).Response()
	}
	methods = append(slices.Clip(methods), http.MethodOptions)
	var problems []protocol.FieldError
	for _, name := range []string{"Origin", requestMethodHeader} {
		if r.Header[strings.ToLower(name)] == "" {
			problems = append(problems, protocol.FieldError{Location: "header", Name: name, Description: "this header is mandatory"})
		}
	}
	if problems == nil && !slices.Contains(methods, r.Header["access-control-request-method"]) {
		problems = append(problems, protocol.FieldError{Location: "header", Name: requestMethodHeader, Description: "Method not allowed"})
	}
	if problems != nil {
		return protocol.InvalidSchema(problems...).Response()
	}
	headers := slices.Clone(exposed[e])
	if list := r.Header["access-control-request-headers"]; list != "" {
		for name := range strings.SplitSeq(list, ",") {
			if name = strings.TrimSpace(name); !slices.Contains(headers, name) {
				headers = append(headers, name)
			}
		}
	}
	fields := []protocol.HeaderField{protocol.ContentTypeJSON, protocol.Field("Access-Control-Allow-Headers", strings.Join(headers, ",")),
		protocol.Field("Access-Control-Allow-Methods", strings.Join(methods, ","))}
	if c.maxAge != "" {
		fields = append(fields, protocol.Field("Access-Control-Max-Age", c.maxAge))
	}
	return &protocol.Response{Status: http.StatusOK, Header: fields, Body: []byte("null")}
}
