package files

import (
	"cmp"
	"context"
	"errors"

	"quinto/fsm"
)

// pageRows is how many rows are read from one view. No view stays open while files are copied.
const pageRows = 1000

// Use is a file that the state names.
type Use struct {
	File
	// Record is the record that the file belongs to.
	Record fsm.Path `json:"record"`

	row fsm.Path
}

// cursor says how far a list was read.
type cursor struct {
	time     fsm.Timestamp // of the last row
	revision fsm.Revision  // of the state at that moment
	atEnd    bool
}

// cursors has a cursor for each list. The empty map stands before all rows.
type cursors map[fsm.Path]cursor

// follow calls visit, a page at a time, with the files of the rows behind at, and moves at on. It
// leaves out no row that was committed before the call and is still there after it.
func (s *Store) follow(ctx context.Context, at cursors, visit func([]Use)) error {
	first, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	v, err := s.o.Cluster.View(first, fsm.Freshness{Level: fsm.Linearizable})
	if err != nil {
		return err
	}
	v.Close()
	for _, list := range s.o.Lists {
		for more := true; more; more = !at[list].atEnd {
			uses, next, err := s.page(ctx, list, at[list])
			if err == nil {
				visit(uses)
			}
			if err = cmp.Or(err, ctx.Err()); err != nil {
				return err
			}
			at[list] = next
		}
	}
	return nil
}

func (s *Store) page(ctx context.Context, list fsm.Path, c cursor) (uses []Use, next cursor, err error) {
	v, err := s.o.Cluster.View(ctx, fsm.Freshness{Level: fsm.Stale})
	if err != nil {
		return nil, c, err
	}
	defer v.Close()
	if l, err := v.List(list); err != nil || c.atEnd && l.Revision <= c.revision {
		return nil, c, err
	}
	// After a flush, times can begin again before the cursor.
	bad := v.Scan(list, fsm.ScanOptions{End: &fsm.Position{LastModified: c.time + 1}, Reverse: true, Borrow: true}, func(row *fsm.Object) bool {
		if row.Revision > c.revision {
			c.time = 0
		}
		return false
	})
	next, rows := cursor{time: c.time, revision: v.Revision(), atEnd: true}, 0
	err = v.Scan(list, fsm.ScanOptions{Start: &fsm.Position{LastModified: c.time + 1}}, func(row *fsm.Object) bool {
		if rows++; rows > pageRows && row.LastModified > next.time {
			next.atEnd = false
			return false
		}
		found, err := s.o.Uses(row)
		for _, u := range found {
			u.row, err = row.Path, cmp.Or(err, u.check())
			uses = append(uses, u)
		}
		next.time, bad = row.LastModified, cmp.Or(bad, err)
		return bad == nil
	})
	return uses, next, errors.Join(err, bad)
}

// ended reports whether the row of u certainly no longer names its file.
func (s *Store) ended(ctx context.Context, u Use) bool {
	v, err := s.o.Cluster.View(ctx, fsm.Freshness{Level: fsm.Stale})
	if err != nil {
		return false
	}
	defer v.Close()
	row, err := v.Get(u.row)
	if err != nil || !row.Exists() {
		return err == nil
	}
	uses, err := s.o.Uses(&row)
	for _, now := range uses {
		if now.File == u.File {
			return false
		}
	}
	return err == nil
}

// namesNothing reports whether there are certainly no rows.
func (s *Store) namesNothing(ctx context.Context) bool {
	v, err := s.o.Cluster.View(ctx, fsm.Freshness{Level: fsm.Linearizable})
	if err != nil {
		return false
	}
	defer v.Close()
	for _, list := range s.o.Lists {
		if l, err := v.List(list); err != nil || l.Count > 0 {
			return false
		}
	}
	return true
}
