package signer

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"quinto/fsm"
	"quinto/fsm/canon"
)

func TestFromCreationToDeletion(t *testing.T) {
	s := open(t)
	s.serves(dst)
	s.put("a", `{"t":"é"}`)
	s.ask(403, "rev", toReview)
	s.ask(400, "rev", toSign)
	s.ask(200, "ed", toReview)
	s.serves(pre, "a")
	s.serves(dst)
	s.ask(403, "ed", toSign)
	s.ask(200, "rev", toSign)
	before := s.serves(dst, "a")
	s.ask(200, "ed", toResign)
	if after := s.serves(dst, "a"); canon.Equal(before, after) || !canon.Equal(canon.Delete(before, "metadata"), canon.Delete(after, "metadata")) {
		t.Errorf("%s became %s", before, after)
	}
	s.put("b", "{}")
	s.do(200, "ed", "DELETE", src+"/records/a", "")
	s.ask(200, "ed", toReview)
	s.ask(200, "rev", toRollback)
	s.serves(pre, "a")
	s.has(s.get(src+"/records"), string(member(before, "changes")))
	s.has(s.get(workspace+"/history?record_id=b&action=delete"), User)
	s.do(200, "ed", "DELETE", src, "")
	s.serves(dst)
	s.has(s.get(dst+"/records?_since="+string(member(before, "timestamp"))), `"deleted":true`)
	s.do(201, "ed", "PUT", src, "")
	s.has(s.get(workspace+"/groups/c-reviewers"), "basicauth:rev")
	s.do(200, "admin", "DELETE", src, "")
	s.do(201, "ed", "PUT", src, "")
	s.has(s.get(workspace+"/groups/c-reviewers"), `"members":[]`)
}

func TestNothingUnreviewedIsPublished(t *testing.T) {
	s := open(t)
	approve, smuggle := part("PATCH", src, `{"status":"to-sign"}`), part("PUT", src+"/records/x", "{}")
	s.batch(200, "ed", part("PUT", src+"/records/a", "{}"), part("PATCH", src, `{"status":"to-review"}`))
	s.batch(400, "rev", smuggle, approve)
	s.batch(400, "rev", approve, part("GET", dst+"/changeset?_expected=0", "{}"), approve)
	s.serves(dst)
	s.batch(200, "rev", approve, smuggle)
	s.has(s.get(src), workInProgress)
	for _, user := range []string{"ed", "admin"} {
		s.do(403, user, "PUT", dst+"/records/x", "")
		s.do(403, user, "PUT", dst, `{"data":{}}`)
		for _, path := range []string{dst + "/records", pre, "buckets/main", "buckets/main/collections"} {
			s.do(403, user, "DELETE", path, "")
		}
	}
	s.do(400, "ed", "PUT", src+"/records/a", `{"data":{"deleted":true}}`)
	s.do(200, "ed", "PATCH", workspace+"/groups/c-reviewers", `{"data":{"members":["basicauth:rev","basicauth:ed"]}}`)
	s.ask(200, "ed", toReview)
	s.has(s.ask(403, "ed", toSign), "Last editor")
	s.do(400, "ed", "PATCH", src, `{"data":{"last_review_request_by":"x"}}`)
	s.imports(1, "{}")
	s.has(s.ask(400, "rev", toSign), "imported")
	s.serves(dst, "a")
}

// imports writes records to the source without any hook.
func (s *site) imports(count int, data string) {
	s.Helper()
	ops := make([]fsm.Op, count)
	for i := range ops {
		ops[i] = fsm.Op{Type: fsm.OpPut, Path: fsm.Path(fmt.Sprint("/", src, "/records/i", count, "-", i)), Data: []byte(data)}
	}
	s.stage(ops...)
}

func TestWhatCouldNotBeApprovedIsRefusedAtTheRequest(t *testing.T) {
	large := `{"a":"` + strings.Repeat("x", 500_000) + `"}`
	for data, count := range map[string]int{large: 7, "{}": 6000} {
		if testing.Short() && data != large {
			continue
		}
		s := open(t)
		s.imports(count, data)
		s.ask(200, "ed", toReview)
		s.ask(200, "rev", workInProgress)
		s.imports(count+1, data) // the preview would take these
		s.has(s.ask(413, "ed", toReview), fmt.Sprint(2*count+1, " changed records"))
	}
}

