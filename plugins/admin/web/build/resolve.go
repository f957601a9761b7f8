package main

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/evanw/esbuild/pkg/api"
)

// description is what package.json says about the files of a package.
type description struct {
	Module, Main string
	Exports      map[string]any
	SideEffects  any
}

// conditions are the ones for browsers and modules, in order of preference.
var conditions = []string{"browser", "module", "import", "default"}

// modules finds imported packages in one folder. By default, the bundler also looks for node_modules in
// all parent folders, so the result would depend on the place of the sources. A module that tests in
// Node.js need too is imported by its path in vendor.
func modules(folder string) api.Plugin {
	return api.Plugin{Name: "modules", Setup: func(b api.PluginBuild) {
		b.OnResolve(api.OnResolveOptions{Filter: `^[@a-z][^:]*$|^(\.\./)+vendor/`}, func(args api.OnResolveArgs) (result api.OnResolveResult, err error) {
			if args.Kind == api.ResolveEntryPoint {
				return result, nil
			}
			result.Path, result.SideEffects, err = find(folder, strings.TrimPrefix(strings.TrimLeft(args.Path, "./"), "vendor/"))
			return result, err
		})
	}}
}

// find returns the file for an import such as "preact/hooks".
func find(folder, imported string) (string, api.SideEffects, error) {
	name, inner, _ := strings.Cut(imported, "/")
	if strings.HasPrefix(name, "@") {
		scoped, rest, _ := strings.Cut(inner, "/")
		name, inner = name+"/"+scoped, rest
	}
	data, err := os.ReadFile(filepath.Join(folder, name, "package.json"))
	if err != nil {
		return "", 0, err
	}
	var about description
	if err := json.Unmarshal(data, &about); err != nil {
		return "", 0, fmt.Errorf("%s: %w", name, err)
	}
	file := about.file(inner)
	if file == "" {
		return "", 0, fmt.Errorf("%s has no module %q", name, imported)
	}
	effects := api.SideEffectsTrue
	if about.SideEffects == false {
		effects = api.SideEffectsFalse
	}
	return filepath.Join(folder, name, file), effects, nil
}

// file returns the path of a module of the package; "" is the package itself.
func (d *description) file(inner string) string {
	key := "."
	if inner != "" {
		key += "/" + inner
	}
	found := d.Exports[key]
	if found == nil && inner == "" && d.Exports["import"] != nil { // the conditions of the only module
		found = d.Exports
	}
	for {
		switch value := found.(type) {
		case string:
			return value
		case map[string]any:
			found = nil
			for _, condition := range conditions {
				if found = value[condition]; found != nil {
					break
				}
			}
		default:
			if inner != "" {
				return inner
			}
			if d.Module != "" {
				return d.Module
			}
			return d.Main
		}
	}
}
