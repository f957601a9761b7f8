package signer

import (
	"crypto/x509"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"
)

// withAutograph returns the settings with which the sources in a scope ask a stand-in.
func withAutograph(t *testing.T, scope string) []string {
	answer := member(member(vector(t, "autograph"), "response"), "body")
	return withStandIn(t, scope, func() []byte {
		time.Sleep(5 * time.Millisecond) // so that the next plan has another time
		return answer
	})
}

// withStandIn is withAutograph with a function that gives the answers.
func withStandIn(t *testing.T, scope string, answer func() []byte) []string {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.Write(answer()) }))
	t.Cleanup(server.Close)
	own := "signer." + scope + "."
	return []string{own + "signer_backend", autographBackend,
		own + "autograph.server_url", server.URL, own + "autograph.hawk_id", "i", own + "autograph.hawk_secret", "s"}
}

func TestAutographSignsRecordsThatTheSameBatchHasCheckedByASchema(t *testing.T) {
	s := open(t, append(withAutograph(t, "main-workspace"), "experimental_collection_schema_validation", "true")...)
	s.batch(200, "ed", part("PATCH", src, `{"schema":{"type":"object"}}`),
		part("PUT", src+"/records/a", "{}"), part("PUT", src+"/records/b", "{}"), part("PATCH", src, `{"status":"to-review"}`))
	s.ask(200, "rev", toSign)
	s.has(s.get(dst+"/records/b"), `"schema"`)
}

func TestOneRequestCannotAskAutographWithoutEnd(t *testing.T) {
	if testing.Short() {
		t.Skip("it decides more than a thousand deletions")
	}
	s := open(t, append(withAutograph(t, "main-workspace"), "signer.resources", "/"+workspace+" -> /buckets/main")...)
	for i := range maxAsks {
		s.do(201, "ed", "PUT", fmt.Sprint(src, i), "")
	}
	s.has(s.do(413, "ed", "DELETE", workspace+"/collections", ""), "Autograph")
	s.do(200, "ed", "DELETE", workspace+"/collections?_limit=2", "")
}

func TestOneBatchCanNeedALocalKeyAndAutograph(t *testing.T) {
	s := open(t, withAutograph(t, "main-workspace.c3")...)
	s.batch(200, "ed", part("PUT", src+"2", "{}"), part("PUT", dst+"3", "{}"), part("PUT", src+"3", "{}"))
	s.serves(dst + "2")
	s.has(s.get(dst+"3"), text(member(vector(t, "autograph"), "kept"), "signature"))
}

func TestTheLogWarnsBeforeTheCertificateExpires(t *testing.T) {
	for validity, notice := range map[int]int{90: 10, 400: 20, 4000: 30} { // days
		for _, left := range []int{notice, notice + 1} {
			var log strings.Builder
			a := autograph{percent: 5, leastDays: 10, mostDays: 30, log: slog.New(slog.NewTextHandler(&log, nil))}
			end := time.Now().UTC().AddDate(0, 0, left).Add(time.Hour)
			a.warnOfExpiry(&x509.Certificate{NotBefore: end.AddDate(0, 0, -validity), NotAfter: end})
			if (log.Len() > 0) != (left == notice) {
				t.Errorf("%d of %d days are left: %q", left, validity, log.String())
			}
		}
	}
}
