package signer

import (
	"strings"
	"testing"

	"quinto/api/config"
	"quinto/fsm"
	"quinto/fsm/canon"
	"quinto/node"
	"quinto/plugins"
)

func TestAChosenTimeHidesNothingFromAReviewer(t *testing.T) {
	s := open(t)
	s.do(400, "ed", "PUT", src+"/records/a", `{"data":{"last_modified":-9223372036854775808}}`)
	seen := member(s.get(src), "last_modified")
	for _, chosen := range []string{"0", string(seen)} {
		s.do(200, "ed", "PATCH", src, `{"data":{"n":`+chosen+`,"last_modified":`+chosen+`}}`)
		if now := member(s.get(src), "last_modified"); canon.Compare(now, seen) <= 0 {
			t.Errorf("the time was %s, and is %s", seen, now)
		}
	}
}

func TestTheCounterOfAnErasureLeavesACopyAlone(t *testing.T) {
	s := open(t, "signer.resources", "main-workspace/c -> main/c", "user-data_delete_principals", "basicauth:admin")
	s.put("a", `{"n":1}`)
	s.publish()
	s.do(201, "ed", "PUT", dst+"2", `{"permissions":{"record:create":["basicauth:eve"]}}`)
	s.do(201, "eve", "PUT", dst+"2/records/r", `{"data":{"to":"a"}}`)
	s.do(200, "ed", "PATCH", dst+"2", `{"data":{"quinto":{"refs":{"to":{"to":"c","delete":"cascade","add":{"n":"5"}}}}}}`)
	s.do(200, "admin", "DELETE", "__user_data__/basicauth:eve", "")
	s.has(s.serves(dst, "a"), `"n":1`)
}

func TestBeingFirstGivesNoRightsOverOtherTeams(t *testing.T) {
	s := open(t)
	s.do(200, "admin", "PUT", workspace, `{"permissions":{"write":[],"collection:create":["system.Authenticated"],"group:create":["system.Authenticated"]}}`)
	s.do(201, "ann", "PUT", src+"2", "")
	s.do(403, "ed", "PATCH", dst+"2", `{"permissions":{"read":[]}}`)
	s.do(403, "ed", "PUT", workspace+"/groups/c3-reviewers", "")
	s.do(403, "ed", "POST", workspace+"/groups", `{"data":{"id":"c3-editors"}}`)
	s.do(201, "ed", "PUT", workspace+"/groups/friends", "")
	s.stage(fsm.Op{Type: fsm.OpPut, Path: "/" + workspace + "/groups/c3-reviewers", Data: []byte(`{"members":[]}`), ACL: fsm.OwnACL("basicauth:ed")})
	s.has(s.do(403, "ann", "PUT", src+"3", ""), "somebody else")
	s.do(200, "ed", "PATCH", workspace+"/groups/c3-reviewers", `{"permissions":{"write":[]}}`)
	s.has(s.do(403, "ann", "PUT", src+"3", ""), "somebody else")
}

// Groups can be older than their source's line in the settings. Who could create them then is not known.
func TestAnOldGroupOfAStrangerGetsNoRights(t *testing.T) {
	s := open(t)
	const group = "/" + workspace + "/groups/c2-reviewers"
	s.do(200, "admin", "PUT", workspace, `{"permissions":{"write":["/`+workspace+`/groups/staff"]}}`)
	s.do(201, "admin", "PUT", workspace+"/groups/staff", `{"data":{"members":["basicauth:ann"]}}`)
	old := fsm.Op{Type: fsm.OpPut, Path: group, Data: []byte(`{"members":["basicauth:ed"]}`), Members: []string{"basicauth:ed"}}
	for _, old.ACL = range []fsm.ACL{nil, fsm.OwnACL("basicauth:ed")} {
		s.stage(old)
		s.has(s.do(403, "admin", "PUT", src+"2", ""), "somebody else")
	}
	s.do(200, "ann", "PATCH", group[1:], `{"permissions":{"write":["basicauth:ann"]}}`)
	s.do(201, "admin", "PUT", src+"2", "")
}

func TestAnOldPrivateFileCannotBePublished(t *testing.T) {
	s := open(t, "quinto.attachments_access", "record", "attachment.keep_old_files", "true")
	file := s.upload("a", "secret")
	record := string(canon.Delete(s.get(src+"/records/a"), "last_modified"))
	s.batch(403, "ed", part("DELETE", src, "{}"), part("PUT", src, "{}"), part("PUT", src+"/records/a", record), part("PATCH", src, `{"status":"to-review"}`))
	s.batch(200, "ed", part("DELETE", src, "{}"), part("PUT", src, "{}"))
	s.put("a", record)
	s.ask(403, "ed", toReview)
	s.do(200, "ed", "DELETE", src+"/records/a", "")
	s.put("a", strings.Replace(record, `"location":"`, `"location":"https://earlier.example.com/`, 1))
	s.ask(403, "ed", toReview)
	s.do(401, "", "GET", file, "")
}

