package signer

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"time"

	"quinto/fsm"
	"quinto/fsm/canon"
	"quinto/plugins"
)

// The names of the events, as the hooks of mail and Slack know them.
const (
	reviewRequested = "kinto_remote_settings.signer.events.ReviewRequested"
	reviewRejected  = "kinto_remote_settings.signer.events.ReviewRejected"
	reviewApproved  = "kinto_remote_settings.signer.events.ReviewApproved"
)

const (
	editorComment, reviewerComment = "last_editor_comment", "last_reviewer_comment"
	// maxComment is how many characters of a comment an event has. Each takes up to 12 bytes there.
	maxComment = 1000
	dateLayout = "2006-01-02T15:04:05.000000-07:00"
)

// request says what is under review. An import changes records without a word to any hook, so the
// status alone would not do.
type request struct {
	Digest string `json:"digest"` // of the changes for the destination
}

var requests = plugins.NewTable[request](plugins.TableOptions{Path: "/buckets/*/review-requests"})

// step is one step of the workflow, while it is decided.
type step struct {
	*publisher
	change *plugins.Change
	data   canon.Value // of the source, as it will be
	acl    fsm.ACL
}

// follow does what the change of a source collection asks for.
func (s *Signer) follow(ctx context.Context, tx plugins.Tx, c *plugins.Change, r resource) error {
	if c.Old != nil && (c.New == nil || text(c.Old.Data, "status") != text(c.New.Data, "status")) {
		if err := s.beforeStep(ctx, c); err != nil {
			return err
		}
	}
	defer c.Meter.Since(c.Meter.Now(), "plugins.signer.seconds")
	st := &step{publisher: s.newPublisher(ctx, tx, r, c.UserID, c.Now, c.Work), change: c}
	defer st.close()
	err := st.run()
	if errors.Is(err, fsm.ErrTooLarge) {
		return &plugins.Error{Status: http.StatusRequestEntityTooLarge, Message: fmt.Sprintf(
			"%d changed records and the collection's metadata are more than one transaction holds: about 20,000 or 6 MiB, and half as many with a history. "+
				"Undo some of the changes, and publish them in several steps.", st.mostChanges)}
	}
	return cmp.Or(err, st.deferred())
}

func (st *step) run() (err error) {
	c, overlap := st.change, st.signer.checkOverlap(st.resource)
	if c.New == nil {
		if overlap == nil { // or the copies are another source's
			err = st.delete()
		}
		return err
	}
	if err := cmp.Or(overlap, checkStatus(c, st.resource), checkTracking(c)); err != nil {
		return err
	}
	source, err := st.tx.Get(st.source)
	st.data, st.acl = source.Data, source.ACL
	from, to := text(dataOf(c.Old), "status"), text(st.data, "status")
	plain := c.Old != nil && (from == to || to == workInProgress)
	switch {
	case err != nil:
	case c.Old == nil:
		err = st.create()
	case from == toReview && to == workInProgress:
		err = st.announce(reviewRejected, reviewerComment, map[string]any{})
	case plain:
	case to == toReview:
		err = st.requestReview()
	case to == toSign:
		err = st.approve()
	case to == toResign:
		err = st.resign(from)
	case to == toRollback:
		err = st.rollBack()
	}
	if err == nil && c.Old != nil && st.preview != "" && (to == toSign || to == toResign) {
		err = put(st.tx, st.source, st.data, st.acl) // the history has an entry for each copy, as in the original
	}
	// A time that the client has chosen must not stay: it could make an old If-Match of a reviewer pass.
	if err != nil || plain && !c.HasTime {
		return err
	}
	return cmp.Or(st.checkGrowth(), put(st.tx, st.source, st.data, st.acl))
}

// checkGrowth does not let a shorter status or name make room for other metadata. No quota refuses the
// edit that makes these longer again, so the source could grow beyond it step by step.
func (st *step) checkGrowth() error {
	freed := trackedBytes(dataOf(st.change.Old)) - trackedBytes(st.data)
	if freed <= 0 || len(st.unsigned) > 0 { // without signatures, the result is not complete yet
		return nil
	}
	data := withText(st.data, "status", text(st.data, "status")+strings.Repeat(" ", freed))
	return st.tx.CheckQuotas(fsm.Op{Type: fsm.OpPut, Path: st.source, Data: data, ACL: st.acl})
}

// trackedBytes returns the size of the status and of the names in the tracking fields.
func trackedBytes(source canon.Value) int {
	bytes := len(member(source, "status"))
	for _, step := range trackedSteps {
		bytes += len(member(source, step+"_by"))
	}
	return bytes
}

// become sets the status, and notes the sender in tracking fields.
func (st *step) become(status string, tracked ...string) {
	if st.data = withText(st.data, "status", status); status == "" {
		st.data = canon.Delete(st.data, "status")
	}
	for _, name := range tracked {
		st.data = track(st.data, name, st.user, st.change.Now)
	}
}

func track(data canon.Value, name, user string, now fsm.Timestamp) canon.Value {
	if data = withText(data, name+"_by", user); user == "" {
		data = canon.Set(data, name+"_by", canon.Value("null"))
	}
	return withText(data, name+"_date", date(now))
}

func date(t fsm.Timestamp) string { return time.UnixMilli(int64(t)).UTC().Format(dateLayout) }

// announce names the sender's change for notifiers. comment is a field of the source, or empty.
func (st *step) announce(event, comment string, details map[string]any) error {
	if comment != "" {
		details["comment"] = fmt.Sprintf("%.*s", maxComment, text(st.data, comment))
	}
	body, err := json.Marshal(details)
	if err != nil {
		return err
	}
	return st.tx.Annotate(st.source, event, body)
}

