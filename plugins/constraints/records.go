package constraints

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"quinto/fsm"
	"quinto/fsm/canon"
	"quinto/plugins"
	"quinto/plugins/kit/defaults"
)

// conflict returns a 409. details can be nil.
func conflict(message string, details map[string]string) (err error) {
	refusal := &plugins.Error{Status: http.StatusConflict, Message: message}
	if details != nil {
		refusal.Details, err = json.Marshal(details)
	}
	return cmp.Or[error](err, refusal)
}

func invalidField(field, why string) error {
	return &plugins.Error{Status: http.StatusBadRequest, Location: "body", Name: "data." + field, Message: why}
}

// recordsChanged holds changes of the records of one collection to its constraints.
func recordsChanged(tx plugins.Tx, changes []*plugins.Change) error {
	first := changes[0]
	own, err := catalogOf(tx, first.Path.Parent())
	if err != nil || own.empty() {
		return err
	}
	if own.Invalid != "" && !first.Forced() {
		return conflict("The collection has a mistake in "+own.Invalid+".", nil)
	}
	if first.Revives && first.Cause == plugins.ByRequest {
		if err := finishReleases(tx, first); err != nil {
			return err
		}
	}
	var sums counters
	for _, c := range changes {
		old, now, err := bodies(c)
		for i := 0; err == nil && i < len(own.Indexes); i++ {
			if err = sums.count(tx, c, &own.Indexes[i], old, now); err == nil {
				err = own.Indexes[i].update(tx, c, old, now)
			}
		}
		if err != nil {
			return err
		}
	}
	if first.New == nil || first.Cause == plugins.ByImport || first.ByPlugin && first.Revives {
		if err := followTargets(tx, changes); err != nil {
			return err
		}
	}
	// An import or an administrator can give a record a time that the job has passed.
	if own.Expires > 0 && first.New != nil && first.HasTime {
		err = (&job{Kind: expiring, Collection: first.Path.Parent()}).store(tx)
	}
	return cmp.Or(err, sums.apply(tx, first))
}

// bodies returns the data of a record before and after a change. One can be nil.
func bodies(c *plugins.Change) (old, now canon.Value, err error) {
	if c.New != nil {
		now = c.New.Data
	}
	if c.Old == nil {
		return nil, now, nil
	}
	stored := *c.Old
	if stored.Data == nil {
		stored, err = c.View.Get(c.Path)
	}
	return stored.Data, now, err
}

// update moves a record in the index. Only a new value is checked, so that a record from before the
// declaration can still be edited.
func (x *index) update(tx plugins.Tx, c *plugins.Change, old, now canon.Value) error {
	was, is := x.key(old), x.key(now)
	err := c.Work.Spend(len(old) + len(now))
	if was != "" && was != is && err == nil {
		err = x.remove(tx, c.Path, was)
	}
	if is == "" || was == is && !x.Building || err != nil { // a changed record can escape the builder
		return err
	}
	if later, err := x.waitsForRoom(tx, c, was, is); later || err != nil {
		return err
	}
	owner, err := x.insert(tx, c.Path, is, c.Old == nil && c.Cause == plugins.ByRequest)
	if old != nil && was != is && err == nil { // a default that is filled in is no new value
		old, err = defaults.Of(tx, c.Path, old)
		was = x.key(old)
	}
	switch {
	case err != nil || was == is || c.Forced() || x.replaced(c):
		return err
	case owner != "":
		return x.taken(c, owner)
	case x.To == "", c.DryRun && x.To == c.Path.Parent().ID():
		return nil
	}
	target, err := tx.Get(x.target(c.Path.Parent(), now))
	if err == nil && !target.Exists() {
		err = invalidField(x.Fields[0], fmt.Sprintf("The id of a record in '%s' is needed, or null.", x.To))
	}
	return err
}

// replaced reports whether a plugin is replacing all records that the index relates, as in a rollback. They
// fit together at the end, but not after each write, and their counters are right already.
func (x *index) replaced(c *plugins.Change) bool {
	return c.ByPlugin && (x.To == "" || x.To == c.Path.Parent().ID())
}

// waitsForRoom keeps an update from adding an entry to a full bucket: quotas pass a record that does not
// grow. An unchanged value is left to the build, and a new one is refused.
func (x *index) waitsForRoom(tx plugins.Tx, c *plugins.Change, was, is string) (bool, error) {
	if c.Old == nil || c.Cause == plugins.ByImport || c.HasTime && !c.Erasure || was != "" && was != is {
		return false, nil
	}
	full, err := tx.Full(c.Path.Parent().Parent())
	switch {
	case err != nil:
	case was == is && (full || c.Forced()):
		return true, extendBuild(tx, c.Path.Parent(), x)
	case full && !c.Forced():
		err = &plugins.Error{Status: http.StatusForbidden, Message: "The quota of the bucket has no room for an entry in " + x.Name + "."}
	}
	return false, err
}

