package fsm

import (
	"encoding/binary"
	"fmt"
	"slices"
)

// An erasure takes the past of a user's objects away, which a deletion keeps. OpErase only leaves
// marks: one for the user, and one for each object that was deleted for him. Views hide at once
// what a mark covers. OpPurgeErased then removes it from the rows, and the marks last
// (docs/adr/0037-erasure.md).

// The kinds of marks, as the first byte of their names.
const (
	markUser = "u"
	markPath = "p"
)

// erasureMark says that what was written before a revision is erased. The zero value covers nothing.
type erasureMark struct {
	before Revision
	user   string // of a path: for whom it was erased; "": every version is covered
}

func erasureKey(kind, name string) []byte { return key(spaceErasure, kind+name) }

func encodeErasure(m erasureMark) []byte {
	return append(binary.BigEndian.AppendUint64([]byte{rowFormat}, uint64(m.before)), m.user...)
}

func decodeErasure(v []byte) (erasureMark, error) {
	if len(v) < 1+8 || v[0] != rowFormat {
		return erasureMark{}, formatError("erasure", v)
	}
	return erasureMark{Revision(binary.BigEndian.Uint64(v[1:])), string(v[1+8:])}, nil
}

func checkErase(o *Op) error {
	for _, p := range o.Members {
		if err := Path(p).CheckObject(); err != nil {
			return fmt.Errorf("%w: erase %q", err, p)
		}
	}
	return checkPrincipal(o.Name)
}

// erase applies OpErase. A new erasure takes a revision, so that no two share one.
func (a *applier) erase(op *Op) error {
	m := erasureMark{min(op.Revision, a.meta.Erased), op.Name}
	if op.Revision == 0 {
		a.meta.Revision++
		m.before, a.meta.Erased = a.meta.Revision, a.meta.Revision
		if err := a.set(erasureKey(markUser, op.Name), encodeErasure(erasureMark{before: m.before})); err != nil {
			return err
		}
	}
	for _, p := range op.Members {
		k := erasureKey(markPath, p)
		old, err := readErasure(a.writes, k)
		if err == nil && old.before < m.before {
			err = a.set(k, encodeErasure(m))
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func readErasure(r getter, k []byte) (erasureMark, error) {
	v, found, err := readCopy(r, k)
	if err != nil || !found {
		return erasureMark{}, err
	}
	return decodeErasure(v)
}

// maxCachedMarks bounds the marks that an erasures remembers. Most versions ask for the same few.
const maxCachedMarks = 1024

// erasures says what the marks of a state cover. Apply and Views both use it.
type erasures struct {
	rows  getter
	meta  *meta
	marks map[string]erasureMark
	err   error // the first one of reading a mark
}

// reach reports whether a mark may cover revision r. Almost always there are no marks.
func (s *erasures) reach(r Revision) bool { return r < s.meta.Erased && s.meta.Purged < s.meta.Erased }

func (s *erasures) mark(kind, name string) erasureMark {
	k := erasureKey(kind, name)
	m, known := s.marks[string(k)]
	if !known && s.err == nil {
		if s.marks == nil || len(s.marks) == maxCachedMarks {
			s.marks = map[string]erasureMark{}
		}
		m, s.err = readErasure(s.rows, k)
		s.marks[string(k)] = m
	}
	return m
}

// version reports whether a mark covers the version r of p, which has these permissions. A version
// is a user's by the rule for live objects: he is its only writer. So what he deleted earlier is
// covered too. In what was deleted for him, a version that only others could write stays, unless
// its root object is gone with its history. Otherwise he could take over the objects of others to
// destroy their past.
func (s *erasures) version(p Path, r Revision, acl ACL) bool {
	if !s.reach(r) {
		return false
	}
	writers := acl.Map()["write"]
	if len(writers) == 1 && r < s.mark(markUser, writers[0]).before {
		return true
	}
	for at := p; at != ""; at = at.Parent() {
		m := s.mark(markPath, string(at))
		if r < m.before && (m.user == "" || at.Parent() == "" || slices.Contains(writers, m.user) || at != p && len(writers) == 0) {
			return true
		}
	}
	return false
}

// inRoot reports whether p is below a root object that was erased after r. No history is left that
// could refer to it, and the event of the cascade tells every reader that it is gone.
func (s *erasures) inRoot(p Path, r Revision) bool {
	root := rootOf(p)
	return root != p && s.reach(r) && r < s.mark(markPath, string(root)).before
}

func rootOf(p Path) Path {
	for p.Parent() != "" {
		p = p.Parent()
	}
	return p
}

// request reports whether an erased user made a request, or whether it wrote an erased object.
func (s *erasures) request(q *StoredRequest) bool {
	if !s.reach(q.Revision) {
		return false
	}
	return q.User != "" && q.Revision < s.mark(markUser, q.User).before || slices.ContainsFunc(q.Refs, func(ref Ref) bool {
		for at := ref.Path; at != ""; at = at.Parent() {
			if q.Revision < s.mark(markPath, string(at)).before {
				return true
			}
		}
		return false
	})
}

func (v *View) erasures() *erasures {
	if v.marks == nil {
		v.marks = &erasures{rows: v.snap, meta: &v.meta}
	}
	return v.marks
}

// Erasing implements Reader.
func (v *View) Erasing() bool { return v.meta.Purged < v.meta.Erased }

// Erasing implements Reader.
func (o *Overlay) Erasing() bool { return o.base.Erasing() }

// Erased implements Reader.
func (v *View) Erased(p Path, r Revision, acl ACL) (bool, error) {
	s := v.erasures()
	erased := s.version(p, r, acl)
	return erased, s.err
}

// Erased implements Reader. Erasures that are only staged do not count.
func (o *Overlay) Erased(p Path, r Revision, acl ACL) (bool, error) { return o.base.Erased(p, r, acl) }

// Erasures returns the revision of the latest erasure, and that of the latest one of which nothing
// is left in the rows. Both are 0 if there was none.
func (v *View) Erasures() (erased, purged Revision) { return v.meta.Erased, v.meta.Purged }

// PurgedEvent returns the revision of the newest event that was removed with an erased root object
// although it may have concerned other users, or 0. Events passes over such events without an error.
func (v *View) PurgedEvent() Revision { return v.meta.PurgedEvent }

// Version implements Reader.
func (v *View) Version(p Path, r Revision) (Object, error) {
	o, err := v.version(p, r)
	if err != nil {
		return o, err
	}
	erased := o.erased
	if !erased && v.Erasing() {
		erased, err = v.Erased(p, r, o.ACL)
	}
	if erased {
		return Object{Path: p, LastModified: o.LastModified}, fmt.Errorf("%w: %s at revision %d", ErrErased, p, r)
	}
	return o, err
}
