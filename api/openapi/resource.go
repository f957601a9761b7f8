package openapi

import (
	"cmp"
	_ "embed"
	"fmt"
	"slices"
	"strings"

	"go.yaml.in/yaml/v4"
)

//go:embed resource.yaml
var resourceFile string

// Resource is a kind of object, with a URL for its list and one for each object.
type Resource struct {
	// Name and Plural are used in tags and in the ids of operations: "bucket", "buckets".
	Name, Plural string
	// Path is the path of the list: "/buckets/{bucket_id}/groups".
	Path string
	// Param is the name of the object's id in the path; "": "id".
	Param       string
	Permissions []string
	// File has the schema of the data in its definitions, under Name; "": any data is allowed.
	File string
	// ListMethods and ObjectMethods are the methods that exist. HEAD and OPTIONS are not shown.
	ListMethods, ObjectMethods []string
}

// addResource adds the operations of a kind.
func (b *builder) addResource(r *Resource) error {
	file, err := r.describe()
	if err != nil {
		return fmt.Errorf("kind %s: %w", r.Name, err)
	}
	add := func(path string, item object, methods []string) error {
		for method := range item {
			if !slices.Contains(methods, strings.ToUpper(method)) {
				delete(item, method)
			}
		}
		return b.addPath(path, item)
	}
	if err := add(r.Path, at(file, "paths", "/list"), r.ListMethods); err != nil {
		return err
	}
	return add(r.Path+"/{"+cmp.Or(r.Param, "id")+"}", at(file, "paths", "/object"), r.ObjectMethods)
}

// describe returns resource.yaml with the names, the permissions and the data of r.
func (r *Resource) describe() (object, error) {
	names := strings.NewReplacer("KIND_NAME", r.Name, "KIND_PLURAL", r.Plural, "KIND_TAG", strings.ToUpper(r.Plural[:1])+r.Plural[1:])
	var file object
	if err := yaml.Unmarshal([]byte(names.Replace(resourceFile)), &file); err != nil {
		return nil, err
	}
	definitions, permissions := at(file, "definitions"), object{}
	for _, p := range r.Permissions {
		permissions[p] = object{"title": title(p), "type": "array", "items": object{"type": "string"}}
	}
	at(definitions, "Permissions")["properties"] = permissions
	if r.File != "" {
		own, err := load(r.File)
		if err != nil {
			return nil, err
		}
		data := at(own, "definitions", r.Name)
		if data == nil {
			return nil, fmt.Errorf("its file has no definition %q", r.Name)
		}
		definitions["Data"] = data
		if data["required"] != nil {
			at(definitions, "Object")["required"] = []any{"data"}
		}
	}
	return dereference(file)
}

// title returns a name as Kinto's framework writes it in titles: "Collection:Create".
func title(name string) string {
	out, upper := []byte(strings.ReplaceAll(name, "_", " ")), true
	for i, c := range out {
		letter := c >= 'a' && c <= 'z' || c >= 'A' && c <= 'Z'
		if letter && upper {
			out[i] &^= 0x20
		}
		upper = !letter
	}
	return string(out)
}
