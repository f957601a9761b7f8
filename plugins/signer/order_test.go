package signer

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"
	"time"

	"quinto/fsm"
)

const monitor = "buckets/monitor/collections/changes/changeset?_expected=0"

// awaitNews waits until a client that has polled at a timestamp hears of a destination.
func (s *site) awaitNews(since []byte, id string) {
	s.Helper()
	s.until("monitor/changes has "+id, func() bool {
		news := s.do(200, "", "GET", fmt.Sprintf("%s&_since=%s&bucket=main&collection=%s", monitor, since, id), "")
		return member(news, "changes").Len() > 0
	})
}

func TestAPublicationThatWasOvertakenIsStillAnnounced(t *testing.T) {
	var meanwhile atomic.Pointer[func()]
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		if f := meanwhile.Swap(nil); f != nil {
			(*f)()
		}
		json.NewEncoder(w).Encode([]map[string]string{{"signature": "s", "x5u": "", "ref": ""}})
	}))
	t.Cleanup(server.Close)
	const own = "signer.main-workspace.c2."
	s := open(t, "changes.resources", "/buckets/main", renewSetting, "4", own+"signer_backend", autographBackend, own+reviewSetting, "false",
		own+"autograph.server_url", server.URL, own+"autograph.hawk_id", "i", own+"autograph.hawk_secret", "s")
	s.batch(200, "ed", part("PUT", src+"2", "{}"), part("PUT", src+"2/records/a", "{}"))
	s.put("a", "{}")
	s.ask(200, "ed", toReview)
	polled := make(chan []byte, 1)
	overtake := func() {
		s.ask(200, "rev", toSign)
		polled <- member(s.do(200, "", "GET", monitor, ""), "timestamp")
	}
	meanwhile.Store(&overtake)
	s.do(200, "ed", "PATCH", src+"2", `{"data":{"status":"to-sign"}}`)
	s.awaitNews(<-polled, "c2")
}

func TestACollectionAheadOfTheClockHidesNoOther(t *testing.T) {
	s := open(t, "changes.resources", "/buckets/main", renewSetting, "2")
	s.do(201, "ed", "PUT", src+"2", "")
	ahead := fsm.Op{Type: fsm.OpSetListTimestamp, Path: "/" + dst + "2/records", LastModified: fsm.Timestamp(time.Now().Add(time.Hour).UnixMilli()), HasTime: true}
	s.stage(ahead)
	s.do(200, "ed", "PATCH", src+"2", `{"data":{"status":"to-resign"}}`)
	s.put("a", "{}")
	s.publish()
	s.awaitNews(fmt.Append(nil, ahead.LastModified), "c")
	s.serves(dst, "a")
	s.until("the table is trimmed", func() bool {
		var l fsm.ListInfo
		s.Nodes[0].Write(s.Context(), func(v *fsm.View) (_ []fsm.Op, err error) {
			l, err = v.List("/signer/all/publications")
			return nil, err
		})
		return l.Count == 1
	})
}
