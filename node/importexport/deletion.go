package importexport

import (
	"context"
	"fmt"
	"hash/maphash"
	"maps"
	"slices"
	"strings"

	"quinto/api/kinds"
	"quinto/fsm"
	"quinto/plugins"
)

// owns reports whether an import from the same source wrote o.
func (p *Planner) owns(o *fsm.Object) bool { return p.Source != 0 && o.Origin.Source == p.Source }

// removal returns the operations for a tombstone, or for an object of which the source has nothing left.
// As with a DELETE, everything below the object goes with it.
func (p *Planner) removal(r fsm.Reader, kind *kinds.Kind, old *fsm.Object, i *Item) ([]fsm.Op, error) {
	op := fsm.Op{Type: fsm.OpPutTombstone, Path: i.Path, LastModified: i.LastModified, HasTime: true, Origin: p.origin(i)}
	if old.Exists() && len(kind.Children) > 0 {
		if err := p.checkTree(r, old); err != nil {
			return nil, err
		}
		op.Type, op.Exact = fsm.OpDeleteTree, true
	}
	var ops []fsm.Op
	if !old.Deleted || !i.Gone && !p.same(old, &op) {
		ops = append(ops, op)
	}
	if i.Gone {
		ops = append(ops, fsm.Op{Type: fsm.OpDropTombstone, Path: i.Path, LastModified: i.LastModified})
	}
	row, err := p.reservation(r, old)
	return append(row, ops...), err
}

// holdsOthers begins the reason to refuse the deletion of a bucket or a collection.
const holdsOthers = "the source has deleted it, but this did not come from there: "

// checkTree refuses to delete root if that would delete an object that did not come from the source.
func (p *Planner) checkTree(r fsm.Reader, root *fsm.Object) error {
	if p.Mode.Overwrite {
		return nil
	}
	others, err := p.othersIn(r, root)
	if err != nil || len(others) == 0 {
		return err
	}
	return refusef("%s%s; add --overwrite if nobody needs that", holdsOthers, someOf(others))
}

// othersIn returns the first objects, of root and all below it, that did not come from the source.
func (p *Planner) othersIn(r fsm.Reader, root *fsm.Object) (others []string, _ error) {
	note := func(o *fsm.Object) bool {
		if !p.owns(o) && o.Of == nil { // the history only tells of other objects
			others = append(others, string(o.Path))
		}
		return len(others) < maxNamed
	}
	note(root)
	lists, err := r.ListsUnder(root.Path)
	for _, list := range lists {
		if err == nil && len(others) < maxNamed && exported(list, p.Kinds) {
			err = r.Scan(list, fsm.ScanOptions{Borrow: true}, note)
		}
	}
	return others, err
}

// someOf joins names, of which there may be more than maxNamed.
func someOf(names []string) string {
	if len(names) >= maxNamed {
		return strings.Join(names, ", ") + ", …"
	}
	return strings.Join(names, ", ")
}

// loses returns a warning if an item takes the place of an object that did not come from the source.
func (p *Planner) loses(old *fsm.Object, i *Item) []string {
	if p.Source == 0 || !old.Exists() || p.owns(old) || plugins.IsExported(i.list()) || !i.Deleted && old.LastModified == i.LastModified {
		return nil
	}
	what := "version"
	if i.Deleted {
		what = "deletion"
	}
	return []string{fmt.Sprintf("%s did not come from this source, and gives way to its %s", i.Path, what)}
}

// see notes that the source has an object or tombstone, and reports whether that is new.
func (r *run) see(i *Item) bool {
	if r.here.of(i.list()).Sum.Count == 0 {
		return true // nothing can be missing, so a first import needs no memory for this
	}
	if r.seen[i.list()] == nil {
		r.seen[i.list()] = map[uint64]bool{}
	}
	seen, key := r.seen[i.list()], maphash.String(r.seed, string(i.Path))
	known := seen[key]
	seen[key] = true
	return !known
}

// prune removes what came from the source, and is no longer in the list that has just ended. That
// happens when Kinto purges tombstones, and when a parent is deleted and made again.
func (r *run) prune(ctx context.Context, end *Item) error {
	seen, spans := r.seen[end.Path], r.here.of(end.Path).spans()
	delete(r.seen, end.Path)
	if end.part != nil {
		spans = end.part.read
	}
	// Without even a tombstone, it was flushed, or a restore of it is under way.
	emptied := end.Path.Depth() == 1 && len(r.Selected) == 0 && len(seen) == 0 && (end.part == nil || end.part.sum.Count == 0)
	return r.here.each(ctx, end.Path, spans, func(i *Item) error {
		olderFile := r.Mode.Export && i.LastModified > end.LastModified
		if olderFile || seen[maphash.String(r.seed, string(i.Path))] {
			return nil
		}
		if k, ok := r.Source.(*kintoSource); ok && !i.Deleted && !isRecord(i.Path) && !r.Mode.Overwrite {
			if gone, err := k.isGone(ctx, i); !gone {
				r.report.refuse(i, k.userID+" no longer sees it: if the source has deleted it, add --overwrite, or else give him the right back")
				return err
			}
		}
		if emptied && !i.Deleted && !r.Mode.Overwrite {
			r.report.refuse(i, "the source has no "+end.Path.ID()+" at all any more: if that is right, --overwrite deletes them here")
			return nil
		}
		i.Gone, i.Permissions = true, nil
		return r.queue(ctx, i)
	})
}

// pruneStaying removes what came from the source from those deleted parents that have to stay.
// Otherwise it would remain readable, perhaps for a new owner.
func (r *run) pruneStaying(ctx context.Context) error {
	if err := r.flush(ctx); err != nil || len(r.staying) == 0 {
		return err
	}
	for _, list := range slices.Backward(slices.Sorted(maps.Keys(r.here.lists))) {
		if parent := list.List(); !r.staying[parent] && !r.staying[parent.Parent()] {
			continue
		}
		if err := r.prune(ctx, &Item{Path: list, List: true, LastModified: always.To}); err != nil {
			return err
		}
	}
	return r.flush(ctx)
}
