package plugins_test

import (
	"testing"

	"quinto/fsm"
	"quinto/plugins"
)

// A delivery names one user, so what a plugin writes must not pass for the sender's change.
func TestAGroupHasOneUser(t *testing.T) {
	first := fsm.Event{Revision: 1, Action: fsm.ActionUpdate, Path: "/buckets/b/collections/c", RequestID: []byte("r"), UserID: "account:ann"}
	for user, want := range map[string]bool{"account:ann": true, "plugin:remote-settings": false, plugins.ServerUser: false} {
		second := first
		second.Revision, second.UserID = 2, user
		if plugins.SameGroup(&first, &second) != want {
			t.Errorf("%s: want %v", user, want)
		}
	}
}
