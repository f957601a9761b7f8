package resource_test

import (
	"fmt"
	"strings"
	"testing"

	"quinto/api/internal/apitest"
)

// This measures the service alone: one node with a state machine in memory, without network and
// log.
func benchClient(b *testing.B) *apitest.Client {
	c, _ := apitest.New(b, nil)
	c.Want(201, "", "alice", "PUT /buckets/b", "")
	c.Want(201, "", "alice", "PUT /buckets/b/collections/c", "")
	return c
}

var benchRecord = `{"data":{"name":"` + strings.Repeat("x", 250) + `","population":120,"location":{"lat":1.25,"lon":-7.5}}}`

func BenchmarkCreate(b *testing.B) {
	c := benchClient(b)
	for b.Loop() {
		c.Want(201, "", "alice", "POST /buckets/b/collections/c/records", benchRecord)
	}
}

func BenchmarkCreateUnderQuotas(b *testing.B) {
	c, _ := apitest.New(b, map[string]string{"quinto.quota_user_bytes": "1000000000", "quinto.quota_bucket_bytes": "10000000000"})
	c.WithRecords(0)
	for b.Loop() {
		c.Want(201, "", "alice", "POST /buckets/b/collections/c/records", benchRecord)
	}
}

func BenchmarkSinceNothing(b *testing.B) {
	c := benchClient(b)
	r := c.Want(201, "", "alice", "PUT /buckets/b/collections/c/records/r", benchRecord)
	since := "GET /buckets/b/collections/c/records?_since=" + strings.Trim(r.Get("ETag"), `"`)
	for b.Loop() {
		c.Want(200, "", "alice", since, "")
	}
}

func BenchmarkSinceTen(b *testing.B) {
	c := benchClient(b)
	r := c.Want(201, "", "alice", "PUT /buckets/b/collections/c/records/r", benchRecord)
	since := "GET /buckets/b/collections/c/records?_since=" + strings.Trim(r.Get("ETag"), `"`)
	for i := range 10 {
		c.Want(201, "", "alice", fmt.Sprintf("PUT /buckets/b/collections/c/records/r%d", i), benchRecord)
	}
	for b.Loop() {
		c.Want(200, "", "alice", since, "")
	}
}

func BenchmarkBatchOf25(b *testing.B) {
	c := benchClient(b)
	parts := make([]string, 25)
	for i := range parts {
		parts[i] = fmt.Sprintf(`{"method":"POST","path":"/buckets/b/collections/c/records","body":%s}`, benchRecord)
	}
	body := `{"requests":[` + strings.Join(parts, ",") + `]}`
	for b.Loop() {
		c.Want(200, "", "alice", "POST /batch", body)
	}
}
