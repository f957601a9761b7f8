package plan

import (
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"

	"quinto/api/kinds"
	"quinto/api/protocol"
	"quinto/api/protocol/reply"
	"quinto/api/query"
	"quinto/fsm"
	"quinto/fsm/canon"
	"quinto/plugins"
)

// GET /permissions (conformance row 5.4) lists the objects on which the sender, or one of his
// principals, has permissions, and what the settings allow him.

const permissionsName = "permissions"

// MaxGranted bounds the objects in the whole list. They are collected in memory, because the order
// of the list is not that of the store.
const MaxGranted = 100_000

var errGranted = &protocol.Error{Status: 400, Errno: protocol.ErrnoInvalidParameters,
	Message: fmt.Sprintf("Permissions on more than %d objects cannot be listed.", MaxGranted)}

// permissionsKind is the row for /permissions in the table of kinds.
func permissionsKind() *kinds.Kind {
	return &kinds.Kind{Kind: plugins.Kind{Name: permissionsName, Plural: "permissions", OpenAPI: openAPI,
		NewID: kinds.NewName, ValidID: kinds.ValidName,
		ListMethods: []string{http.MethodHead, http.MethodGet}, ObjectMethods: []string{},
		Fields: []string{"uri", "resource_name", "bucket_id", "collection_id", "group_id", "record_id"}}}
}

var permissionsCapability = plugins.Capability{Name: "permissions_endpoint", Body: `{"description":"The permissions endpoint can be used to list all user objects permissions.",` +
	`"url":"https://kinto.readthedocs.io/en/latest/configuration/settings.html#activating-the-permissions-endpoint"}`}

// listPermissions answers GET and HEAD. The list has no time: its ETag is the time of the answer,
// and it is never unmodified.
func (c *call) listPermissions(problems []protocol.FieldError) (*reply.Reply, error) {
	limits := &c.cfg.Current().Limits
	q, err := query.Parse(c.r.Query, query.Options{Now: int64(c.now), PaginateBy: limits.PaginateBy, MaxFetch: limits.FetchSize,
		KnownFields: c.Kind.Fields, Key: "uri", Spend: c.spend})
	if bad, ok := errors.AsType[*query.Error](err); ok {
		problems = append(problems, queryFieldErrors(bad)...)
	} else if err != nil {
		return nil, QueryError(err)
	}
	if err := c.checkNoPayload(problems); err != nil {
		return nil, err
	}
	if err := c.checkList(); err != nil {
		return nil, err
	}
	l := &listing{call: c, q: q}
	out, err := l.readPermissions()
	return l.withAlert(out), err
}

func (l *listing) readPermissions() (*reply.Reply, error) {
	granted, err := l.granted()
	if err != nil {
		return nil, err
	}
	out := &reply.Reply{Status: 200, Header: append(protocol.AppendStamp(make([]protocol.HeaderField, 0, 6), l.now), protocol.NoStore, protocol.ContentTypeJSON)}
	page, count := l.q.NewPage(0), int64(0)
	for p, permissions := range granted {
		if e, ok := l.permissionsOn(p, permissions); ok && l.q.Match(e) {
			page.Add(e)
			count++
		}
	}
	if err := l.view.Work().Spend(0); err != nil {
		return nil, err
	}
	if l.r.Method == http.MethodHead {
		showCount(out, count)
		return out, nil
	}
	entries, more := page.Objects()
	if err := l.view.Work().Spend(0); err != nil { // without time left, they are not in order
		return nil, err
	}
	if more {
		if err := l.addNextPage(out, entries[len(entries)-1], len(entries)); err != nil {
			return nil, err
		}
	}
	var list canon.ArrayBuilder
	for i := range entries {
		data := entries[i].Data
		if l.q.Fields != nil {
			data = l.q.Fields.Project(entries[i])
		}
		if entries[i].ID != "" {
			data = canon.Set(data, "id", canon.AppendString(nil, entries[i].ID))
		}
		list.Add(data)
	}
	out.Literal(append(append([]byte(`{"data":`), list.Value()...), '}'))
	return out, nil
}

// rootPath stands for what is allowed at the root.
const rootPath fsm.Path = "/"

// wantedKinds reads only the filters on resource_name. Objects that they exclude do not count for
// MaxGranted: so an administration that asks for everything but records gets an answer, even for an
// owner of a million records.
func (l *listing) wantedKinds() (func(fsm.Path) bool, error) {
	var filters []string
	for one := range strings.SplitSeq(l.r.Query, "&") {
		if name, _, _ := strings.Cut(one, "="); strings.HasSuffix(name, "resource_name") && !strings.HasPrefix(name, "_") {
			filters = append(filters, one)
		}
	}
	if filters == nil {
		return func(fsm.Path) bool { return true }, nil
	}
	q, err := query.Parse(strings.Join(filters, "&"), query.Options{Now: int64(l.now), KnownFields: l.Kind.Fields, Key: "uri"})
	if err != nil {
		return nil, QueryError(err)
	}
	known := map[string]bool{} // by the name of the list
	return func(p fsm.Path) bool {
		list := p.List().ID()
		wanted, seen := known[list]
		if !seen {
			kind := "root"
			if rt, ok := l.table.Route(string(p)); ok {
				kind = rt.Kind.Name
			}
			wanted = q.Match(query.Object{Data: permissionsEntry(p, kind, nil)})
			known[list] = wanted
		}
		return wanted
	}, nil
}

