package signer

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"quinto/fsm"
	"quinto/fsm/canon"
	"quinto/plugins"
	"quinto/plugins/kit/reserved"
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

// prepared is a group without a source, as a writer of its bucket has left it.
type prepared struct {
	Digest string `json:"digest"` // of its members and permissions
}

func preparedAs(group *fsm.Object) prepared {
	return prepared{plugins.Digest(fmt.Sprintf("%q %q", group.Members, group.ACL.Map()))}
}

var preparedGroups = plugins.NewTable[prepared](plugins.TableOptions{Path: "/buckets/*/prepared-groups"})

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
		if err = cmp.Or(err, st.adopt(group)); err != nil {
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

// adopt refuses a group that exists, unless a writer of the bucket has made it what it is. Anybody with
// group:create may have made it before the bucket had sources, and its permissions do not tell who.
func (st *step) adopt(group fsm.Path) error {
	o, err := st.tx.Get(group)
	last, found, failed := preparedGroups.Get(st.tx, rowOf(preparedGroups, group))
	switch err = cmp.Or(err, failed); {
	case err != nil:
		return err
	case o.Exists() && last != preparedAs(&o):
		return forbidden("The group %s exists, and may belong to somebody else. Choose another id, or have a writer of the bucket check its members and set its permissions.write.", group.ID())
	case found:
		return st.tx.Stage(preparedGroups.Delete(rowOf(preparedGroups, group)))
	}
	return nil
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
		default:
			may, err := c.May("write", c.Path.Parent())
			if err != nil || !may && c.Old == nil {
				return cmp.Or(err, forbidden("The group %s comes with its collection. Only a writer of the bucket can create it by itself.", c.Path.ID()))
			}
			c.After = append(c.After, func(tx plugins.Tx) error { return notePrepared(tx, c, r.source, may) })
		}
	}
	return nil
}

// notePrepared follows the change of a group whose source does not exist. A writer of the bucket vouches for
// an unknown one only by naming its writers, since any other change keeps those that it has.
func notePrepared(tx plugins.Tx, c *plugins.Change, source fsm.Path, byWriter bool) error {
	at := rowOf(preparedGroups, c.Path)
	collection, err1 := tx.Get(source)
	o, err2 := tx.Get(c.Path)
	last, _, err3 := preparedGroups.Get(tx, at)
	if err := cmp.Or(err1, err2, err3); err != nil || collection.Exists() {
		return err
	}
	known := c.Old == nil || last == preparedAs(c.Old)
	writers, sent := canon.Value(c.Body).GetPath("permissions", "write")
	if trusted := known && c.Erasure || byWriter && (known || sent && writers.Kind() == canon.Array); !trusted || !o.Exists() {
		return tx.Stage(preparedGroups.Delete(at))
	}
	row, err := preparedGroups.Put(at, preparedAs(&o))
	return cmp.Or(err, tx.Stage(row))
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
	stay := slices.DeleteFunc(slices.Clone(o.Members), func(name string) bool {
		erased, failed := reserved.Erased(name, d.Revision, st.tx)
		err = cmp.Or(err, failed)
		return erased
	})
	return stay, err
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
