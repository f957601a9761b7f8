package ticket

import (
	"encoding/json"
	"errors"
	"path"
	"testing"
	"time"

	"quinto/api/protocol"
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
	tickets := &Tickets{limiter: fairqueue.NewLimiter("tickets", 4, 0)}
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

// stored is a state with settings.
type stored struct {
	empty
	fsm.SettingReader
	values map[string][]byte
}

func (s stored) Setting(name string) ([]byte, error) { return s.values[name], nil }

// The leader decides many requests on one state, so none sees the tickets of the others. And a new
// leader has to leave those of the old one alone.
func TestTicketsDoNotOverwriteEachOther(t *testing.T) {
	state := stored{values: map[string][]byte{}}
	var all []string
	for range 4 {
		leader, ops := New(), []fsm.Op{}
		for range slots / 8 {
			plan, err := leader.give(t.Context(), &plugins.RouteRequest{UserID: "tokens:a", View: state, Now: 1})
			var answer struct{ Ticket string }
			if err != nil || json.Unmarshal(plan.Response.Body, &answer) != nil {
				t.Fatal(plan, err)
			}
			all, ops = append(all, answer.Ticket), append(ops, plan.Ops...)
		}
		for _, op := range ops {
			state.values[op.Name] = op.Value
		}
	}
	for i, ticket := range all {
		claim := Claim(&protocol.Request{}, ticket)
		r := &plugins.RouteRequest{View: state, Now: 1, Body: claim.Body, Params: map[string]string{"place": path.Base(claim.Path)}}
		if _, err := use(t.Context(), r); err != nil {
			t.Fatalf("ticket %d: %v", i, err)
		}
	}
}
