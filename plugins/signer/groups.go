package signer

import (
	"cmp"
	"errors"
	"slices"
	"strings"

	"quinto/fsm"
	"quinto/fsm/canon"
	"quinto/plugins"
)

// deletion remembers a group that went with its source. In the original, the members of such a group keep
// its rights unseen, and its tests rely on that when they delete a source and create it again. Here the
// group comes back with its members, and only if the same user does both within comebackTime.
type deletion struct {
	By       string        `json:"by"` // a plugins.Digest
	At       fsm.Timestamp `json:"at"`
	Revision fsm.Revision  `json:"revision"` // of the group, so that no row names its members
}

// comebackTime is in ms.
const comebackTime = 60_000

var deletions = plugins.NewTable[deletion](plugins.TableOptions{Path: "/buckets/*/review-groups"})

// createGroups creates the missing groups of a new source, and lets both write it.
func (st *step) createGroups() error {
	bucket := st.source.Parent()
	if may, err := st.change.May("group:create", bucket); !may {
		return cmp.Or(err, forbidden("Cannot create collection without `group:create` on bucket '%s': editors/reviewers groups cannot be set up.", bucket.ID()))
	}
	acl := st.acl.Map()
	for _, suffix := range []string{editors, reviewers} {
		group := st.group(suffix)
		former, err := st.formerMembers(group)
		if err = cmp.Or(err, st.checkWriters(group)); err != nil {
			return err
		}
		var members canon.ArrayBuilder
		joins := suffix == editors && st.user != ""
		for _, name := range former {
			members.Add(canon.AppendString(nil, name))
			joins = joins && name != st.user
		}
		if joins {
			members.Add(canon.AppendString(nil, st.user))
		}
		if err := ensure(st.tx, fsm.Op{Path: group, Data: canon.Set(nil, "members", members.Value()), ACL: st.ownACL()}); err != nil {
			return err
		}
		acl["write"] = append(acl["write"], string(group))
	}
	st.acl = fsm.NewACL(acl)
	return nil
}

// checkWriters refuses a group that another user may have made with nothing but group:create, before the
// bucket had sources. That right may be gone since, and so may he.
func (st *step) checkWriters(group fsm.Path) error {
	o, err := st.tx.Get(group)
	if err != nil || !o.Exists() {
		return err
	}
	trusted, err := st.bucketWriters()
	if err != nil || trusted[plugins.Everyone] || trusted[plugins.Authenticated] {
		return err
	}
	writers := o.ACL.Map()["write"]
	stranger := func(name string) bool { return name != st.user && !trusted[name] }
	if slices.ContainsFunc(writers, stranger) || len(writers) == 0 && len(o.Members) > 0 {
		return forbidden("The group %s exists, and belongs to somebody else. Choose another id, or have a writer of the bucket check its members and become its only writer.", group.ID())
	}
	return nil
}

// bucketWriters returns those whom the source's bucket names as writers, also through its own groups.
func (st *step) bucketWriters() (map[string]bool, error) {
	bucket, err := st.tx.Get(st.source.Parent())
	all := map[string]bool{}
	for _, name := range bucket.ACL.Map()["write"] {
		all[name] = true
		if !strings.HasPrefix(name, string(st.source.Parent())+"/groups/") || !fsm.Path(name).IsObject() {
			continue
		}
		group, err := st.tx.Get(fsm.Path(name))
		if err != nil {
			return nil, err
		}
		for _, member := range group.Members {
			all[member] = true
		}
	}
	return all, err
}

// guardGroup protects the editors and the reviewers of a source. Their names carry rights, even before the
// source exists, so group:create is not enough to take them.
func (s *Signer) guardGroup(c *plugins.Change) error {
	for _, suffix := range []string{editors, reviewers} {
		r, ok := s.find(c.Path.Parent().Child("collections").Child(strings.TrimSuffix(c.Path.ID(), suffix)))
		switch {
		case !ok || r.group(suffix) != c.Path:
		case c.Erasure && c.New == nil:
			c.Discard = true
		case c.Old == nil:
			if may, err := c.May("write", c.Path.Parent()); !may {
				return cmp.Or(err, forbidden("The group %s comes with its collection. Only a writer of the bucket can create it by itself.", c.Path.ID()))
			}
		}
	}
	return nil
}

func (st *step) formerMembers(group fsm.Path) ([]string, error) {
	d, found, err := deletions.Get(st.tx, rowOf(deletions, group))
	if found {
		err = st.tx.Stage(deletions.Delete(rowOf(deletions, group)))
	}
	if err != nil || d.By != plugins.Digest(st.user) || st.now-d.At > comebackTime || d.Revision >= fsm.StagedRevision {
		return nil, err
	}
	o, err := st.tx.Version(group, d.Revision)
	if errors.Is(err, fsm.ErrTrimmed) || errors.Is(err, fsm.ErrErased) {
		return nil, nil
	}
	return o.Members, err
}

func (st *step) deleteGroups() error {
	for _, group := range []fsm.Path{st.group(editors), st.group(reviewers)} {
		o, err := st.tx.Get(group)
		row, failed := deletions.Put(rowOf(deletions, group), deletion{plugins.Digest(st.user), st.now, o.Revision})
		if err == nil && o.Exists() {
			err = cmp.Or(failed, st.tx.Stage(row), st.tx.Write(User, fsm.Op{Type: fsm.OpDelete, Path: group}))
		}
		if err != nil {
			return err
		}
	}
	return nil
}
