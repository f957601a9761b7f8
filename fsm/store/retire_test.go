package store

import (
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
)

func TestRetiredSnapshotsAreClosedWithoutFurtherCalls(t *testing.T) {
	h := mustOpen(t, Options{FS: vfs.NewMem(), Dir: "db"}).Acquire()
	defer h.Release()
	for range 2 { // the first round must not be the only one
		for range 100 {
			h.Retire(h.db.NewSnapshot())
		}
		for end := time.Now().Add(time.Minute); h.db.Metrics().Snapshots.Count > 0; time.Sleep(retireAfter) {
			if time.Now().After(end) {
				t.Fatal("snapshots stay open, so deleted data keeps its space")
			}
		}
	}
}

func TestCloseLeaksNoRetiredSnapshot(t *testing.T) {
	s := mustOpen(t, Options{FS: vfs.NewMem(), Dir: "db"})
	h := s.Acquire()
	h.Retire(h.db.NewSnapshot())
	h.Release()
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	time.Sleep(2 * retireAfter) // the timer would panic if it used the database
}
