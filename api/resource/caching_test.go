package resource

import "testing"

// After a sign-in, a browser asks whether the list that it has kept for the visitor is still good.
func TestUserDoesNotGetTheAnonymousListFromHisCache(t *testing.T) {
	c, _ := newClient(t, nil)
	c.withRecords(1)
	c.want(200, "", "alice", "PATCH /buckets/b/collections/c", `{"data":{"cache_expires":60}}`)
	c.want(201, "", "alice", "PUT "+records+"/open", `{"permissions":{"read":["system.Everyone"]}}`)
	kept := c.want(200, "open", "", "GET "+records, "")
	asks := []string{"if-none-match", kept.Get("ETag"), "user-agent", "Mozilla/5.0"}
	c.want(304, "", "", "GET "+records, "", asks...)
	c.want(200, `"n":1`, "alice", "GET "+records, "", asks...)
	c.want(304, "", "alice", "GET "+records, "", asks[:2]...)
	c.want(200, "", "alice", "PATCH /buckets/b/collections/c", `{"data":{"cache_expires":0}}`)
	c.want(304, "", "alice", "GET "+records, "", asks...)
}
