package links

import (
	"os"
	"testing"

	"quinto/fsm"
)

// The tests of api/attach show what these rows do.
func TestRowsOfUploadsAreGolden(t *testing.T) {
	var c Change
	c.Append(&Resumable{ID: "ID", Record: "/buckets/b/collections/c/records/r", User: "account:a", Metadata: "filename YQ==", Size: 8}, Piece{File: "name", Size: 3}, 1)
	var got []byte
	for _, op := range c.Ops() {
		got = append(got, string(op.Path)+" "+string(op.Data)+"\n"...)
	}
	if want, err := os.ReadFile("testdata/uploads.golden"); err != nil || string(got) != string(want) {
		t.Errorf("rows changed: %v\n%s", err, got)
	}
	if named, err := Named(&fsm.Txn{Ops: c.Ops()}); err != nil || len(named) != 1 || *named[0] != (Row{File: "name", Size: 3}) {
		t.Errorf("backups would not see the piece: %v, %v", named, err)
	}
}
