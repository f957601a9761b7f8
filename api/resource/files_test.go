package resource_test

import (
	"fmt"
	"strings"
	"testing"

	"quinto/api/attach/links"
	"quinto/api/internal/apitest"
	"quinto/api/resource"
)

func TestOrdinaryWritesReadNoRowsOfFiles(t *testing.T) {
	c := apitest.NewUploader(t, nil)
	c.Send(201, "", apitest.Upload("alice", "r", "a.txt", 1))
	const other = "/buckets/b/collections/d"
	c.Want(201, "", "alice", "PUT "+other, "")
	c.Want(201, "", "alice", "PUT "+other+"/records/r", "")
	for _, line := range []string{"POST " + records, "PUT " + records + "/s", "PATCH " + records + "/r", "DELETE " + other + "/records/r"} {
		txn := c.Service.DecideOn(t.Context(), c.View(), apitest.Request("alice", line, `{"data":{"n":1}}`))
		if len(txn.Ops) != 1 || strings.Contains(fmt.Sprint(txn.Compares), string(links.Root)) {
			t.Errorf("%s: %d operations, %v", line, len(txn.Ops), txn.Compares)
		}
	}
}

// The same writes with and without the plugin, in a collection that has a file.
func BenchmarkBesideFiles(b *testing.B) {
	for _, on := range []bool{false, true} {
		b.Run(fmt.Sprint("plugin=", on), func(b *testing.B) {
			c := apitest.NewUploader(b, nil)
			c.Send(201, "", apitest.Upload("alice", "r", "a.txt", 1))
			if !on {
				c.Service = apitest.NewServiceOf(b, c.Node, resource.Options{Aliases: c.Aliases})
			}
			for i := 0; b.Loop(); i++ {
				c.Want(201, "", "alice", fmt.Sprint("PUT ", records, "/r", i), benchRecord)
				c.Want(200, "", "alice", fmt.Sprint("PATCH ", records, "/r", i), benchRecord)
			}
		})
	}
}
