package openapi

import "strings"

// toOpenAPI31 converts a Swagger 2.0 document to OpenAPI 3.1, and changes it while doing so. It
// adds what Swagger cannot express: JSON patches, and that answers may lack members that requests
// must have.
func toOpenAPI31(doc object) object {
	scheme := doc["schemes"].([]any)[0].(string)
	schemes := object{}
	for name, definition := range doc["securityDefinitions"].(object) {
		schemes[name] = securityScheme(definition.(object))
	}
	paths := doc["paths"].(object)
	for path, item := range paths {
		for method, entry := range item.(object) {
			if method == "parameters" {
				upgradeParameters(entry.([]any))
			} else {
				addQueries(entry.(object))
				addSync(path, method, entry.(object))
				upgradeOperation(entry.(object))
			}
		}
	}
	return object{
		"openapi": "3.1.0", "info": doc["info"], "tags": doc["tags"], "paths": paths,
		"servers":    []any{object{"url": scheme + "://" + doc["host"].(string) + doc["basePath"].(string)}},
		"components": object{"securitySchemes": schemes, "schemas": object{"Error": ErrorSchema()}},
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

func upgradeOperation(op object) {
	consumes, _ := op["consumes"].([]any)
	produces := mediaJSON
	if all, ok := op["produces"].([]any); ok {
		produces = all[0].(string)
	}
	delete(op, "consumes")
	delete(op, "produces")
	var kept []any
	parameters, _ := op["parameters"].([]any)
	for _, p := range formAsBody(parameters) {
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
			content[mediaPatch] = object{"schema": jsonPatch()}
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
		responses["default"] = errorReference(textUnexpected)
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

// jsonPatch returns the schema of a JSON patch (RFC 6902).
func jsonPatch() object {
	return object{"type": "array", "items": object{"type": "object", "required": []any{"op", "path"}, "properties": object{
		"op": object{"enum": []any{"add", "remove", "replace", "move", "copy", "test"}}, "path": object{"type": "string"},
		"from": object{"type": "string"}, "value": object{}}}}
}
