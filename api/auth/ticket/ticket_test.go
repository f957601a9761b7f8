package ticket

import (
	"errors"
	"testing"
	"time"

	"quinto/fsm"
	"quinto/plugins"
	"quinto/plugins/kit/fairqueue"
)

// empty is a state without objects.
type empty struct{ fsm.Reader }

func (empty) List(fsm.Path) (fsm.ListInfo, error) { return fsm.ListInfo{}, nil }

func (empty) Get(fsm.Path) (fsm.Object, error) { return fsm.Object{}, nil }

// A user who asks for tickets all the time does not keep others from getting one.
func TestTicketsAreShared(t *testing.T) {
	tickets := &Tickets{fairqueue.NewLimiter("tickets", 4, 0)}
	ask := func(user string) error {
		_, err := tickets.give(t.Context(), &plugins.RouteRequest{UserID: user, View: empty{}, Client: "192.0.2.1", Now: fsm.Timestamp(time.Now().UnixMilli())})
		return err
	}
	var full *fsm.Overload
	for i, want := range []bool{true, true, false} {
		if err := ask("tokens:greedy"); (err == nil) != want || err != nil && !errors.As(err, &full) {
			t.Errorf("ticket %d: %v", i, err)
		}
	}
	if err := ask("tokens:modest"); err != nil {
		t.Error(err)
	}
	if err := ask(""); !errors.Is(err, plugins.ErrDenied) {
		t.Errorf("anonymous: %v", err)
	}
}
