package dispatch

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"quinto/fsm"
	"quinto/plugins"
)

// buggy is a receiver with a method that panics for the changes of collection 0.
type buggy struct {
	*receiver
	method  string
	grouped bool
	mended  atomic.Bool
}

func (b *buggy) call(method string, e *fsm.Event) {
	if method == b.method && e.Path.Under(collection(0)) && !b.mended.Load() {
		panic("a bug in " + method)
	}
}

func (b *buggy) Grouped() bool { return b.grouped }

func (b *buggy) Match(e *fsm.Event) bool {
	b.call("Match", e)
	return b.receiver.Match(e)
}

func (b *buggy) Partition(e *fsm.Event) string {
	b.call("Partition", e)
	return b.receiver.Partition(e)
}

// It used to end the leader, and each later one, which read the same change.
func TestPanicAboutOneChangeHoldsUpOnlyItsCollection(t *testing.T) {
	for name, b := range map[string]*buggy{"Match": {method: "Match"}, "Partition": {method: "Partition"}, "groups": {method: "Match", grouped: true}} {
		t.Run(name, func(t *testing.T) {
			b.receiver = &receiver{name: "hook", skip: func(e *fsm.Event) bool { return b.method == "Match" && e.Path == record(0, 0) }}
			c := newCluster(t)
			n := &node{c}
			c.lead(n)
			d := start(t, quick(n, b))
			until(t, "registration", func() bool { return c.notifier("hook").Name != "" })
			c.request("a", put(record(0, 0), `{}`))
			c.request("b", put(record(1, 0), `{}`))
			c.request("c", put(record(0, 1), `{}`))
			until(t, "the other collection, and the reason", func() bool {
				worst := d.Status()[0].Worst
				return len(b.taken()) == 1 && len(worst) == 1 && strings.Contains(worst[0].Error, "a bug in "+b.method)
			})
			v := c.view()
			defer v.Close()
			if p, err := d.Preview(t.Context(), v, "hook", 1); err != nil || p.Changes != 3 {
				t.Errorf("preview: %+v, %v", p, err)
			}
			b.mended.Store(true)
			until(t, "the rest", func() bool { n := c.notifier("hook"); return n.Cursor == 3 && len(n.Partitions) == 0 })
			got := b.taken()
			if want := map[string]int{"Match": 2, "Partition": 3}[b.method]; len(got) != want || got[want-1].Event.Path != record(0, 1) {
				t.Errorf("%d deliveries, want %d that end with the last change", len(got), want)
			}
			until(t, "the count", func() bool { return d.Status()[0].Delivered == uint64(len(got)) })
		})
	}
}

// byBucket has partitions of its own.
type byBucket struct{ *buggy }

func (b byBucket) Partition(e *fsm.Event) string {
	b.call("Partition", e)
	return "the bucket"
}

func TestMendedPluginGetsWhatItPanickedAbout(t *testing.T) {
	for _, method := range []string{"Match", "Partition"} {
		t.Run(method, func(t *testing.T) {
			c, r := newCluster(t), &receiver{name: "hook"}
			old, upgraded := &node{c}, &node{c}
			start(t, quick(old, byBucket{&buggy{receiver: r, method: method}}))
			start(t, quick(upgraded, byBucket{&buggy{receiver: r}}))
			c.lead(old)
			until(t, "registration", func() bool { return c.notifier("hook").Name != "" })
			c.request("a", put(record(0, 0), `{}`))
			c.request("b", put(record(1, 0), `{}`))
			c.request("c", put(record(0, 1), `{}`))
			until(t, "the cursor", func() bool { n := c.notifier("hook"); return n.Cursor == 3 && len(n.Partitions) == 1 })
			c.lead(upgraded)
			until(t, "the rest", func() bool { return len(c.notifier("hook").Partitions) == 0 })
			got := map[fsm.Path]bool{}
			for _, d := range r.taken() {
				got[d.Event.Path] = true
			}
			if len(got) != 3 {
				t.Error(got)
			}
		})
	}
}

