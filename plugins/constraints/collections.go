package constraints

import (
	"bytes"
	"cmp"
	"crypto/rand"
	"errors"
	"fmt"
	"net/http"
	"slices"

	"quinto/fsm"
	"quinto/fsm/canon"
	"quinto/plugins"
)

// prefixLength is that of 60 random bits in base32.
const prefixLength = 12

// collectionsChanged brings the catalogs in step with the declarations.
func collectionsChanged(tx plugins.Tx, changes []*plugins.Change) error {
	for _, c := range changes {
		if err := checkNullable(c); err != nil {
			return err
		}
		if c.New == nil || slices.ContainsFunc(keys, func(key string) bool { return redeclares(c, key) }) {
			if err := declare(tx, c); err != nil {
				return err
			}
		}
	}
	for _, c := range changes {
		if c.Action != fsm.ActionUpdate && c.Cause != plugins.ByImport {
			if err := targetsChanged(tx, c); err != nil {
				return err
			}
		}
	}
	return nil
}

// checkNullable refuses a schema that would refuse each edit of a record whose reference has become null.
func checkNullable(c *plugins.Change) error {
	refs := plugins.Declaration(c.New, refsKey)
	if c.Forced() || refs.Len() > MaxRefs {
		return nil
	}
	for field, options := range refs.Each {
		mode, _ := options.Get("delete")
		types, typed := canon.Value(c.New.Data).GetPath("schema", "properties", field, "type")
		if string(mode) == `"null"` && typed && !bytes.Contains(types, mode) {
			return plugins.InvalidDeclaration(refsKey+"."+field, `The field can become null, so its schema needs "type": ["string", "null"].`)
		}
	}
	return nil
}

func redeclares(c *plugins.Change, key string) bool {
	old, now := plugins.Declaration(c.Old, key), plugins.Declaration(c.New, key)
	return (old != nil || now != nil) && !canon.Equal(old, now)
}

// needsBucket refuses a sender who may not write the bucket of a collection.
func needsBucket(c *plugins.Change, what string) error {
	if may, err := c.May("write", c.Path.Parent()); may || err != nil {
		return err
	}
	return &plugins.Error{Status: http.StatusForbidden, Message: "Only a writer of the bucket can " + what + "."}
}

// targetsChanged handles the creation or the deletion of a collection that others may refer to.
func targetsChanged(tx plugins.Tx, c *plugins.Change) error {
	refs, err := referrersOf(tx, c.Path)
	for _, ref := range refs {
		switch {
		case err != nil || ref.from == c.Path:
		case c.New != nil:
			err = needsBucket(c, "create a collection that another one refers to")
		case c.Forced():
			err = ref.release("").store(tx)
		default:
			err = ref.conflict(c, "Another collection has a reference to this one. Remove it from its declaration first.")
		}
	}
	return err
}

// declare stores the catalog of a collection, and begins the work that follows from it.
func declare(tx plugins.Tx, c *plugins.Change) error {
	now, err := parse(c.New, c.Work)
	if wrong, ok := errors.AsType[*plugins.Error](err); ok && c.Forced() {
		now, err = catalog{Invalid: wrong.Name}, nil
	}
	before, failed := catalogOf(tx, c.Path)
	if err = cmp.Or(err, failed); err != nil || before.empty() && now.empty() {
		return err
	}
	now.Referrers = before.Referrers
	if err := replaceIndexes(tx, c, &before, &now); err != nil {
		return err
	}
	if err := now.store(tx, c.Path); err != nil {
		return err
	}
	for _, to := range slices.Concat(before.targets(), now.targets()) {
		if err := register(tx, c, to, slices.Contains(now.targets(), to)); err != nil {
			return err
		}
	}
	if now.Expires > 0 {
		err = (&job{Kind: expiring, Collection: c.Path}).store(tx)
	}
	if err != nil || c.Forced() || c.New == nil {
		return err
	}
	return checkRefs(tx, c, &now)
}

// targets returns the ids of the collections that references lead to.
func (c *catalog) targets() (ids []string) {
	for _, x := range c.Indexes {
		if x.To != "" {
			ids = append(ids, x.To)
		}
	}
	return ids
}

