// Package kinds has the table of the kinds of objects: Kinto's own, and those of plugins. It says
// where their URLs are, how their ids look, who may do what with them, and what their data has to
// be, also by a JSON Schema. [Endpoints] has the URLs that belong to no kind.
//
// The API of this package is not stable.
package kinds

import (
	_ "embed"
	"slices"

	"quinto/fsm"
	"quinto/fsm/canon"
	"quinto/plugins"
)

// Kind is one kind of objects: a row of the table from which routes, permissions, batches and
// events follow (Kinto's PERMISSIONS_INHERITANCE_TREE and viewsets).
type Kind struct {
	plugins.Kind
	// Members returns the principals to whom an object gives its path as a further principal, as a
	// group does; nil: the kind gives nobody any.
	Members func(data canon.Value) []string
	// Extensions are permissions that Kinto does not have. Answers that are Kinto's do not list them.
	Extensions []string
}

// HasPermission reports whether a permission can be set on objects of the kind.
func (k *Kind) HasPermission(name string) bool {
	return slices.Contains(k.Permissions, name) || slices.Contains(k.Extensions, name)
}

// FromPlugin returns the row for a plugin's kind.
func FromPlugin(p *plugins.Kind) *Kind {
	k := &Kind{Kind: *p}
	if k.Grants == nil {
		k.Grants = map[string][]plugins.Grant{"write": grants(p.Name, "write"), "read": grants(p.Name, "write", "read")}
	}
	if k.NewID == nil {
		k.NewID = NewName
	}
	if k.ValidID == nil {
		k.ValidID = ValidName
	}
	return k
}

func grants(kind string, permissions ...string) (all []plugins.Grant) {
	for _, p := range permissions {
		all = append(all, plugins.Grant{Kind: kind, Permission: p})
	}
	return all
}

//go:embed openapi.yaml
var openAPI string

// Core returns Kinto's own kinds, as new rows in each call.
func Core() []*Kind {
	write, read := grants("bucket", "write"), grants("bucket", "write", "read")
	return []*Kind{{Kind: plugins.Kind{
		Name: "bucket", Plural: "buckets", Permissions: []string{"read", "write", "collection:create", "group:create"},
		Grants: map[string][]plugins.Grant{
			"write":             write,
			"read":              read,
			"read:attributes":   grants("bucket", "write", "read", "collection:create", "group:create"),
			"group:create":      grants("bucket", "write", "group:create"),
			"collection:create": grants("bucket", "write", "collection:create"),
		},
		Children: []string{"collections", "groups"}, NewID: NewName, ValidID: ValidName, Check: checkBucket, OpenAPI: openAPI,
	}}, {Kind: plugins.Kind{
		Name: "group", Plural: "groups", Parent: "bucket", Permissions: []string{"read", "write"},
		Grants: map[string][]plugins.Grant{
			"write": slices.Concat(write, grants("group", "write")),
			"read":  slices.Concat(read, grants("group", "write", "read")),
		},
		NewID: NewName, ValidID: ValidName, Check: checkGroup, OpenAPI: openAPI,
	}, Members: groupMembers}, {Kind: plugins.Kind{
		Name: "collection", Plural: "collections", Parent: "bucket", Permissions: []string{"read", "write", "record:create"},
		Grants: map[string][]plugins.Grant{
			"write":           slices.Concat(write, grants("collection", "write")),
			"read":            slices.Concat(read, grants("collection", "write", "read", fsm.RecordWrite)),
			"read:attributes": slices.Concat(read, grants("collection", "write", "read", "record:create", fsm.RecordWrite)),
			"record:create":   slices.Concat(write, grants("collection", "write", "record:create", fsm.RecordWrite)),
		},
		Children: []string{"records"}, NewID: NewName, ValidID: ValidName, Check: checkCollection, OpenAPI: openAPI,
	}, Extensions: []string{fsm.RecordWrite}}, {Kind: plugins.Kind{
		Name: "record", Plural: "records", Parent: "collection", NeedsParent: true, Permissions: []string{"read", "write"},
		Grants: map[string][]plugins.Grant{
			"write": slices.Concat(write, grants("collection", "write"), grants("record", "write")),
			"read":  slices.Concat(read, grants("collection", "write", "read", fsm.RecordWrite), grants("record", "write", "read")),
		},
		NewID: NewUUID, ValidID: ValidName,
	}}}
}

// ReadGrants returns what allows a GET of an object.
func (k *Kind) ReadGrants() []plugins.Grant {
	if g, ok := k.Grants["read:attributes"]; ok {
		return g
	}
	return k.Grants["read"]
}

// OwnPermissions returns the permissions among grants that are given on the object itself.
func (k *Kind) OwnPermissions(grants []plugins.Grant) (permissions []string) {
	for _, g := range grants {
		if g.Kind == k.Name {
			permissions = append(permissions, g.Permission)
		}
	}
	return permissions
}
