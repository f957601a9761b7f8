package signer

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"quinto/fsm"
	"quinto/fsm/canon"
	"quinto/plugins"
)

// The values of the field status of a source collection.
const (
	workInProgress = "work-in-progress"
	toReview       = "to-review"
	toSign         = "to-sign"
	toResign       = "to-resign"
	toRollback     = "to-rollback"
	signed         = "signed"
)

// With "_by" and "_date", these make the tracking fields, which only the plugin writes.
const (
	lastEdit      = "last_edit"
	lastRequest   = "last_review_request"
	lastReview    = "last_review"
	lastSignature = "last_signature"
)

var trackedSteps = []string{lastEdit, lastRequest, lastReview, lastSignature}

const (
	errnoInvalidPostedData = 109
	// maxQuoted bounds what an error repeats of the request, in bytes.
	maxQuoted = 200
)

func invalid(format string, args ...any) error {
	return &plugins.Error{Status: http.StatusBadRequest, Errno: errnoInvalidPostedData, Message: fmt.Sprintf(format, args...)}
}

func forbidden(format string, args ...any) error {
	return &plugins.Error{Status: http.StatusForbidden, Message: fmt.Sprintf(format, args...)}
}

// BeforeCommit implements plugins.BeforeCommit. The workflow runs in Change.After, so each part of a
// batch is judged in its turn, and a refusal undoes the whole batch, as in the original.
func (s *Signer) BeforeCommit(ctx context.Context, c *plugins.Change) error {
	if c.Cause != plugins.ByRequest && c.UserID == User {
		return nil
	}
	if c.Kind == "bucket" && c.New == nil {
		s.guardBucket(c)
	} else if c.Kind == "bucket" && c.Old == nil && c.Cause == plugins.ByRequest {
		return s.starting()
	}
	if c.Kind == "group" {
		return s.guardGroup(c)
	}
	if err := s.checkReferences(c); err != nil {
		return err
	}
	_, collection := fsm.Scopes(c.Path)
	r, ok := s.find(collection)
	switch {
	case !ok:
	case c.Erasure: // drafts and what is published are the team's, whoever has created them
		c.Discard = c.New == nil || !bytes.Equal(dataOf(c.Old), c.New.Data)
	case collection == r.source && c.Kind == "record":
		s.edit(c, r)
		return cmp.Or(checkEditor(c, r), s.awaitStep(ctx, r.source))
	case collection == r.source:
		c.After = append(c.After, func(tx plugins.Tx) error { return s.follow(ctx, tx, c, r) })
		c.NetQuotas = c.NetQuotas || writesCopies(c)
		return s.awaitStep(ctx, r.source)
	case c.Kind == "record":
		return forbidden("Only the signer writes the records of a published collection. Change those of %s.", r.source)
	case c.New == nil:
		c.After = append(c.After, s.unlessInUse(r))
	default:
		return checkCopy(ctx, c, r)
	}
	return nil
}

// writesCopies reports whether the change of a source that exists asks for a step that can write its copies.
// Any other is an ordinary write for quotas, and so fails alone in a batch.
func writesCopies(c *plugins.Change) bool {
	from, to := text(dataOf(c.Old), "status"), text(dataOf(c.New), "status")
	return c.Old != nil && (c.New == nil || to != from && to != workInProgress)
}

// guardBucket protects a bucket that is about to be deleted like the collections in it.
func (s *Signer) guardBucket(c *plugins.Change) {
	within := func(p fsm.Path) bool { return p == c.Path || p.Parent() == c.Path }
	for _, r := range s.resources {
		if c.Erasure && slices.ContainsFunc(r.all(), within) {
			c.Discard = true
		} else if slices.ContainsFunc(r.copies(), within) {
			c.After = append(c.After, s.unlessInUse(r))
		}
	}
}

// unlessInUse refuses a request that leaves a source of r.
func (s *Signer) unlessInUse(r resource) func(plugins.Tx) error {
	return func(tx plugins.Tx) error {
		used, err := s.hasSource(tx, r)
		if err == nil && used {
			return forbidden("Collection is in use.")
		}
		return err
	}
}

// checkCopy lets the writers of a preview or a destination change its metadata, except for what could
// break a signature or hold up a publication. They have to write the source too, because the bucket of
// the copies belongs to whoever was first.
func checkCopy(ctx context.Context, c *plugins.Change, r resource) error {
	if err := cmp.Or(needsSource(c, r, "change"), checkMetadata(dataOf(c.Old), c.New.Data)); err != nil {
		return err
	}
	for _, name := range []string{"signature", "signatures"} {
		if !canon.Equal(member(dataOf(c.Old), name), member(c.New.Data, name)) {
			return forbidden("Only the signer writes %q.", name)
		}
	}
	for name, declared := range member(c.New.Data, "quinto").Members() {
		if name != "indexes" && !canon.Equal(member(member(dataOf(c.Old), "quinto"), name), declared) {
			return forbidden("A published collection can only declare indexes. Declare the rest in %s.", r.source)
		}
	}
	if c.Old == nil && r.backend.remote() { // the same batch may sign it: see publisher.now
		c.Also(fsm.Op{Type: fsm.OpSetListTimestamp, Path: c.Path.Child("records"), LastModified: firstOf(ctx, c.Now).Timestamp, HasTime: true})
	}
	if c.HasTime { // clients expect metadata that are not older than the records
		c.After = append(c.After, func(tx plugins.Tx) error {
			o, err := tx.Get(c.Path)
			return cmp.Or(err, put(tx, c.Path, o.Data, o.ACL))
		})
	}
	return nil
}

