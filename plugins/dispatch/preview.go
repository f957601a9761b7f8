package dispatch

import (
	"context"
	"errors"
	"net/http"
	"net/url"
	"strconv"

	"quinto/fsm"
	"quinto/plugins"
)

// MaxPreviewed is how many changes of the log a Preview reads.
const MaxPreviewed = 100_000

// Preview says what a replay would deliver again.
type Preview struct {
	From       fsm.Revision  `json:"from"`           // the first change that is looked at; the revision to ask for
	Time       fsm.Timestamp `json:"time,omitempty"` // of the first change that is repeated, ms; 0: there is none
	Oldest     fsm.Revision  `json:"oldest"`         // the first revision that the log still has
	Changes    int           `json:"changes"`
	Partitions int           `json:"partitions"`
	More       bool          `json:"more,omitempty"`     // there are more changes than it has counted
	TooMany    bool          `json:"too_many,omitempty"` // the replay would be refused, because it concerns too many partitions
}

// Preview counts what a replay from a revision would deliver again, in at most MaxPreviewed changes
// of the log. Errors: ErrNoNotifier if this node does not have the listener, and that of ctx.
func (d *Dispatcher) Preview(ctx context.Context, v *fsm.View, name string, from fsm.Revision) (p Preview, err error) {
	n, err := d.find(name)
	if err != nil {
		return p, err
	}
	p.Oldest = v.EventFloor() + 1
	p.From = max(from, p.Oldest)
	partitions, read := map[string]bool{}, 0
	err = v.Events(p.From-1, func(e *fsm.Event) bool {
		if read++; read > MaxPreviewed || ctx.Err() != nil {
			p.More = true
			return false
		}
		partition, wanted, _ := route(n, e)
		if !wanted {
			return true
		}
		if p.Changes++; p.Changes == 1 {
			p.Time = e.Time
		}
		partitions[partition] = true
		return true
	})
	p.Partitions = len(partitions)
	p.TooMany = p.Partitions > d.o.Partitions
	return p, errors.Join(err, ctx.Err())
}

// revisionAt returns the revision of the first change at or after a time, among those that the log
// still has. If there is none, it is the next revision. The leader's clock rises with the
// revisions, so a few reads find it.
func revisionAt(v *fsm.View, at fsm.Timestamp) (fsm.Revision, error) {
	before, end := v.EventFloor(), v.Revision() // the change is above before, and all changes above end are late enough
	for before < end {
		middle := before + (end-before)/2
		var next *fsm.Event
		if err := v.Events(middle, func(e *fsm.Event) bool { next = e; return false }); err != nil {
			return 0, err
		}
		if next == nil || next.Time >= at {
			end = middle
		} else {
			before = next.Revision
		}
	}
	return before + 1, nil
}

// previewKey is the key of a preview, which is made once, while the request holds nothing.
type previewKey struct{}

type previewOutcome struct {
	Preview
	err error
}

// planPreview answers GET /__hooks__/NAME/replay with ?from=REVISION or ?since=MILLISECONDS.
func (d *Dispatcher) planPreview(ctx context.Context, r *plugins.RouteRequest) (*plugins.RoutePlan, error) {
	if !d.isOperator(r) {
		return nil, plugins.ErrDenied
	}
	if made, ok := plugins.Recall(ctx, previewKey{}); ok {
		p := made.(*previewOutcome)
		if p.err != nil {
			return nil, refusal(p.err)
		}
		return answer(http.StatusOK, p.Preview, nil)
	}
	query, err := url.ParseQuery(r.Query)
	from, noFrom := strconv.ParseUint(query.Get("from"), 10, 64)
	since, noSince := strconv.ParseUint(query.Get("since"), 10, 63)
	if err != nil || (noFrom == nil) == (noSince == nil) {
		return nil, &plugins.Error{Status: http.StatusBadRequest, Location: "querystring", Name: "from", Message: "either from=REVISION or since=MILLISECONDS is needed"}
	}
	return nil, &plugins.Deferred{Work: func(ctx context.Context) error {
		v, _, err := d.o.Leader.LeaderView()
		if err != nil {
			return err
		}
		defer v.Close()
		made, at := new(previewOutcome), fsm.Revision(from)
		if noSince == nil {
			at, made.err = revisionAt(v, fsm.Timestamp(since))
		}
		if made.err == nil {
			made.Preview, made.err = d.Preview(ctx, v, r.Params["name"], at)
		}
		plugins.Remember(ctx, previewKey{}, made)
		return ctx.Err()
	}}
}
