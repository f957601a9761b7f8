// Package hooks has what kinto-emailer and kinto-slack share: hooks in the metadata of a collection or
// its bucket, their filters, and the placeholders of their templates. Its API is not stable.
package hooks

import (
	"fmt"
	"maps"
	"strings"
	"time"

	"github.com/dlclark/regexp2/v2"

	"quinto/fsm"
	"quinto/fsm/canon"
	"quinto/plugins"
	"quinto/plugins/kit/mailer"
)

const (
	// Max bounds the hooks in the metadata of one object.
	Max = 100
	// PatternAttempts is how often to try after ErrPattern, which can happen on a busy machine.
	PatternAttempts = 3
	// maxOperators bounds the groups and repetitions in a pattern. The time to compile it grows with
	// the cube of their number.
	maxOperators    = 60
	matchTime       = 20 * time.Millisecond
	resourceChanged = `"kinto.core.events.ResourceChanged"`
)

// ErrPattern means that a pattern takes too long, so it is not known whether it matches.
var ErrPattern = fmt.Errorf("a pattern of a hook takes more than %v", matchTime)

// Notifier has the methods of a plugins.Notifier that are the same for all hooks. A plugin embeds it.
type Notifier struct{}

// FilterHash implements plugins.Notifier. Hooks are not part of it.
func (Notifier) FilterHash() []byte { return []byte("1") }

// Match implements plugins.Notifier: hooks are about collections and records.
func (Notifier) Match(e *fsm.Event) bool {
	kind := plugins.KindName(e.Path)
	return e.Action != fsm.ActionFlush && (kind == "record" || kind == "collection")
}

// Partition implements plugins.Notifier.
func (Notifier) Partition(e *fsm.Event) string { return plugins.CollectionPartition(e) }

// Metadata returns the data of the change's collection if they have a member, or else those of its
// bucket, or nil. Errors are those of r.
func Metadata(r fsm.Reader, d *plugins.Delivery, member string) (canon.Value, error) {
	bucket, path := fsm.Scopes(d.Event.Path)
	collection := d.New
	if path != d.Event.Path {
		o, err := r.Get(path)
		if err != nil {
			return nil, err
		}
		collection = &o
	} else if collection == nil {
		collection = d.Old // deleted
	}
	if collection != nil {
		if _, ok := canon.Value(collection.Data).Get(member); ok {
			return collection.Data, nil
		}
	}
	o, err := r.Get(bucket)
	return o.Data, err
}

// Changed reports whether a write gives a bucket or a collection another value of a member.
func Changed(c *plugins.Change, member string) bool {
	if c.New == nil || c.Kind != "bucket" && c.Kind != "collection" {
		return false
	}
	var old canon.Value
	if c.Old != nil {
		old, _ = canon.Value(c.Old.Data).Get(member)
	}
	now, has := canon.Value(c.New.Data).Get(member)
	return has && !canon.Equal(old, now)
}

// Values are placeholders, by name.
type Values map[string]canon.Value

func quoted(s string) canon.Value { return canon.AppendString(nil, s) }

// ServerValues returns the placeholders from the settings. The address and the browser of the client
// are empty, because the log does not have them.
func ServerValues(s *plugins.Settings) Values {
	root, settings := "", canon.Value("{}")
	if host := s.Text("http_host", ""); host != "" {
		root = s.Text("http_scheme", "http") + "://" + host + "/v1/"
	}
	for _, name := range []string{"project_name", "project_version"} {
		if text, ok := s.Lookup(name); ok {
			settings = canon.Set(settings, name, quoted(text))
		}
	}
	return Values{"client_address": quoted(""), "user_agent": quoted(""), "root_url": quoted(root), "settings": settings,
		"record_id": quoted("{record_id}"), "collection_id": quoted("{collection_id}")}
}

// Events returns v with the placeholders of a change, for each event that the change is in Kinto:
// ResourceChanged, and then the one that a plugin has named.
func (v Values) Events(d *plugins.Delivery) []Values {
	changed := maps.Clone(v)
	maps.Insert(changed, canon.Value(plugins.Payload(d)).Each)
	changed["id"] = quoted(d.Event.Path.ID())
	all := []Values{changed}
	if d.Event.Annotation != "" {
		all = append(all, maps.Clone(changed))
	}
	changed["event"] = canon.Value(resourceChanged)
	return all
}

// Filters are the fields of a hook that choose events. A text that begins with ^ is a pattern.
type Filters map[string]string

// ReadFilters returns the filters of a hook, or why they cannot be used.
func ReadFilters(hook canon.Value) (f Filters, why string) {
	f = Filters{}
	for _, name := range []string{"event", "action", "resource_name", "id", "record_id", "collection_id"} {
		given, ok := hook.Get(name)
		if !ok {
			continue
		}
		text, ok := given.String()
		if ok = ok && len(text) <= mailer.MaxLineBytes; ok && strings.HasPrefix(text, "^") {
			if operators(text) > maxOperators {
				return nil, fmt.Sprintf("Invalid %q: a regular expression can have up to %d of the characters ( ? * + {.", name, maxOperators)
			}
			_, err := pattern(text)
			ok = err == nil
		}
		if !ok {
			return nil, fmt.Sprintf("Invalid %q: a text or a regular expression of up to %d bytes is needed.", name, mailer.MaxLineBytes)
		}
		f[name] = text
	}
	return f, ""
}

func operators(text string) (n int) {
	for _, c := range "(?*+{" {
		n += strings.Count(text, string(c))
	}
	return n
}

// pattern compiles a pattern for Python's re.match, including lookaround.
func pattern(text string) (*regexp2.Regexp, error) {
	re, err := regexp2.Compile(`\A(?:`+text+`)`, regexp2.OptionMaintainCaptureOrder(), regexp2.RE2) // RE2 allows Python's names of groups
	if err == nil {
		re.MatchTimeout = matchTime
	}
	return re, err
}

// Match reports whether an event with these values passes all filters. Error: ErrPattern.
func (f Filters) Match(values Values) (bool, error) {
	var slow error
	for name, filter := range f {
		value, _ := values[name].String()
		switch {
		case name == "event" && filter == "kinto.core.events.AfterResourceChanged":
			if string(values[name]) != resourceChanged { // kinto-emailer's documentation has the other name
				return false, nil
			}
			continue
		case !strings.HasPrefix(filter, "^"):
			if value != filter {
				return false, nil
			}
			continue
		}
		re, err := pattern(filter)
		if err != nil {
			return false, err
		}
		switch ok, err := re.MatchString(value); {
		case err != nil:
			slow = fmt.Errorf("%w: %q: %.100q", ErrPattern, name, filter) // another filter may still exclude the event
		case !ok:
			return false, nil
		}
	}
	return slow == nil, slow
}
