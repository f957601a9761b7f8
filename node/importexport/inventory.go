package importexport

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
	"maps"
	"slices"

	"quinto/fsm"
)

// Limits of one question to a node.
const (
	askedLists = 2000
	askedSpans = 200
)

// inventory is what the cluster has from earlier imports of the same source. With it a source can
// skip what has not changed, and the import finds what the source no longer has.
type inventory struct {
	target    Target
	selected  Selection
	flush     func(context.Context) error // writes the items that the source has returned so far
	full      bool                        // the source must skip nothing
	files     bool                        // the source must return each record that names a file
	dry       bool
	noHistory bool // the cluster takes no history

	permissions bool // the source needs Survey.Permissions, except from load

	source uint64 // 0: the source has no identity, so nothing came from it
	lists  map[fsm.Path]*Held
}

func hashOf(b []byte) uint64 {
	sum := sha256.Sum256(b)
	return binary.BigEndian.Uint64(sum[:])
}

// load must be called before the first item, by a source that can be imported again. identity is the
// same in each import from it.
func (v *inventory) load(ctx context.Context, identity string) (err error) {
	v.source = hashOf([]byte(identity)) | 1
	v.lists, err = v.target.Survey(ctx, Survey{Source: v.source, Selected: v.selected})
	return err
}

// refresh asks again about some lists.
func (v *inventory) refresh(ctx context.Context, lists ...fsm.Path) error {
	if err := v.flush(ctx); err != nil || v.source == 0 {
		return err
	}
	for some := range slices.Chunk(lists, askedLists) {
		now, err := v.target.Survey(ctx, Survey{Source: v.source, Selected: v.selected, Lists: some, Permissions: v.permissions})
		if err != nil {
			return err
		}
		maps.Copy(v.lists, now)
	}
	return nil
}

// of returns what the cluster had in a list when it was last asked. It is never nil.
func (v *inventory) of(list fsm.Path) *Held {
	if h := v.lists[list]; h != nil {
		return h
	}
	return &Held{}
}

// maySkip reports whether a source may leave out what the cluster has of a list. A dry run has to see
// all parents, because it cannot ask the cluster for them.
func (v *inventory) maySkip(list fsm.Path) bool {
	parents := list.ID() == "buckets" || list.ID() == "collections"
	return !v.full && !(v.dry && parents) && v.selected.Wants(list) && v.of(list).Sum.Count > 0
}

// each calls f for what came from the source, in some parts of a list.
func (v *inventory) each(ctx context.Context, list fsm.Path, spans []Span, f func(*Item) error) error {
	for some := range slices.Chunk(spans, askedSpans) {
		answer, err := v.target.Survey(ctx, Survey{Source: v.source, Selected: v.selected, Lists: []fsm.Path{list}, Spans: some, Permissions: v.permissions})
		if err != nil {
			return err
		}
		for _, h := range answer {
			for n := range h.Items {
				if err := f(&h.Items[n]); err != nil {
					return err
				}
			}
		}
	}
	return nil
}
