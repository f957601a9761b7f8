package plan

import (
	"cmp"
	"encoding/json"
	"errors"
	"net/http"
	"slices"

	"quinto/api/auth"
	"quinto/api/kinds"
	"quinto/api/protocol"
	"quinto/api/protocol/reply"
	"quinto/fsm"
	"quinto/fsm/canon"
	"quinto/plugins"
)

// POST /__try__ tells a writer of a bucket what would happen if somebody else wrote a record there. It
// decides the write as always, but asks no BeforeCommit, which may call other servers, and writes nothing.

func tryRoute() plugins.Route {
	return plugins.Route{Method: http.MethodPost, Path: "/__try__", Name: "try", OpenAPI: openAPI}
}

// attempt is the body of the request.
type attempt struct {
	As     string // a user; empty: anonymous
	Method string
	Path   fsm.Path
	Body   json.RawMessage
	Quinto json.RawMessage // declarations in place of the collection's own
}

func (p *Plan) try(r *protocol.Request, who *auth.Identity) (*reply.Reply, error) {
	var a attempt
	if err := (&plugins.RouteRequest{Header: r.Header, Body: r.Body}).DecodeCommand(&a, "as, method, path, body and quinto"); err != nil {
		return nil, err
	}
	rt, ok := p.table.Route(string(a.Path))
	if !ok || !rt.Object || rt.Kind.Name != "record" || p.alias(string(a.Path)) != nil || kinds.CheckPrincipal(a.As) != "" ||
		!slices.Contains([]string{http.MethodPut, http.MethodPatch, http.MethodDelete}, a.Method) {
		return nil, protocol.Invalid(protocol.FieldError{Location: "body", Description: "A user, PUT, PATCH or DELETE, and the path of a record are needed"})
	}
	if may, err := p.May(who, "write", rt.Links[0].Path); !may {
		return nil, cmp.Or(err, p.Deny(who))
	}
	trial := p.imagine()
	trial.dry, trial.trial, trial.memo = false, true, map[string]any{}
	if err := trial.redeclare(r, who, a.Path.Parent(), a.Quinto); err != nil {
		return nil, err
	}
	// As with /__access__, only administrators learn what settings and foreign groups say about others.
	groups := trial.state
	if trial.noSettings = !p.isAdmin(who); trial.noSettings {
		groups = oneBucket{groups, rt.Links[0].Path}
	}
	trial.SetIdentity(auth.Holder(a.As, groups), "")
	trial.sender.assumed = true
	out, err := trial.decide(&protocol.Request{Method: a.Method, Path: string(a.Path), Body: a.Body, Header: protocol.Header{"content-type": protocol.JSON}})
	result := map[string]any{}
	if err == nil {
		var o fsm.Object
		if o, err = trial.state.Get(a.Path); o.Exists() {
			result["data"], result["permissions"] = json.RawMessage(o.Data), o.ACL.Map()
		}
		result["status"] = out.Status
	} else if refusal := p.Error(err); !serverFailed(refusal) {
		result["status"], result["error"], err = refusal.Status, json.RawMessage(refusal.Body()), nil
	}
	answer := plugins.Data(http.StatusOK, result)
	return p.replyOf(&answer, r), errors.Join(err, answer.Err)
}

// redeclare gives a collection other declarations, if there are any.
func (p *Plan) redeclare(r *protocol.Request, who *auth.Identity, at fsm.Path, declarations []byte) error {
	collection, err := p.state.Get(at)
	if err != nil || declarations == nil || !collection.Exists() {
		return err
	}
	if declarations, err = canon.Canonical(declarations, p.jsonLimits()); err != nil {
		return protocol.Invalid(protocol.FieldError{Location: "body", Name: declarationsField, Description: err.Error()})
	}
	rt, _ := p.table.Route(string(at))
	w, data := &write{call: (&actor{p, r, who}).call(rt, &collection)}, canon.Set(collection.Data, declarationsField, declarations)
	if err := w.checkDeclarations(data); err != nil {
		return err
	}
	return w.stageChange(fsm.Op{Type: fsm.OpPut, Path: at, Data: data, ACL: collection.ACL})
}

// oneBucket is a state in which only the objects of one bucket can be got.
type oneBucket struct {
	fsm.Reader
	bucket fsm.Path
}

// Get implements fsm.Reader.
func (b oneBucket) Get(at fsm.Path) (fsm.Object, error) {
	if !at.Under(b.bucket) {
		return fsm.Object{}, nil
	}
	return b.Reader.Get(at)
}
