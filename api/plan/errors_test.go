package plan_test

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"quinto/api/internal/apitest"
	"quinto/fsm"
)

// An error that is caused by a limit has its name, so that operators find it in
// docs/reference/limits.md.
func TestAnswersNameTheLimit(t *testing.T) {
	c, n := apitest.New(t, nil)
	c.WithRecords(1)
	big := strings.Repeat("x", 600_000)
	double := `{"data":{"a":"` + big + `"}}`
	c.Want(413, "quinto.limit_record_bytes", "alice", "POST "+records, `{"data":{"x":"`+big+big+`"}}`)
	c.Want(413, "quinto.limit_body_bytes", "alice", "POST /batch", `{"defaults":{"path":"`+records+`","body":`+double+`},"requests":[{},{},{},{},{},{},{},{}]}`)
	c.Want(400, "quinto.limit_depth = 500", "alice", "POST "+records, `{"data":{"x":`+strings.Repeat("[", 501)+strings.Repeat("]", 501)+"}}")
	c.Want(400, "quinto.limit_members = 100000", "alice", "POST "+records, `{"data":{"x":[0`+strings.Repeat(",0", 100_000)+"]}}")
	c.Want(400, "quinto.limit_key_bytes = 1024", "alice", "POST "+records, `{"data":{"`+big[:1025]+`":0}}`)
	for err, name := range map[error]string{
		fsm.ErrNoSpace: "quinto.min_free_bytes",
		fmt.Errorf("%w: %w", fsm.ErrTimeOver, context.DeadlineExceeded): "quinto.request_timeout_seconds",
		error(&fsm.Overload{Limit: "quinto.limit_pending_writes"}):      "quinto.limit_pending_writes",
	} {
		n.Answer = func(error) error { return err }
		if r := c.Do("alice", "POST "+records, "{}"); r.Status < 500 || !strings.Contains(string(r.Body), name) {
			t.Errorf("%v: %d %s", err, r.Status, r.Body)
		}
	}
}
