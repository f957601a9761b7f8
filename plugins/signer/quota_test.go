package signer

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"quinto/fsm"
	"quinto/fsm/canon"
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

func TestAReviewThatMovesDataBetweenRecordsPassesAQuota(t *testing.T) {
	large := `{"a":"` + strings.Repeat("x", 20_000) + `"}`
	for _, ids := range [][2]string{{"a", "b"}, {"b", "a"}} {
		t.Run(ids[0], func(t *testing.T) {
			s := open(t, "quotas.collection_max_bytes", "30000", "includes", "kinto_remote_settings kinto.plugins.quotas")
			data := map[string]string{ids[0]: large, ids[1]: "{}"}
			s.put("a", data["a"])
			s.put("b", data["b"])
			s.publish()
			s.do(200, "ed", "DELETE", src+"/records/"+ids[0], "")
			s.put(ids[1], large)
			s.publish()
			s.serves(dst, ids[1])
		})
	}
}

func TestARollbackThatMovesDataBackPassesAQuota(t *testing.T) {
	large := `{"a":"` + strings.Repeat("x", 20_000) + `"}`
	s := open(t, "quotas.collection_max_bytes", "30000", "includes", "kinto_remote_settings kinto.plugins.quotas")
	s.put("a", large)
	s.publish()
	s.put("a", "{}")
	s.put("b", large)
	s.put("a", `{"n":1}`)
	s.ask(200, "ed", toRollback)
}

func TestABatchCountsItsOwnPartsForTheQuotaOfAReview(t *testing.T) {
	s := open(t, "quinto.quota_user_bytes", "110000")
	large := `{"a":"` + strings.Repeat("x", 40_000) + `"}`
	s.batch(507, "ed", part("PUT", src+"/records/b", large), part("PATCH", src, `{"status":"to-review"}`))
	s.serves(pre)
	s.batch(200, "ed", part("PUT", src+"/records/b", large[:20_000]+`"}`), part("PATCH", src, `{"status":"to-review"}`))
	s.ask(200, "rev", toSign)
}

func TestABatchThatCreatesTheCopiesKnowsTheirQuota(t *testing.T) {
	s := open(t, "quinto.quota_user_bytes", "110000", "signer.resources", "/buckets/main-workspace -> /buckets/main-preview -> /buckets/main\n  /buckets/w -> /buckets/p -> /buckets/d")
	const source = "buckets/w/collections/c"
	s.batch(507, "ed", part("PUT", "buckets/w", "{}"), part("PUT", source, "{}"),
		part("PUT", source+"/records/b", `{"a":"`+strings.Repeat("x", 40_000)+`"}`), part("PATCH", source, `{"status":"to-review"}`))
}

func TestAQuotaThatFillsAfterTheRequestStopsTheApproval(t *testing.T) {
	s := open(t, "quotas.bucket_main_max_bytes", "30000", "includes", "kinto_remote_settings kinto.plugins.quotas")
	large := `{"data":{"a":"` + strings.Repeat("x", 20_000) + `"}}`
	s.do(201, "ed", "PUT", src+"/records/a", large)
	s.ask(200, "ed", toReview)
	s.do(201, "ed", "PUT", "buckets/main/collections/other", large)
	s.ask(507, "rev", toSign)
	s.serves(dst)
}

func padded(n int) string { return `{"a":"` + strings.Repeat("x", n) + `"}` }

// overfill puts the creator of the workspace far beyond his quota.
func (s *site) overfill() { s.fill(200_000) }

// Each write of a step was checked alone, so one that came before the room was made got a 507.
func TestQuotasCheckTheResultOfAStep(t *testing.T) {
	t.Run("metadata make room for records", func(t *testing.T) {
		s := open(t, "quotas.bucket_main_max_bytes", "30000", "includes", "kinto_remote_settings kinto.plugins.quotas")
		s.do(200, "ed", "PATCH", src, `{"data":{"flags":`+padded(20_000)+`}}`)
		s.put("a", "{}")
		s.publish()
		s.do(200, "ed", "PATCH", src, `{"data":{"flags":[]}}`)
		s.put("a", padded(20_000))
		s.publish()
	})
	t.Run("the preview makes room for the source", func(t *testing.T) {
		s := open(t, "quinto.quota_user_bytes", "100000")
		s.put("a", padded(20_000))
		s.publish()
		s.put("a", padded(28_000))
		s.ask(200, "ed", toReview)
		s.put("a", "{}")
		s.do(201, "ed", "PUT", "buckets/other", `{"data":`+padded(30_000)+`}`)
		s.ask(200, "ed", toRollback)
	})
	t.Run("a rollback beyond the quota", func(t *testing.T) {
		s := open(t, "quinto.quota_user_bytes", "100000")
		s.put("a", padded(20_000))
		s.ask(200, "ed", toReview)
		s.overfill()
		s.ask(200, "ed", toRollback)
		s.serves(pre)
	})
	t.Run("a withdrawal beyond the quota, by a reviewer with a longer name", func(t *testing.T) {
		s := open(t, "quinto.quota_user_bytes", "100000")
		s.do(200, "ed", "PATCH", workspace+"/groups/c-reviewers", `{"data":{"members":["basicauth:rev","basicauth:second"]}}`)
		s.put("a", padded(2000))
		s.publish()
		s.overfill()
		s.do(200, "ed", "DELETE", src+"/records/a", "")
		s.ask(200, "ed", toReview)
		s.ask(200, "second", toSign)
		s.serves(dst)
	})
}

