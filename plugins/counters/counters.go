// Package counters is Kinto's plugin kinto.plugins.counters: GET /__counters__ answers with the
// number of objects and tombstones of each kind. Its API is not stable.
package counters

import (
	"context"
	_ "embed"
	"net/http"
	"strconv"

	"quinto/fsm"
	"quinto/plugins"
)

// Name is the name of the plugin in `includes`.
const Name = "kinto.plugins.counters"

// Path of the endpoint.
const Path = "/__counters__"

func init() {
	plugins.Register(plugins.Module{Name: Name, New: func() any { return plugin{} }})
}

type plugin struct{}

// counted has the kinds that Kinto counts, in its order, with the last segment of their lists
// and their name in the answer.
var counted = [...]struct{ list, name string }{{"accounts", "account"}, {"buckets", "bucket"}, {"groups", "group"}, {"collections", "collection"},
	{"records", "record"}, {"history", "history"}, {"attachments", "attachments"}}

//go:embed openapi.yaml
var openAPI string

// Routes implements plugins.RouteProvider.
func (plugin) Routes() []plugins.Route {
	return []plugins.Route{{Method: http.MethodGet, Path: Path, Name: "counters", OpenAPI: openAPI, Handle: count}}
}

// count adds up the counts that the lists keep: it reads a small row for each list, and no
// objects.
func count(_ context.Context, r *plugins.RouteRequest) *plugins.RouteResponse {
	var objects, tombstones [len(counted)]int64
	err := r.View.Lists(func(list fsm.Path, l fsm.ListInfo) bool {
		for i, last := 0, list.ID(); i < len(counted); i++ {
			if counted[i].list == last {
				objects[i] += l.Count
				tombstones[i] += l.Tombstones
			}
		}
		return true
	})
	if err != nil {
		return &plugins.RouteResponse{Status: http.StatusServiceUnavailable,
			Body: []byte(`{"code":503,"errno":201,"error":"Service Unavailable","message":"The state cannot be read."}`)}
	}
	b := appendCounts([]byte(`{"objects":`), &objects)
	b = appendCounts(append(b, `,"tombstones":`...), &tombstones)
	return &plugins.RouteResponse{Status: http.StatusOK, Body: append(b, '}')}
}

// appendCounts appends the counts that are not 0.
func appendCounts(b []byte, counts *[len(counted)]int64) []byte {
	b = append(b, '{')
	for i, n := range counts {
		if n <= 0 {
			continue
		}
		if b[len(b)-1] != '{' {
			b = append(b, ',')
		}
		b = append(append(append(b, '"'), counted[i].name...), `":`...)
		b = strconv.AppendInt(b, n, 10)
	}
	return append(b, '}')
}

// Capabilities implements plugins.CapabilityProvider, with Kinto's text.
func (plugin) Capabilities() []plugins.Capability {
	return []plugins.Capability{{Name: "counters_endpoint", Body: `{"description":"The __counters__ endpoint exposes how many objects are stored.",` +
		`"url":"https://kinto.readthedocs.io/en/latest/api/1.x/counters.html"}`}}
}
