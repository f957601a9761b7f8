package signer

import (
	"crypto/x509"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"
)

func TestOneBatchCanNeedALocalKeyAndAutograph(t *testing.T) {
	answer := member(member(vector(t, "autograph"), "response"), "body")
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		time.Sleep(5 * time.Millisecond) // so that the next plan has another time
		w.Write(answer)
	}))
	defer server.Close()
	const own = "signer.main-workspace.c3."
	s := open(t, own+"signer_backend", "kinto_remote_settings.signer.backends.autograph",
		own+"autograph.server_url", server.URL, own+"autograph.hawk_id", "i", own+"autograph.hawk_secret", "s")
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
