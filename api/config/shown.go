package config

import (
	"cmp"
	"maps"
	"regexp"
	"slices"
	"strings"

	"quinto/internal/setting"
)

// Shown is a setting as an operator may see it. It contains no secret.
type Shown struct {
	// Name is written without `kinto.`.
	Name string `json:"name"`
	// Value is empty if it is Hidden. In a URL, "…" stands for the parts that can be secret.
	Value string `json:"value"`
	// Hidden means that a value is set, and that it is a secret or could be one.
	Hidden bool `json:"hidden,omitempty"`
	// Source is "default", "file", "environment" or "command line".
	Source string `json:"source"`
	// Ignored means that the setting is unknown, or has no effect.
	Ignored bool `json:"ignored,omitempty"`
	// Shared means that the setting changes answers, so that all nodes need the same value.
	Shared bool `json:"shared,omitempty"`
	// Doc describes the setting. It is empty for those of plugins, except rates.
	Doc string `json:"doc,omitempty"`
}

// shortestSecret is the length from which Censor looks for a value. Shorter ones occur in any text.
const shortestSecret = 8

var (
	// harmless matches the last word of those settings outside the table whose values are shown.
	// It lists what is harmless and not what is secret, so that a new plugin cannot leak by mistake.
	harmless = regexp.MustCompile(`(^|[._])(use|actions|resources|principals|enabled|seconds|minutes|hours|days|bytes|size|count|threshold|` +
		`bucket|collections?|fields?|failure|host|hostname|ports?|networks|tls|ssl|senders?|prefix|title|color|scopes|audience|generator|` +
		`listname|stream|subject|maxlen|user_ids|as_kinto|password_hashes|public_only|max_hooks|extensions|mimetypes|randomize|keep_old_files)$`)
	secretName = regexp.MustCompile(`(?i)secret|password|token|credential|key|authorization`)
	// anyURL matches scheme, host, path and the rest.
	anyURL = regexp.MustCompile(`([a-zA-Z][a-zA-Z0-9+.-]*://)([^\s"/?#]*)([^\s"?#]*)([^\s"]*)`)
)

// Shown returns the settings that count on this node, sorted by name: all of the table, and the
// others that are set.
func (c *Config) Shown() []Shown {
	if c.from == nil {
		return nil
	}
	given, knows := c.Current().from.given(), knowledge(c.from.declared)
	var all []Shown
	for _, row := range c.from.table() {
		from, ok := given[row.Name]
		if !ok {
			from = entry{text: row.Default, source: "default"}
		}
		delete(given, row.Name)
		row.Secret = row.Secret || from.file != ""
		s := Shown{Name: row.Name, Source: from.origin(), Doc: row.Doc, Hidden: row.Secret && from.line() != ""}
		if !row.Secret {
			s.Value = cutURLs(from.line(), true)
		}
		all = append(all, s)
	}
	for name, from := range given {
		_, effect := knows(name)
		s, text := Shown{Name: name, Source: from.origin(), Ignored: !effect}, from.line()
		isURL := anyURL.FindString(text) == text && !secretName.MatchString(name)
		if from.file == "" && (harmless.MatchString(name) || isURL) {
			s.Value = cutURLs(text, false)
		} else {
			s.Hidden = text != ""
		}
		all = append(all, s)
	}
	for i := range all {
		all[i].Shared = !all[i].Ignored && c.from.changesAnswers(all[i].Name)
	}
	slices.SortFunc(all, func(a, b Shown) int { return cmp.Compare(a.Name, b.Name) })
	return all
}

// Censor returns a function that removes the secrets of the settings from a text, and all of a URL
// except its host. Nobody logs them on purpose, but errors of other programs can repeat them.
func (c *Config) Censor() func(text string) string {
	var pairs []string
	if c.from != nil {
		for _, secret := range c.Current().from.secrets() {
			pairs = append(pairs, secret, "…")
		}
	}
	secrets := strings.NewReplacer(pairs...)
	return func(text string) string { return cutURLs(secrets.Replace(text), false) }
}

// secrets returns the secret values that the settings have or had, the longest first.
func (l *loader) secrets() []string {
	all := slices.Clone(l.formerSecrets)
	for name, from := range l.given() {
		if from.file != "" || secretName.MatchString(name) && !harmless.MatchString(name) {
			all = append(append(all, setting.Text(from.text)), setting.List(from.text)...)
		}
	}
	slices.SortFunc(all, func(a, b string) int { return cmp.Or(len(b)-len(a), cmp.Compare(a, b)) })
	return slices.DeleteFunc(slices.Compact(all), func(s string) bool { return len(s) < shortestSecret })
}

// cutURLs removes credentials and queries from the URLs in text. Paths go too unless keepPath is
// set: many receivers of webhooks have their secret there.
func cutURLs(text string, keepPath bool) string {
	return anyURL.ReplaceAllStringFunc(text, func(url string) string {
		part := anyURL.FindStringSubmatch(url)
		switch scheme, host, path, rest := part[1], part[2], part[3], part[4]; {
		case strings.Contains(url, "@"): // a password can contain what ends a host
			return scheme + "…"
		case len(path) > 1 && !keepPath:
			return scheme + host + "/…"
		case rest != "":
			return scheme + host + path + "…"
		}
		return url
	})
}

// given returns all values that are set, also those that only plugins know.
func (l *loader) given() map[string]entry {
	all := maps.Clone(l.values)
	l.mu.Lock()
	defer l.mu.Unlock()
	for name, from := range l.lookedUp {
		if _, ok := all[name]; !ok {
			all[name] = from
		}
	}
	return all
}

func (e entry) line() string { return strings.Join(strings.Fields(setting.Text(e.text)), " ") }

func (e entry) origin() string {
	if e.section != "" {
		return "file"
	}
	return e.source
}
