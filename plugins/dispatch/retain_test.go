package dispatch

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"sync"
	"testing"
	"time"

	"quinto/fsm"
	"quinto/plugins"
)

func (c *cluster) floor() fsm.Revision {
	v := c.view()
	defer v.Close()
	return v.EventFloor()
}

// Events are kept up to a number, and for as long as a notifier needs them.
func TestRetentionWaitsForTheSlowest(t *testing.T) {
	c := newCluster(t)
	r := &receiver{name: "hook"}
	r.failWith(func(d plugins.Delivery) error {
		if d.Event.Revision == 51 {
			return errDown
		}
		return nil
	})
	n := &node{c}
	c.lead(n)
	o := quick(n, r)
	o.Retention = Retention{Keep: 20, HardCap: 1000, Every: 10 * time.Millisecond, Step: 7}
	start(t, o)
	until(t, "registration", func() bool { return c.notifier("hook").Name != "" })
	for i := range 100 {
		c.write(put(record(i/50, i), `{}`))
	}
	until(t, "trimming up to the failing partition", func() bool { return c.floor() == 50 })
	r.failWith(nil)
	until(t, "trimming up to the last 20", func() bool { return c.floor() == 80 })
	until(t, "the cursor", func() bool { return c.notifier("hook").Cursor == 100 })
	if _, repeated := firsts(t, r.taken()); repeated != 0 || len(r.taken()) != 100 {
		t.Errorf("%d deliveries, %d repeated", len(r.taken()), repeated)
	}
}

// Above the hard cap, a notifier loses events, and is told so.
func TestRetentionMarksTheLagged(t *testing.T) {
	c := newCluster(t)
	r := &receiver{name: "hook"}
	r.failWith(func(plugins.Delivery) error { return errDown })
	n := &node{c}
	c.lead(n)
	o := quick(n, r)
	o.Retention = Retention{Keep: 20, HardCap: 60, Every: 10 * time.Millisecond, Step: 1000}
	d := start(t, o)
	until(t, "registration", func() bool { return c.notifier("hook").Name != "" })
	for i := range 100 {
		c.write(put(record(0, i), `{}`))
	}
	until(t, "the hard cap", func() bool { return c.floor() == 40 })
	v := c.view()
	value, err := v.Setting(LaggedName("hook"))
	v.Close()
	var mark Lagged
	if err != nil || json.Unmarshal(value, &mark) != nil || mark.To == 0 || mark.To > 40 {
		t.Errorf("mark %q, %v", value, err)
	}
	r.failWith(nil)
	until(t, "the rest", func() bool { n := c.notifier("hook"); return n.Cursor == 100 && len(n.Partitions) == 0 })
	byPartition, _ := firsts(t, r.taken())
	got := byPartition["/buckets/b/collections/c0"]
	if len(got) < 60 || got[len(got)-60] != 41 {
		t.Errorf("what is retained was not all delivered: %d", len(got))
	}
	until(t, "the status", func() bool { return d.Status()[0].Lost > 0 })
}

// Large events are removed even if they are few, not delivered, and of requests that are remembered.
func TestRetentionByBytes(t *testing.T) {
	c := newCluster(t)
	r := &receiver{name: "hook"}
	r.failWith(func(plugins.Delivery) error { return errDown })
	n := &node{c}
	c.lead(n)
	o := quick(n, r)
	o.Retention = Retention{Bytes: 500_000, Every: 10 * time.Millisecond}
	start(t, o)
	until(t, "registration", func() bool { return c.notifier("hook").Name != "" })
	noise := make([]byte, 75_000)
	for i := range 20 {
		rand.Read(noise)
		data, _ := json.Marshal(map[string][]byte{"x": noise})
		now := fsm.Timestamp(time.Now().UnixMilli()) // older events would be given up, not lost
		if _, err := c.log(fsm.Txn{RequestID: []byte{byte(i)}, Now: now, Ops: []fsm.Op{put(record(0, 0), string(data))}}); err != nil {
			t.Fatal(err)
		}
	}
	if err := c.store.Flush(); err != nil {
		t.Fatal(err)
	}
	until(t, "the bound", func() bool { return c.floor() >= 13 })
	v := c.view()
	defer v.Close()
	var mark Lagged
	if value, err := v.Setting(LaggedName("hook")); err != nil || json.Unmarshal(value, &mark) != nil || mark.To != v.EventFloor() {
		t.Errorf("mark %q at the floor %d: %v", value, v.EventFloor(), err)
	}
	if c.floor() > 17 {
		t.Errorf("only the events after %d are kept", c.floor())
	}
}

// With a maximum age, delivered events are removed even if there are few.
func TestRetentionByAge(t *testing.T) {
	c := newCluster(t)
	n := &node{c}
	old := fsm.Timestamp(time.Now().Add(-2 * time.Hour).UnixMilli())
	for i := range 30 {
		at := old
		if i >= 20 {
			at = fsm.Timestamp(time.Now().UnixMilli())
		}
		if _, err := c.log(fsm.Txn{Now: at, Ops: []fsm.Op{put(record(0, i), `{}`)}}); err != nil {
			t.Fatal(err)
		}
	}
	c.lead(n)
	o := quick(n)
	o.Retention = Retention{Keep: 100, Age: time.Hour, Every: 10 * time.Millisecond}
	start(t, o)
	until(t, "the old events to go", func() bool { return c.floor() == 20 })
}

