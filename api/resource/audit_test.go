package resource

import (
	"context"
	"strings"
	"testing"

	"quinto/api/audit"
	"quinto/fsm"
)

func auditedClient(t *testing.T) (*client, *loneNode, *strings.Builder) {
	n, lines := newNode(t), new(strings.Builder)
	log := audit.Open(audit.Options{Writer: lines, MaxBytes: 1 << 30, Days: 1})
	t.Cleanup(log.Close)
	return &client{t, newServiceOf(t, n, Options{Audit: log})}, n, lines
}

// A client that hangs up while its write is on its way must not get away without a line.
func TestAWriteWithUnknownOutcomeIsAudited(t *testing.T) {
	c, n, lines := auditedClient(t)
	c.want(201, "", "alice", "PUT /buckets/b", "")
	ctx, hangUp := context.WithCancel(t.Context())
	defer hangUp()
	n.answer = func(error) error { hangUp(); return fsm.ErrUnknownOutcome }
	c.s.Do(ctx, request("alice", "DELETE /buckets/b", ""))
	if strings.Count(lines.String(), `"action":"bucket.delete","object":"/buckets/b","result":"unknown"`) != 1 {
		t.Error(lines)
	}
}

func TestAWriteThatIsDecidedAgainHasOneLine(t *testing.T) {
	c, n, lines := auditedClient(t)
	c.want(201, "", "alice", "PUT /buckets/b", "")
	n.beforePropose = func() { // a conflict
		n.beforePropose = nil
		v, _ := n.machine.View()
		defer v.Close()
		b, _ := v.Get("/buckets/b")
		if _, err := n.Propose(t.Context(), fsm.Txn{Now: n.Now(), Ops: []fsm.Op{{Type: fsm.OpPut, Path: b.Path, Data: []byte(`{"a":1}`), ACL: b.ACL}}}); err != nil {
			t.Error(err)
		}
	}
	for range 2 {
		c.want(200, "", "alice", "DELETE /buckets/b", "", "idempotency-key", "1")
	}
	if strings.Count(lines.String(), "bucket.delete") != 1 {
		t.Error(lines)
	}
}

func TestAForgedTokenNamesNoSession(t *testing.T) {
	c, _, lines := auditedClient(t)
	id, by := c.signIn("alice")
	lines.Reset()
	by[1] = by[1][:len(by[1])-8] + "AAAAAAAA"
	c.want(200, "", "", "GET /", "", by...)
	if lines.Len() == 0 || strings.Contains(lines.String(), id) {
		t.Error(lines)
	}
}
