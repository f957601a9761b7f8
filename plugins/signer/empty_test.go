package signer

import (
	"fmt"
	"strings"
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

// Caches keep the changeset that does not verify, so the right one needs another timestamp.
func TestTheFirstRealSignatureGetsANewTimestamp(t *testing.T) {
	for name, replace := range map[string]func(*site){
		"by hand": func(s *site) { s.ask(200, "ed", toResign) },
		"by the schedule": func(s *site) {
			s.until("it is renewed", func() bool { return strings.Contains(string(s.get(dst)), `"signature":"real"`) })
		},
	} {
		t.Run(name, func(t *testing.T) {
			var signature atomic.Value
			signature.Store("")
			s := open(t, append(withStandIn(t, "main-workspace.c", func() []byte {
				return fmt.Appendf(nil, `[{"signature":%q,"x5u":"","ref":""}]`, signature.Load())
			}), renewSetting, "1")...)
			s.put("a", "{}")
			s.publish()
			timestamp := func() canon.Value { return member(s.do(200, "", "GET", dst+"/changeset?_expected=0", ""), "timestamp") }
			before := timestamp()
			signature.Store("real")
			if replace(s); canon.Equal(before, timestamp()) {
				t.Errorf("the timestamp is still %s", before)
			}
		})
	}
}
