package rules_test

import (
	"os"
	"path/filepath"
	"testing"
)

const tracker = "../../examples/tracker/model.json"

func TestAMemberOfTheTrackerFailsInFourteenAttacks(t *testing.T) {
	t.Parallel()
	s := start(t)
	s.run(0, "apply "+tracker+" --bucket b", "9 written")
	s.do(201, "mia", "PUT products/records/mug", `{"data":{"title":"Mug","price":9,"stock":10}}`)
	s.do(201, "ann", "PUT issues/records/a", `{"data":{"title":"t"}}`)
	s.do(200, "bob", "PATCH issues/records/a", `{"data":{"title":"better"}}`)

	s.do(201, "bob", "POST issues/records", `{"data":{"title":"t","author":"basicauth:mia"}}`, `"author":"basicauth:bob"`)
	s.do(200, "bob", "PATCH issues/records/a", `{"data":{"author":"basicauth:bob"}}`, `"author":"basicauth:ann"`)
	s.do(403, "bob", "PATCH issues/records/a", `{"data":{"status":"done"}}`, "Only a manager")
	s.batch("bob", "201 409 200", `POST votes/records {"issue":"a","author":"x"}`, `POST votes/records {"issue":"a","author":"y"}`, `PATCH issues/records/a {"votes":99}`)
	s.do(400, "bob", "POST comments/records", `{"data":{"issue":"none","text":"t"}}`)
	s.do(403, "bob", "PUT profiles/records/mia", `{"data":{"name":"Not Mia"}}`)
	s.do(403, "bob", "PATCH products/records/mug", `{"data":{"price":0}}`)
	s.do(201, "bob", "PUT orders/records/o", `{"data":{"product":"mug","count":5,"price":0}}`, `"price":9`)
	s.batch("bob", "400 403 403", `PATCH orders/records/o {"paid":true}`, `PATCH orders/records/o {"count":1}`, "DELETE orders/records/o")
	s.do(403, "bob", "PATCH issues/records/a", `{"permissions":{"read":["system.Everyone"]}}`)
	s.do(403, "bob", "PATCH issues", `{"permissions":{"read":["system.Everyone"]}}`)
	s.do(403, "bob", "PATCH issues", `{"data":{"schema":{}}}`)
	s.do(403, "bob", "PATCH issues", `{"permissions":{"write":["basicauth:bob"]}}`)
	s.do(403, "bob", "DELETE issues", "")

	s.do(401, "", "GET issues/records/a", "")
	s.do(200, "bob", "GET products/records/mug", "", `"stock":5`)
	s.do(200, "mia", "PATCH issues/records/a", `{"data":{"status":"done"}}`, `"votes":1,`)
}

func TestAModelIsPulledAndApplied(t *testing.T) {
	t.Parallel()
	s, file := start(t), filepath.Join(t.TempDir(), "model.json")
	s.do(201, "own", "PUT issues", `{"data":{"displayFields":["title"]},"permissions":{"read":["system.Everyone"]}}`)
	s.batch("own", "201 201", `PUT issues/records/a {"slug":"x"}`, `PUT issues/records/b {"slug":"x","title":"t","author":"a"}`)
	s.run(0, "apply "+tracker+" --bucket b --dry-run", "- permissions.read: system.Everyone", "record a: 'title'", "record b: unique.slug", "!record b: 'status'", "9 to write")
	s.do(404, "own", "GET orders", "")
	s.run(0, "apply "+tracker+" --bucket b")
	s.do(200, "own", "GET issues", "", "displayFields", "!system.Everyone")
	os.WriteFile(file, []byte(s.run(0, "pull --bucket b", "@members", "!basicauth", "!displayFields")), 0o600)
	s.run(0, "apply "+file+" --bucket b2")
	s.run(0, "apply "+tracker+" --bucket b*", "b: up to date", "b2: up to date")
	s.run(1, "apply "+tracker+" --bucket x*", "no bucket matches")

	os.WriteFile(file, []byte(`{"collections":{"a":{},"z":{"data":{"quinto":{`+check("usr")+`}}}}}`), 0o600)
	s.run(1, "apply "+file+" --bucket b --dry-run", "line 1, column 1")
	s.run(1, "apply "+file+" --bucket b", "nothing was written")
	s.do(404, "own", "GET a", "")
	for _, wrong := range []string{`{}`, `{"collections":{"a":{},"a":{}}}`, `{"collections":{"a":{"schema":{}}}}`, `{"collections":{},"bucket":{"read":["@typo"]}}`, `{"collections":{"a/b":{}}}`} {
		os.WriteFile(file, []byte(wrong), 0o600)
		s.run(2, "apply "+file+" --bucket b")
	}
}

func TestAModelAdoptsNothingThatWasPlanted(t *testing.T) {
	t.Parallel()
	s, apply := start(t), "apply "+tracker+" --bucket b --dry-run"
	s.do(200, "own", "PATCH "+bucket, `{"permissions":{"group:create":["basicauth:eve"],"collection:create":["basicauth:eve"]}}`)
	s.run(0, apply, `b: ! groups/managers: somebody else may have chosen its members ["basicauth:mia"]`)
	s.do(201, "eve", "PUT products", "")
	s.run(1, apply, "collections/products: one of")
	s.do(200, "own", "PATCH "+bucket+"/groups/managers", `{"permissions":{"write":["/buckets/b/groups/managers"]}}`)
	s.run(1, apply, "groups/managers: one of")
}
