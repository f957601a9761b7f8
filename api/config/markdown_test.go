package config

import (
	"fmt"
	"strings"
	"time"

	"quinto/plugins"
)

// kind describes the type of a row's value for the documentation.
func (s Setting) kind() string {
	switch s.field(&Config{}).(type) {
	case *bool:
		return "true or false"
	case *int, *int64, *time.Duration:
		text := fmt.Sprintf("whole number, %d to %d", s.Min, s.Max)
		if s.Optional {
			text += ", or empty"
		}
		return text
	case *[]string, grant:
		return "list"
	}
	return "text"
}

// The texts of docs/reference/settings.md between its tables, with ~ for a backquote.
const (
	docsIntro = `# Settings

~make docs~ writes this page from the tables in ~api/config~, and from what plugins declare.

The settings file has Kinto's INI format: ~[server:main]~ has the host and the port, and
~[app:main]~ everything else. A warning names each other key of ~[server:main]~.

- ~%(name)s~ inserts another key of the section or of ~[DEFAULT]~. ~%(here)s~ is the folder of the
  file.
- Names can start with ~kinto.~. The node does not start if both forms are there with different
  values.
- A setting can be there only once. To add a plugin, add its name to the ~includes~ that is there.
- Spaces and line breaks separate the items of a list. A value that is JSON is read as JSON.
- Every setting of ~[app:main]~ can come from the environment: its name in upper case, with ~_~ for
  ~.~ and ~-~, with or without ~KINTO_~ in front (~KINTO_PAGINATE_BY~, ~QUINTO_DATA_DIR~).
- A secret can [come from a file](../how-to/change-settings.md#secrets-in-files): add ~_file~ to
  its name, or ~_FILE~ in the environment.
- A flag wins over the environment, the environment over the file, and the file over the default.
- Unknown names are ignored. One warning lists them.

[Limits](limits.md) says what happens when a limit is reached. Some settings can
[change without a restart](../how-to/change-settings.md).

`
	docsFamilies = `Some settings have a name in them:

- ~multiauth.policy.<name>.use~, and the policy's parameters, for each name in ~multiauth.policies~.
- ~event_listeners.<name>.use~, ~.actions~ (~create update delete~ by default, also ~flush~),
  ~.resources~ (all by default), ~.url~, ~.secret~ and others, for each name in ~event_listeners~.
- ~<resource>_cache_expires_seconds~: how long anonymous clients can cache answers about a resource
  (bucket, collection, group, record). 0: not at all. For records, the more specific
  ~<bucket>.record_cache_expires_seconds~ and ~<bucket>.<collection>.record_cache_expires_seconds~
  win, also in the older forms with ~_~. The attribute ~cache_expires~ of a collection wins if it is
  higher. It can be up to 2,147,483,648 seconds.
- ~plural_<resource>_<method>_enabled~ and ~object_<resource>_<method>_enabled~: with ~false~, this
  method on lists or objects of the resource is 405.

`
	docsPlugins = `## Settings of built-in plugins

They have an effect if ~includes~ names the plugin, or a policy uses it: see [Plugins](plugins.md).

`
	docsIgnored = `## Kinto's settings without effect

A node that starts with one of these names it in a warning, and says what to do instead. That also
holds for variables that begin with ~KINTO_~.

`
)

// Markdown renders the table and the settings of modules as docs/reference/settings.md.
func Markdown(modules []plugins.Module) string {
	declared := declaredBy(modules)
	var ofPlugins []nameGroup
	for _, s := range declared {
		if s.Doc != "" && s.DefaultRate == "" {
			ofPlugins = append(ofPlugins, nameGroup{s.Name, s.Doc})
		}
	}
	var b strings.Builder
	text := func(s string) { b.WriteString(strings.ReplaceAll(s, "~", "`")) }
	section := func(title string, rows []Setting) {
		fmt.Fprintf(&b, "## %s\n\n| name | default | value | meaning |\n| --- | --- | --- | --- |\n", title)
		for _, row := range rows {
			value := row.Default
			if value != "" {
				value = "`" + value + "`"
			}
			fmt.Fprintf(&b, "| `%s` | %s | %s | %s |\n", strings.TrimPrefix(row.Name, serverPrefix), value, row.kind(), row.Doc)
		}
		b.WriteString("\n")
	}
	groups := func(column string, all []nameGroup) {
		b.WriteString("| names | " + column + " |\n| --- | --- |\n")
		for _, group := range all {
			fmt.Fprintf(&b, "| `%s` | %s |\n", strings.Join(strings.Fields(group.names), "` `"), group.what)
		}
	}
	text(docsIntro)
	section("[server:main]", serverSettings())
	section("[app:main]: Kinto's settings", append(kintoSettings(), principalSettings()...))
	text(docsFamilies)
	section("[app:main]: quinto's own settings", append(quintoSettings(), declared.rates()...))
	text(docsPlugins)
	groups("for", ofPlugins)
	b.WriteString("\n")
	text(docsIgnored)
	groups("what to do instead", kintoWithoutEffect())
	return b.String()
}
