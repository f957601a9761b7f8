package dispatch

import (
	"errors"
	"testing"

	"quinto/fsm"
	"quinto/plugins"
)

func TestErasedDeadLettersAreDeleted(t *testing.T) {
	c := newCluster(t)
	r := &receiver{name: "hook"}
	r.failWith(func(plugins.Delivery) error { return plugins.Permanent(errors.New("no")) })
	n := &node{c}
	c.lead(n)
	start(t, quick(n, r))
	until(t, "registration", func() bool { return c.notifier("hook").Name != "" })
	for i, user := range []string{"ann", "bob"} {
		op := put(record(i, 0), `{}`)
		op.ACL = fsm.NewACL(map[string][]string{"write": {user}})
		c.write(op)
	}
	until(t, "the cursor", func() bool { n := c.notifier("hook"); return n.Cursor == 2 && len(n.Partitions) == 0 })
	c.write(fsm.Op{Type: fsm.OpErase, Name: "ann"})
	v := c.view()
	defer v.Close()
	if txn, more, err := ErasedDeadLetters(v); err != nil || more || len(txn.Ops) != 1 || txn.Ops[0].Name != DeadLetterName("hook", 1) {
		t.Errorf("%+v, %v, %v", txn.Ops, more, err)
	}
}
