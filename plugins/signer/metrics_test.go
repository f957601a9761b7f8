package signer

import (
	"strings"
	"testing"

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
