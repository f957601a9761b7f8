package fsm

import (
	"context"
	"errors"
	"fmt"
	"testing"
)

// Every way to read many rows stops once the request is over, and the View still works
// afterwards.
func TestReadsEndWithTheirWork(t *testing.T) {
	n := newNode(t)
	acl := NewACL(map[string][]string{"read": {"basicauth:a", "basicauth:b"}})
	var ops []Op
	for i := range 80 {
		data := fmt.Appendf(nil, `{"x":"%01000d"}`, i)
		ops = append(ops, Op{Type: OpPut, Path: Path(fmt.Sprintf("/buckets/b%d", i)), Data: data},
			Op{Type: OpPut, Path: Path(fmt.Sprintf("/buckets/b/collections/c%d/records/r", i)), Data: data, ACL: acl})
	}
	n.apply(Txn{RequestID: []byte("made"), Now: 100, Ops: ops})
	v := n.view()
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	reads := map[string]func(v *View) error{
		"scan":   func(v *View) error { return v.Scan("/buckets", ScanOptions{}, func(*Object) bool { return true }) },
		"events": func(v *View) error { return v.Events(0, func(*Event) bool { return true }) },
		"granted": func(v *View) error {
			return v.Granted([]string{"basicauth:a", "basicauth:b"}, func(Path, []string) bool { return true })
		},
		"hash": func(v *View) error { _, err := v.Hash(); return err },
	}
	for name, read := range reads {
		if err := read(v.For(NewWork(ctx))); !errors.Is(err, ErrTimeOver) || !errors.Is(err, context.Canceled) {
			t.Errorf("%s: %v", name, err)
		}
		if err := read(v); err != nil {
			t.Errorf("%s without an end: %v", name, err)
		}
	}
}

type yielder func() error

func (f yielder) Yield(context.Context) error { return f() }

// Long work lets others go first, and ends if that returns an error.
func TestWorkYields(t *testing.T) {
	w, yields := NewWork(context.Background()), 0
	w.Yielder = yielder(func() error {
		if yields++; yields == 3 {
			return ErrOverloaded
		}
		return nil
	})
	spent := 0
	for ; w.Spend(1000) == nil; spent++ {
		if spent > 1000 {
			t.Fatal("the work does not end")
		}
	}
	if err := w.Spend(0); yields != 3 || spent < 150 || !errors.Is(err, ErrTimeOver) || !errors.Is(err, ErrOverloaded) {
		t.Errorf("%d yields after %d: %v", yields, spent, err)
	}
}
