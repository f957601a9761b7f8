package plan_test

import (
	"testing"

	"quinto/api/internal/apitest"
)

func TestInheritedPermissionsEndWithTheCollection(t *testing.T) {
	c, _ := apitest.New(t, nil)
	c.WithRecords(2)
	const collection, header = "/buckets/b/collections/c", "quinto-permissions"
	c.Want(200, "", "alice", "PATCH "+collection, `{"permissions":{"write":["system.Authenticated"]}}`)
	c.Want(200, "", "bob", "PATCH "+records+"/r1", `{"data":{"n":0}}`)
	c.Want(201, "", "bob", "PUT "+records+"/r6", "")
	c.Want(200, "", "bob", "PATCH "+records+"/r2", `{"data":{"n":0}}`, header, "inherit")
	c.Want(200, `"status":201`, "bob", "POST /batch", `{"requests":[{"method":"PUT","path":"`+records+`/r3"}]}`, header, "inherit")
	c.Want(400, "should be inherit", "bob", "PUT "+records+"/r4", "", header, "none")

	// Somebody who may only create records needs the permission, and so does the creator of a bucket.
	c.Want(200, "", "alice", "PATCH "+collection, `{"permissions":{"write":[],"record:create":["system.Authenticated"]}}`)
	c.Want(201, "", "bob", "PUT "+records+"/r5", "", header, "inherit")
	c.Want(201, "", "bob", "PUT /buckets/own", "", header, "inherit")
	c.Want(200, "", "bob", "GET /buckets/own", "")

	if got := apitest.IDs(t, c.Do("bob", "GET "+records+"?_sort=id", "").Body); got != "r5 r6" {
		t.Errorf("bob has the records %q, want r5 r6", got)
	}
}
