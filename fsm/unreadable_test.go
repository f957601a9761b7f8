package fsm

import (
	"bytes"
	"fmt"
	"runtime/debug"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"github.com/hashicorp/raft"

	"quinto/fsm/store"
)

// failEachRead calls do with a new node for each read of a table that it causes, and that read fails.
// The node has three grants of alice. If do reports success, she must still have them.
func failEachRead(t *testing.T, do func(*node) (ok bool)) {
	var left atomic.Int64
	failing := errorfs.InjectorFunc(func(op errorfs.Op) error {
		// Pebble's own goroutines read too.
		if op.Kind == errorfs.OpFileReadAt && bytes.Contains(debug.Stack(), []byte("quinto/fsm.")) && left.Add(-1) == 0 {
			return syscall.EIO
		}
		return nil
	})
	for read := range int64(100) {
		st, err := store.Open(store.Options{FS: errorfs.Wrap(vfs.NewMem(), failing), Dir: "state", CacheBytes: 1, MemTableBytes: 1 << 20})
		must(t, err)
		t.Cleanup(func() { _ = st.Close() })
		n := &node{t: t, st: st}
		n.FSM, err = Open(st)
		must(t, err)
		for i := range 3 {
			p := Path(fmt.Sprintf("/buckets/b/collections/c%d/records/r", i))
			n.apply(Txn{Now: 1, Ops: []Op{{Type: OpPut, Path: p, Data: []byte(`{}`), ACL: writtenBy("alice")}}})
		}
		must(t, st.Flush())
		left.Store(read + 1)
		ok := do(n)
		if left.Swap(0) > 0 {
			if !ok || read == 0 {
				t.Errorf("after %d reads and without a fault, success is %v", read, ok)
			}
			return
		}
		if ok {
			if found, err := grantsOfAlice(n); found != 3 || err != nil {
				t.Errorf("read %d has failed, and %d grants are left: %v", read+1, found, err)
			}
		}
	}
	t.Error("too many reads")
}

func grantsOfAlice(n *node) (found int, err error) {
	err = n.view().Granted([]string{"alice"}, func(Path, []string) bool { found++; return true })
	return found, err
}

func TestAFailedReadInASweepDeletesNoLiveRow(t *testing.T) {
	failEachRead(t, func(n *node) bool {
		_, ok := n.ApplyBatch([]*raft.Log{entry(n.Applied()+1, Txn{Now: 1, Ops: []Op{{Type: OpSweep}}})})[0].([]Result)
		return ok
	})
}

func TestAFailedReadHidesNoGrant(t *testing.T) {
	failEachRead(t, func(n *node) bool {
		found, err := grantsOfAlice(n)
		if err == nil && found != 3 {
			t.Errorf("%d grants, and no error", found)
		}
		return err == nil
	})
}
