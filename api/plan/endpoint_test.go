package plan_test

import (
	"context"
	"strconv"
	"testing"

	"quinto/api/internal/apitest"
	"quinto/api/kinds"
	"quinto/api/protocol"
	"quinto/api/resource"
	"quinto/fsm"
	"quinto/plugins"
)

// The endpoint of a plugin can answer, can write through the leader if it has a plan, and can do
// both inside a batch.
func TestEndpoints(t *testing.T) {
	n := apitest.NewNode(t)
	routes := []plugins.Route{
		{Method: "GET", Path: "/shout/:word", Handle: func(_ context.Context, r *plugins.RouteRequest) *plugins.RouteResponse {
			return &plugins.RouteResponse{Status: 200, Body: []byte(`"` + r.Params["word"] + `"`)}
		}},
		{Method: "POST", Path: "/mark", Plan: func(_ context.Context, r *plugins.RouteRequest) (*plugins.RoutePlan, error) {
			if r.UserID == "" {
				return nil, &plugins.Error{Status: 401, Message: "who?"}
			}
			return &plugins.RoutePlan{Ops: []fsm.Op{{Type: fsm.OpSetSetting, Name: "mark", Value: r.Body}},
				Response: plugins.RouteResponse{Status: 202, Body: []byte("{}")}}, nil
		}},
		{Method: "GET", Path: "/static/*file", Handle: func(_ context.Context, r *plugins.RouteRequest) *plugins.RouteResponse {
			return &plugins.RouteResponse{Status: 200, Header: map[string]string{"Content-Type": "text/plain"}, Body: []byte(r.Params["file"])}
		}},
	}
	c := &apitest.Client{T: t, Service: apitest.NewServiceOf(t, n, resource.Options{Endpoints: routes})}
	c.Want(200, `"hi"`, "", "GET /shout/hi", "")
	c.Want(200, `"hi"`, "", "HEAD /shout/hi", "")
	c.Want(404, "", "", "GET /shout", "")
	c.Want(404, "", "", "GET /shout/hi/there", "")
	if got := c.Want(405, "", "", "PUT /shout/hi", "").Get("Allow"); got != "GET, HEAD, OPTIONS" {
		t.Errorf("Allow: %s", got)
	}
	c.Want(401, "who?", "", "POST /mark", "x")
	c.Want(202, "{}", "alice", "POST /mark", "x")
	if got := c.Want(200, "css/a.css", "", "GET /static/css/a.css", "").Get("Content-Type"); got != "text/plain" {
		t.Errorf("Content-Type: %s", got)
	}
	c.Want(200, "", "", "GET /static/", "")
	c.Want(200, `"status":202`, "alice", "POST /batch", `{"requests":[{"method":"POST","path":"/mark"},{"path":"/shout/ho"}]}`)
	v, err := n.View(t.Context(), fsm.Freshness{})
	if err != nil {
		t.Fatal(err)
	}
	defer v.Close()
	if value, err := v.Setting("mark"); err != nil || value != nil {
		t.Errorf("%q, %v", value, err) // the body of the part in the batch was empty
	}
}

type noter struct{}

func (noter) BeforeCommit(_ context.Context, c *plugins.Change) error {
	c.Also(fsm.Op{Type: fsm.OpSetSetting, Name: "seen", Value: []byte(c.Path)})
	return nil
}

// The operations of a hook are part of the transaction, and the kind of a plugin is served.
func TestKindsAndHooksOfPlugins(t *testing.T) {
	n := apitest.NewNode(t)
	note := &plugins.Kind{Name: "note", Plural: "notes", Permissions: []string{"read", "write"}, ObjectMethods: []string{"GET", "HEAD", "PUT"},
		Check: func(data []byte) ([]byte, []plugins.FieldError) {
			if string(data) == "{}" {
				return data, []plugins.FieldError{{Name: "text", Description: "Required"}}
			}
			return data, nil
		}}
	o := resource.Options{Kinds: append(kinds.Core(), kinds.FromPlugin(note)), Hooks: []plugins.BeforeCommit{noter{}},
		Config: apitest.Config(t, nil)}
	o.Config.Principals["note_create"] = []string{plugins.Authenticated}
	c := &apitest.Client{T: t, Service: apitest.NewServiceOf(t, n, o)}
	c.Want(400, "data.text in body: Required", "alice", "PUT /notes/a", `{"data":{}}`)
	c.Want(201, `"text":1`, "alice", "PUT /notes/a", `{"data":{"text":1}}`)
	c.Want(403, "", "bob", "GET /notes/a", "")
	if got := c.Want(405, "", "alice", "DELETE /notes/a", "").Get("Allow"); got != "GET, HEAD, PUT, OPTIONS" {
		t.Errorf("Allow: %s", got)
	}
	v, err := n.View(t.Context(), fsm.Freshness{})
	if err != nil {
		t.Fatal(err)
	}
	defer v.Close()
	if value, err := v.Setting("seen"); err != nil || string(value) != "/notes/a" {
		t.Errorf("%q, %v", value, err)
	}
}

// A plugin that shows past changes asks who could write at that time. The owner of a new object
// could not write an earlier one with the same path.
func TestEndpointsAskAboutThePast(t *testing.T) {
	ask := plugins.Route{Method: "GET", Path: "/could/:id", Query: []string{plugins.AnyParameter}, Handle: func(_ context.Context, r *plugins.RouteRequest) *plugins.RouteResponse {
		at, err := strconv.ParseUint(r.Query, 10, 64)
		if err != nil {
			return &plugins.RouteResponse{Err: err}
		}
		could, err := r.Could("write", fsm.Path("/buckets").Child(r.Params["id"]), fsm.Revision(at))
		return &plugins.RouteResponse{Status: 200, Body: strconv.AppendBool(nil, could), Err: err}
	}}
	c := &apitest.Client{T: t, Service: apitest.NewServiceOf(t, apitest.NewNode(t), resource.Options{Endpoints: []plugins.Route{ask}})}
	revision := func(r *protocol.Response) string { return r.Get("Quinto-Revision") }
	made := revision(c.Want(201, "", "alice", "PUT /buckets/b", ""))
	shared := revision(c.Want(200, "", "alice", "PUT /buckets/b", `{"permissions":{"write":["system.Authenticated"]}}`))
	c.Want(200, "false", "bob", "GET /could/b?"+made, "")
	c.Want(200, "true", "bob", "GET /could/b?"+shared, "")
	c.Want(200, "true", "alice", "GET /could/b?"+made, "")
	c.Want(200, "", "bob", "DELETE /buckets/b", "")
	anew := revision(c.Want(201, "", "bob", "PUT /buckets/b", ""))
	c.Want(200, "false", "bob", "GET /could/b?"+shared, "")
	c.Want(200, "true", "bob", "GET /could/b?"+anew, "")
}
