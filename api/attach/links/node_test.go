package links_test

import (
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"quinto/node/nodetest"
	_ "quinto/plugins/counters"
	_ "quinto/plugins/flush"
)

// A node with the plugin says so, and sweeps the rows of a deleted tree by itself.
func TestNodeSweepsRows(t *testing.T) {
	base := nodetest.Start(t, nodetest.INI(`[app:main]
kinto.includes = kinto_attachment kinto.plugins.counters kinto.plugins.flush
kinto.userid_hmac_secret = secret
kinto.bucket_create_principals = system.Everyone
kinto.attachment.resources.b.randomize = false
`)).Nodes[0].URL()
	do := func(method, path, form string) string {
		r, _ := http.NewRequestWithContext(t.Context(), method, base+path, strings.NewReader(form))
		if form != "" {
			r.Header.Set("Content-Type", "multipart/form-data; boundary=x")
		}
		resp, err := http.DefaultClient.Do(r)
		if err != nil {
			t.Fatal(err)
		}
		defer resp.Body.Close()
		body, _ := io.ReadAll(resp.Body)
		return string(body)
	}
	shows := func(path, text string) {
		t.Helper()
		for end := time.Now().Add(time.Minute); !strings.Contains(do("GET", path, ""), text); time.Sleep(20 * time.Millisecond) {
			if time.Now().After(end) {
				t.Fatalf("%s has no %s: %s", path, text, do("GET", path, ""))
			}
		}
	}
	shows("", `"base_url":"`+base+`attachments/"`)
	shows("__heartbeat__", `"attachments":true`)
	shows("__api__", `"in":"formData"`)
	shows("__api__?openapi=3.1", `"multipart/form-data":{"schema":{"properties":{"attachment":{"format":"binary"`)
	shows("__api__", `"operationId":"continue_upload"`)
	shows("__api__?openapi=3.1", `"206":{"content":{"*/*":`)
	for method, path := range map[string]string{"DELETE": "buckets/b", "POST": "__flush__"} {
		do("PUT", "buckets/b", "")
		do("PUT", "buckets/b/collections/c", "")
		do("POST", "buckets/b/collections/c/records/r/attachment", "--x\r\nContent-Disposition: form-data; name=attachment; filename=a.txt\r\n\r\nmeow\r\n--x--\r\n")
		shows("attachments/a.txt", "meow")
		shows("__counters__", `"attachments":1}`)
		do(method, path, "")
		shows("attachments/a.txt", `"code":404`)
		shows("__counters__", `"objects":{}`)
	}
}
