package fsm

import (
	"errors"
	"fmt"
)

// A system row is an object that only the server writes, such as a session or an entry of a history.
// Writing it makes no event, and it has no versions. System rows are in lists of a root object, so
// they are deleted with it.

// systemRowDepth is the depth of a system row's path.
const systemRowDepth = 4

func checkSystemRow(o *Op) error {
	if err := o.Path.CheckObject(); err != nil {
		return err
	}
	if o.Path.Depth() != systemRowDepth {
		return fmt.Errorf("%w: a system row at %q", ErrBadPath, o.Path)
	}
	return checkPut(o)
}

// putSystemRow creates or replaces a system row. If there is another object at its path, it does
// nothing.
func (a *applier) putSystemRow(t *Txn, op *Op) (Object, error) {
	old, err := a.find(op.Path)
	if err != nil || old.Exists() && old.Of == nil {
		return Object{}, err
	}
	l, err := a.vacate(&old)
	if err != nil {
		return Object{}, err
	}
	o := Object{Path: op.Path, Data: op.Data, ACL: op.ACL, Of: &Ref{}}
	o.LastModified, l.Timestamp = Bump(l.Timestamp, t.Now, op.LastModified, op.HasTime, op.Exact)
	o.Revision = a.next(l)
	if !old.Exists() {
		l.Count++
	}
	return o, errors.Join(a.place(&o, l), a.derive(o.Path, &old.Object, &o))
}

// dropSystemRows deletes system rows of a list without tombstones, because clients need not learn
// that a history was trimmed. The list's timestamp stays.
func (a *applier) dropSystemRows(op *Op) error {
	var l *ListInfo
	for _, id := range op.Members {
		old, err := a.find(op.Path.Child(id))
		if err != nil {
			return err
		}
		if old.Of == nil {
			continue
		}
		if l, err = a.vacate(&old); err != nil {
			return err
		}
		l.Count--
		if err := errors.Join(a.deleteIndex(&old), a.derive(old.Path, &old.Object, &Object{})); err != nil {
			return err
		}
	}
	if l != nil {
		a.next(l)
	}
	return nil
}
