package watch

import (
	"testing"
	"time"

	"quinto/api/auth"
	"quinto/api/auth/ticket"
	"quinto/api/plan"
	"quinto/api/protocol"
	"quinto/api/query"
	"quinto/fsm"
)

// groups is a state that only has the groups of all users.
type groups struct {
	fsm.Reader
	all []fsm.Path
}

func (g groups) Groups(string) ([]fsm.Path, error) { return g.all, nil }

// Watches share the memory of what is equal in them, and nothing else.
func TestWatchesShareWhatIsEqual(t *testing.T) {
	watch := func(user, credentials, path, q string, all ...fsm.Path) *Watch {
		who, err := auth.WithGroups(user, groups{all: all})
		if err != nil {
			t.Fatal(err)
		}
		return &Watch{who: who, scope: fsm.Path(path), query: &query.Query{},
			request: protocol.Request{Path: path, Query: q, Host: "h", Header: protocol.Header{"authorization": credentials}}}
	}
	const path = "/buckets/b/collections/c/records"
	had := watch("basicauth:a", "Basic a", path, "x=1", "g")
	for name, c := range map[string]struct {
		w           *Watch
		who, parsed bool
	}{
		"equal":             {watch("basicauth:a", "Basic a", path, "x=1", "g"), true, true},
		"other credentials": {watch("basicauth:a", "Basic b", path, "x=1", "g"), true, true},
		"other groups":      {watch("basicauth:a", "Basic a", path, "x=1"), false, true},
		"other user":        {watch("basicauth:b", "Basic b", path, "x=1", "g"), false, true},
		"other query":       {watch("basicauth:a", "Basic a", path, "x=2", "g"), true, false},
		"other path":        {watch("basicauth:a", "Basic a", "/buckets/b", "x=1", "g"), true, false},
	} {
		before := *c.w
		c.w.Share(had)
		if (c.w.who == had.who) != c.who || (c.w.query == had.query) != c.parsed {
			t.Errorf("%s: identity %v, query %v", name, c.w.who == had.who, c.w.query == had.query)
		}
		if c.w.who.User != before.who.User || c.w.scope != before.scope || c.w.request.Path != before.request.Path || c.w.request.Query != before.request.Query ||
			c.w.request.Header["authorization"] != before.request.Header["authorization"] {
			t.Errorf("%s: it became %+v", name, c.w)
		}
	}
}

// The server does not know when the credentials behind a ticket expire, so the stream of a ticket
// ends after some time.
func TestTicketStreamIsBounded(t *testing.T) {
	for age, want := range map[time.Duration]bool{0: true, ticket.StreamTime / 2: true, ticket.StreamTime + time.Second: false} {
		w := &Watch{o: Options{Planner: new(plan.Planner), User: "tokens:alice"}, opened: time.Now().Add(-age)}
		if same, err := w.Reauthenticate(t.Context(), nil, "tokens:alice"); same != want || err != nil {
			t.Errorf("after %v: %v %v", age, same, err)
		}
	}
}