// replaceIndexes keeps the indexes that stay, and has the others built or dropped.
func replaceIndexes(tx plugins.Tx, c *plugins.Change, before, now *catalog) (err error) {
	unused := slices.Clone(before.Indexes)
	for i := range now.Indexes {
		x := &now.Indexes[i]
		if at := slices.IndexFunc(unused, func(old index) bool { return old.To == x.To && slices.Equal(old.Fields, x.Fields) }); at >= 0 {
			x.Prefix, x.Building = unused[at].Prefix, unused[at].Building
			unused = slices.Delete(unused, at, at+1)
		} else if x.Prefix = rand.Text()[:prefixLength]; c.Old != nil {
			err = cmp.Or(err, beginBuild(tx, c, x))
		}
	}
	for _, x := range unused {
		err = cmp.Or(err, (&job{Kind: dropping, Collection: c.Path, Prefix: x.Prefix}).store(tx))
	}
	return err
}

// builtAtOnce is how many records a collection can have for a new index to be ready with the answer.
const builtAtOnce = 32

func beginBuild(tx plugins.Tx, c *plugins.Change, x *index) error {
	j := &job{Kind: building, Collection: c.Path, Prefix: x.Prefix}
	l, err := tx.List(recordsOf(c.Path))
	done := false
	if err == nil && l.Count+l.Tombstones <= builtAtOnce && c.Cause == plugins.ByRequest {
		done, err = (&step{tx: tx, left: stepRows}).fill(j, x)
		err = cmp.Or(err, tx.RequireList(recordsOf(c.Path)))
	}
	if x.Building = !done; done || err != nil {
		return err
	}
	return j.store(tx)
}

// register notes in the catalog of another collection whether that of a change refers to it.
func register(tx plugins.Tx, c *plugins.Change, to string, refers bool) error {
	at, from := c.Path.List().Child(to), c.Path.ID()
	target, err := catalogOf(tx, at)
	switch {
	case err != nil || slices.Contains(target.Referrers, from) == refers:
		return err
	case !refers:
		target.Referrers = slices.DeleteFunc(slices.Clone(target.Referrers), func(id string) bool { return id == from })
	case len(target.Referrers) >= MaxReferrers && !c.Forced():
		return plugins.InvalidDeclaration(refsKey, fmt.Sprintf("At most %d collections can refer to '%s'.", MaxReferrers, to))
	default:
		target.Referrers = append(slices.Clip(target.Referrers), from)
	}
	return target.store(tx, at)
}

// checkRefs checks the references from and to a collection whose catalog has changed.
func checkRefs(tx plugins.Tx, c *plugins.Change, now *catalog) error {
	if redeclares(c, refsKey) && slices.ContainsFunc(now.targets(), func(id string) bool { return id != c.Path.ID() }) {
		if err := needsBucket(c, "declare references to other collections"); err != nil {
			return err
		}
	}
	for _, id := range append(now.targets(), c.Path.ID()) {
		target, err := catalogOf(tx, c.Path.List().Child(id))
		refs, failed := referrersOf(tx, c.Path.List().Child(id))
		if err = cmp.Or(err, failed); err != nil {
			return err
		}
		byServer := target.Expires > 0 || slices.ContainsFunc(target.Indexes, func(x index) bool { return x.Delete == cascade })
		if byServer && slices.ContainsFunc(refs, func(r referrer) bool { return r.Delete == refuse }) {
			return plugins.InvalidDeclaration(refsKey, fmt.Sprintf("The records of '%s' expire or follow a cascade, which nothing can refuse. "+
				"So each reference to them needs 'delete' with 'cascade' or 'null'.", id))
		}
	}
	return nil
}

// referrer is a reference, as its targets see it.
type referrer struct {
	*index
	from fsm.Path // the collection that declares it
}

// referrersOf returns the references to a collection.
func referrersOf(r fsm.Reader, collection fsm.Path) (refs []referrer, err error) {
	own, err := catalogOf(r, collection)
	for _, id := range own.Referrers {
		from := collection.List().Child(id)
		other, failed := catalogOf(r, from)
		err = cmp.Or(err, failed)
		for i := range other.Indexes {
			if other.Indexes[i].To == collection.ID() {
				refs = append(refs, referrer{&other.Indexes[i], from})
			}
		}
	}
	return refs, err
}

// conflict returns the 409 for a deletion. It names the reference to those who can read it anyway.
func (r referrer) conflict(c *plugins.Change, message string) error {
	may, err := c.May("read", r.from)
	if !may {
		return cmp.Or(err, conflict(message, nil))
	}
	return conflict(message, map[string]string{"constraint": r.Name, "collection": r.from.ID(), "field": r.Fields[0]})
}
