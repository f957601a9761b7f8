package dispatch

import (
	"testing"
	"time"

	"quinto/plugins"
)

type synchronousReceiver struct{ *receiver }

func (synchronousReceiver) Capabilities() []plugins.Capability {
	return []plugins.Capability{{Synchronous: true}}
}

func TestAwaitWaitsForOneAttempt(t *testing.T) {
	c := newCluster(t)
	n, r := &node{c}, &receiver{name: "hook"}
	r.failWith(func(d plugins.Delivery) error {
		if time.Sleep(20 * time.Millisecond); d.Event.Revision == 2 {
			return errDown
		}
		return nil
	})
	c.lead(n)
	d := start(t, quick(n, synchronousReceiver{r}))
	until(t, "registration", func() bool { return c.notifier("hook").Name != "" })
	c.write(put(record(1, 1), `{}`))
	if d.Await(t.Context(), 1); len(r.taken()) != 1 {
		t.Error("Await has returned before the delivery")
	}
	c.write(put(record(1, 2), `{}`))
	until(t, "a failure ends the wait", func() bool { return d.tried["hook"].Load() == 2 })
	d.Await(t.Context(), 3) // which never comes
}
