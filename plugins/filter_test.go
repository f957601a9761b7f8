package plugins_test

import (
	"testing"

	"quinto/fsm"
	"quinto/plugins"
)

func TestAnEventIsChosenByItsShortNameToo(t *testing.T) {
	e := &fsm.Event{Action: fsm.ActionUpdate, Path: "/buckets/b/collections/c", Annotation: `{"event":"a.b.Approved"}`}
	for pattern, want := range map[string]bool{
		"a.b.Approved": true, "*.Approved": true, "Approved": true, "App*": true,
		"b": false, "proved": false, "x.Approved": false,
	} {
		f, err := plugins.NewFilter(plugins.Settings{Params: map[string]string{"events": pattern}})
		if err != nil || f.Match(e) != want {
			t.Errorf("%s: want %v; %v", pattern, want, err)
		}
	}
}