func TestLargeAnswersHaveABound(t *testing.T) {
	s := open(t)
	large := `"` + strings.Repeat("x", 900_000) + `"`
	s.do(413, "ed", "PATCH", src, `{"data":{"status":"to-resign","flags":`+large+`}}`)
	s.imports(3, `{"a":`+large+`}`)
	s.publish()
	read := part("GET", dst+"/changeset?_expected=0", "{}")
	s.has(s.batch(200, "", strings.Repeat(read+",", 24)+read), `"status":200`, `"status":413`)
}

func TestAnEditorCannotSilenceTheMailsOfHisBucket(t *testing.T) {
	s := open(t)
	s.do(200, "admin", "PATCH", workspace, `{"data":{"kinto-emailer":{"hooks":[{"event":"none","recipients":["a@example.com"],"template":"x"}]}}}`)
	s.do(403, "ed", "PATCH", src, `{"data":{"kinto-emailer":{"hooks":[]}}}`)
}

func TestTheMetadataOfACopyCannotDisturbIt(t *testing.T) {
	s := open(t)
	s.do(403, "ed", "PATCH", pre, `{"data":{"quinto":{"refs":{"to":{"to":"c"}}}}}`)
	s.do(200, "ed", "PATCH", dst, `{"data":{"quinto":{"indexes":{"n":{"fields":["n"]}}},"last_modified":0}}`)
	s.serves(dst)
}

func TestNoClientTakesARecordForATombstone(t *testing.T) {
	s := open(t)
	for value, want := range map[string]int{"[]": 400, "{}": 400, "1": 400, "false": 201} {
		s.do(want, "ed", "POST", src+"/records", `{"data":{"deleted":`+value+`}}`)
	}
}

func TestAFormerEditorCannotChangeHisDrafts(t *testing.T) {
	s := open(t)
	const group, draft = workspace + "/groups/c-editors", src + "/records/a"
	s.do(200, "ed", "PATCH", group, `{"data":{"members":["basicauth:ed","basicauth:ann"]}}`)
	s.do(201, "ann", "PUT", draft, "")
	s.do(200, "ed", "PATCH", group, `{"data":{"members":["basicauth:ed"]}}`)
	s.ask(200, "ed", toReview)
	s.do(403, "ann", "PATCH", draft, `{"data":{"n":1}}`)
	s.do(403, "ann", "PATCH", draft, `{"permissions":{"write":["system.Everyone"]}}`)
	s.do(403, "ann", "DELETE", draft, "")
	s.do(403, "ann", "DELETE", src+"/records", "")
	s.ask(200, "rev", toSign)
	s.do(200, "ed", "PATCH", src, `{"permissions":{"record:create":["basicauth:ann"]}}`)
	s.do(200, "ann", "PATCH", draft, `{"data":{"n":1}}`)
}

func TestAStrangersNewSourceReplacesNoRecords(t *testing.T) {
	s := open(t)
	s.put("a", "{}")
	s.publish()
	s.do(200, "ed", "DELETE", workspace, "")
	s.do(201, "ed", "PUT", workspace, `{"permissions":{"collection:create":["system.Authenticated"],"group:create":["system.Authenticated"]}}`)
	s.has(s.do(403, "eve", "PUT", src, ""), "has records")
	s.serves(dst, "a")
	s.do(201, "ed", "PUT", src, "")
	s.serves(dst)
}

// Its creator may have named a writer of the bucket, and have been erased since.
func TestTheWritersOfAnOldGroupProveNothing(t *testing.T) {
	s := open(t, "user-data_delete_principals", "basicauth:admin")
	const group = workspace + "/groups/c2-reviewers"
	old := fsm.Op{Type: fsm.OpPut, Path: "/" + group, Data: []byte(`{"members":["basicauth:eve"]}`), Members: []string{"basicauth:eve"}, ACL: fsm.OwnACL("basicauth:ed")}
	s.stage(old)
	s.do(403, "ed", "PUT", src+"2", "")
	const checked = `{"data":{"members":["basicauth:rev","basicauth:ann"]},"permissions":{"write":[]}}`
	s.do(200, "ed", "PUT", group, checked)
	s.stage(old)
	s.do(403, "ed", "PUT", src+"2", "")
	s.do(200, "ed", "PUT", group, `{"data":{"members":["basicauth:eve","basicauth:ann"]}}`)
	s.do(403, "ed", "PUT", src+"2", "")
	s.do(200, "admin", "DELETE", "__user_data__/basicauth:ann", "")
	s.do(403, "ed", "PUT", src+"2", "")
	s.do(200, "ed", "PUT", group, checked)
	s.do(200, "ed", "PATCH", group, `{"data":{"title":"reviewers"}}`)
	s.do(200, "admin", "DELETE", "__user_data__/basicauth:ann", "")
	s.do(201, "ed", "PUT", src+"2", "")
}

