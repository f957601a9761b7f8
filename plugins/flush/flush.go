// Package flush is Kinto's plugin kinto.plugins.flush: POST /__flush__ removes everything that
// clients see. It needs no authentication, because it is meant for tests. Its API is not stable.
package flush

import (
	"context"
	_ "embed"
	"net/http"

	"quinto/fsm"
	"quinto/plugins"
)

// Name is the name of the plugin in `includes`.
const Name = "kinto.plugins.flush"

// Path of the endpoint.
const Path = "/__flush__"

func init() {
	plugins.Register(plugins.Module{Name: Name, New: func() any { return plugin{} },
		Exposure: func(*plugins.Settings) plugins.Exposure {
			return plugins.Exposure{Warnings: []string{"strangers can delete all data (includes has " + Name + ")"}}
		}})
}

type plugin struct{}

// cached has the prefixes of the replicated settings that correspond to Kinto's cache or belong
// to objects.
var cached = [...]string{plugins.CachePrefix, plugins.DeclaredPrefix}

//go:embed openapi.yaml
var openAPI string

// Routes implements plugins.RouteProvider. The body and the headers are ignored, as in Kinto.
func (plugin) Routes() []plugins.Route {
	return []plugins.Route{{Method: http.MethodPost, Path: Path, Name: "flush", OpenAPI: openAPI,
		Plan: func(context.Context, *plugins.RouteRequest) (*plugins.RoutePlan, error) {
			return &plugins.RoutePlan{Ops: []fsm.Op{{Type: fsm.OpFlush, Members: cached[:]}},
				Response: plugins.RouteResponse{Status: http.StatusAccepted, Body: []byte("{}")}}, nil
		}}}
}

// Capabilities implements plugins.CapabilityProvider, with Kinto's text.
func (plugin) Capabilities() []plugins.Capability {
	return []plugins.Capability{{Name: "flush_endpoint", Body: `{"description":"The __flush__ endpoint can be used to remove all data from all backends.",` +
		`"url":"https://kinto.readthedocs.io/en/latest/api/1.x/flush.html"}`}}
}
