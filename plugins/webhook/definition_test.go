package webhook

import (
	"testing"

	"quinto/fsm"
)

func TestADeclaredHookChoosesEventsByName(t *testing.T) {
	f, err := (&definition{Events: []string{"*.Review*"}}).filter()
	if err != nil {
		t.Fatal(err)
	}
	for e, want := range map[*fsm.Event]bool{{}: false, {Annotation: `{"event":"a.Other"}`}: false, {Annotation: `{"event":"a.b.ReviewApproved"}`}: true} {
		if e.Path, e.Action = "/buckets/b/collections/c", fsm.ActionUpdate; f.Match(e) != want {
			t.Errorf("%q: want %v", e.Annotation, want)
		}
	}
}
