package resource_test

import (
	"fmt"
	"testing"

	"quinto/api/internal/apitest"
	"quinto/fsm"
)

// The answer of Kinto 26.5.0 while its storage is down.
const kintoUnavailable = `{"code":503,"errno":201,"error":"Service Unavailable","message":"Service temporary unavailable due to overloading or maintenance, please retry later."}`

// Without a leader, the answer is the same as that of Kinto without its storage.
func TestUnavailable(t *testing.T) {
	c, n := apitest.New(t, nil)
	c.WithRecords(0)
	n.Leads, n.OnForward = func() bool { return false }, func([]byte) ([]byte, error) { return nil, fsm.ErrNoLeader }
	r := c.Want(503, `"errno":201`, "alice", "POST "+records, "{}")
	if string(r.Body) != kintoUnavailable || r.Get("Retry-After") != "3" {
		t.Errorf("%s, Retry-After %q", r.Body, r.Get("Retry-After"))
	}
}

// A batch makes one event for each object that it writes, in order. Kinto combines events of the
// same kind.
func TestBatchEvents(t *testing.T) {
	c, n := apitest.New(t, nil)
	c.WithRecords(0)
	before, err := n.Machine.View()
	if err != nil {
		t.Fatal(err)
	}
	defer before.Close()
	c.Want(200, "", "alice", "POST /batch", `{"defaults":{"method":"PUT"},"requests":[{"path":"`+records+`/a"},{"path":"`+records+`/b"},
		{"path":"`+records+`/a","body":{"data":{"x":1}}},{"path":"`+records+`/b","method":"DELETE"},{"path":"`+records+`/none","method":"DELETE"}]}`)
	v, err := n.Machine.View()
	if err != nil {
		t.Fatal(err)
	}
	defer v.Close()
	var got []string
	request := ""
	if err := v.Events(before.Revision(), func(e *fsm.Event) bool {
		got = append(got, e.Action.String()+" "+e.Path.ID())
		if request == "" {
			request = string(e.RequestID)
		}
		return request == string(e.RequestID)
	}); err != nil {
		t.Fatal(err)
	}
	if fmt.Sprint(got) != "[create a create b update a delete b]" {
		t.Errorf("got %q", got)
	}
}
