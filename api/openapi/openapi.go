// Package openapi describes the API as Kinto does (Swagger 2.0) and in OpenAPI 3.1. The kinds of
// objects, the utility endpoints and the routes of plugins come from the caller.
package openapi

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
)

// object is a JSON object.
type object = map[string]any

// Resource is a kind of object, with a URL for its list and one for each object.
type Resource struct {
	Name, Plural string // "bucket", "buckets"
	// Path is the path of the list: "/buckets/{bucket_id}/groups".
	Path        string
	Permissions []string
	// Properties are the members of the data, as JSON Schema; empty: they are not described.
	// Required are those that a client must send.
	Properties json.RawMessage
	Required   []string
	// Closed says that the data has no other properties.
	Closed bool
	// Label is the name in tags and operation ids; "": Plural. Param is the name of the object's id
	// in the path; "": "id".
	Label, Param string
	// ListMethods and ObjectMethods are the methods that exist. HEAD and OPTIONS are not shown.
	ListMethods, ObjectMethods []string
}

// Operation is an endpoint that does not belong to a Resource.
type Operation struct {
	Method, Path string // the path can have parameters: "/openid/{provider}/login"
	ID, Tag      string
	// Open says that no authentication is needed.
	Open bool
	// Consumes are the media types of the body; nil: there is no body.
	Consumes []string
	// Produces is the media type of answers that are no errors; "": JSON.
	Produces string
	// Parameters and Responses are in the format of Swagger 2.0. The parameters in the path are
	// added.
	Parameters []json.RawMessage
	Responses  json.RawMessage
}

// Document describes a whole API.
type Document struct {
	Title, Version, BasePath string
	Resources                []Resource
	Operations               []Operation
	// Security has the security definitions of Swagger 2.0 by name.
	Security map[string]json.RawMessage
}

// Swagger returns Kinto's document. scheme and host are those of the server's URL.
func (d *Document) Swagger(scheme, host string) ([]byte, error) {
	doc, err := d.swagger(scheme, host)
	if err != nil {
		return nil, err
	}
	return json.Marshal(doc)
}

// OpenAPI returns the document in OpenAPI 3.1.
func (d *Document) OpenAPI(scheme, host string) ([]byte, error) {
	doc, err := d.swagger(scheme, host)
	if err != nil {
		return nil, err
	}
	// toOpenAPI31 changes its argument, so it gets a copy in which nothing is shared.
	text, err := json.Marshal(doc)
	if err != nil {
		return nil, err
	}
	var copied object
	decoder := json.NewDecoder(bytes.NewReader(text))
	decoder.UseNumber()
	if err := decoder.Decode(&copied); err != nil {
		return nil, err
	}
	return json.Marshal(toOpenAPI31(copied))
}

func (d *Document) swagger(scheme, host string) (object, error) {
	paths, tags, seen := object{}, []any{}, map[string]bool{}
	security := []any{}
	definitions := object{}
	for _, name := range slices.Sorted(maps.Keys(d.Security)) {
		definitions[name] = d.Security[name]
		security = append(security, object{name: []any{}})
	}
	add := func(path, method, tag string, op object) error {
		item, _ := paths[path].(object)
		if item == nil {
			item = object{}
			if parameters := pathParameters(path); len(parameters) > 0 {
				item["parameters"] = parameters
			}
			paths[path] = item
		}
		method = strings.ToLower(method)
		if item[method] != nil {
			return fmt.Errorf("openapi: %s %s is described twice", method, path)
		}
		op["tags"] = []any{tag}
		item[method] = op
		if !seen[tag] {
			seen[tag] = true
			tags = append(tags, object{"name": tag})
		}
		return nil
	}
	for i := range d.Operations {
		o := &d.Operations[i]
		if err := add(o.Path, o.Method, o.Tag, o.render(security)); err != nil {
			return nil, err
		}
	}
	for i := range d.Resources {
		if err := d.Resources[i].addTo(security, add); err != nil {
			return nil, err
		}
	}
	return object{
		"swagger": "2.0", "info": object{"title": d.Title, "version": d.Version}, "basePath": d.BasePath, "host": host, "schemes": []any{scheme},
		"securityDefinitions": definitions, "tags": tags, "paths": paths,
	}, nil
}

// pathParameters returns a description of each parameter in the path.
func pathParameters(path string) (all []any) {
	for rest := path; ; {
		_, after, found := strings.Cut(rest, "{")
		name, tail, closed := strings.Cut(after, "}")
		if !found || !closed {
			return all
		}
		all = append(all, object{"in": "path", "name": name, "required": true, "type": "string"})
		rest = tail
	}
}

func (o *Operation) render(security []any) object {
	op := object{"operationId": o.ID, "produces": []any{cmp.Or(o.Produces, mediaJSON)}, "security": security}
	if o.Open {
		op["security"] = []any{}
	}
	if o.Consumes != nil {
		op["consumes"] = o.Consumes
	}
	if len(o.Parameters) > 0 {
		op["parameters"] = o.Parameters
	}
	op["responses"] = o.Responses
	if len(o.Responses) == 0 {
		op["responses"] = object{"default": object{"description": "UNDOCUMENTED RESPONSE"}}
	}
	return op
}

// Utilities is the tag of the endpoints that tell something about the server.
const Utilities = "Utilities"

// AnyObject returns the responses of an endpoint that answers 200 with a JSON object.
func AnyObject(description string) json.RawMessage {
	text, err := json.Marshal(object{"200": object{"description": description, "schema": anyObject()}})
	if err != nil {
		panic(err) // strings can always be encoded
	}
	return text
}

func anyObject() object {
	return object{"title": "SchemaNode", "type": "object", "additionalProperties": object{}}
}
