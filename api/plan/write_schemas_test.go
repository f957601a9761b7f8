package plan_test

import (
	"context"
	"fmt"
	"testing"

	"quinto/api/internal/apitest"
	"quinto/fsm/canon"
)

// TestSchemaStampUnderContention checks a batch that creates a collection with a schema and a
// record in it. The record has to refer to the timestamp that the collection really gets, even if
// the list changes between plan and proposal.
func TestSchemaStampUnderContention(t *testing.T) {
	flags := map[string]string{"experimental_collection_schema_validation": "true"}
	c, n := apitest.New(t, flags)
	c.Want(201, "", "alice", "PUT /buckets/x", "")
	other := apitest.NewService(t, n, flags)
	busy, moved := false, 0
	n.BeforePropose = func() {
		if busy {
			return
		}
		busy = true
		defer func() { busy = false }()
		moved++
		r := other.Do(context.Background(), apitest.Request("alice", fmt.Sprintf("PUT /buckets/x/collections/other%d", moved), `{}`))
		if r.Status != 201 {
			t.Errorf("other: %d %s", r.Status, r.Body)
		}
	}
	c.Want(200, `"status":201`, "alice", "POST /batch", `{"requests":[
		{"method":"PUT","path":"/buckets/x/collections/c","body":{"data":{"schema":{"required":["n"]}}}},
		{"method":"PUT","path":"/buckets/x/collections/c/records/r","body":{"data":{"n":1}}},
		{"method":"PUT","path":"/buckets/x/collections/c/records/bad","body":{"data":{}}}]}`)
	n.BeforePropose = nil
	if moved == 0 {
		t.Error("the list did not move")
	}
	collection := canon.Value(c.Want(200, "", "alice", "GET /buckets/x/collections/c", "").Body)
	record := canon.Value(c.Want(200, "", "alice", "GET /buckets/x/collections/c/records/r", "").Body)
	c.Want(404, "", "alice", "GET /buckets/x/collections/c/records/bad", "")
	want, _ := collection.GetPath("data", "last_modified")
	if got, _ := record.GetPath("data", "schema"); string(got) != string(want) || len(got) == 0 {
		t.Errorf("stamp %s, collection %s", got, want)
	}
}
