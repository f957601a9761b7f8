package plan_test

import (
	"fmt"
	"strings"
	"testing"

	"quinto/api/internal/apitest"
)

// remove("") of a client deleted the whole list, because a batch drops a slash at the end.
func TestPartNeverBecomesARequestForAList(t *testing.T) {
	for _, asKinto := range []bool{false, true} {
		c := apitest.NewUploader(t, nil, fmt.Sprint("quinto.accounts_as_kinto=", asKinto))
		c.Do("alice", "POST /batch", apitest.BatchOf("PUT "+records+"/a", "PUT /buckets/default/collections/c/records/a"))
		before, methods := c.View().Revision(), []string{"DELETE", "GET", "POST", "PUT", "PATCH"}
		if asKinto {
			methods = methods[:1]
		}
		for _, method := range methods {
			for _, list := range []string{records, "/v1" + records, "/buckets/default/collections/c/records", "/buckets/default/collections",
				"/buckets/b/collections", "/buckets/b/groups", "/buckets", "/sessions"} {
				for _, end := range []string{"/", "//", "/?a=1", "/%2F", "%2f", "%2F/"} {
					c.Want(200, "An id is empty", "alice", "POST /batch", apitest.BatchOf(method+" "+list+end))
				}
				for _, end := range []string{"/.", "/..", "/./", "/a/..", "/a/../", "/%2E", "/%20", "/%252F", "//attachment", "//records", "/#"} {
					if p := apitest.PartsOf(t, c.Do("alice", "POST /batch", apitest.BatchOf(method+" "+list+end))); p[0].Status/100 != 4 {
						t.Errorf("%s %s%s: %d %s", method, list, end, p[0].Status, p[0].Body)
					}
				}
			}
		}
		c.Want(200, "An id is empty", "alice", "POST /batch", `{"defaults":{"method":"DELETE","path":"`+records+`/"},"requests":[{}]}`)
		c.Want(200, "An id is empty", "alice", "POST /batch", apitest.BatchOf("DELETE /buckets/b/collections/c%2Frecords"))
		if c.View().Revision() != before {
			t.Error("something was written")
		}
		if asKinto {
			c.Want(200, `"deleted":true`, "alice", "POST /batch", apitest.BatchOf("DELETE "+records+"/a/"))
		} else {
			for _, path := range []string{records + "/a/", "/buckets/b/collections/c/", "/buckets/b/collections/c%2F", "/buckets/b//"} {
				c.Want(200, "An id is empty", "alice", "POST /batch", apitest.BatchOf("DELETE "+path))
			}
		}
		c.Want(200, `"status":200`, "alice", "POST /batch", apitest.BatchOf("DELETE "+records+"?path=%2F/"))
	}
}

// A body is read with its batch. It must be stored as if it had come alone.
func TestBodyOfAPartIsCanonical(t *testing.T) {
	c, _ := apitest.New(t, nil)
	c.WithRecords(0)
	for _, defaults := range []string{`{}`, `{"body":{"data":{"a":0}}}`} {
		c.Want(200, `"a":2,"b":"\u00E9"`, "alice", "POST /batch",
			`{"defaults":`+defaults+`,"requests":[{"method":"POST","path":"`+records+`","body":{"data": {"a":1, "b":"é", "a":2}}}]}`)
	}
}

// Defaults that each request overrides deep inside count for no size, but took minutes to merge.
func TestNestedDefaultsAreBounded(t *testing.T) {
	c, _ := apitest.New(t, nil)
	nested := func(leaf string) string { return strings.Repeat(`{"a":`, 400) + leaf + strings.Repeat("}", 400) }
	long := nested(`"` + strings.Repeat("x", 100_000) + `"`)
	for _, member := range []string{"body", "headers", "unknown"} {
		for _, pair := range [][2]string{{long, nested("1")}, {nested("1"), long}} {
			c.Want(413, "", "alice", "POST /batch", fmt.Sprintf(`{"defaults":{"path":"/",%q:%s},"requests":[{%[1]q:%[3]s}]}`, member, pair[0], pair[1]))
		}
	}
	c.Want(200, "", "alice", "POST /batch", `{"defaults":{"path":"/","body":`+nested("1")+`},"requests":[{"body":`+nested("2")+`}]}`)
}
