package openapi

import (
	_ "embed"
	"encoding/json"
	"maps"
	"strings"
)

//go:embed openapi31.yaml
var additionsFile string

const (
	mediaMerge = "application/merge-patch+json"
	mediaPatch = "application/json-patch+json"
)

// OpenAPI returns the document in OpenAPI 3.1. It adds what Kinto does not have, and what Swagger
// cannot express: JSON patches, and that answers may lack members that requests must have.
func (d *Document) OpenAPI(scheme, host string) ([]byte, error) {
	b, err := d.build()
	if err != nil {
		return nil, err
	}
	more, err := load(additionsFile)
	if err != nil {
		return nil, err
	}
	for name, definition := range b.definitions {
		b.definitions[name] = securityScheme(definition)
	}
	for path := range b.paths {
		for method, entry := range at(b.paths, path) {
			if method == "parameters" {
				upgradeParameters(list(entry))
				continue
			}
			op := at(b.paths, path, method)
			id, _ := op["operationId"].(string)
			extend(op, at(more, "x-additions", id))
			upgradeOperation(op, at(more, "definitions", "JSONPatch"))
		}
	}
	return json.Marshal(object{
		"openapi": "3.1.0", "info": d.info(), "tags": b.tags, "paths": b.paths,
		"servers":    []any{object{"url": scheme + "://" + host + d.BasePath}},
		"components": object{"securitySchemes": b.definitions, "schemas": object{"Error": b.errorSchema}},
	})
}

// extend adds parameters to an operation, and headers to its answers that are no errors.
func extend(op, additions object) {
	op["parameters"] = append(list(op["parameters"]), list(additions["parameters"])...)
	for status := range at(op, "responses") {
		if r := at(op, "responses", status); strings.HasPrefix(status, "2") && additions["headers"] != nil {
			headers := maps.Clone(at(additions, "headers"))
			maps.Copy(headers, at(r, "headers"))
			r["headers"] = headers
		}
	}
}

func securityScheme(definition object) object {
	switch definition["type"] {
	case "basic":
		return object{"type": "http", "scheme": "basic"}
	case "oauth2": // Kinto describes no flow: clients send a token
		return object{"type": "http", "scheme": "bearer"}
	}
	return definition
}

func upgradeOperation(op, jsonPatch object) {
	consumes, produces := list(op["consumes"]), list(op["produces"])[0].(string)
	delete(op, "consumes")
	delete(op, "produces")
	var kept []any
	for _, p := range formAsBody(list(op["parameters"])) {
		parameter := p.(object)
		if parameter["in"] != "body" {
			kept = append(kept, parameter)
			continue
		}
		content := object{}
		for _, media := range consumes {
			content[media.(string)] = object{"schema": parameter["schema"]}
		}
		if content[mediaMerge] != nil {
			content[mediaPatch] = object{"schema": jsonPatch}
		}
		op["requestBody"] = object{"required": parameter["required"], "content": content}
	}
	delete(op, "parameters")
	if kept != nil {
		upgradeParameters(kept)
		op["parameters"] = kept
	}
	responses := op["responses"].(object)
	for status, r := range responses {
		upgradeResponse(r.(object), strings.HasPrefix(status, "2"), produces)
	}
	if responses["default"] == nil { // such as limits, a missing leader, or invalid HTTP
		responses["default"] = errorReference("Unexpected error.")
	}
}

// formAsBody replaces the parameters that are parts of a form by one for the body.
func formAsBody(parameters []any) (others []any) {
	parts, required := object{}, []any{}
	for _, p := range parameters {
		parameter := p.(object)
		if parameter["in"] != "formData" {
			others = append(others, p)
			continue
		}
		name := parameter["name"].(string)
		if parameter["required"] == true {
			required = append(required, name)
		}
		if parameter["type"] == "file" {
			parameter["type"], parameter["format"] = "string", "binary"
		}
		for _, key := range []string{"in", "name", "required"} {
			delete(parameter, key)
		}
		parts[name] = parameter
	}
	if len(parts) == 0 {
		return others
	}
	return append(others, object{"in": "body", "required": true, "schema": object{"type": "object", "properties": parts, "required": required}})
}

// upgradeParameters moves the type of each parameter into a schema.
func upgradeParameters(parameters []any) {
	for _, p := range parameters {
		parameter, schema := p.(object), object{}
		for key, value := range parameter {
			switch key {
			case "in", "name", "required", "description", "schema":
			default:
				schema[key] = value
				delete(parameter, key)
			}
		}
		if parameter["schema"] == nil {
			parameter["schema"] = schema
		}
		if schema["type"] == "array" { // "a,b"
			parameter["style"], parameter["explode"] = "form", false
		}
	}
}

func upgradeResponse(r object, answer bool, media string) {
	if headers, ok := r["headers"].(object); ok {
		for name, h := range headers {
			headers[name] = object{"schema": h}
		}
	}
	schema, ok := r["schema"].(object)
	delete(r, "schema")
	if !ok {
		return
	}
	if schema["title"] == "ErrorSchema" {
		schema, media = object{"$ref": "#/components/schemas/Error"}, mediaJSON
	} else if answer {
		dropRequired(schema)
	}
	r["content"] = object{media: object{"schema": schema}}
}

func errorReference(text string) object {
	return object{"description": text, "content": object{mediaJSON: object{"schema": object{"$ref": "#/components/schemas/Error"}}}}
}

// dropRequired removes from the schema of an answer what only holds for requests: members can be
// missing because of _fields, tombstones have none, and secrets are never shown.
func dropRequired(schema any) {
	switch s := schema.(type) {
	case object:
		if s["title"] == "Data" || s["title"] == "ObjectSchema" {
			delete(s, "required")
		}
		for _, child := range s {
			dropRequired(child)
		}
	case []any:
		for _, child := range s {
			dropRequired(child)
		}
	}
}