func TestAnErasedMemberDoesNotComeBackWithHisGroup(t *testing.T) {
	s := open(t, "user-data_delete_principals", "basicauth:admin")
	const group = workspace + "/groups/c-reviewers"
	s.do(200, "ed", "PATCH", group, `{"data":{"members":["basicauth:ann","basicauth:rev"]}}`)
	s.do(200, "ed", "DELETE", src, "")
	s.do(200, "admin", "DELETE", "__user_data__/basicauth:rev", "")
	s.do(201, "ed", "PUT", src, "")
	s.has(s.get(group), `["basicauth:ann"]`)
}

func TestAVariableForAnUnnamedCollectionIsRefused(t *testing.T) {
	var s Signer
	s.resources, _ = parseResources(defaultResources + "\nmain-workspace/a-b -> other/a")
	for scope, refused := range map[string]bool{"": false, "MAIN_WORKSPACE_": false, "MAIN_WORKSPACE_A_B_": false, "UNUSED_": false, "MAIN_WORKSPACE_C_": true} {
		for _, name := range []string{"TO_REVIEW_ENABLED", "ECDSA_PRIVATE_KEY_FILE"} {
			if err := s.checkVariables([]string{"SIGNER_" + scope + name}); (err != nil) != refused {
				t.Errorf("%s%s: %v", scope, name, err)
			}
		}
	}
}

func TestAVariableForAnUnnamedCollectionStopsTheStart(t *testing.T) {
	const variable = "SIGNER_MAIN_WORKSPACE_C_TO_REVIEW_ENABLED"
	settings, err := config.Load(config.Options{Modules: plugins.Registered().Modules(),
		Flags:   map[string]string{"quinto.data_dir": t.TempDir(), config.HostKey: "127.0.0.1", config.PortKey: "0"},
		Environ: []string{"KINTO_INCLUDES=kinto_remote_settings", "KINTO_SIGNER_ECDSA_PRIVATE_KEY=key.pem", "KINTO_" + variable + "=true"}})
	if err != nil {
		t.Fatal(err)
	}
	n, err := node.Setup{Config: settings}.Open(t.Context())
	if err == nil {
		n.Close()
	}
	if err == nil || !strings.Contains(err.Error(), variable) {
		t.Errorf("the start: %v", err)
	}
}

// A reference can refuse the deletion of its target, which would keep a record from being withdrawn.
func TestAStrangerCannotReferToACopy(t *testing.T) {
	s := open(t, "signer.resources", "main-workspace/c -> main/c")
	s.do(200, "ed", "PATCH", "buckets/main", `{"permissions":{"write":["basicauth:eve"]}}`)
	const toCopy = `{"data":{"quinto":{"refs":{"to":{"to":"c"}}}}}`
	s.has(s.do(403, "eve", "PUT", dst+"2", toCopy), "Only writers of /"+src)
	s.do(201, "eve", "PUT", dst+"2", `{"data":{"quinto":{"refs":{"to":{"to":"c2"}}}}}`)
	s.do(403, "eve", "PATCH", dst+"2", toCopy)
	s.do(200, "ed", "PATCH", dst+"2", toCopy)
	s.do(200, "eve", "PATCH", dst+"2", `{"data":{"title":"votes"}}`)
}

func TestTheMetadataOfACopyHaveABound(t *testing.T) {
	s := open(t)
	s.has(s.do(413, "ed", "PATCH", dst, `{"data":{"a":"`+strings.Repeat("x", MaxMetadataBytes)+`"}}`), "KiB of metadata")
}

func TestTheBucketOfACopyCountsAtOnceForItsCreator(t *testing.T) {
	s := open(t, "quinto.quota_user_bytes", "100000", "signer.resources", "main-workspace/c -> main/c\n  main-workspace/c2 -> other/c2")
	large := part("PUT", "buckets/other/groups/g", `{"a":"`+strings.Repeat("x", 200_000)+`"}`)
	s.has(s.batch(200, "ed", part("PUT", src+"2", "{}"), large), `"status":201`, `"status":507`)
}