// taken returns the 409 for a value that another record owns. Only its readers learn which.
func (x *index) taken(c *plugins.Change, owner string) error {
	details := map[string]string{"constraint": x.Name, "field": strings.Join(x.Fields, ",")}
	may, err := c.May("read", c.Path.List().Child(owner))
	if may {
		details["record"] = owner
	}
	return cmp.Or(err, conflict(fmt.Sprintf("Another record has the same %s.", strings.Join(x.Fields, " and ")), details))
}

// A deleted record gets a job of its own for each reference, up to so many in a request and in all. No quota
// counts jobs. Beyond that, one job goes through the whole index.
const maxNewJobs, maxJobs = 1000, 100_000

// followTargets handles deletions and imports of records that others may refer to.
func followTargets(tx plugins.Tx, changes []*plugins.Change) error {
	first := changes[0]
	refs, err := referrersOf(tx, first.Path.Parent())
	waiting, failed := tx.List(jobs.List())
	err = cmp.Or(err, failed)
	many := len(refs)*len(changes) > maxNewJobs || waiting.Count > maxJobs
	for _, ref := range refs {
		if (many || ref.Building) && !ref.restored(first) && (ref.Delete != refuse || first.Forced()) {
			err = cmp.Or(err, ref.releaseRecent(tx))
			continue
		}
		for i := 0; err == nil && i < len(changes); i++ {
			err = cmp.Or(ref.follow(tx, changes[i]), first.Work.Spend(rowBytes))
		}
	}
	return err
}

// restored reports whether the change of a target is part of an import, or like one.
func (r referrer) restored(c *plugins.Change) bool {
	return c.Cause == plugins.ByImport || c.ByPlugin && (c.New != nil || r.from == c.Path.Parent())
}

func (r referrer) follow(tx plugins.Tx, c *plugins.Change) error {
	j := r.release(r.keyOfTarget(c.Path.ID()))
	switch {
	case r.restored(c):
		// It never begins a cascade, which could delete what it is about to bring. It ends that of a
		// record which it brings back.
		if pending, err := j.pending(tx); !pending || c.New == nil {
			return err
		}
		return tx.Stage(jobs.Delete(j.path()))
	case r.Delete != refuse || c.Forced():
		return j.store(tx) // even if nothing refers to it: a new reference can be on its way
	case r.Building:
		return r.conflict(c, unbuilt)
	}
	state := c.View // which is faster to scan than an overlay with thousands of deletions
	if r.from == c.Path.Parent() {
		state = tx
	}
	found, err := scan(state, entries, entriesOf(r.from), j.Prefix+j.Key, "", 1)
	if len(found) > 0 && err == nil {
		return r.conflict(c, "Other records refer to this one.")
	}
	return cmp.Or(err, tx.RequireList(recordsOf(r.from)))
}

const unbuilt = "Other records may refer to this one. Try again when their index is built, which needs room in the bucket's quota."

// releasedAtOnce is how many references of one index a request releases itself.
const releasedAtOnce = 500

// finishReleases finishes what the deletion of a record has begun, when its id is taken again. Otherwise the
// new record would inherit references that it has not counted, or lose those that are written next.
func finishReleases(tx plugins.Tx, c *plugins.Change) error {
	refs, err := referrersOf(tx, c.Path.Parent())
	// Counters look for the jobs, and one record can have several references. So all are there until the end.
	refs = slices.DeleteFunc(refs, func(r referrer) bool {
		waits, failed := r.ownJob(tx, c)
		err = cmp.Or(err, failed)
		return !waits
	})
	var ended []string
	for i := 0; err == nil && i < len(refs); i++ {
		var done bool
		j := refs[i].release(refs[i].keyOfTarget(c.Path.ID()))
		done, err = (&step{tx: tx, left: releasedAtOnce, revived: c.Path}).release(j, refs[i].index)
		if err == nil && !done || errors.Is(err, plugins.ErrRefused) || errors.Is(err, fsm.ErrTooLarge) {
			return refs[i].conflict(c, "Other records still refer to the deleted one with this id. Try again soon.")
		}
		ended = append(ended, j.path().ID())
	}
	if err != nil || ended == nil {
		return err
	}
	return tx.Stage(jobs.DeleteIn(jobs.List(), ended...))
}

// ownJob stores a job for the references to the tombstone that c replaces, if they wait for any.
func (r referrer) ownJob(tx plugins.Tx, c *plugins.Change) (waits bool, _ error) {
	j := r.release(r.keyOfTarget(c.Path.ID()))
	own, err := j.pending(tx)
	all, shared, failed := jobs.Get(tx, r.release("").path())
	tombstone, unread := c.View.Get(c.Path)
	if err = cmp.Or(err, failed, unread); err != nil || !own && !(shared && all.covers(&tombstone)) {
		return false, err
	}
	if r.Building {
		return false, r.conflict(c, unbuilt)
	}
	return true, j.store(tx)
}
