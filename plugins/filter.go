package plugins

import (
	"fmt"
	"path"
	"slices"
	"strings"

	"quinto/fsm"
	"quinto/fsm/canon"
)

// FilterSettings are the names in Settings.Params that NewFilter reads.
var FilterSettings = [...]string{"bucket", "collection", "id", "fields", "events"}

// Filter chooses changes by the settings actions, resources, bucket, collection, id, events and fields
// of a listener. An empty list accepts everything.
type Filter struct {
	actions     []string
	resources   []string
	buckets     []string // ids; * stands for any text
	collections []string
	ids         []string // of the object itself
	events      []string // names that plugins give
	fields      []string // names in the data, with dots for nested members
}

// NewFilter reads the filter of a listener. The error names the setting.
func NewFilter(s Settings) (Filter, error) {
	f := Filter{
		actions:     slices.DeleteFunc(slices.Clone(s.Actions), func(a string) bool { return a == "read" }),
		resources:   slices.Clone(s.Resources),
		buckets:     strings.Fields(s.Params["bucket"]),
		collections: strings.Fields(s.Params["collection"]),
		ids:         strings.Fields(s.Params["id"]),
		events:      strings.Fields(s.Params["events"]),
		fields:      strings.Fields(s.Params["fields"]),
	}
	if len(f.actions) == 0 && len(s.Actions) > 0 {
		f.actions = []string{"none"} // only reads were chosen, and these are never notified
	}
	for _, list := range [][]string{f.actions, f.resources, f.buckets, f.collections, f.ids, f.events} {
		slices.Sort(list)
	}
	for _, a := range s.Actions {
		if !slices.Contains([]string{"create", "update", "delete", "read", "flush"}, a) {
			return f, fmt.Errorf("actions: %q is not create, update, delete or flush", a)
		}
	}
	for _, p := range slices.Concat(f.buckets, f.collections, f.ids, f.events) {
		if _, err := path.Match(p, ""); err != nil {
			return f, fmt.Errorf("bucket, collection, id, events: %q is not a valid pattern", p)
		}
	}
	return f, nil
}

// String returns the same text for filters with the same settings. It is meant for FilterHash.
// It leaves out the fields, because Match does not use them.
func (f *Filter) String() string {
	text := fmt.Sprintf("1|%q|%q|%q|%q", f.actions, f.resources, f.buckets, f.collections)
	if len(f.ids) > 0 {
		text += fmt.Sprintf("|%q", f.ids)
	}
	if len(f.events) > 0 {
		text += fmt.Sprintf("|events %q", f.events)
	}
	return text
}

// Match implements Match of Notifier.
func (f *Filter) Match(e *fsm.Event) bool {
	if e.Action == fsm.ActionFlush { // only if the settings name it: Kinto's listeners never get it
		return slices.Contains(f.actions, e.Action.String())
	}
	if len(f.events) > 0 && (e.Annotation == "" || !f.choosesEvent(EventName(e))) {
		return false
	}
	return !slices.ContainsFunc(outboxes, e.Path.Under) && f.Accepts(e.Action, e.Path)
}

// choosesEvent also takes the last part of a name for the whole, as people call a class of Python.
func (f *Filter) choosesEvent(name string) bool {
	return likeOne(f.events, name) || likeOne(f.events, name[strings.LastIndex(name, ".")+1:])
}

// Accepts reports whether the filter chooses this action on the object at p, ignoring its data.
func (f *Filter) Accepts(action fsm.Action, p fsm.Path) bool {
	if !accepts(f.actions, action.String()) || !accepts(f.resources, KindName(p)) || len(f.ids) > 0 && !likeOne(f.ids, p.ID()) {
		return false
	}
	if len(f.buckets) == 0 && len(f.collections) == 0 {
		return true
	}
	bucket, collection := len(f.buckets) == 0, len(f.collections) == 0
	Segments(p, func(plural, id string) bool {
		switch plural {
		case "buckets":
			bucket = bucket || likeOne(f.buckets, id)
		case "collections":
			collection = collection || likeOne(f.collections, id)
			return false
		}
		return true
	})
	return bucket && collection
}

// Concerns reports whether the change from old to new adds, removes or changes one of the
// fields. old or new is nil if it does not exist.
func (f *Filter) Concerns(old, new *fsm.Object) bool {
	if len(f.fields) == 0 {
		return true
	}
	return slices.ContainsFunc(f.fields, func(name string) bool {
		before, was := field(old, name)
		after, is := field(new, name)
		return was != is || is && !canon.Equal(before, after)
	})
}

// Choose removes from a delivery the objects that the filter's fields do not concern. It returns
// false if nothing is left.
func (f *Filter) Choose(d *Delivery) bool {
	if d.Event.Action == fsm.ActionFlush {
		return true
	}
	if d.Impacted == nil {
		return f.Concerns(d.Old, d.New)
	}
	d.Impacted = slices.DeleteFunc(slices.Clone(d.Impacted), func(i Impacted) bool { return !f.Concerns(i.Old, i.New) })
	if len(d.Impacted) == 0 {
		return false
	}
	d.Event, d.Old, d.New = d.Impacted[0].Event, d.Impacted[0].Old, d.Impacted[0].New
	return true
}

func field(o *fsm.Object, name string) (canon.Value, bool) {
	if o == nil {
		return nil, false
	}
	return canon.Value(o.Data).GetPath(strings.Split(name, ".")...)
}

func accepts(list []string, s string) bool { return len(list) == 0 || slices.Contains(list, s) }

func likeOne(patterns []string, id string) bool {
	return slices.ContainsFunc(patterns, func(p string) bool {
		ok, _ := path.Match(p, id)
		return ok
	})
}
