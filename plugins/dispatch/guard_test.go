package dispatch

import (
	"errors"
	"strings"
	"sync/atomic"
	"testing"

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
		})
	}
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

// buggyDeclaring panics in each call of Changes, and in the first of Declared.
type buggyDeclaring struct {
	*declaring
	called atomic.Bool
}

func (*buggyDeclaring) Changes(*fsm.Event) bool { panic(errors.ErrUnsupported) }

func (p *buggyDeclaring) Declared(v *fsm.View) ([]plugins.ScopedNotifier, []fsm.Op, error) {
	if !p.called.Swap(true) {
		panic(errors.ErrUnsupported)
	}
	return p.declaring.Declared(v)
}

func TestPanickingDeclarer(t *testing.T) {
	c := newCluster(t)
	n, p := &node{c}, &buggyDeclaring{declaring: newDeclaring()}
	c.lead(n)
	o := quick(n)
	o.Declarers = []plugins.Declarer{p}
	start(t, o)
	for i, name := range []string{"x-first", "x-second"} {
		c.request(name, declaration(name, collection(i))...)
		c.write(put(record(i, 0), `{}`))
		until(t, name, func() bool { return p.get(name) != nil && len(p.get(name).taken()) == 1 })
	}
}
