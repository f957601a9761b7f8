package plan_test

import (
	"testing"

	"quinto/api/internal/apitest"
)

// After a sign-in, a browser asks whether the list that it has kept for the visitor is still good.
func TestUserDoesNotGetTheAnonymousListFromHisCache(t *testing.T) {
	c, _ := apitest.New(t, nil)
	c.WithRecords(1)
	c.Want(200, "", "alice", "PATCH /buckets/b/collections/c", `{"data":{"cache_expires":60}}`)
	c.Want(201, "", "alice", "PUT "+records+"/open", `{"permissions":{"read":["system.Everyone"]}}`)
	kept := c.Want(200, "open", "", "GET "+records, "")
	asks := []string{"if-none-match", kept.Get("ETag"), "user-agent", "Mozilla/5.0"}
	c.Want(304, "", "", "GET "+records, "", asks...)
	c.Want(200, `"n":1`, "alice", "GET "+records, "", asks...)
	c.Want(304, "", "alice", "GET "+records, "", asks[:2]...)
	c.Want(200, "", "alice", "PATCH /buckets/b/collections/c", `{"data":{"cache_expires":0}}`)
	c.Want(304, "", "alice", "GET "+records, "", asks...)
}
