package dispatch

import (
	"context"
	"errors"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"quinto/fsm"
	"quinto/plugins"
)

// command logs the operations that makes returns, as `quinto hooks` does.
func (c *cluster) command(t *testing.T, makes func(v *fsm.View) ([]fsm.Op, error)) {
	t.Helper()
	v := c.view()
	ops, err := makes(v)
	v.Close()
	if err != nil {
		t.Fatal(err)
	}
	c.write(ops...)
}

func report(t *testing.T, c *cluster, d *Dispatcher) Report {
	t.Helper()
	v := c.view()
	defer v.Close()
	all, err := d.Report(v)
	if err != nil || len(all) != 1 {
		t.Fatal(all, err)
	}
	return all[0]
}

// A pause stops deliveries, also after a failover. After resuming, no change is lost or
// repeated.
func TestPause(t *testing.T) {
	c := newCluster(t)
	a, b := &node{c}, &node{c}
	r := &receiver{name: "hook"}
	c.lead(a)
	d, e := start(t, quick(a, r)), start(t, quick(b, r))
	until(t, "registration", func() bool { return c.notifier("hook").Name != "" })
	c.command(t, func(v *fsm.View) ([]fsm.Op, error) { return Pause(v, "hook", Paused{Time: 5, Reason: "works"}) })
	until(t, "the pause", func() bool { return d.Status()[0].State == StatePaused })
	for i := range 50 {
		c.write(put(record(i%5, i), `{}`))
	}
	c.lead(b)
	until(t, "the other leader", func() bool { s := e.Status(); return s[0].State == StatePaused && s[0].Partitions > 0 })
	if got := r.taken(); len(got) != 0 {
		t.Errorf("%d deliveries while paused", len(got))
	}
	if p := report(t, c, e); p.Paused == nil || p.Paused.Reason != "works" || p.Lag < 50 {
		t.Errorf("%+v", p)
	}
	c.command(t, func(v *fsm.View) ([]fsm.Op, error) { return Resume(v, "hook") })
	until(t, "all deliveries", func() bool { return len(r.taken()) >= 50 })
	if _, repeated := firsts(t, r.taken()); repeated != 0 || len(r.taken()) != 50 {
		t.Errorf("%d deliveries, %d repeated", len(r.taken()), repeated)
	}
}

// A command to retry sends what has failed at once, although the next attempt is an hour away.
func TestRetryNow(t *testing.T) {
	c := newCluster(t)
	n := &node{c}
	r := &receiver{name: "hook"}
	r.failWith(func(plugins.Delivery) error { return &plugins.RetryAfter{After: time.Hour, Err: errDown} })
	c.lead(n)
	o := quick(n, r)
	o.Retry.Max = time.Hour
	d := start(t, o)
	until(t, "registration", func() bool { return c.notifier("hook").Name != "" })
	c.write(put(record(0, 0), `{}`))
	c.write(put(record(1, 0), `{}`))
	until(t, "two failures", func() bool { return report(t, c, d).Failing == 2 })
	r.failWith(nil)
	c.command(t, func(v *fsm.View) ([]fsm.Op, error) { return RetryNow(v, "hook") })
	until(t, "both deliveries", func() bool { return len(r.taken()) == 2 && len(report(t, c, d).Asked) == 0 })
}

