package plan_test

import (
	"strings"
	"testing"

	"quinto/api/internal/apitest"
)

// Conformance row 8.2: every write is answered with 405, whatever its path and body. The hello view
// may be cached.
func TestReadOnlyRefusesWritesOnly(t *testing.T) {
	c, n := apitest.New(t, map[string]string{"readonly": "true", "root_cache_expires_seconds": "60"})
	for _, line := range []string{"PUT /buckets/b", "POST /buckets", "PATCH /buckets/b", "DELETE /buckets/b", "DELETE /buckets", "POST /batch", "POST /nowhere"} {
		c.Want(405, `"errno":115`, "alice", line, `{}`)
	}
	if n.Proposed+n.Exclusive != 0 {
		t.Errorf("%d proposals, %d exclusive", n.Proposed, n.Exclusive)
	}
	c.Want(403, "", "alice", "GET /buckets/b", "")
	if got := c.Want(200, `"readonly":true`, "", "GET /", "").Get("Cache-Control"); got != "max-age=60" {
		t.Errorf("Cache-Control of hello: %q", got)
	}
}

// Conformance row 8.3: answers inside a batch have the same Backoff header.
func TestBackoffOfPartsOfABatch(t *testing.T) {
	c, _ := apitest.New(t, map[string]string{"backoff": "10"})
	const batch = `{"requests":[{"method":"PUT","path":"/buckets/b"}]}`
	c.Want(200, `"Backoff":"10"`, "alice", "POST /batch", batch)
	c, _ = apitest.New(t, map[string]string{"backoff": "10", "backoff_percentage": "0"})
	if r := c.Want(200, "", "alice", "POST /batch", batch); string(r.Body) == "" || strings.Contains(string(r.Body), `"Backoff":`) {
		t.Errorf("backoff of no answer: %s", r.Body)
	}
}
