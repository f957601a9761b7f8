package resource_test

import (
	"bytes"
	"testing"

	"quinto/api/internal/apitest"
	"quinto/fsm"
)

// The client got a 409, and never learned the id of what it had created.
func TestRetryOutlastsWhatItsBatchOnlyRead(t *testing.T) {
	for _, read := range []string{apitest.Records, apitest.Records + "/r1"} {
		c, n := apitest.New(t, nil)
		c.WithRecords(1)
		n.ApplyAll(t, []fsm.Txn{{Ops: []fsm.Op{{Type: fsm.OpTrimEvents, Revision: n.Revision(), Exact: true}}}})
		batch := apitest.BatchOf("POST /buckets/b/collections", "GET "+read)
		first := apitest.PartsOf(t, c.Do("alice", "POST /batch", batch, "idempotency-key", "k"))
		c.Want(200, "", "alice", "DELETE /buckets/b/collections/c", "")
		n.ApplyAll(t, []fsm.Txn{{Ops: []fsm.Op{{Type: fsm.OpSweep}}}})
		again := apitest.PartsOf(t, c.Do("alice", "POST /batch", batch, "idempotency-key", "k"))
		if !bytes.Equal(again[0].Body, first[0].Body) || again[1].Status != 404 {
			t.Errorf("%s: %s, then %d", read, again[0].Body, again[1].Status)
		}
	}
}
