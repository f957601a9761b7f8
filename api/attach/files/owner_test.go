package files

import (
	"context"
	"slices"
	"testing"
	"time"
)

// tokens is the Owner of one state.
type tokens struct{ all []string }

func (m *tokens) Tokens(context.Context) ([]string, error) { return slices.Clone(m.all), nil }

func (m *tokens) SetTokens(_ context.Context, all []string) error {
	m.all = all
	return nil
}

func TestACopyDeletesNothingWhileTheOriginalIsDown(t *testing.T) {
	original, copied, bucket := withBucket(t)
	state := new(tokens)
	original.o.Owner = state
	original.sweep(1)
	copied.o.Owner, copied.o.Lists = &tokens{slices.Clone(state.all)}, nil // from before the file
	original.owner.renewed = time.Time{}                                   // a restart
	f, _ := original.put(1)
	must(t, original.Spread(t.Context(), f))
	release, err := original.Confirm(t.Context(), f)
	must(t, err)
	release()
	original.link(f)
	for range 3 {
		bucket.age(3 * sweepAge)
		is(t, copied.Sweep(t.Context()), errDisputed)
	}
	_, err = original.read(f)
	must(t, err)

	// The copy may have files of its own by now, so an operator has to decide.
	is(t, original.Sweep(t.Context()), errDisputed)
	expect(t, slices.Contains(original.Alarms(), errDisputed.Error()), "%v", original.Alarms())
	original.o.TakeOver, original.owner.renewed = true, time.Time{}
	original.sweep(2 * keptTokens)
	expect(t, len(state.all) == keptTokens && !original.owner.disputed.Load(), "%v", state.all)
	is(t, copied.Sweep(t.Context()), errDisputed)
	is(t, original.Sweep(t.Context()), errDisputed) // it takes over only once
}

func TestTheNextLeaderOwnsTheBucket(t *testing.T) {
	a, b, bucket := withBucket(t)
	a.o.Owner = new(tokens)
	b.o.Owner = a.o.Owner
	a.sweep(1)
	late, _ := bucket.get(ownerKey)
	b.sweep(2)
	bucket.all.Store(ownerKey, late) // the Put of the former leader
	b.sweep(1)
}
