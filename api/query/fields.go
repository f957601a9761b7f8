package query

import (
	"fmt"
	"slices"
	"strings"

	"quinto/fsm/canon"
)

// Fields are the fields that _fields asks for. Every object also has its id and last_modified.
type Fields struct {
	levels int // of the deepest field
	root   fieldNode
}

// fieldNode is one level of the fields: a whole value, or some of its members.
type fieldNode struct {
	all      bool
	children map[string]*fieldNode
}

// ParseFields reads only _fields, for the GET of one object. CheckParams is for the others. It
// returns nil if the parameter is absent or empty, and the same errors as Parse.
func ParseFields(rawQuery string, opt Options) (*Fields, error) {
	params, err := parseParams(rawQuery)
	if err != nil {
		return nil, err
	}
	p := &parse{Options: opt, q: &Query{params: params}}
	err = p.fields()
	return p.q.Fields, err
}

func (p *parse) fields() error {
	names := p.names("_fields")
	if len(names) == 0 {
		return nil
	}
	var unknown []string
	f := &Fields{}
	for _, name := range names {
		path, err := parseField("_fields", name)
		if err != nil {
			return err
		}
		if !p.known(path) {
			unknown = append(unknown, path.Steps[0])
		}
		steps := strings.Split(path.Plain(), ".")
		f.root.add(steps)
		f.levels = max(f.levels, len(steps))
	}
	if unknown != nil {
		slices.Sort(unknown)
		return newError(Detail{Name: "Invalid _fields parameter", Location: "body", // in Kinto's words
			Description: fmt.Sprintf("Fields %s do not exist", strings.Join(slices.Compact(unknown), ","))})
	}
	if !p.Delete { // it answers with tombstones, but refuses what the GET refuses
		p.q.Fields = f
	}
	return nil
}

func (n *fieldNode) add(path []string) {
	if len(path) == 0 {
		n.all = true
		return
	}
	if n.children == nil {
		n.children = map[string]*fieldNode{}
	}
	child := n.children[path[0]]
	if child == nil {
		child = &fieldNode{}
		n.children[path[0]] = child
	}
	child.add(path[1:])
}

// child returns the level of a member; nil: it is not asked for. A key can have dots.
func (n *fieldNode) child(key string) *fieldNode {
	for step := range strings.SplitSeq(key, ".") {
		if n = n.children[step]; n == nil {
			break
		}
	}
	return n
}

// depth returns the number of levels of the deepest field.
func (f *Fields) depth() int {
	if f == nil {
		return 0
	}
	return f.levels
}

// Project returns the fields of an object as a new canonical object, without id and last_modified,
// which canon.Splice adds. As in Kinto, a tombstone has "deleted" only if the client asked for it.
func (f *Fields) Project(obj Object) canon.Value {
	data := obj.Data
	if obj.Deleted {
		data = tombstoneData
	}
	return f.root.appendTo(make([]byte, 0, len(data)+2), data)
}

func (n *fieldNode) appendTo(dst []byte, v canon.Value) canon.Value {
	if n.all || v.Kind() != canon.Object {
		// The field is a.b, but a is not an object: Kinto returns all of a.
		return append(dst, v...)
	}
	dst = append(dst, '{')
	start := len(dst)
	v.Each(func(key string, val canon.Value) bool {
		child := n.child(key)
		if child == nil {
			return true
		}
		if len(dst) > start {
			dst = append(dst, ',')
		}
		dst = append(canon.AppendString(dst, key), ':')
		dst = child.appendTo(dst, val)
		return true
	})
	return append(dst, '}')
}