func TestAStepGivesNoRoomBeyondWhatItFrees(t *testing.T) {
	s := open(t, "quinto.quota_user_bytes", "100000")
	s.put("a", padded(2000))
	s.overfill()
	s.do(507, "ed", "PATCH", src, `{"data":{"flags":`+padded(100)+`}}`)
	s.do(507, "ed", "PATCH", src, `{"data":{"status":"to-rollback","flags":`+padded(5000)+`}}`)
	// A batch does not use the room of a step, nor does it go on uncounted after a refused one.
	grow := part("PUT", src+"/records/b", padded(100))
	for _, step := range []string{`{"status":"to-rollback","flags":` + padded(1<<20) + `}`, `{"status":"to-rollback"}`} {
		s.batch(0, "ed", part("PATCH", src, step), grow)
		s.do(404, "ed", "GET", src+"/records/b", "")
	}
}

// statuses returns those of the parts in the answer to a batch.
func statuses(answer canon.Value) (all []int64) {
	for response := range member(answer, "responses").Elements {
		status, _ := member(response, "status").Int()
		all = append(all, status)
	}
	return all
}

func TestAWriteBeyondAQuotaFailsAloneInABatchUnlessItIsAStep(t *testing.T) {
	s := open(t, "quinto.quota_user_bytes", "100000")
	s.put("a", "{}")
	s.ask(200, "ed", toReview)
	large := `"flags":` + padded(200_000)
	for i, c := range []struct{ name, at, data string }{
		{"a record", src + "/records/a", large},
		{"metadata", src, large},
		{"metadata with their status", src, large + `,"status":"to-review"`},
		{"metadata with a time", src, large + fmt.Sprint(`,"last_modified":`, time.Now().Add(time.Hour).UnixMilli())},
		{"a comment that declines", src, large + `,"status":"work-in-progress"`},
		{"a group", workspace + "/groups/c-editors", large},
		{"a copy with a time", dst, large + `,"last_modified":0`},
	} {
		t.Run(c.name, func(t *testing.T) {
			s := &site{T: t, Cluster: s.Cluster}
			before, other := s.get(c.at), fmt.Sprint(workspace, "/groups/g", i)
			got := statuses(s.batch(200, "ed", part("PUT", other, "{}"), part("PATCH", c.at, "{"+c.data+"}"), part("PATCH", other, `{"n":1}`)))
			if !slices.Equal(got, []int64{201, 507, 200}) || !canon.Equal(before, s.get(c.at)) {
				t.Errorf("the parts have %v, and the object is %.200s", got, s.get(c.at))
			}
			s.has(s.get(other), `"n":1`)
		})
	}
	s.batch(507, "ed", part("PUT", workspace+"/groups/undone", "{}"), part("PATCH", src, `{"status":"to-rollback",`+large+`}`))
	s.do(404, "ed", "GET", workspace+"/groups/undone", "")
}

// fill gives the workspace a collection that takes so many bytes, beside its name.
func (s *site) fill(bytes int) {
	s.stage(fsm.Op{Type: fsm.OpPut, Path: "/" + workspace + "/collections/z", Data: []byte(padded(bytes))})
}

// askAtTheBrim asks for a review with just the room that this needs, under a quota of limit bytes.
func (s *site) askAtTheBrim(limit int) {
	s.Helper()
	for bytes := limit; bytes > 0; {
		s.fill(bytes)
		_, excess, refused := strings.Cut(text(s.ask(0, "ed", toReview), "message"), "exceeded (")
		var used int
		if _, err := fmt.Sscan(excess, &used); !refused || err != nil {
			break
		}
		bytes -= used - limit
	}
	s.has(s.get(src), `"status":"to-review"`)
}

