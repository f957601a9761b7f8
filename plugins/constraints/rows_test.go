package constraints

import (
	"encoding/json"
	"fmt"
	"os"
	"testing"

	"quinto/fsm/canon"
)

// The tests with a node are in plugins/rules. Other ids or rows would make stored indexes wrong.
func TestGoldenRows(t *testing.T) {
	x := index{Name: "refs.a", Prefix: "ABCDEFGHIJKL", Fields: []string{"a"}, Building: true, To: "t", Delete: cascade, Add: map[string]string{"n": "1"}}
	j := referrer{&x, "/buckets/b/collections/c"}.release(x.keyOfTarget("r"))
	j.After, j.Time, j.Until, j.Since = "x", 1, 2, 3
	rows, _ := json.MarshalIndent([]any{catalog{[]index{x}, 60, []string{"d"}, "place"}, entry{"r", true}, j}, "", " ")
	got := fmt.Sprintln(string(rows), catalogAt(j.Collection), entriesOf(j.Collection), j.path(), x.key(canon.Value(`{"a":{"c":1.0,"b":[]}}`)))
	const golden = "testdata/rows.golden"
	if os.Getenv("UPDATE_GOLDEN") != "" {
		os.WriteFile(golden, []byte(got), 0o644)
	}
	if want, _ := os.ReadFile(golden); got != string(want) {
		t.Errorf("got\n%s\nwant\n%s", got, want)
	}
}
