package signer

import (
	"strings"
	"testing"

	"quinto/fsm"
)

func TestNoReviewIsAskedForBeyondTheQuotaOfACopy(t *testing.T) {
	for setting, limit := range map[string]string{
		"quotas.collection_main_max_items":          "1",
		"quotas.bucket_main_max_bytes":              "30000",
		"quotas.collection_main_max_bytes_per_item": "10000",
		"quotas.collection_main-preview_max_items":  "1",
		"quinto.quota_user_bytes":                   "110000", // the drafts and one of the two copies fit
	} {
		t.Run(setting, func(t *testing.T) {
			s := open(t, setting, limit, "includes", "kinto_remote_settings kinto.plugins.history kinto.plugins.quotas")
			s.put("a", "{}")
			s.publish()
			s.put("b", `{"a":"`+strings.Repeat("x", 40_000)+`"}`)
			full := dst
			if strings.Contains(setting, "preview") {
				full = pre
			}
			s.has(s.ask(507, "ed", toReview), full+" has no room", "exceeded")
			s.serves(pre, "a")
			s.do(200, "ed", "DELETE", src+"/records/b", "")
			s.put("a", `{"n":1}`)
			s.publish()
		})
	}
}

func TestAReviewThatShrinksACopyPassesItsQuota(t *testing.T) {
	s := open(t, "quinto.quota_bucket_bytes", "40000")
	s.put("a", "{}")
	s.publish()
	for _, id := range []string{"x", "y"} {
		s.stage(fsm.Op{Type: fsm.OpPut, Path: fsm.Path("/" + dst + "/records/" + id), Data: []byte(`{"a":"` + strings.Repeat("x", 50_000) + `"}`)})
	}
	s.put("b", "{}")
	s.publish()
	s.serves(dst, "a", "b")
}
