package watch

import (
	"context"
	"errors"
	"slices"

	"quinto/api/query"
	"quinto/api/query/index"
	"quinto/fsm"
)

// parse reads the query of a list. What a search in it means depends on the state.
func (w *Watch) parse(ctx context.Context, v *fsm.View) (*query.Query, error) {
	return w.o.Planner.Reader(ctx, v, w.o.Now()).StreamQuery(w.request.Query, w.scope)
}

// reparse reads the query again: a change of the text index can give it another meaning.
func (w *Watch) reparse(ctx context.Context, v *fsm.View) error {
	if !w.list || w.request.Query == "" {
		return nil
	}
	q, err := w.parse(ctx, v)
	if err == nil && !q.SameSearch(w.query) {
		w.query = q
	}
	return err
}

// Redefines reports whether a change is one of the list's collection, and has given a search in the
// query another meaning. The client then has to start over.
func (w *Watch) Redefines(c *Change) (bool, error) {
	if !w.list || w.query.Unfiltered() || c.Event.Action != fsm.ActionUpdate || c.Event.Path != w.scope.List() {
		return false, nil
	}
	before, errBefore := c.Old()
	after, errAfter := c.New()
	if errors.Is(errBefore, fsm.ErrErased) || errors.Is(errAfter, fsm.ErrErased) {
		return true, nil
	}
	was, is := w.textIndex(before), w.textIndex(after)
	return was.Name != is.Name || !slices.Equal(was.Text, is.Text), errors.Join(errBefore, errAfter)
}

// textIndex returns the text index of a collection, if the query names it.
func (w *Watch) textIndex(collection *fsm.Object) index.Def {
	if collection != nil {
		for _, d := range index.Declared(collection.Data) {
			if d.Text != nil && w.query.Uses(d.Name) {
				return d
			}
		}
	}
	return index.Def{}
}