func TestPanicHoldsUpNoOtherGroupOfItsRequest(t *testing.T) {
	c, b := newCluster(t), &buggy{receiver: &receiver{name: "hook"}, method: "Match", grouped: true}
	n := &node{c}
	c.lead(n)
	start(t, quick(n, b))
	until(t, "registration", func() bool { return c.notifier("hook").Name != "" })
	c.request("a", put(record(1, 0), `{}`), put(record(0, 0), `{}`), put(record(2, 0), `{}`))
	c.request("b", put(record(1, 1), `{}`))
	until(t, "the other collections", func() bool { return len(b.taken()) == 3 })
}

func TestDeadLetterThatTheFilterRefusesStays(t *testing.T) {
	c := newCluster(t)
	n := &node{c}
	var narrowed atomic.Bool
	r := &receiver{name: "hook", skip: func(*fsm.Event) bool { return narrowed.Load() }}
	r.failWith(func(plugins.Delivery) error { return plugins.Permanent(errDown) })
	c.lead(n)
	d := start(t, quick(n, r))
	until(t, "registration", func() bool { return c.notifier("hook").Name != "" })
	c.write(put(record(0, 0), `{}`))
	until(t, "a dead letter", func() bool { return report(t, c, d).DeadLetters == 1 })
	narrowed.Store(true)
	c.command(t, func(v *fsm.View) ([]fsm.Op, error) { return Redeliver(v, "hook", 0) })
	until(t, "the reason", func() bool {
		v := c.view()
		defer v.Close()
		all, err := Dead(v, "hook")
		return err == nil && len(all) == 1 && all[0].Error == errUnwanted.Error()
	})
}

// buggyDeclaring panics in each call of Changes, and in Declared until it is mended.
type buggyDeclaring struct {
	*declaring
	mended, once atomic.Bool // once: one more call panics
}

func (*buggyDeclaring) Changes(*fsm.Event) bool { panic(errors.ErrUnsupported) }

func (p *buggyDeclaring) Declared(v *fsm.View) ([]plugins.ScopedNotifier, []fsm.Op, error) {
	if !p.mended.Load() || p.once.Swap(false) {
		panic(errors.ErrUnsupported)
	}
	return p.declaring.Declared(v)
}

// alwaysDeclaring declares one notifier of its own.
type alwaysDeclaring struct{ hook plugins.ScopedNotifier }

func (alwaysDeclaring) Prefix() string          { return "y-" }
func (alwaysDeclaring) Changes(*fsm.Event) bool { return false }

func (p alwaysDeclaring) Declared(*fsm.View) ([]plugins.ScopedNotifier, []fsm.Op, error) {
	return []plugins.ScopedNotifier{p.hook}, nil, nil
}

func TestPanickingDeclarerLosesNothingAndHoldsUpNoOther(t *testing.T) {
	c := newCluster(t)
	n, p := &node{c}, &buggyDeclaring{declaring: newDeclaring()}
	other := &scoped{receiver: &receiver{name: "y-hook"}, scope: collection(1)}
	c.lead(n)
	c.request("a", declaration("x-hook", collection(0))...)
	o := quick(n)
	o.Declarers = []plugins.Declarer{p, alwaysDeclaring{other}}
	start(t, o)
	until(t, "registration", func() bool { return c.notifier("y-hook").Name != "" })
	c.write(put(record(0, 0), `{}`))
	c.write(put(record(1, 0), `{}`))
	until(t, "the other plugin", func() bool { return len(other.taken()) == 1 })
	p.mended.Store(true)
	until(t, "the mended one", func() bool { return p.get("x-hook") != nil && len(p.get("x-hook").taken()) == 1 })
	p.once.Store(true)
	c.write(put(record(0, 1), `{}`))
	until(t, "a listener that was stopped for a moment", func() bool {
		got := p.get("x-hook").taken()
		return got[len(got)-1].Event.Path == record(0, 1)
	})
}

// moody is a declared notifier that panics in one of its methods, until it is mended.
type moody struct {
	*scoped
	method string
	panics atomic.Int32
	mended atomic.Bool
}

func (m *moody) call(method string) {
	if method == m.method && !m.mended.Load() {
		m.panics.Add(1)
		panic(errors.ErrUnsupported)
	}
}

