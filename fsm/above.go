package fsm

import "errors"

// A system row of a history names everybody who could read what it records. Many of them could read
// it because of the bucket or the collection, which may name thousands. So a system row can
// refer to versions of these parents. It holds them as it holds its target, and Views find the
// readers there.

// Readers returns an ACL that grants read to every principal with read or write in one of acls.
func Readers(acls ...ACL) ACL {
	var who []string
	for _, acl := range acls {
		acl.Each(func(permission, principal []byte) bool {
			if p := string(permission); p == "read" || p == "write" {
				who = append(who, string(principal))
			}
			return true
		})
	}
	return NewACL(map[string][]string{"read": who})
}

// refAbove returns references to the live objects that contain p, as they are now, the nearest
// first.
func (a *applier) refAbove(p Path) (above []Ref, err error) {
	for p = p.Parent(); p != ""; p = p.Parent() {
		at, found, err := a.index(p)
		if err != nil {
			return nil, err
		}
		if found && !at.Deleted {
			above = append(above, *at.ref(p))
		}
	}
	return above, nil
}

// refs returns all versions that a system row holds.
func (o *Object) refs() []*Ref {
	all := []*Ref{o.Of}
	for i := range o.above {
		all = append(all, &o.above[i])
	}
	return all
}

// holdAll holds what a system row refers to, and adds the system row to the index of its target.
func (a *applier) holdAll(o *Object) (err error) {
	for _, of := range o.refs() {
		err = errors.Join(err, a.hold(of))
	}
	return errors.Join(err, a.set(historyIndexKey(o), nil))
}

// releaseAll undoes holdAll.
func (a *applier) releaseAll(o *Object) (err error) {
	for _, of := range o.refs() {
		err = errors.Join(err, a.release(of))
	}
	return errors.Join(err, a.writes.delete(historyIndexKey(o)))
}

// maxReaders bounds the versions whose readers a View caches. Most system rows of a history refer
// to the same few.
const maxReaders = 16

// addReaders adds the readers of o.above to the ACL of a system row.
func (v *View) addReaders(o *Object) error {
	if len(o.above) == 0 {
		return nil
	}
	all := o.ACL[:len(o.ACL):len(o.ACL)] // full, so that append copies: others share o.ACL
	for _, r := range o.above {
		at := version{r.Path, r.Revision}
		readers, known := v.readers[at]
		if !known {
			was, err := v.version(r.Path, r.Revision)
			if err != nil {
				return err
			}
			if readers = Readers(was.ACL); v.readers == nil || len(v.readers) == maxReaders {
				v.readers = map[version]ACL{}
			}
			v.readers[at] = readers
		}
		all = append(all, readers...)
	}
	o.ACL = all
	return v.work.Spend(len(all))
}

// readersAbove returns the ACL of a system row that has Op.Above.
func (o *Overlay) readersAbove(op *Op) (ACL, error) {
	all := op.ACL[:len(op.ACL):len(op.ACL)]
	for p := op.Target.Parent(); p != ""; p = p.Parent() {
		at, err := o.get(p)
		if err != nil {
			return nil, err
		}
		all = append(all, Readers(at.ACL)...)
	}
	return all, nil
}
