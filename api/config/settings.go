package config

import (
	"slices"
	"strings"
	"time"
)

// Setting is one row of the table of settings.
type Setting struct {
	// Name is written without `kinto.`; rows of [server:main] are `server.<key>`.
	Name string
	// Default is the value, written as in a file.
	Default string
	// Doc describes the setting in one sentence.
	Doc string
	// Min and Max limit a number, in the unit that is in the name.
	Min, Max int64
	// Unit is the unit of a duration.
	Unit time.Duration
	// Optional allows an empty value for a number. It means 0.
	Optional bool
	// Secret values are never repeated in an error.
	Secret bool

	// check refuses a text and says what is allowed. Nil accepts everything.
	check func(text string) (allowed string, ok bool)
	// field returns where the value is stored: a pointer to string, bool, int, int64, []string,
	// time.Duration or plugins.Rate, a grant or a named. Nil: the setting is known, but has no effect.
	field func(c *Config) any
}

// grant is where a `<resource>_<permission>_principals` setting is stored.
type grant struct {
	into map[string][]string
	key  string
}

const (
	serverPrefix = "server."
	kintoPrefix  = "kinto."

	policyPrefix   = "multiauth.policy."
	listenerPrefix = "event_listeners."
)

// Settings returns all rows in the order of the documentation.
func Settings() []Setting {
	return slices.Concat(serverSettings(), kintoSettings(), principalSettings(), quintoSettings())
}

// knowledge returns a function that reports whether quinto or Kinto has a setting with a name
// (without `kinto.`), and whether it has an effect in quinto. Those that plugins declare have
// an effect.
func knowledge(declared declarations) func(name string) (known, effect bool) {
	rows := map[string]bool{"use": true}
	for _, row := range Settings() {
		rows[row.Name] = !strings.HasPrefix(row.Name, serverPrefix)
	}
	groups := kintoWithoutEffect()
	return func(name string) (known, effect bool) {
		if rows[name] || strings.HasPrefix(name, policyPrefix) || strings.HasPrefix(name, listenerPrefix) || edgeFamily(name) {
			return true, true
		}
		if _, ok := declared.find(name); ok {
			return true, true
		}
		return slices.ContainsFunc(groups, func(group nameGroup) bool { return matches(group.names, name) }), false
	}
}
