package plugins_test

import (
	"context"
	"fmt"
	"net/http"

	"quinto/fsm/canon"
	"quinto/plugins"
)

// WhoAmI adds GET /v1/whoami.
type WhoAmI struct{}

func (WhoAmI) Routes() []plugins.Route {
	return []plugins.Route{{Method: http.MethodGet, Path: "/whoami", Handle: whoAmI}}
}

func whoAmI(_ context.Context, r *plugins.RouteRequest) *plugins.RouteResponse {
	if r.UserID == "" {
		return &plugins.RouteResponse{Err: plugins.ErrDenied}
	}
	body := canon.Set(nil, "user", canon.AppendString(nil, r.UserID))
	return &plugins.RouteResponse{Status: http.StatusOK, Body: body}
}

func ExampleRouteProvider() {
	var p plugins.RouteProvider = WhoAmI{}
	answer := p.Routes()[0].Handle(context.Background(), &plugins.RouteRequest{UserID: "account:ann"})
	fmt.Println(answer.Status, string(answer.Body))
	// Output: 200 {"user":"account:ann"}
}