func TestNothingIsWrittenIfTheSignerFails(t *testing.T) {
	s := open(t)
	s.put("a", "{}")
	s.has(s.do(200, "", "GET", "__heartbeat__", ""), `"signer":true`)
	os.Remove(s.key)
	s.has(s.do(503, "", "GET", "__heartbeat__", ""), `"signer":false`)
	s.ask(500, "ed", toReview)
	s.has(s.get(src), workInProgress)
	s.serves(pre)
}

func TestSignaturesAreRenewedWithoutEndingAReview(t *testing.T) {
	s := open(t, renewSetting, "1")
	s.put("a", "{}")
	s.ask(200, "ed", toReview)
	before := s.serves(dst)
	s.until("it is renewed", func() bool { return !canon.Equal(before, s.serves(dst)) })
	s.serves(pre, "a")
	s.ask(200, "rev", toSign)
}

func TestAPatternCountsForANewCollection(t *testing.T) {
	s := open(t, `signer.main-workspace.fast-(\w+).to_review_enabled`, "false", createSetting, "true")
	s.has(s.do(200, "ed", "GET", workspace, ""), "system.Authenticated")
	for id, want := range map[string]int{"fast-a": 200, "fast-a-b": 403} {
		at := workspace + "/collections/" + id
		s.batch(want, "ed", part("PUT", at, "{}"), part("PUT", at+"/records/a", "{}"), part("PATCH", at, `{"status":"to-sign"}`))
	}
	s.serves("buckets/main/collections/fast-a", "a")
	s.has(s.do(200, "", "GET", "", ""), `"collection":"fast-a"`)
}

func TestACascadeEndsAReview(t *testing.T) {
	s := open(t)
	s.batch(200, "ed", part("PUT", src+"2", "{}"), part("PUT", src+"2/records/t", "{}"), part("PATCH", src, `{"quinto":{"refs":{"to":{"to":"c2","delete":"cascade"}}}}`))
	s.put("a", `{"to":"t"}`)
	s.ask(200, "ed", toReview)
	s.do(200, "ed", "DELETE", src+"2/records/t", "")
	s.until("the cascade has run", func() bool { return s.get(src+"/records").Len() == 0 })
	s.has(s.get(src), workInProgress)
}

func (s *site) upload(id, content string) (path string) {
	s.Helper()
	form := "--b\r\nContent-Disposition: form-data; name=\"attachment\"; filename=\"a.txt\"\r\n\r\n" + content + "\r\n--b--\r\n"
	return "attachments/" + text(s.do(0, "ed", "POST", src+"/records/"+id+"/attachment", form), "location")
}

func TestAFileStaysAsLongAsACopyNamesIt(t *testing.T) {
	s := open(t, "quinto.attachments_access", "record")
	first := s.upload("a", strings.Repeat("large", 10_000))
	s.do(401, "", "GET", first, "")
	s.publish()
	draft, undone := s.upload("a", "draft"), s.upload("a", "undone")
	s.do(404, "ed", "GET", draft, "")
	s.ask(200, "ed", toReview)
	s.ask(200, "ed", toRollback)
	s.do(404, "ed", "GET", undone, "")
	s.put("renamed", `{"attachment":`+string(member(s.get(src+"/records/a"), "attachment"))+`}`)
	s.do(200, "ed", "DELETE", src+"/records/a", "")
	s.publish()
	s.has(s.do(200, "", "GET", first, ""), "large")
	last := s.upload("renamed", "last")
	s.publish()
	s.do(404, "ed", "GET", first, "")
	s.do(200, "ed", "DELETE", workspace, "")
	s.has(s.do(200, "", "GET", last, ""), "last")
	s.do(200, "ed", "DELETE", "buckets", "")
	s.do(404, "admin", "GET", last, "")
}

func TestWhatIsPublishedOutlivesItsCreator(t *testing.T) {
	s := open(t, "user-data_delete_principals", "basicauth:admin")
	file := s.upload("a", "stays")
	s.publish()
	draft := s.upload("b", "stays too")
	s.do(200, "admin", "DELETE", "__user_data__/basicauth:ed", "")
	s.do(200, "rev", "GET", draft, "")
	s.serves(dst, "a")
	s.do(200, "", "GET", file, "")
	s.has(s.get(src), workInProgress)
	s.get(src + "/records/a") // or the next approval would withdraw it
	s.do(403, "ed", "GET", src+"/records/a", "")
	s.do(403, "ed", "GET", src, "")
	s.do(403, "ed", "PATCH", "buckets/main", `{"data":{"a":1}}`)
}

