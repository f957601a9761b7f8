package rules_test

import (
	"encoding/base64"
	"fmt"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// unrelated matches the operations that change no single record. A bucket and a collection go with their
// rules, and nothing can refuse an erasure.
var unrelated = regexp.MustCompile(`^(` + strings.Join(strings.Fields(`
	(create|update|patch|delete)_(bucket|collection|group|account)s? delete_user-data (patch|delete)_profile
	(un)?lock_user delete_history (create|delete)_invitation (create|renew|delete)_sessions? delete_upload
	(create|confirm|delete)_totp create_recovery_codes create_stream_ticket follow_streams try_write
`), "|") + `)$`)

// way sends the requests of one way to change c/records/r or its list, and returns the last answer.
type way func(s site) string

func request(line, body string, header ...string) way {
	return func(s site) string {
		_, answer, _ := s.send("own", line, body, header...)
		return answer
	}
}

// ways are by the ids of the operations in the API document.
var ways = map[string][]way{
	"create_record": {request("POST c/records", "")},
	"update_record": {request("PUT c/records/r", `{"data":{"last_modified":0}}`), request("PUT c/records/new", "", "If-None-Match", "*")},
	"patch_record": {request("PATCH c/records/r", `{"data":{"a":1}}`), request("PATCH c/records/r", `{"add":{"a":1}}`),
		request("PATCH c/records/r", `{"permissions":{"read":["system.Everyone"]}}`),
		request("PATCH c/records/r", `{"data":{"a":null}}`, "Content-Type", "application/merge-patch+json"),
		request("PATCH c/records/r", `[{"op":"add","path":"/permissions/read/x"}]`, "Content-Type", "application/json-patch+json")},
	"delete_record":     {request("DELETE c/records/r", "")},
	"delete_records":    {request("DELETE c/records", "")},
	"batch":             {request("POST /batch", `{"requests":[{"method":"DELETE","path":"`+in+`c/records/r"}]}`)},
	"create_attachment": {form(`name="attachment"; filename="a.txt"`, "hi")},
	"create_upload":     {resumable},
	"continue_upload":   {resumable},
	"delete_attachment": {request("DELETE c/records/r/attachment", "")},
	"accept_invitation": {func(s site) string {
		made, _ := s.do(201, "own", "POST /invitations", `{"data":{"uri":"`+in+`c/records/r","right":"write"}}`).Get("data")
		id, _ := made.Members()["id"].String()
		_, answer, _ := s.send("eve", "POST /invitations/"+id+"/accept", fmt.Sprintf(`{"key":%s}`, []byte(made.Members()["key"])))
		return answer
	}},
}

func form(disposition, content string) way {
	return request("POST c/records/r/attachment", "--x\r\nContent-Disposition: form-data; "+disposition+"\r\n\r\n"+content+"\r\n--x--\r\n",
		"Content-Type", "multipart/form-data; boundary=x")
}

// resumable uploads a file by tus, and attaches it.
func resumable(s site) string {
	const uploads = "c/records/r/attachment/uploads"
	_, _, header := s.send("own", "POST "+uploads, "", "Tus-Resumable", "1.0.0",
		"Upload-Length", "2", "Upload-Metadata", "filename "+base64.StdEncoding.EncodeToString([]byte("a.txt")))
	id := path.Base(header.Get("Location"))
	s.send("own", "PATCH "+uploads+"/"+id, "hi", "Tus-Resumable", "1.0.0", "Upload-Offset", "0", "Content-Type", "application/offset+octet-stream")
	return form(`name="upload"`, id)(s)
}

// Whoever adds an endpoint that writes has to show that it meets the rules, or say that it needs none.
func TestEachRouteMeetsTheRules(t *testing.T) {
	t.Parallel()
	s := start(t)
	s.declare("c", check("false"))
	s.do(201, "root", "PUT c/records/r", "")
	before := s.do(200, "root", "GET c/records", "")
	paths, _ := s.do(200, "own", "GET /__api__", "").Get("paths")
	walked := 0
	for path, operations := range paths.Each {
		for method, operation := range operations.Each {
			id, _ := operation.Members()["operationId"].String()
			if slices.Contains([]string{"get", "head", "options", "parameters"}, method) || unrelated.MatchString(id) {
				continue
			}
			if walked++; ways[id] == nil {
				t.Errorf("%s %s: add %s to ways, or to unrelated", method, path, id)
			}
			for i, try := range ways[id] {
				if answer := try(s); !has(answer, `"code":403`, `"rule":"check.0"`) {
					t.Errorf("%s, way %d: %s", id, i, answer)
				}
			}
		}
	}
	if s.do(200, "root", "GET c/records", "", string(before)); walked != len(ways) {
		t.Errorf("%d of %d operations were walked", walked, len(ways))
	}
}
