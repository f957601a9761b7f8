package fsm

import (
	"errors"
	"fmt"
	"strings"
)

// A system row is an object that only the server writes, such as a session or an entry of a history.
// Writing it makes no event, and it has no versions. System rows are in lists of a root object, so
// they are deleted with it.

// systemRowDepth is the depth of a system row's path.
const systemRowDepth = 4

// ByID is the name of a list that is a clustered index. It only has system rows, whose exact time is
// ByIDTime. So they are in the order of their ids, and each is one row in the store instead of two.
const ByID = "by-id"

// ByIDTime is the time of all rows in a list ByID.
const ByIDTime Timestamp = 1

func isByID(p Path) bool {
	rest := string(p)
	for range systemRowDepth - 1 { // from the front, because ids are long
		rest = rest[strings.IndexByte(rest, '/')+1:]
	}
	return strings.HasPrefix(rest, ByID+"/") && p.Depth() == systemRowDepth
}

// spaceOf returns the space with the objects of a list. Those ByID come in a random order, like ids.
// Among the bodies, they would make compactions rewrite these too.
func spaceOf(list Path) byte {
	if strings.HasSuffix(string(list), "/"+ByID) && list.Depth() == systemRowDepth-1 {
		return spaceIndex
	}
	return spaceObject
}

// checkByID refuses what could not be found again in a list ByID.
func checkByID(o *Op) error {
	if isByID(o.Path) && (o.Type != OpPutSystemRow || !o.HasTime || !o.Exact || o.LastModified != ByIDTime) {
		return fmt.Errorf("%w: op %d with the time %d at %q", ErrBadPath, o.Type, o.LastModified, o.Path)
	}
	return nil
}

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
	old, err := a.replaced(op)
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
