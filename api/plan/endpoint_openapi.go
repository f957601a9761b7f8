package plan

import (
	"encoding/json"
	"net/http"
	"strings"

	"quinto/api/kinds"
	"quinto/api/openapi"
	"quinto/api/protocol"
	"quinto/plugins"
)

// The schemas of a batch and its answer. batchRequest is one request, or the defaults.
const batchRequest = `{"body":{"additionalProperties":{},"title":"Body","type":"object"},"headers":{"additionalProperties":{},"title":"Headers","type":"object"},` +
	`"method":{"enum":["GET","HEAD","DELETE","TRACE","POST","PUT","PATCH"],"title":"Method","type":"string"},"path":{"pattern":"^/","title":"Path","type":"string"}}`

const batchBody = `{"in":"body","name":"BatchPayloadSchema","required":true,"schema":{"title":"BatchPayloadSchema","type":"object","required":["requests"],"properties":{` +
	`"defaults":{"title":"Defaults","type":"object","properties":` + batchRequest + `},` +
	`"requests":{"title":"Requests","type":"array","items":{"type":"object","required":["path"],"properties":` + batchRequest + `}}}}}`

const batchAnswer = `{"title":"BatchResponseBodySchema","type":"object","required":["responses"],"properties":{"responses":{"title":"Responses","type":"array","items":{` +
	`"type":"object","required":["status","path"],"properties":{"body":{"additionalProperties":{},"title":"Body","type":"object"},` +
	`"headers":{"additionalProperties":{},"title":"Headers","type":"object"},"path":{"title":"Path","type":"string"},"status":{"title":"Status","type":"integer"}}}}}}`

// formData is the media type of an upload.
const formData = "multipart/form-data"

// attachmentRoutes describes the endpoint of a record's attachment.
func attachmentRoutes() []plugins.Route {
	const path = "/buckets/:bucket_id/collections/:collection_id/records/:id/" + attachmentField
	const file = `"schema":{"type":"object","required":["filename","location","hash","mimetype","size"],"properties":{"filename":{"type":"string"},` +
		`"location":{"type":"string"},"hash":{"type":"string"},"mimetype":{"type":"string"},"size":{"type":"integer"}}}`
	const refused = `"default":{"description":"The request was refused."}`
	conditions := []string{`{"name":"If-Match","in":"header","type":"string"}`, `{"name":"If-None-Match","in":"header","type":"string"}`}
	return []plugins.Route{
		{Method: http.MethodPost, Path: path, Name: attachmentField, Doc: &plugins.Doc{Consumes: []string{formData},
			Parameters: append([]string{`{"name":"attachment","in":"formData","type":"file"}`,
				`{"name":"upload","in":"formData","type":"string","description":"In place of attachment: the URL of a complete resumable upload."}`,
				`{"name":"data","in":"formData","type":"string","description":"Fields of the record, as JSON."}`,
				`{"name":"permissions","in":"formData","type":"string","description":"Permissions of the record, as JSON."}`}, conditions...),
			Responses: `{"200":{"description":"The record has the file.",` + file + `},"201":{"description":"The record was created with the file.",` + file + `},` + refused + `}`}},
		{Method: http.MethodDelete, Path: path, Name: attachmentField, Doc: &plugins.Doc{Parameters: conditions,
			Responses: `{"204":{"description":"The record has no file."},` + refused + `}`}},
	}
}

// Document describes the API: the kinds, the batch, the hello view, and the endpoints of plugins
// that have a description.
func (p *Planner) Document() openapi.Document {
	d := openapi.Document{Title: p.cfg.Project.Name, Version: APIVersion, BasePath: "/v1", Security: map[string]json.RawMessage{}}
	for _, policy := range p.policies {
		if x, ok := policy.(plugins.SecurityDescriber); ok {
			if definition := x.Security(); definition != "" {
				d.Security[policy.Name()] = json.RawMessage(definition)
			}
		}
	}
	for _, e := range p.endpoints {
		for i := range e.Routes {
			if r := &e.Routes[i]; r.Doc != nil {
				d.Operations = append(d.Operations, describeRoute(r))
			}
		}
	}
	failure, err := json.Marshal(openapi.ErrorSchema())
	if err != nil {
		failure = []byte("{}") // cannot happen: the schema is always the same
	}
	d.Operations = append(d.Operations, openapi.Operation{Method: http.MethodPost, Path: batchPath, ID: "batch", Tag: "Batch", Open: true,
		Consumes: []string{protocol.JSON}, Parameters: []json.RawMessage{[]byte(batchBody)},
		Responses: json.RawMessage(`{"200":{"description":"Return a list of operation responses.","schema":` + batchAnswer + `},` +
			`"400":{"description":"The request was badly formatted.","schema":` + string(failure) + `},` +
			`"default":{"description":"an unknown error occurred.","schema":` + string(failure) + `}}`)},
		openapi.Operation{Method: http.MethodGet, Path: "/", ID: "server_info", Tag: openapi.Utilities, Open: true,
			Responses: openapi.AnyObject("Return information about the running Instance.")})
	for _, k := range p.table.Kinds {
		d.Resources = append(d.Resources, p.describeKind(k))
	}
	return d
}

func describeRoute(r *plugins.Route) openapi.Operation {
	o := openapi.Operation{Method: r.Method, Path: r.Doc.Path, ID: r.Doc.ID, Tag: r.Doc.Tag, Open: r.Doc.Open, Consumes: r.Doc.Consumes,
		Responses: openapi.WithErrorSchema(json.RawMessage(r.Doc.Responses))}
	for _, p := range r.Doc.Parameters {
		o.Parameters = append(o.Parameters, json.RawMessage(p))
	}
	if o.Path == "" {
		var path strings.Builder
		for _, segment := range strings.Split(r.Path[1:], "/") {
			if name := strings.TrimLeft(segment, ":*"); name != segment {
				segment = "{" + name + "}"
			}
			path.WriteString("/" + segment)
		}
		o.Path = path.String()
	}
	if o.Tag == "" && r.Name != "" {
		o.Tag = strings.ToUpper(r.Name[:1]) + r.Name[1:]
	}
	if o.ID == "" {
		verb, renamed := map[string]string{http.MethodPost: "create", http.MethodPut: "update"}[r.Method]
		if !renamed {
			verb = strings.ToLower(r.Method)
		}
		o.ID = verb + "_" + r.Name
	}
	return o
}

func (p *Planner) describeKind(k *kinds.Kind) openapi.Resource {
	r := openapi.Resource{Name: k.Name, Plural: k.Plural, Path: p.table.Path(k), Permissions: k.Permissions, Properties: json.RawMessage(k.Doc.Properties),
		Required: k.Doc.Required, Closed: k.Doc.Closed, Label: k.Doc.Label, Param: k.Doc.Param,
		ListMethods: p.table.MethodsOf(k, false), ObjectMethods: p.table.MethodsOf(k, true)}
	if k.Name == userDataName {
		r.Permissions = []string{"read", "write"} // Kinto's document has them, though no answer does
	}
	return r
}
