package resource_test

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"quinto/api/internal/apitest"
	"quinto/api/protocol/reply"
)

// A repeated batch returns the stored answers for its writes, and reads again what it read. The log
// has kept little of the first reads.
func TestLongAnswersAreNotKept(t *testing.T) {
	c, n := apitest.New(t, nil)
	c.WithRecords(1)
	c.Want(200, "", "alice", "PATCH "+records+"/r1", `{"data":{"big":"`+strings.Repeat("x", 10_000)+`"}}`)
	batch := `{"requests":[{"method":"PUT","path":"` + records + `/new","body":{"data":{"i":1}}},{"path":"` + records + `/r1"},{"path":"` + records + `?_fields=big"},
		{"path":"` + records + `/none"},{"method":"HEAD","path":"` + records + `"},{"method":"PUT","path":"` + records + `/r1","headers":{"If-None-Match":"*"}},
		{"method":"POST","path":"` + records + `","body":{"data":{"id":"r1"}}}]}`
	first := c.Want(200, `"existing":`, "alice", "POST /batch", batch, "idempotency-key", "k")
	id := sha256.Sum256([]byte(first.UserID + "\x00k"))
	v, err := n.Machine.View()
	if err != nil {
		t.Fatal(err)
	}
	defer v.Close()
	if stored, err := v.Request(id[:]); err != nil || stored == nil || len(stored.Reply) > reply.MaxStored {
		t.Fatalf("of %d bytes are kept %+v, %v", len(first.Body), stored, err)
	}
	before := n.Machine.Revision()
	second := c.Want(200, "The details were not kept.", "alice", "POST /batch", batch, "idempotency-key", "k")
	whole, short := answers(t, first.Body), answers(t, second.Body)
	for i := range whole {
		if i != 5 && whole[i] != short[i] || i == 5 && short[i][:3] != "412" {
			t.Errorf("request %d: %.300s\nthen %.300s", i, whole[i], short[i])
		}
	}
	if second.Get("Quinto-Revision") != first.Get("Quinto-Revision") || n.Machine.Revision() != before {
		t.Errorf("%v, then %v", first.Header, second.Header)
	}
	c.Want(200, "", "alice", "DELETE "+records+"/r1", "")
	third := answers(t, c.Want(200, "", "alice", "POST /batch", batch, "idempotency-key", "k").Body)
	if third[0] != whole[0] || third[1][:3] != "404" {
		t.Errorf("after a deletion: %.300s", fmt.Sprint(third))
	}
}

// answers returns the answers in a batch, each with its status first.
func answers(t *testing.T, body []byte) (all []string) {
	t.Helper()
	var batch struct {
		Responses []struct {
			Status  int
			Headers map[string]string
			Body    json.RawMessage
		}
	}
	if err := json.Unmarshal(body, &batch); err != nil {
		t.Fatal(err)
	}
	for _, r := range batch.Responses {
		all = append(all, fmt.Sprint(r.Status, r.Headers, string(r.Body)))
	}
	return all
}

func TestTheStoredHashNeedsTheSecret(t *testing.T) {
	r := apitest.Request("", "PUT /accounts/a", `{"data":{"password":"p"}}`, "idempotency-key", "1")
	under := func(secret string) string {
		return string(apitest.NewService(t, apitest.NewNode(t), map[string]string{"userid_hmac_secret": secret}).RequestHash(r))
	}
	if first, again := under("one"), under("one"); first != again || first == under("two") {
		t.Error("the hash does not follow the secret")
	}
}
