package plan_test

import (
	"testing"

	"quinto/api/internal/apitest"
)

func TestEncryptedCollectionRefusesPlainText(t *testing.T) {
	c := apitest.NewUploader(t, nil, "experimental_collection_schema_validation=true")
	const collection, record = "/buckets/b/collections/c", records + "/r"
	c.Want(201, "", "alice", "PUT "+records+"/old", `{"data":{"title":"plain"}}`)
	c.Want(400, "true or false", "alice", "PATCH "+collection, `{"data":{"quinto":{"encrypted":"true"}}}`)
	c.Want(200, "", "alice", "PATCH "+collection, `{"data":{"encrypted":true}}`)
	c.Want(201, "", "alice", "POST "+records, `{"data":{"title":"plain"}}`)
	c.Want(200, "", "alice", "PATCH "+collection, `{"data":{"quinto":{"encrypted": true},"schema":{"type":"object"}}}`)
	c.Want(201, `"schema":`, "alice", "PUT "+record, `{"data":{"jwe":"a","id":"r","last_modified":5}}`)
	for _, data := range []string{`{"title":"x"}`, `{"jwe":"b","title":"x"}`, `{"jwe":{"title":"x"}}`, `{"attachment":"x"}`, `{"schema":"x"}`} {
		for _, line := range []string{"POST " + records, "PUT " + record, "PATCH " + record, "PATCH " + records + "/old"} {
			c.Want(400, "is encrypted", "alice", line, `{"data":`+data+`}`)
		}
	}
	c.Want(400, "is encrypted", "alice", "PATCH "+record, `[{"op":"add","path":"/data/title","value":"x"}]`, "content-type", "application/json-patch+json")
	c.Want(200, `"status":400`, "alice", "POST /batch", `{"requests":[{"method":"PUT","path":"`+record+`","body":{"data":{"title":"x"}}}]}`)
	c.Want(200, "", "alice", "PATCH "+records+"/old", `{"permissions":{"read":["system.Authenticated"]}}`)
	c.Want(200, "", "alice", "PUT "+records+"/old", `{"data":{"jwe":"a"}}`)
}

func TestEncryptedCollectionTakesOnlyEncryptedFiles(t *testing.T) {
	c := apitest.NewUploader(t, nil)
	const record = records + "/r"
	c.Send(400, "extension is not allowed", apitest.Upload("alice", "r", "encrypted.bin", 5))
	c.Want(200, "", "alice", "PATCH /buckets/b/collections/c", `{"data":{"quinto":{"encrypted":true}}}`)
	version := c.Want(201, "", "alice", "PUT "+record, `{"data":{"jwe":"a"}}`).Get("ETag")
	c.Send(400, "is encrypted", apitest.Upload("alice", "r", "diary.txt", 5))
	attach := func(status int, text, data string) {
		t.Helper()
		r := apitest.Upload("alice", "r", "encrypted.bin", 5, "if-match", version)
		r.Upload.Data, r.Upload.Type = []byte(data), "text/html"
		c.Send(status, text, r)
	}
	attach(400, "is encrypted", `{"title":"x"}`)
	attach(200, `"mimetype":"application/octet-stream"`, `{"jwe":"b"}`)
	attach(412, `"jwe":"b"`, `{"jwe":"c"}`)
	c.Want(200, `"filename":"encrypted.bin"`, "alice", "PATCH "+record, `{"data":{"jwe":"c"}}`)
	c.Want(204, "", "alice", "DELETE "+record+"/attachment", "")
	c.Want(200, `"attachment":null`, "alice", "PATCH "+record, `{"data":{"jwe":"d"}}`)
}
