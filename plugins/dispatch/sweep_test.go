package dispatch

import (
	"fmt"
	"testing"
	"time"

	"quinto/fsm"
)

// The leader removes what the deletion of a tree left behind.
func TestLeaderSweeps(t *testing.T) {
	c := newCluster(t)
	n := &node{c}
	c.lead(n)
	o := quick(n)
	o.Retention = Retention{Every: 5 * time.Millisecond}
	start(t, o)
	bucket := fsm.Op{Type: fsm.OpPut, Path: "/buckets/b", Data: []byte(`{}`)}
	c.write(bucket)
	for i := range 30 {
		group := fsm.Op{Type: fsm.OpPut, Path: fsm.Path(fmt.Sprintf("/buckets/b/groups/g%d", i)), Data: []byte(`{}`)}
		for m := range 100 {
			group.Members = append(group.Members, fmt.Sprintf("m%03d", m))
		}
		c.write(group)
	}
	left := func() bool {
		v := c.view()
		defer v.Close()
		for from := []byte(nil); ; {
			at, next, err := v.Sweep(from, false)
			if err != nil {
				t.Fatal(err)
			}
			if at != nil || next == nil {
				return at != nil
			}
			from = next
		}
	}
	c.write(fsm.Op{Type: fsm.OpDeleteTree, Path: "/buckets/b"})
	until(t, "the rows to go", func() bool { return !left() })
}