// create sets up the groups of a new source, and publishes it empty.
func (st *step) create() error {
	for _, p := range st.copies() { // they can be older than the settings, or have outlived a source's bucket
		if all, err := st.records(p); err != nil {
			return err
		} else if len(all) == 0 {
			continue
		}
		if may, err := st.change.May("write", st.source.Parent()); !may {
			return cmp.Or(err, forbidden("%s has records, which a new source would withdraw. Only a writer of %s can create it.", p, st.source.Parent()))
		}
	}
	if err := st.createGroups(); err != nil {
		return err
	}
	st.become(signed, lastSignature)
	st.anyKeys = true // without a source, nobody could ask for to-resign
	_, err := st.publish(st.source, st.data, st.copies()...)
	return err
}

func (st *step) requestReview() error {
	pending, err := st.compare(st.source, st.destination)
	if err != nil {
		return err
	}
	details := map[string]any{"changes_count": nil, "changes_size_bytes": nil}
	if st.preview != "" { // before the rehearsal, because both copies can count for one quota
		if details, err = st.publish(st.source, st.data, st.preview); err != nil {
			return err
		}
	}
	err = st.tx.Try(func(tx plugins.Tx) error { return st.rehearse(tx, pending) })
	row, failed := requests.Put(rowOf(requests, st.source), request{pending.digest()})
	if err = cmp.Or(err, failed); err != nil {
		return err
	}
	err = st.announce(reviewRequested, editorComment, details)
	_, sent := canon.Value(st.change.Body).GetPath("data", editorComment)
	if st.preview != "" && !sent && canon.Equal(member(st.change.Old.Data, editorComment), member(st.data, editorComment)) {
		st.data = withText(st.data, editorComment, "")
	}
	st.become(toReview, lastRequest)
	return cmp.Or(err, st.tx.Stage(row))
}

// rehearse writes as much as the approval will, so that nobody is asked to review what could not be approved.
func (st *step) rehearse(tx plugins.Tx, pending differences) error {
	err := st.write(tx, st.destination, pending, false)
	for _, p := range st.copies() {
		_, failed := st.prepare(tx, p)
		o, unread := tx.Get(p)
		if err = cmp.Or(err, failed, unread); err != nil {
			return err
		}
		data := withPublished(o.Data, st.data)
		// The source is written once for each copy.
		err = cmp.Or(checkMetadata(o.Data, data), put(tx, p, data, o.ACL), put(tx, st.source, st.data, st.acl))
	}
	// These stand for the reviewer's own change, and for its answer.
	return cmp.Or(err, put(tx, st.source, st.data, st.acl), put(tx, st.source, st.data, st.acl))
}

func (st *step) approve() error {
	if st.review {
		pending, err := st.compare(st.source, st.destination)
		asked, _, failed := requests.Get(st.tx, rowOf(requests, st.source))
		if err = cmp.Or(err, failed); err != nil || asked.Digest != pending.digest() {
			return cmp.Or(err, invalid("Records were imported since the request for review. Decline it, and let an editor ask again."))
		}
	}
	details, err := st.publish(st.source, st.data, st.copies()...)
	if err != nil {
		return err
	}
	st.become(signed, lastReview, lastSignature)
	return st.announce(reviewApproved, "", details)
}

func (st *step) resign(status string) error {
	for _, p := range st.copies() {
		if err := st.checkUnaltered(p); err != nil {
			return err
		}
		if err := st.sign(p, st.data); err != nil {
			return err
		}
	}
	st.become(status, lastSignature)
	return nil
}

func (st *step) rollBack() error {
	if err := st.checkUnaltered(st.destination); err != nil { // or no later review would show what was altered
		return err
	}
	undone, err := st.compare(st.destination, st.source)
	if err == nil {
		err = undone.keepTimesApartIn(st.tx, st.source)
	}
	if err == nil {
		err = st.write(st.tx, st.source, undone, true)
	}
	if err == nil && st.preview != "" {
		_, err = st.publish(st.destination, st.data, st.preview)
	}
	st.data = withText(withText(st.data, editorComment, ""), reviewerComment, "")
	st.become(signed, lastEdit)
	return err
}

// delete removes the groups of a source that is gone, and what it has published.
func (st *step) delete() error {
	var emptied []fsm.Path
	for _, p := range st.copies() {
		o, err := st.tx.Get(p)
		if err == nil && st.signer.hardDelete {
			err = st.tx.Write(User, fsm.Op{Type: fsm.OpDelete, Path: p})
		} else if o.Exists() { // the same request may have deleted it
			emptied = append(emptied, p)
		}
		if err != nil {
			return err
		}
	}
	if err := st.deleteGroups(); err != nil {
		return err
	}
	_, err := st.publish(st.source, nil, emptied...)
	return cmp.Or(err, st.tx.Stage(requests.Delete(rowOf(requests, st.source))))
}

func put(tx plugins.Tx, at fsm.Path, data []byte, acl fsm.ACL) error {
	return tx.Write(User, fsm.Op{Type: fsm.OpPut, Path: at, Data: data, ACL: acl})
}

// ensure creates an object unless it exists. Without Data, it is empty.
func ensure(tx plugins.Tx, op fsm.Op) error {
	if o, err := tx.Get(op.Path); err != nil || o.Exists() {
		return err
	}
	if op.Type = fsm.OpPut; op.Data == nil {
		op.Data = []byte("{}")
	}
	return tx.Write(User, op)
}