func TestAnEditorGetsOutOfAReviewWhoseApprovalHasNoRoom(t *testing.T) {
	// Under a user's quota, the room for the destination is still free. A bucket has none for a longer status.
	for setting, decline := range map[string]int{"quinto.quota_user_bytes": 200, "quinto.quota_bucket_bytes": 507} {
		for way, leave := range map[string]func(*site){
			"delete": func(s *site) {
				s.ask(decline, "rev", workInProgress)
				s.do(200, "ed", "DELETE", src+"/records/b", "")
			},
			"roll back": func(s *site) {
				s.ask(200, "ed", toRollback)
				s.put("a", "{}")
			},
		} {
			t.Run(setting+" "+way, func(t *testing.T) {
				s := open(t, setting, "100000")
				s.put("a", "{}")
				s.put("b", padded(2000))
				s.askAtTheBrim(100_000)
				s.ask(507, "rev", toSign)
				s.serves(dst)
				leave(s)
				s.publish()
				s.serves(dst, "a")
			})
		}
	}
}

// If a request for review had to leave a reserve for the reviewer's name, a wrong record would stay published.
func TestASmallRecordCanBeWithdrawnBeyondAQuota(t *testing.T) {
	for _, setting := range []string{"quinto.quota_user_bytes", "quinto.quota_bucket_bytes"} {
		t.Run(setting, func(t *testing.T) {
			s := open(t, setting, "100000")
			s.put("a", "{}")
			s.publish()
			s.overfill()
			s.do(200, "ed", "DELETE", src+"/records/a", "")
			s.publish()
			s.serves(dst)
		})
	}
}

// No quota refuses the status and the name that an edit notes. Each step then traded them for other bytes.
func TestASourceCannotGrowBeyondAQuotaStepByStep(t *testing.T) {
	const long = "an-editor-whose-name-is-long-enough-to-pay-for-something"
	for name, growth := range map[string]string{
		"metadata":    `{"data":{"status":"to-review","notes":"xxx"}}`,
		"a comment":   `{"data":{"status":"to-review","last_editor_comment":"xxx"}}`,
		"permissions": `{"data":{"status":"to-review"},"permissions":{"read":["xxxx"]}}`,
		"a rollback":  `{"data":{"status":"to-rollback","notes":"` + long[:40] + `"}}`,
	} {
		t.Run(name, func(t *testing.T) {
			s := open(t, "quinto.quota_user_bytes", "100000")
			s.do(200, "ed", "PATCH", workspace+"/groups/c-editors", `{"data":{"members":["basicauth:ed","basicauth:`+long+`"]}}`)
			s.do(200, "ed", "PATCH", src, `{"data":{"notes":"","last_reviewer_comment":""},"permissions":{"read":["x"]}}`)
			s.do(201, long, "PUT", src+"/records/a", "{}")
			s.publish()
			s.overfill()
			s.do(200, long, "PUT", src+"/records/a", "{}")
			s.has(s.get(src), `"status":"work-in-progress"`, long)
			s.has(s.do(507, "ed", "PATCH", src, growth), "exceeded")
			s.ask(200, "ed", toReview)
			s.ask(200, "ed", toRollback)
		})
	}
}

func TestAWithdrawalBeyondAQuotaCanHaveAComment(t *testing.T) {
	s := open(t, "quinto.quota_user_bytes", "100000")
	s.put("a", padded(2000))
	s.publish()
	s.overfill()
	s.do(200, "ed", "DELETE", src+"/records/a", "")
	s.do(200, "ed", "PATCH", src, `{"data":{"status":"to-review","last_editor_comment":"This was wrong."}}`)
	s.ask(200, "rev", toSign)
	s.serves(dst)
}

func TestQuotasCheckTheResultOfAStepWithAutograph(t *testing.T) {
	s := open(t, append(withAutograph(t, "main-workspace"), "quotas.bucket_main_max_bytes", "30000", "includes", "kinto_remote_settings kinto.plugins.quotas")...)
	s.do(200, "ed", "PATCH", src, `{"data":{"flags":`+padded(20_000)+`}}`)
	s.put("a", "{}")
	s.publish()
	s.do(200, "ed", "PATCH", src, `{"data":{"flags":[]}}`)
	s.put("a", padded(20_000))
	s.publish()
}

func TestASourceThatAnEditHasMadeTooLargeCanOnlyShrink(t *testing.T) {
	for _, step := range []string{toRollback, toReview} {
		t.Run(step, func(t *testing.T) {
			const limit = 2000
			s := open(t, "quotas.collection_main-workspace_max_bytes_per_item", fmt.Sprint(limit), "includes", "kinto_remote_settings kinto.plugins.quotas")
			s.do(200, "ed", "PATCH", src, `{"data":{"notes":"","last_reviewer_comment":""}}`)
			s.put("a", "{}")
			s.publish()
			notes := strings.Repeat("x", limit-len(s.get(src))-5)
			s.do(200, "ed", "PATCH", src, `{"data":{"notes":"`+notes+`"}}`)
			s.do(200, "ed", "DELETE", src+"/records/a", "")
			s.do(507, "ed", "PATCH", src, `{"data":{"status":"`+step+`","notes":"x`+notes+`"}}`)
			s.ask(200, "ed", step)
		})
	}
}