func (m *moody) Name() string                  { m.call("Name"); return m.scoped.Name() }
func (m *moody) FilterHash() []byte            { m.call("FilterHash"); return m.scoped.FilterHash() }
func (m *moody) Scope() fsm.Path               { m.call("Scope"); return m.scoped.Scope() }
func (m *moody) Describe() plugins.Description { m.call("Describe"); return m.scoped.Describe() }
func (m *moody) Receiver() string              { m.call("Receiver"); return m.scoped.Receiver() }
func (m *moody) Grouped() bool                 { m.call("Grouped"); return false }

// A panic in Scope used to end the leader.
func TestPanicOfADeclaredNotifierAboutItselfLosesNothing(t *testing.T) {
	for _, method := range []string{"Name", "FilterHash", "Scope", "Describe", "Receiver", "Grouped"} {
		t.Run(method, func(t *testing.T) {
			t.Parallel()
			c := newCluster(t)
			n := &node{c}
			hook := &moody{method: method, scoped: &scoped{receiver: &receiver{name: "y-hook"}, scope: collection(0), to: "here"}}
			hook.failWith(func(plugins.Delivery) error {
				if !hook.mended.Load() {
					return plugins.Gone(errDown) // so that Receiver is called
				}
				return nil
			})
			c.lead(n)
			c.request("a", declaration("y-hook", collection(0))...)
			o := quick(n)
			o.Declarers = []plugins.Declarer{alwaysDeclaring{hook}}
			start(t, o)
			c.write(put(record(0, 0), `{}`))
			until(t, "a panic", func() bool { return hook.panics.Load() > 0 })
			if method == "Receiver" {
				until(t, "the pause", func() bool {
					v := c.view()
					defer v.Close()
					value, _ := v.Setting(pausedPrefix + "y-hook")
					return value != nil
				})
			}
			hook.mended.Store(true)
			c.write(fsm.Op{Type: fsm.OpSetSetting, Name: pausedPrefix + "y-hook"})
			until(t, "the change", func() bool {
				return slices.ContainsFunc(hook.taken(), func(d plugins.Delivery) bool { return d.Event.Path == record(0, 0) })
			})
		})
	}
}

func TestErrorSaysWhereThePluginPanicked(t *testing.T) {
	var none *scoped
	if _, err := ask(none.Receiver); err == nil || !strings.Contains(err.Error(), "(*scoped).Receiver:") {
		t.Error(err)
	}
}

func TestErrorsThatPanicAreFailedAttempts(t *testing.T) {
	c := newCluster(t)
	n, r := &node{c}, &receiver{name: "hook"}
	errs := []error{&plugins.RetryAfter{After: time.Millisecond}, (*plugins.RetryAfter)(nil), fmt.Errorf("wrapped: %w", (*plugins.RetryAfter)(nil)), nil}
	r.failWith(func(d plugins.Delivery) error { return errs[min(d.Attempt, len(errs))-1] })
	c.lead(n)
	d := start(t, quick(n, r))
	until(t, "registration", func() bool { return c.notifier("hook").Name != "" })
	c.write(put(record(0, 0), `{}`))
	until(t, "the change, or its dead letter", func() bool { return len(r.taken()) == 1 || report(t, c, d).DeadLetters == 1 })
}

func TestPanickingDeclarerHidesNoOtherListener(t *testing.T) {
	c := newCluster(t)
	n := &node{c}
	c.lead(n)
	o := quick(n, &receiver{name: "hook"})
	o.Declarers = []plugins.Declarer{&buggyDeclaring{declaring: newDeclaring()}}
	d := start(t, o)
	until(t, "registration", func() bool { return c.notifier("hook").Name != "" })
	v := c.view()
	defer v.Close()
	if all, err := d.Report(v); err != nil || len(all) != 1 {
		t.Errorf("%d listeners, %v", len(all), err)
	}
	if _, err := d.Forget(v, "x-hook"); !errors.Is(err, ErrDeclared) {
		t.Errorf("one that it may declare: %v", err)
	}
}
