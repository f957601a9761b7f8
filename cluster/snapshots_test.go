package cluster

import "testing"

// A node that never ran for long took no snapshot, because it counted the log from each start.
func TestEntriesBeforeAStartCountForTheNextSnapshot(t *testing.T) {
	t.Parallel()
	c := testConfig(t, "solo")
	n := startNode(t, c)
	ready(t, n)
	large := put("large")
	large.Ops[0].Data = make([]byte, 100<<10)
	if _, err := n.Propose(t.Context(), large); err != nil {
		t.Fatal(err)
	}
	n.stop(t)
	before, _ := n.store.SnapshotMeta()
	c.SnapshotBytes = 100 << 10
	n = startNode(t, c)
	waitFor(t, "a snapshot", func() bool {
		now, _ := n.store.SnapshotMeta()
		return now.Index > before.Index
	})
}
