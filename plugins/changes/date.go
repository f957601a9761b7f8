package changes

import (
	"context"
	"time"

	"quinto/fsm"
	"quinto/plugins"
)

// A changeset has no ETag, and its date has whole seconds. If a client got a date before that second was
// over, a cache would answer If-Modified-Since with 304 for a later changeset of the same second
// (RFC 9110, 8.8.2.2). Mozilla's tests expect exactly this date, so the answer waits for it.

const (
	// commitTime is allowed for a write that has its timestamp, but is not yet seen.
	commitTime = 200 * time.Millisecond
	// maxDateWait bounds the wait. A date that is further ahead of the clock is given at once, as in the original.
	maxDateWait = 2 * time.Second
	// MaxDateWaiters bounds the requests that wait on a node, because each holds a connection. Others get no date.
	MaxDateWaiters = 32
)

type waitedForDate struct{}

// settleDate returns a *plugins.Deferred that waits until no other change can get the date of modified.
// If the request has waited already, or has no time or no place to, it removes the date from header instead.
func (c *Changes) settleDate(ctx context.Context, header map[string]string, modified, now fsm.Timestamp) error {
	wait := time.UnixMilli(int64(modified)).Truncate(time.Second).Add(time.Second + commitTime).Sub(time.UnixMilli(int64(now)))
	if wait <= 0 || wait > maxDateWait {
		return nil
	}
	end, limited := ctx.Deadline()
	if _, waited := plugins.Recall(ctx, waitedForDate{}); waited || limited && time.Until(end) < 2*wait {
		delete(header, "Last-Modified")
		return nil
	}
	return &plugins.Deferred{Work: func(ctx context.Context) error {
		plugins.Remember(ctx, waitedForDate{}, true)
		defer c.dateWaiters.Add(-1)
		if c.dateWaiters.Add(1) > MaxDateWaiters {
			return nil // the next decision removes the date
		}
		select {
		case <-time.After(wait):
		case <-ctx.Done():
		}
		return ctx.Err()
	}}
}
