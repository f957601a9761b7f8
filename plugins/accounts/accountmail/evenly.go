package accountmail

import (
	"context"
	"math/rand/v2"
	"time"

	"quinto/plugins"
)

// lookupTime is far more than it takes to read the rows of a user.
const lookupTime = 5 * time.Millisecond

// lookup is the key of a result of Evenly among what a request remembers.
type lookup struct{ user, path, query string }

// Evenly hides how long it takes to look a user up: rows that exist take longer than missing ones.
// The first call for a request returns a *plugins.Deferred that waits for the rest of a fixed time.
// Later calls return what look has found.
func Evenly[T any](ctx context.Context, r *plugins.RouteRequest, look func() (T, error)) (T, error) {
	key := lookup{r.UserID, r.Path, r.Query}
	if found, ok := plugins.Recall(ctx, key); ok {
		return found.(T), nil
	}
	// Timers wait for whole milliseconds. Without the random part, less than one would still show.
	end := time.Now().Add(lookupTime + rand.N(time.Millisecond))
	found, err := look()
	if err != nil {
		return found, err
	}
	plugins.Remember(ctx, key, found)
	return found, &plugins.Deferred{Work: func(ctx context.Context) error { return sleep(ctx, time.Until(end)) }}
}

func sleep(ctx context.Context, d time.Duration) error {
	select {
	case <-time.After(d):
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}
