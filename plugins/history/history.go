// Package history is Kinto's plugin kinto.plugins.history: it records who wrote what. Each write
// of a bucket, group, collection or record adds an entry to /buckets/{id}/history, in the same
// transaction. An entry refers to the written version and does not copy it
// (docs/adr/0006-history-refers-to-versions.md). Its API is not stable.
package history

import (
	"context"
	_ "embed"
	"fmt"
	"slices"
	"strings"
	"uuid"

	"quinto/fsm"
	"quinto/fsm/canon"
	"quinto/plugins"
)

func init() {
	plugins.Register(plugins.Module{Name: "kinto.plugins.history", New: func() any { return new(History) },
		Settings: []plugins.Setting{
			{Name: "history.exclude_resources history.exclude_user_ids", Doc: "`kinto.plugins.history`: URIs and users for which no history is kept"},
			{Name: "history.auto_trim_max_count history.auto_trim_threshold history.auto_trim_user_ids", Doc: "`kinto.plugins.history`: how much history is kept"},
			{Name: "history_read_principals history_write_principals", Doc: "`kinto.plugins.history`: who can read all histories, and who can also delete them"},
		}})
}

// History is the plugin. Its settings never change after Provision.
type History struct {
	admins        []string // see everything
	explicit      bool     // users who could read the object at the time can always read the entry
	excluded      []string // URIs
	excludedUsers []string
	trimMax       int64 // entries of one kind in one bucket; 0: all are kept
	trimThreshold int64
	trimUsers     []string // only entries of these users are trimmed, separately for each user; empty: all entries
	capability    plugins.Capability
	tallies       tallies
}

var (
	_ plugins.Provisioner        = (*History)(nil)
	_ plugins.BeforeCommit       = (*History)(nil)
	_ plugins.KindProvider       = (*History)(nil)
	_ plugins.RouteProvider      = (*History)(nil)
	_ plugins.CapabilityProvider = (*History)(nil)
	_ plugins.Eraser             = (*History)(nil)
)

// mostEntries is the upper limit of the settings with numbers of entries.
const mostEntries = 1 << 31

// Provision reads the settings history.* and explicit_permissions.
func (h *History) Provision(_ context.Context, s plugins.Settings) error {
	h.excluded, h.excludedUsers = s.List("history.exclude_resources"), s.List("history.exclude_user_ids")
	h.admins, h.trimUsers = s.Admins(), s.List("history.auto_trim_user_ids")
	var err error
	if h.explicit, err = s.Flag("explicit_permissions", true); err != nil {
		return err
	}
	if h.trimMax, err = s.Number("history.auto_trim_max_count", -1, -mostEntries, mostEntries); err != nil {
		return err
	}
	h.trimMax = max(h.trimMax, 0)
	if h.trimThreshold, err = s.Number("history.auto_trim_threshold", 100, 0, mostEntries); err != nil {
		return err
	}
	h.capability, err = h.describe()
	return err
}

// describe returns the capability for the hello view.
func (h *History) describe() (plugins.Capability, error) {
	b := []byte(`{"description":"Track changes on data.","url":"http://kinto.readthedocs.io/en/latest/api/1.x/history.html"`)
	if h.trimMax > 0 {
		b = fmt.Appendf(b, `,"auto_trim_max_count":%d`, h.trimMax)
	}
	if len(h.trimUsers) > 0 {
		b = appendList(append(b, `,"auto_trim_user_ids":`...), h.trimUsers)
	}
	if len(h.excluded) > 0 {
		b = append(b, `,"excluded_resources":[`...)
		for i, uri := range h.excluded {
			names, ok := idsOf(fsm.Path(uri))
			if !ok {
				return plugins.Capability{}, fmt.Errorf("history.exclude_resources: %q is not the URI of a bucket, group, collection or record", uri)
			}
			if i > 0 {
				b = append(b, ',')
			}
			for j, id := range names {
				b = append(b, "{,"[min(j, 1)])
				b = canon.AppendString(append(canon.AppendString(b, strings.TrimSuffix(id.name, "_id")), ':'), id.id)
			}
			b = append(b, '}')
		}
		b = append(b, ']')
	}
	return plugins.Capability{Name: "history", Body: string(append(b, '}'))}, nil
}

// Capabilities implements plugins.CapabilityProvider.
func (h *History) Capabilities() []plugins.Capability { return []plugins.Capability{h.capability} }

//go:embed openapi.yaml
var openAPI string

