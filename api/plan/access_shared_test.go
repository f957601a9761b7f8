package plan

import (
	"strings"
	"testing"

	"quinto/api/auth"
	"quinto/fsm"
)

func TestUnsharedListsAreBounded(t *testing.T) {
	var u unsharedLists
	for i := range 1000 {
		if err := u.add(unsharedKey{user: strings.Repeat("x", 50_000), revision: fsm.Revision(i)}, &auth.Identity{}); err != nil {
			t.Fatal(err)
		}
	}
	if u.size > maxUnsharedBytes || len(u.kept) < 100 {
		t.Errorf("%d lists in %d bytes", len(u.kept), u.size)
	}
}
