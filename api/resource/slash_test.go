package resource

import (
	"fmt"
	"testing"
)

// remove("") of a client deleted the whole list, because a batch drops a slash at the end.
func TestPartNeverBecomesARequestForAList(t *testing.T) {
	for _, asKinto := range []bool{false, true} {
		c := newUploader(t, nil, fmt.Sprint("quinto.accounts_as_kinto=", asKinto))
		c.do("alice", "POST /batch", batchOf("PUT "+records+"/a", "PUT /buckets/default/collections/c/records/a"))
		before, methods := c.view().Revision(), []string{"DELETE", "GET", "POST", "PUT", "PATCH"}
		if asKinto {
			methods = methods[:1]
		}
		for _, method := range methods {
			for _, list := range []string{records, "/v1" + records, "/buckets/default/collections/c/records", "/buckets/default/collections",
				"/buckets/b/collections", "/buckets/b/groups", "/buckets", "/sessions"} {
				for _, end := range []string{"/", "//", "/?a=1", "/%2F", "%2f", "%2F/"} {
					c.want(200, "An id is empty", "alice", "POST /batch", batchOf(method+" "+list+end))
				}
				for _, end := range []string{"/.", "/..", "/./", "/a/..", "/a/../", "/%2E", "/%20", "/%252F", "//attachment", "//records", "/#"} {
					if p := partsOf(t, c.do("alice", "POST /batch", batchOf(method+" "+list+end))); p[0].Status/100 != 4 {
						t.Errorf("%s %s%s: %d %s", method, list, end, p[0].Status, p[0].Body)
					}
				}
			}
		}
		c.want(200, "An id is empty", "alice", "POST /batch", `{"defaults":{"method":"DELETE","path":"`+records+`/"},"requests":[{}]}`)
		c.want(200, "An id is empty", "alice", "POST /batch", batchOf("DELETE /buckets/b/collections/c%2Frecords"))
		if c.view().Revision() != before {
			t.Error("something was written")
		}
		if asKinto {
			c.want(200, `"deleted":true`, "alice", "POST /batch", batchOf("DELETE "+records+"/a/"))
		} else {
			for _, path := range []string{records + "/a/", "/buckets/b/collections/c/", "/buckets/b/collections/c%2F", "/buckets/b//"} {
				c.want(200, "An id is empty", "alice", "POST /batch", batchOf("DELETE "+path))
			}
		}
		c.want(200, `"status":200`, "alice", "POST /batch", batchOf("DELETE "+records+"?path=%2F/"))
	}
}
