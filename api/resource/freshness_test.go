package resource

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"quinto/api/config"
	"quinto/api/protocol"
	"quinto/fsm"
)

type agedNode struct{ Node }

func (agedNode) Staleness() time.Duration { return 1499500 * time.Microsecond }

func TestBoundOnStaleness(t *testing.T) {
	const bound, level = "quinto-max-staleness", "quinto-consistency"
	s := &Service{node: agedNode{}, cfg: &config.Config{Cluster: config.Cluster{AnonymousStaleness: 2 * time.Second}}}
	for _, c := range []struct {
		path   string
		header protocol.Header
		level  fsm.Level
		says   string
	}{
		{"/buckets", protocol.Header{bound: "1500"}, fsm.Session, "1500"},
		{"/buckets", protocol.Header{bound: "1499"}, fsm.Linearizable, "0"},
		{"/buckets", protocol.Header{bound: "0", level: "stale"}, fsm.Linearizable, "0"},
		{"/buckets", protocol.Header{bound: "9000", level: "linearizable"}, fsm.Linearizable, "0"},
		{"/buckets", nil, fsm.Session, "1500"},
		{"/buckets", protocol.Header{"authorization": "x"}, fsm.Linearizable, ""},
		{"/buckets", protocol.Header{level: "linearizable"}, fsm.Linearizable, ""},
		{"/buckets?_expected=5", nil, fsm.Linearizable, ""},
		{"/openid/a/token", nil, fsm.Linearizable, ""},
	} {
		path, query, _ := strings.Cut(c.path, "?")
		f, err := s.freshnessFor(&protocol.Request{Method: "GET", Path: path, Query: query, Header: c.header})
		if says := (&protocol.Response{Header: f.header}).Get(protocol.StalenessHeader); err != nil || f.Level != c.level || says != c.says {
			t.Errorf("%+v: %+v, %v", c, f, err)
		}
	}
	for _, text := range []string{"", "-1", "2s", "1.5", fmt.Sprint(int64(1) << 32)} {
		if _, err := demandOf(&protocol.Request{Header: protocol.Header{bound: text}}); err == nil {
			t.Errorf("%q is accepted", text)
		}
	}
}
