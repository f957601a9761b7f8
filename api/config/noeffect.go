package config

import (
	"maps"
	"path"
	"slices"
	"strings"
)

// What to do about a name that is in no group of kintoWithoutEffect.
const (
	noPlugin      = "no plugin of this program reads that; remove the setting"
	noSuchPlugin  = "this program is built without that plugin, and cannot load those in Python; remove the name, or see docs/reference/plugins.md"
	noSuchPolicy  = "this program is built without that policy; remove it from multiauth.policies, or use a release of quinto"
	noEffectWords = "without effect: "
)

// noteNoEffect adds something to NoEffect, with what to do instead.
func (c *Config) noteNoEffect(what, advice string) {
	if c.advised == nil {
		c.advised = map[string][]string{}
	}
	c.NoEffect, c.advised[advice] = append(c.NoEffect, what), append(c.advised[advice], what)
}

// noEffectWarnings returns one line for each advice, with the settings that it is for.
func (c *Config) noEffectWarnings() (lines []string) {
	for _, advice := range slices.Sorted(maps.Keys(c.advised)) {
		names := strings.Join(slices.Sorted(slices.Values(c.advised[advice])), ", ")
		lines = append(lines, noEffectWords+names+": "+strings.ReplaceAll(advice, "`", ""))
	}
	return lines
}

// adviceFor returns what to do instead of a setting; "": it is not in kintoWithoutEffect. The name
// can also be that of a variable, without kintoVariable.
func adviceFor(name string) string {
	for _, group := range kintoWithoutEffect() {
		if matchesVariable(strings.Fields(group.names), name) {
			return group.what
		}
	}
	return ""
}

// adviceForServer returns what to do instead of a key of [server:main].
func adviceForServer(key string) string {
	switch {
	case key == "listen" || key == "bind" || strings.HasPrefix(key, "unix_socket"):
		return "set host and port instead"
	case strings.HasPrefix(key, "trusted_proxy"):
		return "set quinto.trusted_proxies instead"
	case key == "url_scheme":
		return "set http_scheme instead"
	case key == "url_prefix":
		return "quinto serves /v1 at the root of its host; give it a host of its own"
	case key == "max_request_body_size":
		return "set quinto.limit_body_bytes instead"
	}
	return "only a server in Python needs that; remove the setting"
}

// matchesVariable reports whether a name matches one of patterns, if both are spelled as variables.
func matchesVariable(patterns []string, name string) bool {
	return slices.ContainsFunc(patterns, func(pattern string) bool {
		match, err := path.Match(variableOf(pattern), variableOf(name))
		return err == nil && match
	})
}

// noSettings are variables with kintoVariable that are no settings: the name of the file, and what
// Docker and Kubernetes set for a service whose name begins with kinto.
var noSettings = []string{"INI", "*PORT", "*PORT_*_TCP*", "*SERVICE_HOST", "*SERVICE_PORT_*"}

// sortOutEnvironment notes settings that are unknown or without effect and only in the environment, as
// is usual in containers. Variables without kintoVariable can be meant for other programs.
func (l *loader) sortOutEnvironment(c *Config) {
	read := append([]string{policyPrefix + "*", listenerPrefix + "*"}, l.declared.patterns()...)
	read = slices.AppendSeq(read, maps.Keys(l.values))
	for variable, from := range l.env {
		name, ours := strings.CutPrefix(variable, kintoVariable)
		if from.text != "" {
			c.Variables = append(c.Variables, name)
		}
		if !ours || from.text == "" || matchesVariable(read, name) || matchesVariable(read, strings.TrimSuffix(name, "_FILE")) {
			continue
		}
		if advice := adviceFor(name); advice != "" {
			c.noteNoEffect(variable, advice)
		} else if !matchesVariable(noSettings, name) {
			c.Unknown = append(c.Unknown, variable)
		}
	}
}
