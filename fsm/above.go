package fsm

import "slices"

// An entry of a history names everybody who could read what it records. Many of them could read
// it because of the bucket or the collection, which may name thousands. So an entry can
// refer to versions of these parents. It holds them, and Views find the readers there.

// RecordWrite is the permission on a collection to read, create, change and delete its records. Unlike
// "write", it gives no right to change the collection, or any permissions.
const RecordWrite = "record:write"

// Reading has the permissions that let a principal read an object and all that is in it. Read only.
var Reading = []string{"read", "write", RecordWrite}

// Readers returns an ACL that grants read to every principal with one of Reading in one of acls.
func Readers(acls ...ACL) ACL {
	var who []string
	for _, acl := range acls {
		acl.Each(func(permission, principal []byte) bool {
			if slices.Contains(Reading, string(permission)) {
				who = append(who, string(principal))
			}
			return true
		})
	}
	return NewACL(map[string][]string{"read": who})
}

// holdAbove holds the live objects that contain p, as they are now, and returns references to them,
// the nearest first.
func (a *applier) holdAbove(p Path) (above []Ref, err error) {
	for p = p.Parent(); p != "" && err == nil; p = p.Parent() {
		var at indexRow
		if at, err = a.index(p); err == nil && at.Revision != 0 && !at.Deleted {
			above = append(above, *at.ref(p))
			err = a.countAbove(version{p, at.Revision}, 1)
		}
	}
	return above, err
}

// releaseAbove undoes holdAbove for an entry.
func (a *applier) releaseAbove(o *Object) error {
	for _, r := range o.above {
		if err := a.countAbove(version{r.Path, r.Revision}, -1); err != nil {
			return err
		}
	}
	return nil
}

func (a *applier) countAbove(of version, more int64) error {
	h, err := a.readHold(of)
	if err != nil {
		return err
	}
	h.above = uint64(max(0, int64(h.above)+more))
	return a.writeHold(of, h)
}

// maxReaders bounds the versions whose readers a View caches. Most entries of a history refer
// to the same few.
const maxReaders = 16

// addReaders adds the readers of o.above to the ACL of an entry.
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

// readersAbove returns the ACL of an entry that has Op.Above.
func (o *Overlay) readersAbove(op *Op) (ACL, error) {
	all := op.ACL[:len(op.ACL):len(op.ACL)]
	for p := op.Path.Parent(); p != ""; p = p.Parent() {
		at, err := o.get(p)
		if err != nil {
			return nil, err
		}
		all = append(all, Readers(at.ACL)...)
	}
	return all, nil
}
