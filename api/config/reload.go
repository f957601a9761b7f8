package config

import (
	"maps"
	"slices"
	"strings"

	"quinto/internal/setting"
)

// reloadable has patterns for the settings that a running node can change, besides event listeners,
// certificates and the rates of plugins. Whoever uses one of them reads it from Config.Current.
const reloadable = `quinto.log_level quinto.rate_* quinto.quota_* backoff backoff_percentage
	batch_max_requests paginate_by storage_max_fetch_size quinto.last_modified_ahead_hours
	quinto.limit_body_bytes quinto.limit_record_bytes quinto.limit_page_bytes quinto.limit_depth
	quinto.limit_members quinto.limit_key_bytes quinto.limit_connections quinto.limit_streams
	quinto.limit_user_streams quinto.limit_listeners quinto.attachments_user_bytes
	quinto.attachments_bucket_bytes aws_*`

// Changes has the names of the settings that differ from those in force, sorted.
type Changes struct {
	// Applied can change while the node runs.
	Applied []string `json:"applied"`
	// Restart keep their values until the next start.
	Restart []string `json:"restart"`
	// Ignored are unknown, or have no effect.
	Ignored []string `json:"ignored"`
}

// Current returns the settings in force: those of the last Adopt, or c. They never change, so any
// goroutine may read them. Copies of c follow Adopt too, and lose what was changed in the copy.
func (c *Config) Current() *Config {
	if c.from != nil {
		if next := c.from.adopted.Load(); next != nil {
			return next
		}
	}
	return c
}

// Adopt puts a result of Merge in force.
func (c *Config) Adopt(next *Config) { c.from.adopted.Store(next) }

// Reread loads the file of c and the files with secrets again, with the same environment and flags.
// Errors are those of Load.
func (c *Config) Reread() (*Config, error) { return Load(c.from.opts) }

// Merge returns the settings in force, with those values of wanted that need no restart. listeners
// says whether the event listeners are among them. The error wraps ErrInvalid: a new value does not
// fit one that stays.
func (c *Config) Merge(wanted *Config, listeners bool) (*Config, Changes, error) {
	old := c.Current().from
	l := &loader{opts: old.opts, declared: old.declared, env: maps.Clone(old.env), values: maps.Clone(old.values), logging: old.logging, formerSecrets: old.secrets()}
	old.mu.Lock()
	l.lookedUp = maps.Clone(old.lookedUp)
	old.mu.Unlock()
	var changes Changes
	knows := knowledge(l.declared)
	before, after := old.texts(), wanted.from.texts()
	for name, from := range l.lookedUp { // a variable can name a file that has changed
		now, _ := wanted.from.environ(name)
		before[name], after[name] = from.text, now.text
	}
	names := maps.Clone(before)
	maps.Copy(names, after)
	for _, name := range slices.Sorted(maps.Keys(names)) {
		switch _, effect := knows(name); {
		case before[name] == after[name]:
		case !effect && !strings.HasPrefix(name, serverPrefix):
			changes.Ignored = append(changes.Ignored, name)
		case l.canChange(name, before[name], after[name], listeners):
			changes.Applied = append(changes.Applied, name)
			delete(l.values, name)
			if from, given := wanted.from.values[name]; given {
				l.values[name] = from
			}
			if from, given := wanted.from.environ(name); given {
				l.env[kintoVariable+variableOf(name)] = from
			}
		default:
			changes.Restart = append(changes.Restart, name)
		}
	}
	if old.logging != wanted.from.logging {
		changes.Restart = slices.Insert(changes.Restart, 0, "[loggers]")
	}
	next, err := l.build()
	return next, changes, err
}

func (l *loader) canChange(name, before, after string, listeners bool) bool {
	switch {
	case strings.HasPrefix(name+".", listenerPrefix):
		return listeners
	case strings.HasPrefix(name, "quinto.http_tls_"), strings.HasPrefix(name, "quinto.cluster_tls_"):
		return before != "" && after != "" // an open port cannot begin or stop to use TLS
	}
	s, _ := l.declared.find(name)
	return s.DefaultRate != "" || matches(reloadable, name)
}

// texts returns the values of all settings, also the defaults.
func (l *loader) texts() map[string]string {
	all := map[string]string{}
	for _, row := range l.table() {
		all[row.Name] = row.Default
	}
	for name, from := range l.values {
		all[name] = strings.TrimSpace(setting.Text(from.text))
	}
	return all
}