func TestReviewEventsArriveThoughTheFirstAttemptFails(t *testing.T) {
	var mu sync.Mutex
	got := map[string][]string{}
	receiver := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		mu.Lock()
		defer mu.Unlock()
		if got[r.URL.Path] = append(got[r.URL.Path], string(body)); len(got[r.URL.Path]) == 1 {
			w.WriteHeader(http.StatusBadGateway)
		}
	}))
	defer receiver.Close()
	s := open(t, "mail.debug_mailer", "true", "slack.reviews.webhook_url", receiver.URL+"/slack", "quinto.slack_principals", "basicauth:ed", "event_listeners", "h",
		"event_listeners.h.use", "quinto.webhook", "event_listeners.h.url", receiver.URL+"/hook", "event_listeners.h.events", "*.Review*",
		"event_listeners.h.secret", "whsec_"+strings.Repeat("c2VjcmV0", 4))
	t.Chdir(t.TempDir())
	hooks := `{"hooks":[{"event":"^.*Review","channel":"#reviews","recipients":["a@example.com"],"template":"{user_id}|{comment}|{changes_size_bytes}"}]}`
	s.do(403, "rev", "PATCH", src, `{"data":{"kinto-slack":`+hooks+`}}`)
	s.do(200, "ed", "PATCH", workspace, `{"data":{"kinto-slack":`+hooks+`,"kinto-emailer":`+hooks+`}}`)
	s.put("a", `{"title":"hello"}`)
	s.do(200, "ed", "PATCH", src, `{"data":{"status":"to-review","last_editor_comment":"look"}}`)
	s.do(200, "rev", "PATCH", src, `{"data":{"status":"work-in-progress","last_reviewer_comment":"<!here>"}}`)
	s.publish()
	s.until("all have arrived", func() bool {
		mails, _ := filepath.Glob("mail/*.eml")
		mu.Lock()
		defer mu.Unlock()
		return len(got["/slack"]) == 5 && len(got["/hook"]) == 5 && len(mails) == 4
	})
	for i, want := range []string{"ed|look|87", "rev|&lt;!here&gt;|", "ed|look|0", "rev||87"} {
		s.has([]byte(text(canon.Value(got["/slack"][i+1]), "text")), want)
	}
	s.has([]byte(got["/hook"][4]), `"event":"`+reviewApproved, `"changes_count":1`, `"uri":"/`+src)
}

func TestARollbackIsExactUnderConstraints(t *testing.T) {
	s := open(t)
	s.do(200, "ed", "PATCH", src, `{"data":{"quinto":{"unique":{"k":["k"]},"refs":{"up":{"to":"c","delete":"refuse","add":{"n":"1"}}}}}}`)
	s.put("a", `{"k":1}`)
	s.put("b", `{"k":2,"up":"a"}`)
	s.publish()
	s.put("b", `{"k":3}`)
	s.put("a", `{"k":2}`)
	s.put("c", `{"up":"a"}`)
	s.put("b", `{"k":1,"up":"c"}`)
	s.ask(200, "ed", toRollback)
	s.has(s.get(src+"/records"), string(s.get(dst+"/records")))
	s.do(409, "ed", "PUT", src+"/records/x", `{"data":{"k":1}}`)
	s.do(409, "ed", "PUT", src+"/records/x", `{"data":{"k":2}}`)
	s.do(409, "ed", "DELETE", src+"/records/a", "")
}

func TestAfterARestoreOnlyWhatWasApprovedIsSignedAgain(t *testing.T) {
	s := open(t)
	s.put("a", "{}")
	s.publish()
	s.put("draft", "{}")
	preview, destination := s.get(pre), s.get(dst)
	at, _ := member(destination, "last_modified").Int()
	s.Nodes[0].Write(s.Context(), func(*fsm.View) ([]fsm.Op, error) {
		return []fsm.Op{{Type: fsm.OpPut, Path: "/" + pre + "/records/draft", Data: []byte("{}")},
			{Type: fsm.OpSetListTimestamp, Path: "/" + dst + "/records", LastModified: fsm.Timestamp(at + 60_000), HasTime: true}}, nil
	})
	s.Stop(0)
	s.Start(0)
	s.until("it is signed", func() bool { return !canon.Equal(destination, s.get(dst)) })
	s.serves(dst, "a")
	s.has(s.get(pre), string(preview))
}

