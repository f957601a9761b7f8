// Package model keeps the model of an application in a file: the groups, collections, schemas,
// declarations and permissions of a bucket. It has the work of `quinto pull`, `quinto apply` and
// `quinto types`, and only uses the HTTP API. docs/how-to/keep-the-model-in-git.md has the format.
//
// The API of this package is not stable.
package model

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"unicode"

	"quinto/api/kinds"
	"quinto/fsm/canon"
)

// Permissions has the principals of each permission. In a Model, "@name" is a group of the bucket.
type Permissions map[string][]string

// Model is the content of the file.
type Model struct {
	Groups      []string               `json:"groups,omitempty"`
	Bucket      Permissions            `json:"bucket,omitempty"`
	Data        json.RawMessage        `json:"data,omitempty"` // of the bucket
	OfGroups    map[string]Permissions `json:"group_permissions,omitempty"`
	Collections map[string]Collection  `json:"collections"`
}

// Collection is a collection in a Model.
type Collection struct {
	Permissions Permissions     `json:"permissions,omitempty"`
	Data        json.RawMessage `json:"data,omitempty"`
}

// managed are the fields of an object's data that a model always decides. Others, such as the columns of
// the admin page, stay unless the model has them.
var managed = []string{"schema", "cache_expires", "collection:schema", "group:schema", "record:schema", "quinto"}

// Parse reads a file. What it does not understand is an error.
func Parse(text []byte) (*Model, error) {
	file := bytes.TrimPrefix(text, []byte("\ufeff"))
	text, err := canon.Canonical(file, canon.Limits{})
	if err != nil {
		return nil, err
	}
	if countTokens(file) != countTokens(text) {
		return nil, errors.New("an object has the same key twice")
	}
	var m Model
	d := json.NewDecoder(bytes.NewReader(text))
	d.DisallowUnknownFields()
	if err := d.Decode(&m); err != nil {
		return nil, err
	}
	if m.Collections == nil {
		return nil, fmt.Errorf("%q is missing", "collections")
	}
	m.Groups = slices.Compact(slices.Sorted(slices.Values(m.Groups)))
	for _, id := range slices.AppendSeq(slices.Clone(m.Groups), maps.Keys(m.Collections)) {
		if !kinds.ValidName(id) {
			return nil, fmt.Errorf("%q cannot be an id", id)
		}
	}
	named := slices.Collect(maps.Keys(m.OfGroups))
	for _, o := range m.objects() {
		data := canon.Value(o.Data)
		if fields := data.Members(); data != nil && data.Kind() != canon.Object || fields["id"] != nil || fields["last_modified"] != nil {
			return nil, fmt.Errorf("the data of %s must be an object without id and last_modified", o.name())
		}
		for _, principal := range slices.Concat(slices.Collect(maps.Values(o.Permissions))...) {
			if group, ok := strings.CutPrefix(principal, "@"); ok {
				named = append(named, group)
			}
		}
	}
	if i := slices.IndexFunc(named, func(id string) bool { return !slices.Contains(m.Groups, id) }); i >= 0 {
		return nil, fmt.Errorf("the group %q is used, but is not in \"groups\"", named[i])
	}
	return &m, nil
}

func countTokens(text []byte) (n int) {
	for d := json.NewDecoder(bytes.NewReader(text)); ; n++ {
		if _, err := d.Token(); err != nil {
			return n
		}
	}
}

// object is the bucket, a group or a collection of a Model.
type object struct {
	Collection
	path string // below the bucket
}

func (o *object) name() string {
	if o.path == "" {
		return "bucket"
	}
	return o.path[1:]
}

// objects returns them in the order in which they can be created.
func (m *Model) objects() []object {
	all := []object{{Collection{m.Bucket, m.Data}, ""}}
	for _, id := range m.Groups {
		all = append(all, object{Collection{Permissions: m.OfGroups[id]}, "/groups/" + id})
	}
	for _, id := range slices.Sorted(maps.Keys(m.Collections)) {
		all = append(all, object{m.Collections[id], "/collections/" + id})
	}
	return all
}

// owners returns the users who can write a bucket by name. They differ from bucket to bucket, so a model
// neither has them nor removes them.
func owners(bucket Permissions) []string {
	return slices.DeleteFunc(slices.Clone(bucket["write"]), func(p string) bool { return strings.HasPrefix(p, "/") || strings.HasPrefix(p, "system.") })
}

// Pull returns the model of a bucket, without records, members, owners and webhooks. It needs the right to
// write the bucket, because nobody else sees permissions.
func Pull(ctx context.Context, s Server, id string) (*Model, error) {
	path := "/buckets/" + id
	bucket, err := s.get(ctx, path)
	if err == nil && len(bucket.permissions) == 0 {
		err = s.checkWriter(ctx, path)
	}
	if err != nil {
		return nil, err
	}
	m := &Model{Data: managedData(bucket.data), OfGroups: map[string]Permissions{}, Collections: map[string]Collection{}}
	m.Bucket = m.relative(path, bucket.permissions, bucket.permissions)
	for _, list := range []string{"/groups", "/collections"} {
		ids, err := s.ids(ctx, path+list)
		for i := 0; err == nil && i < len(ids); i++ {
			var o stored
			o, err = s.get(ctx, path+list+"/"+ids[i])
			if permissions := m.relative(path, o.permissions, bucket.permissions); list == "/collections" {
				m.Collections[ids[i]] = Collection{permissions, managedData(o.data)}
			} else if m.Groups = append(m.Groups, ids[i]); len(permissions) > 0 {
				m.OfGroups[ids[i]] = permissions
			}
		}
		if err != nil {
			return nil, err
		}
	}
	m.Groups = slices.Compact(slices.Sorted(slices.Values(m.Groups)))
	return m, nil
}

// checkWriter refuses somebody who can only read a bucket. He would take it for one without permissions.
func (s Server) checkWriter(ctx context.Context, path string) error {
	return s.transact(ctx, []part{{Method: "PATCH", Path: path, Body: map[string]any{"data": struct{}{}}}}, true)
}

// relative returns permissions as a model has them, and adds the groups that they name.
func (m *Model) relative(path string, own, bucket Permissions) Permissions {
	all := Permissions{}
	for name, principals := range own {
		for _, p := range principals {
			if group, ok := strings.CutPrefix(p, path+"/groups/"); ok && kinds.ValidName(group) {
				p, m.Groups = "@"+group, append(m.Groups, group)
			}
			if name != "write" || !slices.Contains(owners(bucket), p) {
				all[name] = append(all[name], p)
			}
		}
	}
	return all
}

func managedData(data canon.Value) json.RawMessage {
	var b canon.ObjectBuilder
	for _, name := range managed {
		v, ok := data.Get(name)
		if name == "quinto" && v.Kind() == canon.Object {
			v = canon.Delete(v, "webhooks") // their addresses can be secret, too
			ok = v.Len() > 0
		}
		if ok {
			b.Add(name, v)
		}
	}
	if b.Len() == 0 {
		return nil
	}
	return json.RawMessage(b.Value())
}

// printable keeps the users of a server from steering the operator's terminal.
func printable(text string) string {
	if strings.ContainsFunc(text, unicode.IsControl) {
		return strconv.Quote(text)
	}
	return text
}
