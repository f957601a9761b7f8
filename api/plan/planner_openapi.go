package plan

import (
	_ "embed"
	"encoding/json"
	"net/http"

	"quinto/api/kinds"
	"quinto/api/openapi"
)

//go:embed openapi.yaml
var openAPI string

// Document describes the API: the kinds, the batch, the hello view, and the endpoints of plugins
// that have a description.
func (p *Planner) Document() openapi.Document {
	d := openapi.Document{Title: p.cfg.Project.Name, Version: APIVersion, BasePath: "/v1", Security: map[string]json.RawMessage{}}
	for _, policy := range p.policies {
		if definition := policy.Security(); definition != "" {
			d.Security[policy.Name()] = json.RawMessage(definition)
		}
	}
	for _, e := range p.endpoints {
		for _, r := range e.Routes {
			if r.OpenAPI != "" {
				d.Routes = append(d.Routes, openapi.Route{Method: r.Method, Path: r.Path, File: r.OpenAPI})
			}
		}
	}
	d.Routes = append(d.Routes,
		openapi.Route{Method: http.MethodPost, Path: batchPath, File: openAPI},
		openapi.Route{Method: http.MethodGet, Path: "/", File: openAPI})
	for _, k := range p.table.Kinds {
		d.Resources = append(d.Resources, p.describeKind(k))
	}
	return d
}

func (p *Planner) describeKind(k *kinds.Kind) openapi.Resource {
	r := openapi.Resource{Name: k.Name, Plural: k.Plural, Path: p.table.Path(k), Permissions: k.Permissions, File: k.OpenAPI,
		ListMethods: p.table.MethodsOf(k, false), ObjectMethods: p.table.MethodsOf(k, true)}
	switch k.Name { // as in Kinto's document, though no answer has these permissions
	case permissionsName:
		r.Plural = "permissionss"
	case userDataName:
		r.Plural, r.Param, r.Permissions = "user-datas", "principal", []string{"read", "write"}
	}
	return r
}