func TestARenamedDraftKeepsItsFile(t *testing.T) {
	s := open(t)
	file := s.upload("a", "text")
	s.put("b", `{"attachment":`+string(member(s.get(src+"/records/a"), "attachment"))+`}`)
	s.do(200, "ed", "DELETE", src+"/records/a", "")
	s.do(200, "ed", "GET", file, "")
	elsewhere := part("PUT", src+"2/records/b", string(s.get(src+"/records/b")))
	s.has(s.batch(403, "ed", part("PUT", src+"2", "{}"), elsewhere, part("PATCH", src+"2", `{"status":"to-review"}`)), "another collection")
	s.do(200, "ed", "DELETE", src+"/records/b", "")
	s.do(404, "ed", "GET", file, "")
}

// Mozilla's tests of a whole server look for these files without waiting.
func TestDebugFilesAreThereBeforeTheAnswer(t *testing.T) {
	for _, c := range []struct{ plugin, setting, value, files string }{
		{"kinto-emailer", "mail.debug_mailer", "true", "mail/*.eml"},
		{"kinto-slack", "slack.debug_dir", "slack", "slack/*.json"},
	} {
		t.Run(c.plugin, func(t *testing.T) {
			s := open(t, c.setting, c.value)
			t.Chdir(t.TempDir())
			hooks := `{"hooks":[{"event":"^.*Review","recipients":["a@example.com"],"template":"x"}]}`
			s.do(200, "admin", "PATCH", workspace, `{"data":{"`+c.plugin+`":`+hooks+`}}`)
			for n, status := range slices.Repeat([]string{toReview, workInProgress}, 20) {
				s.ask(200, "ed", status)
				if found, _ := filepath.Glob(c.files); len(found) != n+1 {
					t.Fatalf("%d files after %d events", len(found), n+1)
				}
			}
		})
	}
}

// A new leader with another file of keys would sign what no client takes.
func TestAllKeysAreOnlyReplacedOnRequest(t *testing.T) {
	s := open(t, renewSetting, "1")
	key, _ := ecdsa.GenerateKey(elliptic.P384(), rand.Reader)
	der, _ := x509.MarshalECPrivateKey(key)
	old, _ := os.ReadFile(s.key)
	next := pem.EncodeToMemory(&pem.Block{Type: "EC PRIVATE KEY", Bytes: der})
	s.put("a", "{}")
	os.WriteFile(s.key, next, 0o600)
	s.has(s.ask(409, "ed", toReview), "none of the keys")
	s.awaitRound()
	s.serves(dst)

	os.WriteFile(s.key, fmt.Appendf(nil, "%s\n%s", old, next), 0o600)
	s.publish()
	os.WriteFile(s.key, next, 0o600)
	s.put("b", "{}")
	s.publish()
	os.WriteFile(s.key, old, 0o600)
	s.ask(200, "ed", toResign)
	s.serves(dst, "a", "b")
}

func TestTheMetadataCountForTheSizeOfAnApproval(t *testing.T) {
	for _, resources := range []string{defaultResources, "main-workspace/c -> main/c"} {
		s := open(t, "signer.resources", resources, "history.exclude_resources", "/buckets/main /buckets/main-preview")
		s.do(200, "ed", "PATCH", src, `{"data":{"flags":["`+strings.Repeat("x", 240_000)+`"]}}`)
		s.imports(7, `{"a":"`+strings.Repeat("x", 940_000)+`"}`)
		s.has(s.ask(413, "ed", toReview), "more than one transaction holds")
		s.do(200, "ed", "DELETE", src+"/records?_limit=2", "")
		s.publish()
	}
}

func TestDraftsCanBeDeletedBeyondAQuota(t *testing.T) {
	s := open(t, "quinto.quota_bucket_bytes", "40000")
	s.put("a", `{"a":"`+strings.Repeat("x", 1000)+`"}`)
	s.put("b", `{"a":"`+strings.Repeat("x", 1000)+`"}`)
	s.publish()
	s.imports(1, `{"a":"`+strings.Repeat("x", 50_000)+`"}`)
	s.do(507, "ed", "PUT", src+"/records/c", "")
	s.put("b", `{"a":"`+strings.Repeat("x", 999)+`"}`)
	s.has(s.get(src), workInProgress)
	s.do(200, "admin", "DELETE", src+"/records/a", "")
	s.do(507, "ed", "PUT", src+"/records/b", `{"data":{"a":"`+strings.Repeat("x", 1000)+`"}}`)
}

