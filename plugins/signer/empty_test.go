package signer

import (
	"fmt"
	"sync/atomic"
	"testing"

	"quinto/fsm/canon"
)

func TestAnEmptySignatureReplacesNoRealOne(t *testing.T) {
	var signature atomic.Value
	signature.Store("") // as in Mozilla's tests of attachments, which never have another one
	s := open(t, append(withStandIn(t, "main-workspace.c", func() []byte {
		return fmt.Appendf(nil, `[{"signature":%q,"x5u":"","ref":""}]`, signature.Load())
	}), renewSetting, "1")...)
	signature.Store("real")
	s.put("a", "{}")
	s.publish()
	s.put("b", "{}")
	s.ask(200, "ed", toReview)
	signature.Store("")
	s.ask(500, "rev", toSign)
	s.ask(500, "ed", toResign)
	s.awaitRound()
	s.do(404, "", "GET", dst+"/records/b", "")
	for _, published := range []canon.Value{s.get(pre), s.get(dst)} {
		s.has(published, `"signature":"real"`)
	}
}

func TestAnEmptySignatureIsRenewedWhenAutographIsBack(t *testing.T) {
	var signature atomic.Value
	signature.Store("")
	s := open(t, append(withStandIn(t, "main-workspace.c", func() []byte {
		return fmt.Appendf(nil, `[{"signature":%q,"x5u":"","ref":""}]`, signature.Load())
	}), renewSetting, "1")...)
	s.put("a", "{}")
	s.publish()
	signature.Store("real")
	s.awaitRound()
	s.has(s.get(dst), `"signature":"real"`)
}
