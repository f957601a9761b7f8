package links

import (
	"os"
	"strings"
	"testing"

	"quinto/fsm"
)

// The paths and the data of rows are in states, logs and archives. The tests of api/plan show what
// the rows do.
func TestRowsAreGolden(t *testing.T) {
	row := Row{Location: "b/cat.jpg", File: "name", Size: 8, Type: "image/jpeg", Filename: "é.jpg", Record: "/buckets/b/collections/c/records/r", User: "account:a"}
	var c Change
	c.Link(&row)
	var got strings.Builder
	for _, op := range c.Ops() {
		if op.Path.Under(usage) {
			op.Path = op.Path.List() // the id is random
		}
		got.WriteString(string(op.Path) + " " + string(op.Data) + "\n")
	}
	if want, err := os.ReadFile("testdata/rows.golden"); err != nil || got.String() != string(want) {
		t.Errorf("rows changed: %v\n%s", err, &got)
	}
	if named, err := Named(&fsm.Txn{Ops: c.Ops()}); err != nil || len(named) != 1 || *named[0] != row {
		t.Errorf("%v, %v", named, err)
	}
}