// granted returns the permissions that the sender has on each object of the kinds that he asks for.
func (l *listing) granted() (map[fsm.Path]map[string]bool, error) {
	wanted, err := l.wantedKinds()
	if err != nil {
		return nil, err
	}
	all := map[fsm.Path]map[string]bool{}
	add := func(p fsm.Path, permissions []string) bool {
		if !wanted(p) {
			return true
		}
		if all[p] == nil {
			all[p] = make(map[string]bool, len(permissions))
		}
		for _, name := range permissions {
			all[p][name] = true
		}
		return len(all) <= l.maxGranted
	}
	err = l.state.Granted(l.who.All(), add)
	if err == nil {
		err = l.grantedBySettings(add)
	}
	if len(all) > l.maxGranted {
		return nil, errGranted
	}
	return all, err
}

// grantedBySettings adds what settings allow at the root, and on all buckets, collections and
// groups (Kinto's allowed_from_settings).
func (l *listing) grantedBySettings(add func(fsm.Path, []string) bool) error {
	by := l.permissionsBySettings()
	if root := by["root"]; len(root) > 0 {
		add(rootPath, root)
	}
	if by["bucket"] == nil && by["collection"] == nil && by["group"] == nil {
		return nil
	}
	more := true
	each := func(list fsm.Path, f func(fsm.Path) error) (err error) {
		scanned := l.state.Scan(list, fsm.ScanOptions{}, func(o *fsm.Object) bool {
			err = f(o.Path)
			return err == nil && more
		})
		return errors.Join(scanned, err)
	}
	return each("/buckets", func(bucket fsm.Path) error {
		if by["bucket"] != nil {
			more = add(bucket, by["bucket"])
		}
		for _, kind := range []string{"collection", "group"} {
			if by[kind] == nil {
				continue
			}
			err := each(bucket.Child(kind+"s"), func(p fsm.Path) error {
				more = add(p, by[kind])
				return nil
			})
			if err != nil {
				return err
			}
		}
		return nil
	})
}

// permissionsBySettings returns the permissions that settings give the sender, by the kind of
// object that they are on. A permission to create is on the parent.
func (l *listing) permissionsBySettings() map[string][]string {
	by, admin := map[string][]string{}, l.isAdmin(l.who)
	l.trail.byRight = l.trail.byRight || admin
	for _, k := range l.table.Kinds {
		for _, action := range []string{"create", "read", "write"} {
			if !(admin && k.Permissions != nil) && !l.who.IsAny(l.cfg.Granted(k.Name, action)) {
				continue
			}
			on, name := k.Name, action
			if action == "create" {
				on, name = k.Parent, k.Name+":create"
			}
			if on == "" {
				on = "root"
			}
			by[on] = append(by[on], name)
		}
	}
	return by
}

// permissionsOn returns the entry for an object; ok is false if the path leads to none.
func (l *listing) permissionsOn(p fsm.Path, permissions map[string]bool) (e query.Object, ok bool) {
	if p == rootPath {
		return query.Object{Data: permissionsEntry(p, "root", permissions)}, true
	}
	rt, ok := l.table.Route(string(p))
	if !ok || !rt.Object || rt.Kind.Permissions == nil {
		return e, false
	}
	all := maps.Clone(permissions)
	for action, grants := range rt.Kind.Grants {
		for _, g := range grants {
			all[action] = all[action] || g.Kind == rt.Kind.Name && permissions[g.Permission]
		}
	}
	data := permissionsEntry(p, rt.Kind.Name, all)
	for _, link := range rt.Links {
		data = canon.Set(data, link.Kind.Name+"_id", canon.AppendString(nil, link.ID))
	}
	return query.Object{ID: p.ID(), Data: data}, true
}

func permissionsEntry(p fsm.Path, kind string, permissions map[string]bool) canon.Value {
	var names canon.ArrayBuilder
	for _, name := range slices.Sorted(maps.Keys(permissions)) {
		if permissions[name] {
			names.Add(canon.AppendString(nil, name))
		}
	}
	var entry canon.ObjectBuilder
	entry.Add("uri", canon.AppendString(nil, string(p)))
	entry.Add("resource_name", canon.AppendString(nil, kind))
	entry.Add("permissions", names.Value())
	return entry.Value()
}
