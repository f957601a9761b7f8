package fsm

import (
	"errors"
	"fmt"
	"testing"
)

func names(prefix string, n int) []string {
	out := make([]string, n)
	for i := range out {
		out[i] = fmt.Sprintf("%s%06d", prefix, i)
	}
	return out
}

// Names that a write changes count, and names that stay do not.
func TestNames(t *testing.T) {
	acl := func(n int) ACL { return NewACL(map[string][]string{"read": names("p", n)}) }
	const g = Path("/buckets/b/groups/g")
	n := newNode(t)
	n.apply(Txn{Now: 1, Ops: []Op{
		{Type: OpPut, Path: g, Members: names("m", 9000), ACL: acl(3)},
		{Type: OpPut, Path: "/buckets/b/groups/old", Members: names("m", MaxNames+9), ACL: acl(MaxNames + 9)},
	}})
	for _, c := range []struct {
		name string
		op   Op
		want int // -1: refused
	}{
		{"nothing changes", Op{Type: OpPut, Path: g, Members: names("m", 9000), ACL: acl(3)}, 0},
		{"one member more", Op{Type: OpPut, Path: g, Members: names("m", 9001), ACL: acl(3)}, 1},
		{"others", Op{Type: OpPut, Path: g, Members: names("x", 10), ACL: acl(3)}, 9010},
		{"another permission", Op{Type: OpPut, Path: g, Members: names("m", 9000), ACL: acl(4)}, 5}, // the three old ones count as one
		{"gone", Op{Type: OpDelete, Path: g}, 9001},
		{"an entry", Op{Type: OpPutSystemRow, Path: "/buckets/b/history/h", ACL: acl(4)}, 0},
		{"too many members", Op{Type: OpPut, Path: g, Members: names("m", MaxNames+1)}, -1},
		{"too many principals", Op{Type: OpPut, Path: g, ACL: acl(MaxNames + 1)}, -1},
		{"as many as before", Op{Type: OpPut, Path: "/buckets/b/groups/old", Members: names("m", MaxNames+9), ACL: acl(MaxNames + 9)}, 0},
		{"fewer than before", Op{Type: OpPut, Path: "/buckets/b/groups/old", Members: names("m", MaxNames+8), ACL: acl(MaxNames + 8)}, MaxNames},
		{"more than before", Op{Type: OpPut, Path: "/buckets/b/groups/old", Members: names("m", MaxNames+10), ACL: acl(MaxNames + 9)}, -1},
	} {
		o := NewOverlay(n.view(), 2)
		_, err := o.Stage(c.op)
		if refused := c.want < 0; refused != errors.Is(err, ErrTooManyNames) || !refused && o.Names() != c.want {
			t.Errorf("%s: %d, %v", c.name, o.Names(), err)
		}
	}
}
