package dispatch

import (
	"context"
	"sync"
	"testing"
	"time"

	"quinto/fsm"
	"quinto/plugins"
)

// losing is a receiver that can be told about lost changes.
type losing struct {
	*receiver
	mu    sync.Mutex
	deaf  bool
	slow  chan struct{} // if not nil, each answer waits until it is closed
	tried fsm.Revision  // UpTo of the latest attempt
	told  []plugins.Loss
}

func (l *losing) Lost(ctx context.Context, loss plugins.Loss) error {
	l.mu.Lock()
	deaf := l.deaf
	if l.tried = loss.UpTo; !deaf {
		l.told = append(l.told, loss)
	}
	l.mu.Unlock()
	if deaf {
		return errDown
	}
	if l.slow != nil {
		select {
		case <-l.slow:
		case <-ctx.Done():
		}
	}
	return ctx.Err()
}

func (l *losing) lastTried() fsm.Revision {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.tried
}

func (l *losing) losses() []plugins.Loss {
	l.mu.Lock()
	defer l.mu.Unlock()
	return append([]plugins.Loss(nil), l.told...)
}

func (l *losing) hear() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.deaf = false
}

func (c *cluster) mark(name string) (m *Lagged) {
	c.t.Helper()
	v := c.view()
	defer v.Close()
	if err := readSetting(v, LaggedName(name), &m); err != nil {
		c.t.Error(err)
	}
	return m
}

// If a receiver was away for longer than the retention, it is told once which changes it has
// lost. That happens as soon as it can be reached, whichever node leads then.
func TestLossIsTold(t *testing.T) {
	c := newCluster(t)
	r := &losing{receiver: &receiver{name: "hook"}, deaf: true}
	r.failWith(func(plugins.Delivery) error { return errDown })
	nodes := []*node{{c}, {c}}
	for _, n := range nodes {
		o := quick(n, r)
		o.Retention = Retention{Keep: 20, HardCap: 60, Every: 10 * time.Millisecond, Step: 1000}
		start(t, o)
	}
	c.lead(nodes[0])
	until(t, "registration", func() bool { return c.notifier("hook").Name != "" })
	for i := range 100 {
		c.write(put(record(0, i), `{}`))
	}
	until(t, "the hard cap", func() bool { return c.floor() == 40 })
	until(t, "an attempt", func() bool { return r.lastTried() > 0 })
	for i := range 50 {
		c.write(put(record(0, i), `{"a":1}`))
	}
	until(t, "the hard cap again", func() bool { return c.floor() == 90 })
	// An attempt about the smaller loss may still be under way. A node makes one at a time.
	until(t, "an attempt about all of it", func() bool { return r.lastTried() == 90 })
	c.lead(nodes[1])
	r.hear()
	until(t, "the word", func() bool { m := c.mark("hook"); return m != nil && m.Told })
	first := r.losses()[0]
	if first.After != 0 || first.UpTo != 90 || first.ID == "" {
		t.Errorf("%+v", first)
	}
	for _, l := range r.losses() { // a repeated message counts once
		if l != first {
			t.Errorf("%+v, %+v", first, l)
		}
	}
	said := len(r.losses())
	r.failWith(nil)
	until(t, "the rest", func() bool { n := c.notifier("hook"); return n.Cursor == 150 && len(n.Partitions) == 0 })
	byPartition, _ := firsts(t, r.taken())
	got := byPartition["/buckets/b/collections/c0"]
	if len(got) < 60 || got[len(got)-60] != fsm.Revision(91) {
		t.Errorf("what is retained was not all delivered: %d", len(got))
	}
	if len(r.losses()) != said {
		t.Errorf("told again: %+v", r.losses())
	}
}

// If more is lost while a message is under way, its acknowledgement does not cover that. Another
// message follows, with an id of its own.
func TestLossDuringItsMessageIsToldToo(t *testing.T) {
	c := newCluster(t)
	r := &losing{receiver: &receiver{name: "hook"}, slow: make(chan struct{})}
	r.failWith(func(plugins.Delivery) error { return errDown })
	n := &node{c}
	o := quick(n, r)
	o.Retention = Retention{Keep: 20, HardCap: 60, Every: 10 * time.Millisecond, Step: 1000}
	o.DeliverTimeout = time.Minute
	start(t, o)
	c.lead(n)
	until(t, "registration", func() bool { return c.notifier("hook").Name != "" })
	for i := range 100 {
		c.write(put(record(0, i), `{}`))
	}
	until(t, "the first message", func() bool { return r.lastTried() > 0 })
	for i := range 50 {
		c.write(put(record(0, i), `{"a":1}`))
	}
	until(t, "the hard cap", func() bool { return c.floor() == 90 })
	close(r.slow)
	until(t, "the word", func() bool { m := c.mark("hook"); return m != nil && m.Told })
	told := r.losses()
	first, last := told[0], told[len(told)-1]
	if first.UpTo > 40 || last.After != 0 || last.UpTo != 90 || first.ID == last.ID {
		t.Errorf("%+v", told)
	}
}
