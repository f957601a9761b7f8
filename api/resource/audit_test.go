package resource_test

import (
	"context"
	"strings"
	"testing"

	"quinto/api/audit"
	"quinto/api/internal/apitest"
	"quinto/api/resource"
	"quinto/fsm"
)

func auditedClient(t *testing.T) (*apitest.Client, *apitest.Node, *strings.Builder) {
	n, lines := apitest.NewNode(t), new(strings.Builder)
	log := audit.Open(audit.Options{Writer: lines, MaxBytes: 1 << 30, Days: 1})
	t.Cleanup(log.Close)
	return &apitest.Client{T: t, Service: apitest.NewServiceOf(t, n, resource.Options{Audit: log})}, n, lines
}

// A client that hangs up while its write is on its way must not get away without a line.
func TestAWriteWithUnknownOutcomeIsAudited(t *testing.T) {
	c, n, lines := auditedClient(t)
	c.Want(201, "", "alice", "PUT /buckets/b", "")
	ctx, hangUp := context.WithCancel(t.Context())
	defer hangUp()
	n.Answer = func(error) error { hangUp(); return fsm.ErrUnknownOutcome }
	c.Service.Do(ctx, apitest.Request("alice", "DELETE /buckets/b", ""))
	if strings.Count(lines.String(), `"action":"bucket.delete","object":"/buckets/b","result":"unknown"`) != 1 {
		t.Error(lines)
	}
}

func TestAWriteThatIsDecidedAgainHasOneLine(t *testing.T) {
	c, n, lines := auditedClient(t)
	c.Want(201, "", "alice", "PUT /buckets/b", "")
	n.BeforePropose = func() { // a conflict
		n.BeforePropose = nil
		v, _ := n.Machine.View()
		defer v.Close()
		b, _ := v.Get("/buckets/b")
		if _, err := n.Propose(t.Context(), fsm.Txn{Now: n.Now(), Ops: []fsm.Op{{Type: fsm.OpPut, Path: b.Path, Data: []byte(`{"a":1}`), ACL: b.ACL}}}); err != nil {
			t.Error(err)
		}
	}
	for range 2 {
		c.Want(200, "", "alice", "DELETE /buckets/b", "", "idempotency-key", "1")
	}
	if strings.Count(lines.String(), "bucket.delete") != 1 {
		t.Error(lines)
	}
}

func TestAForgedTokenNamesNoSession(t *testing.T) {
	c, _, lines := auditedClient(t)
	id, by := c.SignIn("alice")
	lines.Reset()
	by[1] = by[1][:len(by[1])-8] + "AAAAAAAA"
	c.Want(200, "", "", "GET /", "", by...)
	if lines.Len() == 0 || strings.Contains(lines.String(), id) {
		t.Error(lines)
	}
}