// Kinds implements plugins.KindProvider. Entries have a list but, as in Kinto since version 26,
// no URL of their own.
func (h *History) Kinds() []plugins.Kind {
	on := func(kind string, permissions ...string) (out []plugins.Grant) {
		for _, p := range permissions {
			out = append(out, plugins.Grant{Kind: kind, Permission: p})
		}
		return out
	}
	texts := []string{"bucket_id", "collection_id", "record_id"} // Kinto leaves out group_id
	return []plugins.Kind{{
		Name: "history", Plural: plural, Parent: "bucket",
		// An entry is readable by everybody who could read the object when it was written, and
		// by writers of the bucket, who may delete it. Users who got read access to the bucket
		// later do not see earlier entries.
		Guarded: true,
		Grants: map[string][]plugins.Grant{
			"read":  slices.Concat(on("bucket", "write"), on("history", "write", "read")),
			"write": slices.Concat(on("bucket", "write"), on("history", "write")),
		},
		OpenAPI: openAPI,
		NewID:   func() string { return uuid.NewV4().String() }, ListMethods: []string{"GET", "HEAD", "DELETE"}, ObjectMethods: []string{}, PlainHead: true,
		Fields: append([]string{"user_id", "uri", "action", "date", "resource_name", "group_id", target}, texts...), TextFields: texts,
		Show: show, Late: target, About: about,
	}}
}

// about returns the object whose history a query asks for, as kinto-admin does: by its URI or,
// for a record, by its ids.
func about(list fsm.Path, where func(string) (string, bool)) fsm.Path {
	if uri, ok := where("uri"); ok {
		return fsm.Path(uri)
	}
	collection, inCollection := where("collection_id")
	record, isRecord := where("record_id")
	if !inCollection || !isRecord {
		return ""
	}
	bucket := fsm.Path(strings.TrimSuffix(string(list), "/"+plural))
	return bucket.Child("collections").Child(collection).Child("records").Child(record)
}

// Routes implements plugins.RouteProvider.
func (h *History) Routes() []plugins.Route {
	return []plugins.Route{{Method: "GET", Path: "/buckets/:bucket/snapshot/collections/:at", Name: "history_snapshot", Handle: h.snapshot, OpenAPI: openAPI}}
}

const (
	plural = "history" // in the URI of the list
	target = "target"
)

// named is one id from a path, with its name in entries, such as collection_id.
type named struct{ name, id string }

// idsOf returns the ids in the path of a bucket, group, collection or record.
func idsOf(p fsm.Path) (ids []named, ok bool) {
	if !p.IsObject() {
		return nil, false
	}
	var plurals []string
	plugins.Segments(p, func(plural, id string) bool {
		plurals = append(plurals, plural)
		ids = append(ids, named{strings.TrimSuffix(plural, "s") + "_id", id})
		return true
	})
	switch strings.Join(plurals, "/") {
	case "buckets", "buckets/groups", "buckets/collections", "buckets/collections/records":
		return ids, true
	}
	return nil, false
}

// bucketOf returns the bucket that p is, or that contains p.
func bucketOf(p fsm.Path) fsm.Path {
	for p.Depth() > 2 {
		p = p.Parent()
	}
	return p
}

// BeforeCommit implements plugins.BeforeCommit: it adds an entry for the change.
func (h *History) BeforeCommit(_ context.Context, c *plugins.Change) error {
	defer c.Meter.Since(c.Meter.Now(), "plugins.history.seconds") // the name of Kinto's listener
	if _, recorded := idsOf(c.Path); !recorded {
		return nil
	}
	bucket := bucketOf(c.Path)
	if bucket == c.Path && c.Action == fsm.ActionDelete {
		delete(c.Memo, lastEntry+string(bucket.Child(plural)))
		return nil // its history is deleted with it
	}
	list := bucket.Child(plural)
	if h.excludes(c) {
		if bucket == c.Path && c.Action == fsm.ActionCreate { // the list needs a time even without an entry
			c.Also(fsm.Op{Type: fsm.OpSetListTimestamp, Path: list, IfAbsent: true})
		}
		return nil
	}
	e := fsm.Op{Type: fsm.OpAppendHistory, Path: c.Path, Data: newMeta(c)}
	if h.explicit {
		if err := readers(c, &e); err != nil {
			return err
		}
	}
	c.Also(e)
	return h.trim(c, list)
}

// excludes reports whether the settings keep a change out of the history.
func (h *History) excludes(c *plugins.Change) bool {
	if c.UserID != "" && slices.Contains(h.excludedUsers, c.UserID) {
		return true
	}
	if len(h.excluded) == 0 {
		return false
	}
	for p := c.Path; p != ""; p = p.Parent() {
		if slices.Contains(h.excluded, string(p)) {
			return true
		}
	}
	return false
}

// maxAbove limits how many bytes an entry copies of the permissions of the bucket and the
// collection. If there are more, the entry refers to them.
const maxAbove = 1 << 10

// readers records who may always read the entry of a change: everybody who could read the
// object, its collection or its bucket when it was written. A group includes its later members,
// so new reviewers can read what there was to review.
func readers(c *plugins.Change, e *fsm.Op) error {
	var acls []fsm.ACL
	size := 0
	for p := c.Path.Parent(); p != ""; p = p.Parent() {
		o, err := c.View.Get(p)
		if err != nil {
			return err
		}
		acls = append(acls, o.ACL)
		size += len(o.ACL)
	}
	if e.Above = size > maxAbove; e.Above {
		acls = nil
	}
	if c.New != nil {
		acls = append(acls, c.New.ACL)
	}
	e.ACL = fsm.Readers(acls...)
	return nil
}
