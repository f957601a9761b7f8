package api

import (
	"bytes"
	"context"
	_ "embed"
	"maps"
	"net/url"
	"slices"
	"sync"

	"github.com/valyala/fasthttp"

	"quinto/api/attach"
	"quinto/api/live"
	"quinto/api/openapi"
	"quinto/api/protocol"
	"quinto/api/search"
	"quinto/fsm/canon"
)

// DocumentPath is where the API is described, without the version prefix: as Kinto's Swagger 2.0,
// or with ?openapi=3.1 as OpenAPI 3.1.
const DocumentPath = "/__api__"

//go:embed openapi.yaml
var openAPI string

// These stand in the rendered documents for the scheme and the host, which differ between requests.
const (
	schemeMark = "scheme-of-the-request"
	hostMark   = "host-of-the-request"
)

// describer returns the handler of DocumentPath. It renders each document once. The URLs in it are
// those that the client uses.
func (s *Server) describer() func(context.Context, *protocol.Request) *protocol.Response {
	describe := sync.OnceValue(s.document)
	swagger := sync.OnceValues(func() ([]byte, error) { d := describe(); return d.Swagger(schemeMark, hostMark) })
	newer := sync.OnceValues(func() ([]byte, error) { d := describe(); return d.OpenAPI(schemeMark, hostMark) })
	return func(_ context.Context, r *protocol.Request) *protocol.Response {
		values, _ := url.ParseQuery(r.Query) // invalid pairs are ignored
		render := swagger
		switch values.Get("openapi") {
		case "", "2.0":
		case "3.1":
			render = newer
		default:
			return s.problem(&edgeError{invalid(400, "openapi in querystring: allowed are 2.0 and 3.1."), false})
		}
		body, err := render()
		if err != nil {
			s.logger.Error("API document", "error", err)
			return s.problem(errInternal)
		}
		host := canon.AppendString(nil, r.Host)
		body = bytes.Replace(body, []byte(hostMark), host[1:len(host)-1], 1)
		return jsonResponse(fasthttp.StatusOK, bytes.Replace(body, []byte(schemeMark), []byte(r.Scheme), 1))
	}
}

// document describes the service, and the endpoints that this package answers.
func (s *Server) document() openapi.Document {
	d := s.options.Service.Document()
	for _, path := range slices.Sorted(maps.Keys(s.utility)) {
		if path != HashPath && (path != ClusterPath || len(s.mayBeSeenBy()) > 0) {
			d.Routes = append(d.Routes, openapi.Route{Method: fasthttp.MethodGet, Path: path, File: openAPI})
		}
	}
	d.Files = append(d.Files, search.OpenAPI)
	if s.options.Live != nil {
		d.Files = append(d.Files, live.OpenAPI)
	}
	if s.options.Files != nil {
		d.Files = append(d.Files, attach.OpenAPI)
		if s.options.Config.Attachments.Public() {
			d.Public = append(d.Public, "download_attachment")
		}
	}
	return d
}