// checkReferences lets only the writers of a source declare references to its copies. These can refuse the
// deletion of a record, and so keep it from being withdrawn.
func (s *Signer) checkReferences(c *plugins.Change) error {
	if c.Kind != "collection" || c.Cause != plugins.ByRequest {
		return nil
	}
	for field, ref := range member(member(dataOf(c.New), "quinto"), "refs").Members() {
		to := c.Path.List().Child(text(ref, "to"))
		if r, ok := s.find(to); ok && to != r.source && !canon.Equal(ref, member(plugins.Declaration(c.Old, "refs"), field)) {
			if err := needsSource(c, r, "declare references to"); err != nil {
				return err
			}
		}
	}
	return nil
}

func needsSource(c *plugins.Change, r resource, what string) error {
	if may, err := c.May("write", r.source); !may {
		return cmp.Or(err, forbidden("Only writers of %s can %s its published copies.", r.source, what))
	}
	return nil
}

func dataOf(o *fsm.Object) canon.Value {
	if o == nil {
		return nil
	}
	return o.Data
}

// edit follows the change of a source's record, whatever has caused it: a review has to begin again.
func (s *Signer) edit(c *plugins.Change, r resource) {
	user, now, memo, work := c.UserID, c.Now, c.Memo, c.Work // c itself would keep the bodies of a whole list in memory
	var refusal error
	if c.New != nil && !c.Forced() {
		refusal = s.checkRecord(c.New.Data)
	}
	c.After = append(c.After, func(tx plugins.Tx) error {
		if refusal != nil || memo[Name] == tx { // the records of one request are in one list
			return refusal
		}
		source, err := tx.Get(r.source)
		if memo[Name], err = tx, cmp.Or(err, work.Spend(len(source.Data))); err != nil {
			return err
		}
		// Once is enough for a batch.
		if source.Revision >= fsm.StagedRevision && text(source.Data, "status") == workInProgress &&
			text(source.Data, lastEdit+"_by") == user && text(source.Data, lastEdit+"_date") == date(now) {
			return nil
		}
		return put(tx, r.source, track(withText(source.Data, "status", workInProgress), lastEdit, user, now), source.ACL)
	})
}

// checkEditor lets a draft's own permissions count only for those who can add drafts. Its creator has them,
// and would otherwise remain an editor after he has left the group.
func checkEditor(c *plugins.Change, r resource) error {
	if c.Cause != plugins.ByRequest || c.Old == nil || !slices.ContainsFunc(c.Old.ACL.Map()["write"], c.Is) {
		return nil
	}
	if may, err := c.May("record:create", r.source); !may {
		return cmp.Or(err, forbidden("Only those who can create records in %s can change them.", r.source))
	}
	return nil
}

// checkRecord refuses data whose signature not all clients could verify.
func (s *Signer) checkRecord(data canon.Value) error {
	if v := member(data, "deleted"); !canon.Falsy(v) || v.Kind() == canon.Array || v.Kind() == canon.Object { // as in JavaScript
		return invalid("field 'deleted' is reserved: clients would take the record for a tombstone")
	}
	for at, v := range data.Leaves {
		if !s.floats && v.Kind() == canon.Number && !v.IsInt() {
			return invalid("field contains float value (tip: use integer or string), '%s'", at.Path(maxQuoted))
		}
	}
	return nil
}

// checkStatus refuses a status that the sender cannot ask for, in the order of the original.
func checkStatus(c *plugins.Change, r resource) error {
	old, asked := member(dataOf(c.Old), "status"), member(c.New.Data, "status")
	from, _ := old.String()
	switch to, _ := asked.String(); {
	case canon.Equal(old, asked):
		return nil
	case asked.Kind() == canon.Null:
		return invalid("Cannot remove status")
	case to == toReview && r.review && !c.Is(string(r.group(editors))):
		return forbidden("Not in %s group", r.group(editors).ID())
	case to == toSign && from == signed:
		return invalid("Collection already signed")
	case to == toSign && r.review:
		return checkApproval(c, r)
	case to == signed:
		return invalid("Cannot set status to 'signed'")
	case to == toRollback && from == signed:
		return invalid("Collection has no work-in-progress")
	case !slices.Contains([]string{workInProgress, toReview, toSign, toResign, toRollback}, to):
		return invalid("Invalid status '%.*s'", maxQuoted, canon.PythonStr(asked))
	}
	return nil
}

func checkApproval(c *plugins.Change, r resource) error {
	switch old := dataOf(c.Old); {
	case !c.Is(string(r.group(reviewers))):
		return forbidden("Not in %s group", r.group(reviewers).ID())
	case text(old, "status") != toReview:
		return invalid("Collection not under review")
	case text(old, lastRequest+"_by") == c.UserID:
		return forbidden("Last editor cannot review")
	}
	return nil
}

func checkTracking(c *plugins.Change) error {
	for _, step := range trackedSteps {
		for _, name := range []string{step + "_by", step + "_date"} {
			if !canon.Equal(member(dataOf(c.Old), name), member(c.New.Data, name)) {
				return invalid("Cannot change <TRACKING_FIELDS.%s: '%s'>", strings.ToUpper(name), name)
			}
		}
	}
	return nil
}

// checkOverlap refuses a source that would publish where another line of the settings does.
func (s *Signer) checkOverlap(r resource) error {
	for _, p := range r.copies() {
		if other, _ := s.find(p); other.source != r.source {
			return forbidden("signer.resources uses %s for %s. Choose another id.", p, other.source)
		}
	}
	return nil
}
