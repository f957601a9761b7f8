package apitest

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"quinto/api/protocol"
)

// Part is the answer to a part of a batch.
type Part struct {
	Status  int
	Headers map[string]string
	Body    json.RawMessage
}

// PartsOf returns the answers in the answer to a batch.
func PartsOf(t *testing.T, r *protocol.Response) []Part {
	t.Helper()
	var batch struct{ Responses []Part }
	if err := json.Unmarshal(r.Body, &batch); err != nil || batch.Responses == nil {
		t.Fatalf("%d %s: %v", r.Status, r.Body, err)
	}
	return batch.Responses
}

// BatchOf makes a batch of requests without bodies, such as "PUT /buckets/b".
func BatchOf(lines ...string) string {
	for i, line := range lines {
		method, path, _ := strings.Cut(line, " ")
		lines[i] = fmt.Sprintf(`{"method":%q,"path":%q}`, method, path)
	}
	return `{"requests":[` + strings.Join(lines, ",") + `]}`
}
