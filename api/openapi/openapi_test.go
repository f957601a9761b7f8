package openapi

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
)

const file = `
paths:
  /__flush__:
    post: {operationId: create_flush, tags: [Flush], security: []}
  /locks/{user}@{time}:
    get:
      responses:
        200: {description: a}
        401: {$ref: "#/responses/Refused"}
        404: {description: c, schema: {type: string}}
responses:
  Refused: {description: b}
definitions:
  bucket: {title: Data, type: object, required: [n], properties: {n: {type: integer}}}
`

func document() *Document {
	return &Document{Title: "shop", Version: "1.23", BasePath: "/v1", Security: map[string]json.RawMessage{"basicauth": []byte(`{"type":"basic"}`)},
		Resources: []Resource{{Name: "bucket", Plural: "buckets", Path: "/buckets", Permissions: []string{"read", "collection:create"},
			File: file, ListMethods: []string{"GET", "POST"}, ObjectMethods: []string{"PATCH"}}},
		Routes: []Route{{Method: "POST", Path: "/__flush__", File: file}}}
}

func member(t *testing.T, tree any, keys ...string) any {
	t.Helper()
	for _, key := range keys {
		next, ok := tree.(map[string]any)[key]
		if !ok {
			t.Fatalf("no %q of %q", key, keys)
		}
		tree = next
	}
	return tree
}

func TestSwagger(t *testing.T) {
	text, err := document().Swagger("https", "h:1")
	if err != nil {
		t.Fatal(err)
	}
	var doc map[string]any
	if err := json.Unmarshal(text, &doc); err != nil {
		t.Fatal(err)
	}
	if got := fmt.Sprint(doc["swagger"], doc["host"], doc["schemes"], doc["basePath"], doc["securityDefinitions"]); got != "2.0h:1[https]/v1map[basicauth:map[type:basic]]" {
		t.Error(got)
	}
	if got := fmt.Sprint(member(t, doc, "paths", "/buckets/{id}", "parameters")); got != "[map[in:path name:id required:true type:string]]" {
		t.Error(got)
	}
	body := member(t, doc, "paths", "/buckets", "post", "parameters").([]any)[0]
	if got := fmt.Sprint(member(t, body, "schema", "required"), member(t, body, "schema", "properties", "permissions", "properties", "collection:create", "title")); got != "[data]Collection:Create" {
		t.Error(got)
	}
	if _, there := member(t, doc, "paths", "/buckets").(map[string]any)["delete"]; there {
		t.Error("a method that does not exist")
	}
	if got := fmt.Sprint(member(t, doc, "paths", "/__flush__", "post", "security"), member(t, doc, "paths", "/__flush__", "post", "responses")); got != "[] map[default:map[description:UNDOCUMENTED RESPONSE]]" {
		t.Error(got)
	}
	if !strings.Contains(string(text), `"maximum":9223372036854775808`) {
		t.Error("the bound of numbers lost digits")
	}
}

func TestOpenAPI(t *testing.T) {
	text, err := document().OpenAPI("https", "h:1")
	if err != nil {
		t.Fatal(err)
	}
	var doc map[string]any
	if err := json.Unmarshal(text, &doc); err != nil {
		t.Fatal(err)
	}
	if got := fmt.Sprint(doc["openapi"], doc["servers"], member(t, doc, "components", "securitySchemes")); got != "3.1.0[map[url:https://h:1/v1]] map[basicauth:map[scheme:basic type:http]]" {
		t.Error(got)
	}
	patch := member(t, doc, "paths", "/buckets/{id}", "patch", "requestBody", "content").(map[string]any)
	if len(patch) != 3 || patch[mediaPatch] == nil {
		t.Errorf("%v", patch)
	}
	if got := member(t, doc, "paths", "/buckets", "get", "responses", "400", "content", mediaJSON, "schema", "$ref"); got != "#/components/schemas/Error" {
		t.Error(got)
	}
	// An answer need not have everything that a request must have.
	answer, err := json.Marshal(member(t, doc, "paths", "/buckets", "get", "responses", "200"))
	if err != nil || strings.Contains(string(answer), "required") {
		t.Errorf("%s", answer)
	}
	for _, old := range []string{`"swagger"`, `"produces"`, `"in":"body"`, "definitions"} {
		if strings.Contains(string(text), old) {
			t.Errorf("%s is left of Swagger", old)
		}
	}
}

func TestTwoOperationsOfOnePath(t *testing.T) {
	d := document()
	d.Routes = append(d.Routes, d.Routes[0])
	if _, err := d.Swagger("http", "h"); err == nil {
		t.Error("accepted")
	}
}

// Some kinds have other names in Kinto's document than in their URLs.
func TestLabels(t *testing.T) {
	d := Document{Resources: []Resource{{Name: "user-data", Plural: "user-datas", Path: "/__user_data__", Param: "principal", ObjectMethods: []string{"DELETE"}}}}
	text, err := d.Swagger("http", "h")
	if err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{`"/__user_data__/{principal}":`, `"operationId":"delete_user-data"`, `"tags":["User-datas"]`} {
		if !strings.Contains(string(text), want) {
			t.Errorf("missing %s in %s", want, text)
		}
	}
}

func TestRefusals(t *testing.T) {
	d := Document{Routes: []Route{{Method: "GET", Path: "/locks/*user", File: file}}}
	text, err := d.Swagger("http", "h")
	if got := string(text); err != nil || strings.Count(got, "ErrorSchema") != 1 || !strings.Contains(got, `"schema":{"type":"string"}`) || strings.Contains(got, "flush") {
		t.Error(got, err)
	}
}

func TestMistakesInFiles(t *testing.T) {
	for want, d := range map[string]Document{
		"does not describe it":    {Routes: []Route{{Method: "GET", Path: "/__flush__", File: file}}},
		`no definition "group"`:   {Resources: []Resource{{Name: "group", Plural: "groups", File: file}}},
		"is not in the same file": {Files: []string{`paths: {/a: {$ref: "other.yaml#/a"}}`}},
		"leads to itself":         {Files: []string{`definitions: {a: {items: {$ref: "#/definitions/a"}}}`}},
		"yaml":                    {Files: []string{`paths: [`}},
	} {
		if _, err := d.OpenAPI("http", "h"); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v, want %s", err, want)
		}
	}
}
