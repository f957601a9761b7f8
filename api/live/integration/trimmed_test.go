package integration_test

import (
	"bufio"
	"encoding/json"
	"fmt"
	"io"
	"strings"
	"testing"

	"github.com/gobwas/ws"

	"quinto/fsm"
)

// trimmedNode starts a node with a collection that everyone can read, and whose first events are no
// longer kept. The writes are not made by requests, because requests keep their events for a while.
func trimmedNode(t *testing.T) (url string) {
	t.Helper()
	n := inMemory(t, "").Nodes[0]
	write := func(ops ...fsm.Op) {
		t.Helper()
		if _, err := n.Write(t.Context(), func(*fsm.View) ([]fsm.Op, error) { return ops, nil }); err != nil {
			t.Fatal(err)
		}
	}
	all := fsm.NewACL(map[string][]string{"read": {"system.Everyone"}})
	write(fsm.Op{Type: fsm.OpPut, Path: "/buckets/b", Data: []byte("{}"), ACL: all}, fsm.Op{Type: fsm.OpPut, Path: "/buckets/b/collections/c", Data: []byte("{}")})
	for i := range 8 {
		write(fsm.Op{Type: fsm.OpPut, Path: fsm.Path(fmt.Sprintf("/buckets/b/collections/c/records/r%d", i)), Data: []byte("{}")})
	}
	write(fsm.Op{Type: fsm.OpTrimEvents, Revision: 8})
	return n.URL()
}

// A client that continues from a point that is no longer kept is told so, by a stream of
// Server-Sent Events, a WebSocket, a feed of changes, and a feed that waits for changes.
func TestTrimmedPointIsReportedOnEachChannel(t *testing.T) {
	url := trimmedNode(t)
	records := url + "buckets/b/collections/c/records"
	if _, c := listen(t, records, "", "3").next("reset"); c.Reason != "trimmed" {
		t.Errorf("%+v", c)
	}
	if _, c := listen(t, records, "", "8").next("start"); !c.Resumed {
		t.Errorf("the oldest point that is kept: %+v", c)
	}
	conn, from, _, err := ws.Dial(t.Context(), "ws"+strings.TrimPrefix(records, "http")+"?_since_revision=3")
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	if from == nil {
		from = bufio.NewReader(conn)
	}
	h, err := ws.ReadHeader(from)
	if err != nil {
		t.Fatal(err)
	}
	payload := make([]byte, h.Length)
	if _, err := io.ReadFull(from, payload); err != nil || !strings.Contains(string(payload), `"reset"`) || !strings.Contains(string(payload), "trimmed") {
		t.Errorf("%s %v", payload, err)
	}
	for _, feed := range []string{"changes", "buckets/b/changes"} {
		for _, wait := range []string{"", "&_wait=25"} {
			var f struct {
				Reset bool
				Next  string
			}
			if err := json.Unmarshal(do(t, 200, "", "GET", url+feed+"?_since_revision=3"+wait, ""), &f); err != nil || !f.Reset || f.Next == "" {
				t.Errorf("%s%s: %+v %v", feed, wait, f, err)
			}
			f.Reset = false
			if err := json.Unmarshal(do(t, 200, "", "GET", url+feed+"?_since_revision=8"+wait, ""), &f); err != nil || f.Reset {
				t.Errorf("%s%s: the oldest point that is kept: %+v %v", feed, wait, f, err)
			}
		}
	}
}
