package api

import (
	"bytes"
	"context"
	"encoding/json"
	"net/url"
	"sync"

	"github.com/valyala/fasthttp"

	"quinto/api/live/watch"
	"quinto/api/openapi"
	"quinto/api/protocol"
	"quinto/api/search"
	"quinto/fsm/canon"
)

// DocumentPath is where the API is described, without the version prefix: as Kinto's Swagger 2.0,
// or with ?openapi=3.1 as OpenAPI 3.1.
const DocumentPath = "/__api__"

// clusterDoc describes the answers of ClusterPath.
const clusterDoc = `{"200":{"description":"The leader, and how each node is.","schema":{"type":"object"}},"403":{"description":"The settings do not let the user see the cluster."}}`

// utilityDocs describe the endpoints of this package for all clients. Those of the cluster are left
// out, because the settings choose who can use them.
var utilityDocs = map[string]struct {
	id        string
	responses json.RawMessage
}{
	"/__heartbeat__": {"__heartbeat__", json.RawMessage(`{"200":{"description":"Server is working properly.","schema":{"additionalProperties":{},"title":"SchemaNode","type":"object"}},` +
		`"503":{"description":"One or more subsystems failing.","schema":{"additionalProperties":{},"title":"SchemaNode","type":"object"}}}`)},
	"/__lbheartbeat__": {"__lbheartbeat__", json.RawMessage(`{"200":{"description":"Returned if server is reachable.","schema":{"title":"SchemaNode","type":"object"}}}`)},
	"/__version__":     {"__version__", openapi.AnyObject("Return the running Instance version information.")},
	NodesPath:          {"__nodes__", openapi.AnyObject("Return the URLs at which clients reach the nodes.")},
	DocumentPath:       {"get_openapi_spec", openapi.AnyObject("Return an OpenAPI description of the running instance.")},
	"/contribute.json": {"contribute", openapi.AnyObject("Return open source contributing information.")},
}

// These stand in the rendered documents for the scheme and the host, which differ between requests.
const (
	schemeMark = "scheme-of-the-request"
	hostMark   = "host-of-the-request"
)

// describer returns the handler of DocumentPath. It renders each document once. The URLs in it are
// those that the client uses.
func (s *Server) describer() func(context.Context, *protocol.Request) *protocol.Response {
	describe := sync.OnceValue(func() openapi.Document {
		d := s.options.Service.Document()
		for path := range s.utility {
			if doc, ok := utilityDocs[path]; ok {
				d.Operations = append(d.Operations, openapi.Operation{Method: fasthttp.MethodGet, Path: path, ID: doc.id, Tag: openapi.Utilities,
					Open: true, Responses: doc.responses})
			}
		}
		if len(s.mayBeSeenBy()) > 0 {
			d.Operations = append(d.Operations, openapi.Operation{Method: fasthttp.MethodGet, Path: ClusterPath, ID: "get_cluster", Tag: "Operation",
				Responses: openapi.WithErrorSchema(json.RawMessage(clusterDoc))})
		}
		d.Operations = append(d.Operations, searchOperation)
		if s.options.Live != nil {
			d.Operations = append(d.Operations, append(feedOperations(), liveOperation)...)
		}
		if s.options.Files != nil {
			d.Operations = append(d.Operations, fileOperations(s.options.Config.Attachments.Public())...)
		}
		return d
	})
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

// feedOperations describe the feeds of changes. The streams are not described: they are GETs with
// another Accept header.
func feedOperations() []openapi.Operation {
	parameters := []json.RawMessage{
		json.RawMessage(`{"in":"query","name":"` + watch.SinceParam + `","type":"string","description":"The id of the last change that is known."}`),
		json.RawMessage(`{"in":"query","name":"` + watch.WaitParam + `","type":"integer","description":"Seconds to wait for a change, up to 25."}`),
		json.RawMessage(`{"in":"query","name":"_limit","type":"integer"}`),
	}
	operation := func(path, id string) openapi.Operation {
		return openapi.Operation{Method: fasthttp.MethodGet, Path: path, ID: id, Tag: "Changes", Open: true, Parameters: parameters,
			Responses: openapi.AnyObject("The changes that the user may see, in their order.")}
	}
	return []openapi.Operation{operation("/changes", "get_changes_feed"), operation("/buckets/{bucket_id}/changes", "get_bucket_changes_feed")}
}

var liveOperation = openapi.Operation{Method: fasthttp.MethodPost, Path: LivePath, ID: "follow_streams", Tag: "Streams", Open: true,
	Consumes: []string{protocol.JSON},
	Parameters: []json.RawMessage{json.RawMessage(`{"in":"body","name":"streams","required":true,"schema":{"type":"object","additionalProperties":false,"required":["streams"],"properties":{` +
		`"streams":{"type":"array","maxItems":1000,"items":{"type":"object","additionalProperties":false,"required":["n","get"],"properties":{` +
		`"n":{"type":"integer","minimum":1,"maximum":2147483647,"description":"The number of the stream in the messages. No other stream may have it."},` +
		`"get":{"type":"string","minLength":1,"description":"The path and query to follow."}}}},` +
		`"wait":{"type":"number","minimum":0,"description":"Seconds to wait for a change, up to 25."}}}}`)},
	Responses: openapi.WithErrorSchema(json.RawMessage(`{"200":{"description":"The messages of the streams, each as [n, event]. With Accept: text/event-stream, they come as events without an end.",` +
		`"schema":{"type":"object","required":["data"],"properties":{"data":{"type":"array","items":{"type":"array","items":{}}}}}},` +
		`"400":{"description":"The request is invalid."},"413":{"description":"The body is too large."},"415":{"description":"The body is not JSON."},"503":{"description":"There are too many streams."}}`))}

var searchOperation = openapi.Operation{Method: fasthttp.MethodGet, Path: search.Path, ID: "search_records", Tag: "Search", Open: true,
	Parameters: []json.RawMessage{
		json.RawMessage(`{"in":"query","name":"q","type":"string","required":true,"description":"The words that a record must contain."}`),
		json.RawMessage(`{"in":"query","name":"_limit","type":"integer"}`),
		json.RawMessage(`{"in":"query","name":"_token","type":"string","description":"The next of the previous answer, to go on from there."}`),
	},
	Responses: openapi.WithErrorSchema(json.RawMessage(`{"200":{"description":"The records that the user may read and that have all words, the newest first.","schema":{"type":"object","required":["data","searched"],"properties":{` +
		`"data":{"type":"array","items":{"type":"object","required":["id","last_modified","bucket_id","collection_id","uri","matches"],"properties":{` +
		`"id":{"type":"string"},"last_modified":{"type":"integer"},"bucket_id":{"type":"string"},"collection_id":{"type":"string"},"uri":{"type":"string"},` +
		`"matches":{"type":"array","items":{"type":"object","required":["field","text"],"properties":{"field":{"type":"string"},"text":{"type":"array","items":{"type":"string"}}}}}}}},` +
		`"searched":{"type":"integer"},"next":{"type":"string"}}}},"400":{"description":"The request is invalid."}}`))}
