// Package openapi puts the API's description together, as Kinto has it (Swagger 2.0) and in
// OpenAPI 3.1. Each feature describes itself in the file openapi.yaml beside its code. The tests of
// this package compare the result with the answers of a node.
//
// A file has the paths, parameters, responses and definitions of OpenAPI 2.0, in YAML or JSON. A
// $ref must stay within its file. An operation can leave out:
//
//   - the parameters in its path, which are then strings;
//   - produces, which is then JSON;
//   - security: it then needs a user, of any policy. With "security: []" it needs none;
//   - the schemas of its errors, which are then that of error.yaml;
//   - its responses, which Kinto's document then calls undocumented.
//
// The API of this package is not stable.
package openapi

import (
	_ "embed"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
)

//go:embed error.yaml
var errorFile string

const mediaJSON = "application/json"

// Route is an endpoint that does not belong to a Resource.
type Route struct {
	// Method and Path choose the operation in File. A segment with a parameter, such as ":id" or
	// "*rest", matches one with any parameter, such as "{name}".
	Method, Path string
	File         string
}

// Document describes a whole API. A file is given by its text.
type Document struct {
	Title, Version, BasePath string
	Resources                []Resource
	Routes                   []Route
	// Files are those of which all operations exist.
	Files []string
	// Public are the ids of operations that the settings open to clients without a user.
	Public []string
	// Security has the security definitions of Swagger 2.0 by name.
	Security map[string]json.RawMessage
}

// Swagger returns Kinto's document. scheme and host are those of the server's URL.
func (d *Document) Swagger(scheme, host string) ([]byte, error) {
	b, err := d.build()
	if err != nil {
		return nil, err
	}
	return json.Marshal(object{
		"swagger": "2.0", "info": d.info(), "basePath": d.BasePath, "host": host, "schemes": []any{scheme},
		"securityDefinitions": b.definitions, "tags": b.tags, "paths": b.paths,
	})
}

func (d *Document) info() object { return object{"title": d.Title, "version": d.Version} }

// builder collects the parts of a document in Swagger 2.0.
type builder struct {
	paths       object
	tags        []object
	definitions map[string]object // of security, by policy
	security    []any             // of an operation that needs a user
	public      []string
	errorSchema object
	files       map[string]object // of routes, by their text
}

func (d *Document) build() (*builder, error) {
	shared, err := load(errorFile)
	if err != nil {
		return nil, err
	}
	b := &builder{paths: object{}, tags: []object{}, definitions: map[string]object{}, security: []any{}, public: d.Public,
		errorSchema: at(shared, "definitions", "Error"), files: map[string]object{}}
	for _, name := range slices.Sorted(maps.Keys(d.Security)) {
		var definition object
		if err := json.Unmarshal(d.Security[name], &definition); err != nil {
			return nil, fmt.Errorf("policy %s: %w", name, err)
		}
		b.definitions[name], b.security = definition, append(b.security, object{name: []any{}})
	}
	for _, r := range d.Routes {
		if err := b.addRoute(r); err != nil {
			return nil, fmt.Errorf("route %s %s: %w", r.Method, r.Path, err)
		}
	}
	for _, text := range d.Files {
		if err := b.addFile(text); err != nil {
			return nil, err
		}
	}
	for i := range d.Resources {
		if err := b.addResource(&d.Resources[i]); err != nil {
			return nil, err
		}
	}
	return b, nil
}

var (
	variableSegment = regexp.MustCompile(`/([:*]|[^/]*\{)[^/]*`)
	pathParameter   = regexp.MustCompile(`\{([^}]*)\}`)
)

func (b *builder) addRoute(r Route) (err error) {
	if b.files[r.File] == nil {
		if b.files[r.File], err = load(r.File); err != nil {
			return err
		}
	}
	shape := func(path string) string { return variableSegment.ReplaceAllString(path, "/{}") }
	paths, method := at(b.files[r.File], "paths"), strings.ToLower(r.Method)
	for path := range paths {
		if op := at(paths, path, method); op != nil && shape(path) == shape(r.Path) {
			return b.add(path, method, op)
		}
	}
	return errors.New("its file does not describe it")
}

func (b *builder) addFile(text string) error {
	file, err := load(text)
	if err != nil {
		return err
	}
	paths := at(file, "paths")
	for _, path := range slices.Sorted(maps.Keys(paths)) {
		if err := b.addPath(path, at(paths, path)); err != nil {
			return err
		}
	}
	return nil
}

// addPath adds the operations of item, which has them by method.
func (b *builder) addPath(path string, item object) error {
	for _, method := range slices.Sorted(maps.Keys(item)) {
		if err := b.add(path, method, at(item, method)); err != nil {
			return err
		}
	}
	return nil
}

func (b *builder) add(path, method string, op object) error {
	item := at(b.paths, path)
	if item[method] != nil {
		return fmt.Errorf("%s %s is described twice", method, path)
	}
	if item == nil {
		item = object{}
		for _, match := range pathParameter.FindAllStringSubmatch(path, -1) {
			item["parameters"] = append(list(item["parameters"]), object{"in": "path", "name": match[1], "required": true, "type": "string"})
		}
		b.paths[path] = item
	}
	item[method] = op
	b.complete(op)
	for _, name := range list(op["tags"]) {
		if !slices.ContainsFunc(b.tags, func(tag object) bool { return tag["name"] == name }) {
			b.tags = append(b.tags, object{"name": name})
		}
	}
	return nil
}

// complete adds what a file can leave out.
func (b *builder) complete(op object) {
	responses := at(op, "responses")
	for status := range responses {
		if r := at(responses, status); r != nil && r["schema"] == nil && (status >= "400" || status == "default") {
			r["schema"] = b.errorSchema
		}
	}
	if responses == nil {
		op["responses"] = object{"default": object{"description": "UNDOCUMENTED RESPONSE"}}
	}
	if op["produces"] == nil {
		op["produces"] = []any{mediaJSON}
	}
	if id, _ := op["operationId"].(string); slices.Contains(b.public, id) {
		op["security"] = []any{}
	} else if op["security"] == nil {
		op["security"] = b.security
	}
}
