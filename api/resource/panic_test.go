package resource_test

import (
	"context"
	"testing"

	"quinto/api/internal/apitest"
	"quinto/api/protocol"
	"quinto/api/resource"
	"quinto/plugins"
)

// The cluster calls Serve and exclusive plans in its own goroutines, where a panic ends the process.
func TestAPanicOnTheLeaderIsAnAnswer(t *testing.T) {
	route := plugins.Route{Method: "POST", Path: "/panic", Plan: func(context.Context, *plugins.RouteRequest) (*plugins.RoutePlan, error) { panic("a bug") }}
	s := apitest.NewServiceOf(t, apitest.NewNode(t), resource.Options{Config: apitest.Config(t, nil), Endpoints: []plugins.Route{route}})
	r := apitest.Request("", "POST /panic", "")
	for _, r.Retries = range []uint32{0, 1} {
		if resp, err := protocol.DecodeResponse(s.Serve(t.Context(), protocol.EncodeRequest(r))); err != nil || resp.Status != 500 {
			t.Errorf("%+v, %v", resp, err)
		}
	}
}