func TestNothingIsSignedWithoutADamagedKey(t *testing.T) {
	s := open(t)
	good := text(vector(t, "signature"), "private_key")
	for _, damaged := range []string{"\ufeff" + good, " " + good, strings.Replace(good, "\nM", "\n?", 1), good[:len(good)/2], good[1:], good[len(good)/2:]} {
		os.WriteFile(s.key, []byte(damaged+"\n"+good), 0o600)
		s.has(s.do(503, "", "GET", "__heartbeat__", ""), `"signer":false`)
		s.ask(500, "ed", toResign)
	}
	os.WriteFile(s.key, []byte("# "+strings.ReplaceAll(good, "\n", "\n# ")+"\n"+good+"\n"+good), 0o600)
	s.ask(200, "ed", toResign)
}

// Clients that page with _before would miss one of two records with the same time.
func TestARollbackGivesNoTwoRecordsTheSameTime(t *testing.T) {
	s := open(t)
	s.put("a", "{}")
	s.put("b", "{}")
	s.publish()
	published, _ := member(s.get(dst+"/records/a"), "last_modified").Int()
	s.stage(fsm.Op{Type: fsm.OpPut, Path: "/" + src + "/records/b", Data: []byte("{}"), LastModified: fsm.Timestamp(published), HasTime: true, Exact: true})
	s.put("a", `{"n":1}`)
	s.ask(200, "ed", toRollback)
	if restored, _ := member(s.get(src+"/records/a"), "last_modified").Int(); restored >= published {
		t.Errorf("a has the time %d, and b has %d", restored, published)
	}
}

func TestARefusedRollbackNamesTheRecord(t *testing.T) {
	s := open(t)
	s.batch(200, "ed", part("PUT", src+"2", "{}"), part("PUT", src+"2/records/t", "{}"), part("PATCH", src, `{"quinto":{"refs":{"to":{"to":"c2"}}}}`))
	s.put("a", `{"to":"t"}`)
	s.publish()
	s.put("a", "{}")
	s.do(200, "ed", "DELETE", src+"2/records/t", "")
	s.has(s.ask(400, "ed", toRollback), "Record 'a'")
}

func TestAWriterOfTheBucketCreatesASourceWhoseGroupsAndCopiesAreNamed(t *testing.T) {
	s := open(t, "signer.resources", "main-workspace/c -> main/c\n  main-workspace/c2 -> main/c2\n  main-workspace/c3 -> main/c3")
	rule := func(group string) string {
		return `{"data":{"quinto":{"rules":{"check":[{"on":["delete"],"if":"member('` + group + `')","else":"No."}]}}}}`
	}
	s.do(201, "ed", "PUT", "buckets/main/collections/votes", `{"data":{"quinto":{"refs":{"to":{"to":"c2","delete":"cascade"}}}}}`)
	s.do(201, "ed", "PUT", src+"2", rule("c2-reviewers"))
	s.do(200, "ed", "PATCH", src, rule("c3-editors"))
	s.do(200, "ed", "PATCH", workspace, `{"permissions":{"collection:create":["basicauth:eve"],"group:create":["basicauth:eve"]}}`)
	s.has(s.do(403, "eve", "PUT", src+"3", ""), "A rule names this group")
	s.do(201, "ed", "PUT", src+"3", "")
}

// Its port may have been allowed earlier, or on the server that it is imported from.
func TestAWebhookThatIsNotAllowedStopsNoSource(t *testing.T) {
	s := open(t, renewSetting, "1")
	hooks := canon.Value(`{"webhooks":{"h":{"url":"https://example.com:9443/"}}}`)
	s.Nodes[0].Write(s.Context(), func(v *fsm.View) ([]fsm.Op, error) {
		o, err := v.Get("/" + src)
		return []fsm.Op{{Type: fsm.OpPut, Path: o.Path, Data: canon.Set(o.Data, "quinto", hooks), ACL: o.ACL}}, err
	})
	s.has(s.get(src), "9443")
	before := s.serves(dst)
	s.put("a", "{}")
	s.until("it is renewed", func() bool { return !canon.Equal(before, s.serves(dst)) })
}

func TestNoReviewIsAskedForMetadataThatCouldNotBePublished(t *testing.T) {
	s := open(t, "signer.resources", "main-workspace/c -> main/c")
	s.has(s.do(413, "ed", "PATCH", src, `{"data":{"status":"to-review","flags":["`+strings.Repeat("x", MaxMetadataBytes)+`"]}}`), "KiB of metadata")
}
