package signer

import (
	"crypto/ecdsa"
	"crypto/sha512"
	"crypto/x509"
	"encoding/base64"
	"encoding/pem"
	"io"
	"math/big"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"quinto/fsm"
	"quinto/fsm/canon"
	"quinto/node/nodetest"
	_ "quinto/plugins/changes"
	_ "quinto/plugins/constraints"
	_ "quinto/plugins/history"
	_ "quinto/plugins/mail"
	_ "quinto/plugins/rules"
	_ "quinto/plugins/slack"
	_ "quinto/plugins/webhook"
)

const (
	workspace = "buckets/main-workspace"
	src       = workspace + "/collections/c"
	pre       = "buckets/main-preview/collections/c"
	dst       = "buckets/main/collections/c"
)

// site is a node with one source, which "ed" has created and "rev" reviews.
type site struct {
	*testing.T
	*nodetest.Cluster
	key string
}

func open(t *testing.T, settings ...string) *site {
	s := &site{T: t, key: filepath.Join(t.TempDir(), "key.pem")}
	os.WriteFile(s.key, []byte(text(vector(t, "signature"), "private_key")), 0o600)
	var options []nodetest.Option
	if !slices.Contains(settings, "includes") {
		settings = append(settings, "includes", "kinto_remote_settings kinto.plugins.history kinto_attachment kinto_emailer kinto_slack quinto.webhooks kinto.plugins.prometheus")
	}
	for pair := range slices.Chunk(append(settings, "signer.ecdsa.private_key", s.key, "signer.to_review_enabled", "true", "quinto.admin_principals", "basicauth:admin"), 2) {
		options = append(options, nodetest.Setting(pair[0], pair[1]))
	}
	s.Cluster = nodetest.Start(t, options...)
	s.do(0, "ed", "PUT", workspace, "")
	s.do(201, "ed", "PUT", src, "")
	s.do(200, "ed", "PATCH", workspace+"/groups/c-reviewers", `{"data":{"members":["basicauth:rev"]}}`)
	return s
}

// do sends a request, which has to get the status want, unless that is 0.
func (s *site) do(want int, user, method, path, body string) canon.Value {
	s.Helper()
	req, _ := http.NewRequestWithContext(s.Context(), method, s.Nodes[0].URL()+path, strings.NewReader(body))
	if req.Header.Set("Content-Type", "application/json"); strings.HasPrefix(body, "--") {
		req.Header.Set("Content-Type", "multipart/form-data; boundary=b")
	}
	client := http.DefaultClient
	if user != "" {
		client = s.Nodes[0].Client("basicauth:" + user)
	}
	resp, err := client.Do(req)
	if err != nil {
		s.Fatal(err)
	}
	defer resp.Body.Close()
	answer, _ := io.ReadAll(resp.Body)
	if want != 0 && resp.StatusCode != want {
		s.Fatalf("%s %s %.100s: %d %.400s, want %d", method, path, body, resp.StatusCode, answer, want)
	}
	return answer
}

func (s *site) get(path string) canon.Value {
	s.Helper()
	return member(s.do(200, "admin", "GET", path, ""), "data")
}

func (s *site) put(id, data string) {
	s.Helper()
	s.has(s.do(0, "ed", "PUT", src+"/records/"+id, `{"data":`+data+`}`), `"last_modified"`)
}

func (s *site) ask(want int, user, status string) canon.Value {
	s.Helper()
	return s.do(want, user, "PATCH", src, `{"data":{"status":"`+status+`"}}`)
}

func (s *site) publish() {
	s.Helper()
	s.ask(200, "ed", toReview)
	s.ask(200, "rev", toSign)
}

func (s *site) has(v []byte, parts ...string) {
	s.Helper()
	for _, part := range parts {
		if !strings.Contains(string(v), part) {
			s.Fatalf("%.900s lacks %s", v, part)
		}
	}
}

// serves checks the signature and the ids of a copy, and returns its changeset.
func (s *site) serves(collection string, want ...string) canon.Value {
	s.Helper()
	v := s.do(200, "", "GET", collection+"/changeset?_expected=0", "")
	var ids []string
	for r := range member(v, "changes").Elements {
		ids = append(ids, text(r, "id"))
	}
	metadata, at := member(v, "metadata"), member(v, "timestamp")
	if slices.Sort(ids); !slices.Equal(ids, want) || canon.Compare(member(metadata, "last_modified"), at) < 0 ||
		!verifies(s.T, payloadOf(member(v, "changes"), at), member(metadata, "signature")) {
		s.Fatalf("%s: %.900s, want %v with a signature", collection, v, want)
	}
	return v
}

func (s *site) until(what string, f func() bool) {
	s.Helper()
	for end := time.Now().Add(time.Minute); !f(); time.Sleep(20 * time.Millisecond) {
		if time.Now().After(end) {
			s.Fatal("waited in vain until " + what)
		}
	}
}

func verifies(t *testing.T, payload []byte, signature canon.Value) bool {
	block, _ := pem.Decode([]byte(text(vector(t, "signature"), "public_key")))
	key, _ := x509.ParsePKIXPublicKey(block.Bytes)
	both, _ := base64.URLEncoding.DecodeString(text(signature, "signature"))
	sum := sha512.Sum384(append([]byte("Content-Signature:\x00"), payload...))
	return len(both) == 96 && ecdsa.Verify(key.(*ecdsa.PublicKey), sum[:], new(big.Int).SetBytes(both[:48]), new(big.Int).SetBytes(both[48:]))
}

func part(method, path, data string) string {
	return `{"method":"` + method + `","path":"/` + path + `","body":{"data":` + data + `}}`
}

func (s *site) batch(want int, user string, parts ...string) canon.Value {
	s.Helper()
	return s.do(want, user, "POST", "batch", `{"requests":[`+strings.Join(parts, ",")+`]}`)
}

// stage writes as an import does, without any hook.
func (s *site) stage(ops ...fsm.Op) {
	s.Helper()
	if _, err := s.Nodes[0].Write(s.Context(), func(*fsm.View) ([]fsm.Op, error) { return ops, nil }); err != nil {
		s.Fatal(err)
	}
}

// awaitRound waits until the renewer has looked at all copies. Signatures have to be renewed often.
func (s *site) awaitRound() {
	s.Helper()
	s.do(0, "ed", "PUT", src+"2", "")
	for range 2 {
		before := s.get(dst + "2")
		s.until("another one is renewed", func() bool { return !canon.Equal(before, s.get(dst+"2")) })
	}
}
