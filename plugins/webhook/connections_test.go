//go:build unix

package webhook_test

import (
	"fmt"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"quinto/plugins"
)

// The webhooks of one user once took every file descriptor, and writes failed with 507.
func TestWebhooksOfAUserKeepToHisShareOfConnections(t *testing.T) {
	const share = 512 / 16 / 2
	if plugins.OutboundConnections() > 2*share {
		limited := exec.CommandContext(t.Context(), "sh", "-c", `ulimit -n 512 && exec "$0" -test.run "^$1$"`, os.Args[0], t.Name())
		if out, err := limited.CombinedOutput(); err != nil {
			t.Fatalf("%v: %s", err, out)
		}
		return
	}
	stalled, other := newReceiver(t), newReceiver(t)
	stalled.delay.Store(int64(time.Hour))
	h := trusting(t, "webhooks.timeout_seconds = 30\n", stalled, other)
	declare := func(user string, to *receiver, hooks int) {
		var all []string
		for i := range hooks {
			all = append(all, fmt.Sprintf(`"h%d":{"url":"%s/%d","secret":"%s"}`, i, to.URL, i, secretOf(1)))
		}
		h.askAs(user, 201, "PUT", "/buckets/"+user, `{"data":{"quinto":{"webhooks":{`+strings.Join(all, ",")+`}}}}`)
		for i := range 4 {
			h.askAs(user, 201, "PUT", fmt.Sprintf("/buckets/%s/collections/c%d", user, i), "")
		}
	}
	declare("eve", stalled, 10)
	h.wait("eve's deliveries", func() bool { return stalled.asked.Load() >= share-1 })
	declare("alice", other, 1)
	h.wait("alice's deliveries", func() bool { return len(other.all()) >= 4 })
	if got := stalled.asked.Load(); got > share {
		t.Errorf("eve has %d connections, want at most %d", got, share)
	}
}