// Observers get everything that is applied after they start, on the leader and on other nodes.
func TestObservers(t *testing.T) {
	c := newCluster(t)
	c.write(put(record(0, 0), `{}`))
	o := &observer{}
	opts := quick(&node{c})
	opts.Observers = []plugins.Observer{panicking{}, o}
	start(t, opts)
	i := 1
	until(t, "the first event", func() bool { c.write(put(record(0, i), `{}`)); i++; return len(o.seen()) > 0 })
	for range 100 {
		c.write(put(record(0, i), `{}`))
		i++
	}
	until(t, "all", func() bool { s := o.seen(); return s[len(s)-1] == fsm.Revision(i) })
	for k, r := range o.seen() {
		if r != o.seen()[0]+fsm.Revision(k) {
			t.Fatalf("gap at %d", r)
		}
	}
}

type observer struct {
	mu  sync.Mutex
	got []fsm.Revision
}

func (o *observer) Observe(e *fsm.Event) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.got = append(o.got, e.Revision)
}

func (o *observer) seen() []fsm.Revision {
	o.mu.Lock()
	defer o.mu.Unlock()
	return append([]fsm.Revision(nil), o.got...)
}

type panicking struct{}

func (panicking) Observe(*fsm.Event) { panic("a bug in an observer") }

// On a full disk, all delivered events older than some seconds are removed, even if they would
// otherwise be kept, because deleted data takes space until its events are gone.
func TestFullDiskShortensRetention(t *testing.T) {
	c := newCluster(t)
	n := &node{c}
	id := make([]byte, 16)
	for i := range 30 {
		at := fsm.Timestamp(time.Now().UnixMilli())
		if i < 20 {
			at -= fsm.Timestamp(2 * tightAge.Milliseconds())
		}
		id[0] = byte(i)
		if _, err := c.log(fsm.Txn{RequestID: id, Now: at, Ops: []fsm.Op{put(record(0, 0), `{}`)}}); err != nil {
			t.Fatal(err)
		}
	}
	c.lead(n)
	o := quick(n)
	o.Retention = Retention{Keep: 100, Every: 10 * time.Millisecond}
	start(t, o)
	time.Sleep(50 * time.Millisecond)
	if at := c.floor(); at != 0 {
		t.Errorf("trimmed up to %d while there is room", at)
	}
	n.mu.Lock()
	n.full = true
	n.mu.Unlock()
	until(t, "the old events to go", func() bool { return c.floor() == 20 })
	v := c.view()
	defer v.Close()
	id[0] = 5
	stored, err := v.Request(id)
	if err != nil || stored == nil {
		t.Fatalf("a completed request is not remembered: %v", err)
	}
	if _, err := v.Version(record(0, 0), stored.Revision); !errors.Is(err, fsm.ErrTrimmed) {
		t.Errorf("what it wrote: %v", err)
	}
}

// busyNode has clients that write during each pause of a trim, which ends with a look at the disk.
type busyNode struct {
	*node
	writes, pauses int
}

func (n *busyNode) LacksSpace() bool {
	n.pauses++
	for i := range n.writes {
		n.write(put(record(n.pauses, i), `{}`))
	}
	return n.node.LacksSpace()
}

func TestTrimsGiveWayToWrites(t *testing.T) {
	for name, want := range map[string]struct {
		writes, pauses int
		full           bool
	}{
		"nobody writes":        {writes: 0, pauses: 1},
		"until half of a step": {writes: 4, pauses: 3},
		"but not for ever":     {writes: 1, pauses: trimRests - 1}, // no look follows the last one
		"the disk is full":     {writes: 1, pauses: 1, full: true},
	} {
		n := &busyNode{node: &node{newCluster(t)}, writes: want.writes}
		n.full = want.full
		d := &Dispatcher{o: Options{Leader: n, State: n.fsm, Retention: Retention{Step: 20}}}
		if d.giveWay(t.Context(), 0); n.pauses != want.pauses {
			t.Errorf("%s: %d pauses, want %d", name, n.pauses, want.pauses)
		}
	}
}

// loadedNode has a log in which each proposal waits behind 30 writes.
type loadedNode struct{ *node }

func (n loadedNode) Propose(ctx context.Context, t fsm.Txn) (fsm.Result, error) {
	for i := range 30 {
		n.write(put(record(0, i), `{}`))
	}
	return n.node.Propose(ctx, t)
}

// A load of ten million records left 5 GB of events.
func TestTrimsCatchUpWithABulkLoad(t *testing.T) {
	c := newCluster(t)
	for i := range 300 {
		c.write(put(record(0, i), `{}`))
	}
	n := &node{c}
	c.lead(n)
	o := quick(n)
	o.Leader, o.Retention = loadedNode{n}, Retention{Keep: 20, Every: 10 * time.Millisecond, Step: 10}
	start(t, o)
	until(t, "a short backlog", func() bool {
		v := c.view()
		defer v.Close()
		return v.EventCount() <= 100
	})
}
