package signer

import (
	"encoding/base64"
	"encoding/pem"
	"testing"

	"quinto/fsm"
	"quinto/fsm/canon"
	"quinto/plugins"
)

var dropReceipt = receipts.Delete(rowOf(receipts, "/"+dst))

func TestOnlyAnApprovalSignsAlteredRecords(t *testing.T) {
	withdrawn := func(collection fsm.Path) fsm.Op {
		return fsm.Op{Type: fsm.OpPut, Path: "/" + collection + "/records/old", Data: []byte("{}"), LastModified: 1, HasTime: true}
	}
	for name, ops := range map[string][]fsm.Op{
		"a restore brings a record back to both": {withdrawn(src), withdrawn(dst)},
		"an import is cut off":                   {dropReceipt, {Type: fsm.OpDelete, Path: "/" + dst + "/records/a", LastModified: 1, HasTime: true}},
	} {
		t.Run(name, func(t *testing.T) {
			s := open(t, renewSetting, "1")
			s.put("a", "{}")
			s.publish()
			s.stage(ops...)
			before := s.get(dst)
			s.awaitRound()
			s.ask(409, "ed", toResign)
			s.do(0, "ed", "DELETE", src+"/records/old", "")
			s.put("b", "{}")
			s.ask(409, "ed", toRollback)
			s.has(s.get(dst), string(before))
			s.publish()
			s.serves(dst, "a", "b")
		})
	}
}

func TestAnImportedSignatureIsRenewedIfItVerifies(t *testing.T) {
	s := open(t, renewSetting, "1")
	s.put("a", "{}")
	s.publish()
	s.put("draft", "{}")
	s.stage(dropReceipt)
	s.ask(200, "ed", toResign)
	s.stage(dropReceipt)
	before := s.get(dst)
	s.until("it is renewed", func() bool { return !canon.Equal(before, s.get(dst)) })
	s.serves(dst, "a")
}

func TestARecordWithAnotherTimeIsSignedAgain(t *testing.T) {
	s := open(t)
	s.put("a", "{}")
	s.publish()
	before := s.get(dst)
	s.stage(fsm.Op{Type: fsm.OpPut, Path: "/" + dst + "/records/a", Data: []byte("{}"), LastModified: 1, HasTime: true})
	s.Stop(0)
	s.Start(0)
	s.until("it is signed", func() bool { return !canon.Equal(before, s.get(dst)) })
	s.serves(dst, "a")
}

func TestAlteredRecordsWithARetiredKeyCanBeApproved(t *testing.T) {
	s := open(t)
	s.put("a", "{}")
	s.publish()
	restored, _ := receipts.Put(rowOf(receipts, "/"+dst), receipt{Keys: []string{"retired"}})
	s.stage(restored, fsm.Op{Type: fsm.OpPut, Path: "/" + dst + "/records/old", Data: []byte("{}")})
	s.publish()
	s.serves(dst, "a")
}

func TestARenewalLeavesAnImportedTimestamp(t *testing.T) {
	s := open(t, renewSetting, "1")
	s.awaitRound() // which publishes another collection
	before := s.serves(dst)
	s.stage(dropReceipt, fsm.Op{Type: fsm.OpPut, Path: "/" + dst, Data: canon.Delete(canon.Delete(s.get(dst), "id"), "last_modified"),
		ACL: fsm.NewACL(map[string][]string{"read": {plugins.Everyone}}), LastModified: 1, HasTime: true})
	s.awaitRound()
	s.awaitRound()
	s.has(member(s.serves(dst), "timestamp"), string(member(before, "timestamp")))
}

func TestASignatureCannotBringItsOwnKey(t *testing.T) {
	block, _ := pem.Decode([]byte(text(vector(t, "signature"), "public_key")))
	changeset := open(t).serves(dst)
	signature := withText(member(member(changeset, "metadata"), "signature"), "public_key", base64.StdEncoding.EncodeToString(block.Bytes))
	body := payloadOf(member(changeset, "changes"), member(changeset, "timestamp"))
	if right, err := (receipt{}).verifies(&autograph{}, newMessage(body), canon.Set(nil, "signature", signature)); right || err != nil {
		t.Errorf("a stranger's signature counts as Autograph's: %v", err)
	}
}

// Caches keep a changeset under its timestamp.
func TestABrokenSignatureIsRepairedUnderANewTimestamp(t *testing.T) {
	for _, byHand := range []bool{false, true} {
		s := open(t, "signer.resources", "main-workspace/c -> main/c")
		s.put("a", "{}")
		s.publish()
		before := s.get(dst)
		broken, _ := member(s.serves(dst, "a"), "timestamp").Int()
		broken++
		s.stage(fsm.Op{Type: fsm.OpSetListTimestamp, Path: "/" + dst + "/records", LastModified: fsm.Timestamp(broken), HasTime: true})
		if byHand {
			s.ask(200, "ed", toResign)
		} else {
			s.Stop(0)
			s.Start(0)
		}
		s.until("it is signed", func() bool { return !canon.Equal(before, s.get(dst)) })
		if at, _ := member(s.serves(dst, "a"), "timestamp").Int(); at <= broken {
			t.Errorf("by hand %t: the timestamp is %d, and was %d", byHand, at, broken)
		}
	}
}

func TestAnApprovalOfAlteredRecordsGivesThemANewTimestamp(t *testing.T) {
	s := open(t)
	s.stage(fsm.Op{Type: fsm.OpPut, Path: "/" + src + "/records/old", Data: []byte("{}")}, fsm.Op{Type: fsm.OpPut, Path: "/" + dst + "/records/old", Data: []byte("{}")})
	broken := member(s.do(200, "", "GET", dst+"/changeset?_expected=0", ""), "timestamp")
	s.publish()
	if at := member(s.serves(dst, "old"), "timestamp"); canon.Compare(at, broken) <= 0 {
		t.Errorf("the timestamp is %s, and was %s", at, broken)
	}
}

func TestAFrozenSourceStopsNoRenewal(t *testing.T) {
	s := open(t, renewSetting, "1")
	s.stage(fsm.Op{Type: fsm.OpPutSystemRow, Path: fsm.FrozenList.Child("main-workspace"), Data: []byte("{}")})
	before := s.get(dst)
	s.until("it is renewed", func() bool { return !canon.Equal(before, s.get(dst)) })
	s.serves(dst)
}
