package kinds

import (
	"context"
	"fmt"
	"testing"

	"quinto/plugins"
)

func TestEndpoints(t *testing.T) {
	handle := func(context.Context, *plugins.RouteRequest) *plugins.RouteResponse { return nil }
	plan := func(context.Context, *plugins.RouteRequest) (*plugins.RoutePlan, error) { return nil, nil }
	table, err := NewEndpoints([]plugins.Route{{Method: "GET", Path: "/files/:id", Handle: handle}, {Method: "POST", Path: "/files/:id", Plan: plan, Name: "file"},
		{Method: "GET", Path: "/static/*path", Handle: handle, Local: true}, {Method: "POST", Path: "/__order__", Handle: handle, Here: true}})
	if err != nil {
		t.Fatal(err)
	}
	for path, want := range map[string]string{"/files/a": "map[id:a] [GET HEAD POST]", "/static/a/b": "map[path:a/b] [GET HEAD]", "/static/": "map[path:] [GET HEAD]",
		"/files": "", "/files/": "", "/files/a/b": "", "/": ""} {
		got := ""
		if e := table.At(path); e != nil {
			got = fmt.Sprint(e.Params(path), e.Methods())
		}
		if got != want {
			t.Errorf("%s: %q, want %q", path, got, want)
		}
	}
	if !table.Plans("POST", "/files/a") || table.Plans("HEAD", "/files/a") || table.Plans("PUT", "/files/a") || table.Plans("POST", "/") {
		t.Error("only POST of a file is decided on the leader")
	}
	if !table.Local("/static/x") || table.Local("/files/a") {
		t.Error("only static files are local")
	}
	if !table.Here("/__order__") || table.Here("/files/a") || table.Here("/") {
		t.Error("only orders are answered here")
	}
	for name, r := range map[string]plugins.Route{"no function": {Method: "GET", Path: "/a"}, "both": {Method: "GET", Path: "/a", Handle: handle, Plan: plan}, "no slash": {Method: "GET", Path: "a", Handle: handle}} {
		if _, err := NewEndpoints([]plugins.Route{r}); err == nil {
			t.Errorf("%s: accepted", name)
		}
	}
	if twice := (plugins.Route{Method: "GET", Path: "/a", Handle: handle}); true {
		if _, err := NewEndpoints([]plugins.Route{twice, twice}); err == nil {
			t.Error("the same route twice is accepted")
		}
	}
}

func TestRouteThatNoRequestReachesIsRefused(t *testing.T) {
	handle := func(context.Context, *plugins.RouteRequest) *plugins.RouteResponse { return nil }
	for _, c := range []struct {
		first, second string
		refused       bool
	}{
		{"/a/:id", "/a/:name", true}, {"/a/:id", "/a/all", true}, {"/a/*rest", "/a/b/c", true}, {"/a/*rest", "/a/*more", true},
		{"/a/all", "/a/:id", false}, {"/a/:id", "/a/*rest", false}, {"/a/*rest", "/a", false},
	} {
		_, err := NewEndpoints([]plugins.Route{{Method: "GET", Path: c.first, Handle: handle}, {Method: "PUT", Path: c.second, Handle: handle}})
		if (err != nil) != c.refused {
			t.Errorf("%s after %s: %v", c.second, c.first, err)
		}
	}
}
