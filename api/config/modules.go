package config

import (
	"path"
	"slices"
	"strings"

	"quinto/plugins"
)

// plugin returns the module that `includes` can load by this name, or nil.
func (o *Options) plugin(name string) *plugins.Module { return o.module(name, false) }

// policy returns the module of a class of authentication policies, or nil.
func (o *Options) policy(class string) *plugins.Module { return o.module(class, true) }

func (o *Options) module(name string, policy bool) *plugins.Module {
	for i, m := range o.Modules {
		if m.Name == name && m.Policy == policy {
			return &o.Modules[i]
		}
	}
	return nil
}

// withParts returns the names in includes, each once, with their parts in place of those that have some.
func (o *Options) withParts(includes []string) (all []string) {
	for _, name := range includes {
		var parts []string
		for _, m := range o.Modules {
			if m.PartOf == name {
				parts = append(parts, m.Name)
			}
		}
		if parts == nil {
			parts = []string{name}
		}
		all = append(all, slices.DeleteFunc(parts, func(part string) bool { return slices.Contains(all, part) })...)
	}
	return all
}

// declarations are the settings of plugins.
type declarations []plugins.Setting

// declaredBy returns the settings of modules, each once.
func declaredBy(modules []plugins.Module) (all declarations) {
	for _, m := range modules {
		for _, s := range m.Settings {
			if !slices.ContainsFunc(all, func(other plugins.Setting) bool { return other.Name == s.Name }) {
				all = append(all, s)
			}
		}
	}
	return all
}

// find returns the first declaration that matches a name.
func (d declarations) find(name string) (plugins.Setting, bool) {
	for _, s := range d {
		if matches(s.Name, name) {
			return s, true
		}
	}
	return plugins.Setting{}, false
}

// Declared reports whether a plugin of the program declares a setting.
func (c *Config) Declared(name string) bool {
	if c.from == nil {
		return false
	}
	_, found := c.from.declared.find(name)
	return found
}

func (d declarations) patterns() (all []string) {
	for _, s := range d {
		all = append(all, strings.Fields(s.Name)...)
	}
	return all
}

// rates returns a row for each rate limit. The plugin reads the value itself.
func (d declarations) rates() (rows []Setting) {
	for _, s := range d {
		if s.DefaultRate != "" {
			rows = append(rows, rateSetting(s.Name, s.DefaultRate, s.Doc, func(*Config) any { return new(string) }))
		}
	}
	return rows
}

// table returns the rows of the server and of its plugins.
func (l *loader) table() []Setting { return append(Settings(), l.declared.rates()...) }

// matches reports whether a name matches one of the patterns, which spaces separate.
func matches(patterns, name string) bool {
	return slices.ContainsFunc(strings.Fields(patterns), func(pattern string) bool {
		match, _ := path.Match(pattern, name) // an invalid pattern matches nothing
		return match
	})
}
