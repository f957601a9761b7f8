package plan_test

import (
	"testing"

	"quinto/api/internal/apitest"
	"quinto/api/resource"
	"quinto/plugins"
)

// declaresRules is a plugin that reads data.quinto.rules of collections.
type declaresRules struct{}

func (declaresRules) DeclarationKeys(kind string) []string {
	return map[string][]string{"collection": {"rules"}}[kind]
}

func (declaresRules) Enforcers() []plugins.Enforcer { return nil }

func TestUnknownDeclarationsAreRefused(t *testing.T) {
	const collection = "/buckets/b/collections/c"
	c, n := apitest.New(t, nil)
	c.WithRecords(0)
	for declared, text := range map[string]string{
		`{"indexs":{}}`: "Did you mean 'indexes'?", `{"Encrypt":true}`: "Did you mean 'encrypted'?",
		`{"indexes":{},"ttl":1}`: `"name":"data.quinto.ttl"`, `{"rules":{}}`: "has: encrypted, indexes.", `[]`: "should be an object",
	} {
		for _, line := range []string{"PUT " + collection, "PATCH " + collection, "POST /buckets/b/collections"} {
			c.Want(400, text, "alice", line, `{"data":{"quinto":`+declared+`}}`)
		}
	}
	c.Want(400, "a bucket has none", "alice", "PATCH /buckets/b", `{"data":{"quinto":{"indexes":{}}}}`)
	c.Want(201, "", "alice", "POST "+records, `{"data":{"quinto":{"mine":1}}}`)

	var o resource.Options
	o.Declarations = append(o.Declarations, declaresRules{})
	with := &apitest.Client{T: t, Service: apitest.NewServiceOf(t, n, o)}
	with.Want(400, "Did you mean 'rules'?", "alice", "PATCH "+collection, `{"data":{"quinto":{"rule":1}}}`)
	with.Want(200, "", "alice", "PATCH "+collection, `{"data":{"quinto":{"rules":1}}}`)

	// Without the plugin, the key can stay or go, but not change.
	c.Want(200, "", "alice", "PATCH "+collection, `{"data":{"quinto":{"rules":1,"encrypted":true}}}`)
	c.Want(400, "data.quinto.rules", "alice", "PATCH "+collection, `{"data":{"quinto":{"rules":2}}}`)
	c.Want(200, "", "alice", "PATCH "+collection, `{"data":{"quinto":{"rules":null}}}`)
}