// A preview says what a replay delivers, and finds the first change at or after a time.
func TestPreviewOfReplay(t *testing.T) {
	c := newCluster(t)
	n := &node{c}
	r := &receiver{name: "hook"}
	c.lead(n)
	d := start(t, quick(n, r))
	until(t, "registration", func() bool { return c.notifier("hook").Name != "" })
	const changes = 40
	for i := range changes {
		c.write(put(record(i%4, i), `{}`))
	}
	v := c.view()
	defer v.Close()
	times := map[fsm.Revision]fsm.Timestamp{}
	if err := v.Events(0, func(e *fsm.Event) bool { times[e.Revision] = e.Time; return true }); err != nil {
		t.Fatal(err)
	}
	last := v.Revision()
	for from, want := range map[fsm.Revision]Preview{
		0:        {From: 1, Time: times[1], Oldest: 1, Changes: changes, Partitions: 4},
		last - 1: {From: last - 1, Time: times[last-1], Oldest: 1, Changes: 2, Partitions: 2},
		last + 1: {From: last + 1, Oldest: 1},
	} {
		if p, err := d.Preview(t.Context(), v, "hook", from); err != nil || p != want {
			t.Errorf("from %d: %+v %v, want %+v", from, p, err, want)
		}
	}
	if _, err := d.Preview(t.Context(), v, "other", 1); !errors.Is(err, ErrNoNotifier) {
		t.Error(err)
	}
	for at := times[1] - 1; at <= times[last]+1; at++ {
		want := last + 1
		for r := last; r > 0 && times[r] >= at; r-- {
			want = r
		}
		if got, err := revisionAt(v, at); err != nil || got != want {
			t.Fatalf("at %d: revision %d %v, want %d", at, got, err, want)
		}
	}
}

// After a receiver has said that it is gone, no leader sends to it until the operator resumes.
func TestGone(t *testing.T) {
	c := newCluster(t)
	a, b := &node{c}, &node{c}
	var asked atomic.Int32
	r := &receiver{name: "hook"}
	r.failWith(func(plugins.Delivery) error {
		asked.Add(1)
		return &plugins.RetryAfter{After: time.Hour, Err: plugins.Gone(errors.New("answered 410"))}
	})
	c.lead(a)
	d, e := start(t, quick(a, r)), start(t, quick(b, r))
	until(t, "registration", func() bool { return c.notifier("hook").Name != "" })
	c.write(put(record(0, 0), `{}`))
	until(t, "the pause", func() bool { return report(t, c, d).Paused != nil })
	if p := report(t, c, d); !strings.Contains(p.Paused.Reason, "410") || p.State != StatePaused {
		t.Errorf("%+v", p)
	}
	c.lead(b)
	until(t, "the other leader", func() bool { return e.Status()[0].State == StatePaused })
	c.write(put(record(1, 0), `{}`))
	if asked.Load() != 1 {
		t.Errorf("asked %d times", asked.Load())
	}
	r.failWith(nil)
	c.command(t, func(v *fsm.View) ([]fsm.Op, error) { return Resume(v, "hook") })
	until(t, "both deliveries", func() bool { return len(r.taken()) == 2 })
	until(t, "the attempts", func() bool { return len(e.Deliveries("hook")) == 2 })
}

