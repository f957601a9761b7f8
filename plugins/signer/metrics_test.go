package signer

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"os"
	"regexp"
	"strings"
	"testing"

	"quinto/fsm"
	_ "quinto/plugins/prometheus"
)

func TestMetricsNameCollectionsOnlyIfAsked(t *testing.T) {
	for ids, labels := range map[string]string{"true": `{bucket_id="main",collection_id="c"}`, "false": `{bucket_id="",collection_id=""}`} {
		s := open(t, "quinto.metrics_ids", ids)
		s.put("a", "{}")
		s.put("b", "{}")
		s.publish()
		var lines string
		s.until("the approval is counted", func() bool {
			_, lines, _ = strings.Cut(string(s.do(200, "", "GET", "__metrics__", "")), "plugins_signer")
			return strings.Contains(lines, "approved_changes_total{")
		})
		s.has([]byte(lines), "approved_changes_total"+labels+" 2", "plugins_signer_seconds")
	}
}

func TestCopiesThatCannotBeRenewedAreCounted(t *testing.T) {
	for name, spoil := range map[string]func(*site){
		"altered records": func(s *site) { s.stage(fsm.Op{Type: fsm.OpPut, Path: "/" + dst + "/records/a", Data: []byte("{}")}) },
		"other keys": func(s *site) {
			key, _ := ecdsa.GenerateKey(elliptic.P384(), rand.Reader)
			der, _ := x509.MarshalECPrivateKey(key)
			os.WriteFile(s.key, pem.EncodeToMemory(&pem.Block{Type: "EC PRIVATE KEY", Bytes: der}), 0o600)
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := open(t, "quinto.metrics_ids", "true", "signer.resources", "main-workspace/c -> main/c")
			spoil(s)
			s.Stop(0)
			s.Start(0)
			again := regexp.MustCompile(`signer_failed_renewals_total{bucket_id="main",collection_id="c"} [2-9]`)
			s.until("two rounds have counted it", func() bool { return again.Match(s.do(200, "", "GET", "__metrics__", "")) })
		})
	}
}
