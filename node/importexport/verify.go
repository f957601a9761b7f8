package importexport

import (
	"context"
	"fmt"
	"io"
	"maps"
	"slices"

	"quinto/fsm"
	"quinto/plugins/kit/reserved"
)

// progress is what an import knows about one list of the source.
type progress struct {
	digest  Digest // of what was read and accepted
	read    int64  // objects and tombstones, also refused ones
	part    *part  // nil: all of the list was read
	claimed bool   // the files of all its records are noted
	written bool   // since the cluster was last asked about the list
}

func (r *run) progressOf(list fsm.Path) *progress {
	if r.lists[list] == nil {
		r.lists[list] = &progress{}
	}
	return r.lists[list]
}

// compares reports whether an item of the cluster must be compared with the source. Buckets
// that the source does not have are no difference.
func (r *run) compares(i *Item) bool {
	if i.List || i.Path.Parent() != "" {
		return r.Selected.Wants(i.Path)
	}
	return r.sourceRoots[i.Path]
}

// verify compares each list with the source. What was read completely is read back. For the other lists
// the sums have to be equal.
func (r *run) verify(ctx context.Context) error {
	delete(r.lists, reserved.Names.List()) // the cluster has more of these rows
	var whole, parts, stale []fsm.Path
	for _, list := range slices.Sorted(maps.Keys(r.lists)) {
		switch p := r.lists[list]; {
		case p.part == nil:
			whole = append(whole, list)
		case p.written:
			stale = append(stale, list)
			fallthrough
		default:
			parts = append(parts, list)
		}
	}
	differ, err := r.readBack(ctx, whole)
	if err == nil {
		err = r.here.refresh(ctx, append(stale, differ...)...)
	}
	if err != nil {
		return fmt.Errorf("read back: %w", err)
	}
	for _, list := range parts {
		if h := r.here.of(list); h.Sum != r.lists[list].part.sum || len(h.Others) > 0 && list.Depth() > 1 {
			differ = append(differ, list)
		}
	}
	differ = slices.DeleteFunc(differ, r.onlyTraces)
	slices.Sort(differ)
	for _, list := range differ {
		d := Difference{List: list}
		if list.Depth() > 1 { // other buckets and accounts are no difference
			d.Others = r.here.of(list).Others
		}
		r.report.Differ = append(r.report.Differ, d)
	}
	r.report.Equal = len(r.lists) - len(differ)
	return nil
}

// onlyTraces reports whether a list has all of the source, and beside it only what is left of writes in this
// cluster: tombstones, or entries of the history. Those are no difference, or a trial would count for ever.
func (r *run) onlyTraces(list fsm.Path) bool {
	p, h := r.lists[list], r.here.of(list)
	if !h.Mixed || len(h.Others) > 0 && list.ID() != fsm.HistoryName {
		return false
	}
	if p.part != nil {
		return h.Sum == p.part.sum
	}
	return h.Sum.Count == p.digest.Objects+p.digest.Tombstones
}

// readBack returns those lists whose content in the cluster is not what was read.
func (r *run) readBack(ctx context.Context, lists []fsm.Path) (differ []fsm.Path, err error) {
	for some := range slices.Chunk(lists, askedLists) {
		var here map[fsm.Path]*Digest
		err := r.Target.Export(ctx, some, func(in io.Reader) (err error) {
			here, err = digests(in, r.compares, r.Limits)
			return err
		})
		if err != nil {
			return nil, err
		}
		for _, list := range some {
			d, h := &r.lists[list].digest, here[list]
			if h == nil {
				h = &Digest{}
			}
			if d.Objects != h.Objects || d.Tombstones != h.Tombstones || d.Sum != h.Sum || h.Timestamp < d.Timestamp {
				differ = append(differ, list)
			}
		}
	}
	return differ, nil
}
