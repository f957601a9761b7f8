package plan_test

import (
	"strings"
	"testing"

	"quinto/api/internal/apitest"
	"quinto/api/jsonpatch"
	"quinto/api/protocol"
)

// A user may write an object without seeing its permissions. A patch by such a user must not
// replace them. Kinto does that, and locks the owner out.
func TestPatchKeepsThePermissionsItDoesNotShow(t *testing.T) {
	c, _ := apitest.New(t, nil)
	c.WithRecords(0)
	c.Want(200, "", "alice", "PATCH /buckets/b/collections/c", `{"permissions":{"record:create":["system.Authenticated"]}}`)
	c.Want(201, "", "bob", "PUT "+records+"/r", `{"data":{"a":1},"permissions":{"read":["system.Everyone"]}}`)
	for _, p := range []struct{ media, body string }{
		{protocol.JSONPatch, `[{"op":"replace","path":"/data/a","value":2}]`},
		{protocol.MergePatch, `{"permissions":{"read":["carl"]}}`},
		{protocol.MergePatch, `{"data":{"a":{"b":1}}}`},
	} {
		c.Want(200, "", "alice", "PATCH "+records+"/r", p.body, "content-type", p.media)
		c.Want(200, `"write":[`, "bob", "GET "+records+"/r", "")
	}
	c.Want(200, "", "bob", "PATCH "+records+"/r", `[{"op":"add","path":"/permissions/read/dora"}]`, "content-type", protocol.JSONPatch)
	c.Want(200, `"read":["carl","dora"]`, "bob", "GET "+records+"/r", "")
	c.Want(200, "", "bob", "PATCH "+records+"/r", `[{"op":"remove","path":"/permissions/read/carl"}]`, "content-type", protocol.JSONPatch)
	c.Want(200, `"read":["dora"]`, "bob", "GET "+records+"/r", "")
	c.Want(200, "", "bob", "PATCH "+records+"/r", `{"permissions":{"read":null}}`, "content-type", protocol.MergePatch)
	if r := c.Do("bob", "GET "+records+"/r", ""); strings.Contains(string(r.Body), `"read"`) {
		t.Errorf("null did not remove the permission: %s", r.Body)
	}
	// Permissions that are added without seeing the others are added to them.
	c.Want(201, "", "bob", "PUT "+records+"/s", `{"permissions":{"read":["carl"]}}`)
	c.Want(200, "", "alice", "PATCH "+records+"/s", `[{"op":"add","path":"/permissions/read/dora"}]`, "content-type", protocol.JSONPatch)
	c.Want(200, `"read":["carl","dora"]`, "bob", "GET "+records+"/s", "")
}

func TestPatchesThatKintoFailsOn(t *testing.T) {
	c, _ := apitest.New(t, map[string]string{"quinto.limit_record_bytes": "4096"})
	c.WithRecords(0)
	c.Want(201, "", "alice", "PUT "+records+"/r", `{"data":{"a":1,"l":["0123456789012345678901234567890123456789"]}}`)
	path := "PATCH " + records + "/r"
	c.Want(200, `"a":{"b":{}}`, "alice", path, `{"data":{"a":{"b":{"c":null}}}}`, "content-type", protocol.MergePatch)
	for patch, why := range map[string]string{
		`[{"op":"replace","path":"/data","value":5}]`:                "must remain objects",
		`[{"op":"remove","path":"/data"}]`:                           "must remain objects",
		`[{"op":"add","path":"/permissions/read","value":5}]`:        "is not iterable",
		`[{"op":"add","path":"/permissions/foo","value":{"x":"x"}}]`: "is not one of read, write",
		`[` + strings.TrimSuffix(strings.Repeat(`{"op":"test","path":"/data/a","value":1},`, jsonpatch.MaxOperations+1), ",") + `]`: "limited to 100",
	} {
		c.Want(400, why, "alice", path, patch, "content-type", protocol.JSONPatch)
	}
	c.Want(200, `{"data":{}}`, "alice", path, `{"data":{"a":null}}`, "content-type", protocol.MergePatch, "response-behavior", "light")
	bomb := strings.TrimSuffix(strings.Repeat(`{"op":"copy","from":"/data/l","path":"/data/l/-"},`, 90), ",")
	c.Want(413, "", "alice", path, "["+bomb+"]", "content-type", protocol.JSONPatch)
}

func TestPatchTypesInsideABatch(t *testing.T) {
	c, _ := apitest.New(t, nil)
	c.WithRecords(1)
	part := func(media, body string) string {
		return `{"method":"PATCH","path":"` + records + `/r1","headers":{"Content-Type":"` + media + `"},"body":` + body + `}`
	}
	c.Want(200, `"data":{"o":{"x":1},`, "alice", "POST /batch",
		`{"requests":[`+part(protocol.MergePatch, `{"data":{"n":null,"o":{"x":1,"y":null}}}`)+`]}`)
	c.Want(200, `"data":{"o":{"x":1},"p":5,`, "alice", "POST /batch",
		`{"requests":[`+part(protocol.JSONPatch, `[{"op":"add","path":"/data/p","value":5}]`)+`]}`)
	c.Want(400, "mapping type", "alice", "POST /batch", `{"requests":[`+part("application/json", `[]`)+`]}`)
	c.Want(200, `"data":{"last_modified":`, "alice", "POST /batch", `{"requests":[{"method":"PATCH","path":"`+records+
		`/r1","headers":{"Content-Type":"`+protocol.JSONPatch+`","Response-Behavior":"diff"},"body":[]}]}`)
}