// A replay delivers what the log has again, in order and with the same ids, and new changes
// after it. A failover in the middle loses nothing.
func TestReplay(t *testing.T) {
	c := newCluster(t)
	a, b := &node{c}, &node{c}
	r := &receiver{name: "hook"}
	c.lead(a)
	start(t, quick(a, r))
	start(t, quick(b, r))
	until(t, "registration", func() bool { return c.notifier("hook").Name != "" })
	const partitions, changes = 4, 200
	for i := range changes {
		c.write(put(record(i%partitions, i), `{}`))
	}
	until(t, "all deliveries", func() bool { return len(r.taken()) == changes })
	// The cursor must be logged too. Otherwise the next leader repeats more than the replay.
	until(t, "the first cursor", func() bool {
		return c.notifier("hook").Cursor == c.revision() && len(c.notifier("hook").Partitions) == 0
	})
	middle := c.revision() - changes/2 // every partition has changes after it
	var slow atomic.Bool
	r.failWith(func(plugins.Delivery) error {
		if slow.Load() {
			return errDown
		}
		return nil
	})
	slow.Store(true)
	c.command(t, func(v *fsm.View) ([]fsm.Op, error) { ops, _, err := Replay(v, "hook", middle); return ops, err })
	until(t, "partitions that are put back", func() bool { return len(c.notifier("hook").Partitions) == partitions })
	c.lead(b)
	slow.Store(false)
	again := func() map[fsm.Revision]int {
		seen := map[fsm.Revision]int{}
		for _, d := range r.taken()[changes:] {
			seen[d.Event.Revision]++
		}
		return seen
	}
	total := int(c.revision() - middle + 1)
	until(t, "the replay", func() bool { return len(again()) == total })
	last, seen := map[string]fsm.Revision{}, map[fsm.Revision]bool{}
	for _, d := range r.taken()[changes:] {
		if d.Event.Revision < middle || d.ID != plugins.DeliveryID(clusterID, "hook", d.Event.Revision) {
			t.Errorf("revision %d as %s, replayed from %d on", d.Event.Revision, d.ID, middle)
		}
		if seen[d.Event.Revision] {
			continue // the old leader and the new one may both send a delivery that was in progress
		}
		seen[d.Event.Revision] = true
		partition := plugins.CollectionPartition(d.Event)
		if d.Event.Revision < last[partition] {
			t.Errorf("revision %d after %d", d.Event.Revision, last[partition])
		}
		last[partition] = d.Event.Revision
	}
	c.write(put(record(0, 9999), `{}`))
	until(t, "a new change", func() bool { return len(again()) == total+1 })
	until(t, "the cursor", func() bool {
		return c.notifier("hook").Cursor == c.revision() && len(c.notifier("hook").Partitions) == 0
	})
}

// Each command sends a dead letter again once. If the receiver accepts it, it is removed. If not,
// it stays, with the new error.
func TestRedeliver(t *testing.T) {
	c := newCluster(t)
	n := &node{c}
	var refuse atomic.Bool
	refuse.Store(true)
	r := &receiver{name: "hook"}
	r.failWith(func(d plugins.Delivery) error {
		if refuse.Load() {
			return plugins.Permanent(errDown)
		}
		return nil
	})
	c.lead(n)
	d := start(t, quick(n, r))
	until(t, "registration", func() bool { return c.notifier("hook").Name != "" })
	c.write(put(record(0, 0), `{}`))
	c.write(put(record(0, 1), `{}`))
	until(t, "dead letters", func() bool { return report(t, c, d).DeadLetters == 2 })
	c.command(t, func(v *fsm.View) ([]fsm.Op, error) { return Redeliver(v, "hook", 1) })
	letter := func() []DeadLetter {
		v := c.view()
		defer v.Close()
		all, err := Dead(v, "hook")
		if err != nil {
			t.Fatal(err)
		}
		return all
	}
	until(t, "the second attempt", func() bool { return letter()[0].Attempts == 2 })
	refuse.Store(false)
	c.command(t, func(v *fsm.View) ([]fsm.Op, error) { return Redeliver(v, "hook", 0) })
	until(t, "no dead letters", func() bool { return len(letter()) == 0 && len(r.taken()) == 2 })
	v := c.view()
	defer v.Close()
	if _, err := Redeliver(v, "hook", 0); !errors.Is(err, ErrNoDeadLetter) {
		t.Error(err)
	}
	if _, err := Pause(v, "other", Paused{}); !errors.Is(err, ErrNoNotifier) {
		t.Error(err)
	}
	if _, err := d.Forget(v, "hook"); !errors.Is(err, ErrConfigured) {
		t.Error(err)
	}
	if err := d.Test(context.Background(), "hook"); !errors.Is(err, ErrNoTest) {
		t.Error(err)
	}
	other, err := New(Options{Leader: n})
	if err != nil {
		t.Fatal(err)
	}
	ops, err := other.Forget(v, "hook")
	if err != nil {
		t.Fatal(err)
	}
	d.Close()
	c.write(ops...)
	if c.notifier("hook").Name != "" {
		t.Error("not forgotten")
	}
}

func (c *cluster) revision() fsm.Revision {
	v := c.view()
	defer v.Close()
	return v.Revision()
}
