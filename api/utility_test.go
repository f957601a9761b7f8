package api

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"os"
	"path/filepath"
	"runtime/debug"
	"strings"
	"testing"

	"quinto/api/protocol"
	"quinto/fsm"
)

func TestHeartbeat(t *testing.T) {
	s := start(t, nil)
	a := s.send(t, "GET", "/v1/__heartbeat__", nil, "")
	want := `{"storage":true,"permission":true,"cache":true,"ready":true,"writable":true,"leader":true,"revision":0,"role":"leader","lag":0}`
	if a.StatusCode != http.StatusOK || string(a.body) != want {
		t.Errorf("%d %s, want %s", a.StatusCode, a.body, want)
	}
	s.node.full = errors.New("disk full")
	if a := s.send(t, "GET", "/v1/__heartbeat__", nil, ""); a.StatusCode != http.StatusServiceUnavailable {
		t.Errorf("full disk: %d %s", a.StatusCode, a.body)
	}
	s.node.full, s.node.broken = nil, errors.New("no leader")
	a = s.send(t, "GET", "/v1/__heartbeat__", nil, "")
	want = `{"storage":false,"permission":false,"cache":true,"ready":false,"writable":true,"leader":false,"revision":0,"role":"leader","lag":0}`
	if a.StatusCode != http.StatusServiceUnavailable || string(a.body) != want {
		t.Errorf("%d %s, want %s", a.StatusCode, a.body, want)
	}
	if a := s.send(t, "GET", "/v1/__lbheartbeat__", nil, ""); a.StatusCode != http.StatusOK || string(a.body) != "{}" {
		t.Errorf("%d %s", a.StatusCode, a.body)
	}
	s.node.spare = errors.New("cut off")
	checkError(t, s.send(t, "GET", "/v1/__lbheartbeat__", nil, ""), 503, 201)
}

func TestVersionIsNotThatOfAnotherProgram(t *testing.T) {
	const module = "example.com/quinto"
	theirs := debug.Module{Path: "example.com/billing", Version: "v7.0.0"}
	for want, info := range map[Version]debug.BuildInfo{
		{"quinto", "1.2.3", "abc", "https://" + module}: {Main: debug.Module{Path: module, Version: "v1.2.3"}},
		{"quinto", "1.2.3", "", "https://" + module}:    {Main: theirs, Deps: []*debug.Module{{Path: module, Version: "v1.2.3"}}},
		{"quinto", unreleased, "", "https://" + module}: {Main: theirs, Deps: []*debug.Module{{Path: module, Version: "v0.0.0"}}},
	} {
		info.Settings = []debug.BuildSetting{{Key: "vcs.revision", Value: "abc"}}
		if got := versionOf(module, &info); got != want {
			t.Errorf("%v, want %v", got, want)
		}
	}
}

func TestVersion(t *testing.T) {
	s := start(t, nil)
	var v Version
	if a := s.send(t, "GET", "/v1/__version__", nil, ""); json.Unmarshal(a.body, &v) != nil || v.Name != "quinto" || v.Version != "1.2.3" {
		t.Errorf("%d %s", a.StatusCode, a.body)
	}
	file := filepath.Join(t.TempDir(), "version.json")
	if err := os.WriteFile(file, []byte(`{ "name": "mine" }`), 0o600); err != nil {
		t.Fatal(err)
	}
	s = start(t, func(o *Options) { o.Config.Project.VersionJSONPath = file })
	if a := s.send(t, "GET", "/v1/__version__", nil, ""); string(a.body) != `{"name":"mine"}` {
		t.Errorf("the file does not win: %s", a.body)
	}
}

func TestClusterStatus(t *testing.T) {
	s := start(t, func(o *Options) { o.Config.StatusPrincipals = []string{"system.Everyone"} })
	a := s.send(t, "GET", "/v1/__cluster__", nil, "")
	want := `{"leader":"n1","term":7,"revision":3,"members":[{"name":"n1","role":"leader","suffrage":"voter","http":"","cluster":"","revision":3,"lag":0,"ready":true}]}`
	if a.StatusCode != http.StatusOK || string(a.body) != want {
		t.Errorf("%d %s, want %s", a.StatusCode, a.body, want)
	}
	var hash fsm.NodeHash
	a = s.send(t, "GET", "/v1/__cluster__/hash?revision=0", nil, "")
	if err := json.Unmarshal(a.body, &hash); err != nil || a.StatusCode != http.StatusOK || hash.Name != "n1" || len(hash.State) != 64 || len(hash.Full) != 64 {
		t.Errorf("%d %s", a.StatusCode, a.body)
	}
	for _, query := range []string{"revision=x", "revision=9%", "revison=9", "revision=0&revision=9"} {
		checkError(t, s.send(t, "GET", "/v1/__cluster__/hash?"+query, nil, ""), 400, 107)
	}
}

// Only the principals in the setting see the cluster, wherever the request comes from.
func TestClusterStatusIsGuarded(t *testing.T) {
	s := start(t, func(o *Options) { o.Config.StatusPrincipals = []string{"basicauth:admin"} })
	allowed := http.Header{"Authorization": {"yes"}}
	s.service.answer = func(_ context.Context, r *protocol.Request) *protocol.Response {
		if r.Path != "/" || r.Method != http.MethodGet {
			t.Errorf("%s %s", r.Method, r.Path)
		}
		if r.Header["authorization"] == "yes" {
			return &protocol.Response{Status: 200, Body: []byte(`{"user":{"id":"basicauth:admin","principals":["basicauth:admin","system.Everyone"]}}`)}
		}
		return &protocol.Response{Status: 200, Body: []byte(`{"project_name":"kinto"}`)}
	}
	stranger := func(s *testServer, header http.Header) {
		t.Helper()
		checkError(t, s.send(t, "GET", prefix+ClusterPath, header, ""), 403, 121)
		if a := s.send(t, "GET", prefix+HashPath, header, ""); a.StatusCode != http.StatusOK || !strings.HasPrefix(string(a.body), `{"cluster_id":"`) || strings.Count(string(a.body), ":") != 1 {
			t.Errorf("a stranger is told %d %s", a.StatusCode, a.body)
		}
	}
	stranger(s, nil)
	for _, path := range []string{ClusterPath, HashPath} {
		if a := s.send(t, "GET", prefix+path, allowed, ""); a.StatusCode != http.StatusOK {
			t.Errorf("an allowed principal: %d %s", a.StatusCode, a.body)
		}
	}
	s = start(t, func(o *Options) { o.Config.ClusterPrincipals = []string{"basicauth:admin"} })
	s.service.answer = func(context.Context, *protocol.Request) *protocol.Response {
		return &protocol.Response{Status: 200, Body: []byte(`{"user":{"id":"basicauth:admin","principals":["basicauth:admin"]}}`),
			Header: []protocol.HeaderField{protocol.Field(protocol.StalenessHeader, "1200")}}
	}
	if a := s.send(t, "GET", prefix+ClusterPath, allowed, ""); a.StatusCode != http.StatusOK || a.Header.Get(protocol.StalenessHeader) != "1200" {
		t.Errorf("who may manage the cluster does not see it, or how old the state is: %d %v", a.StatusCode, a.Header)
	}
	s = start(t, nil)
	stranger(s, allowed) // without the setting, nobody is allowed
}

func TestTheStatusOnlyWaitsForALeaderIfAsked(t *testing.T) {
	onlyWaitsIfAsked(t, ClusterPath, "system.Everyone")
}

func TestTheHashOnlyWaitsForALeaderIfAsked(t *testing.T) {
	onlyWaitsIfAsked(t, HashPath, "system.Everyone")
	onlyWaitsIfAsked(t, HashPath, "account:other") // a stranger gets the cluster's id
}

func onlyWaitsIfAsked(t *testing.T, endpoint, operator string) {
	s := start(t, func(o *Options) { o.Config.ClusterPrincipals = []string{operator} })
	for _, c := range []struct {
		query  string
		broken error
		want   int
	}{{"", fsm.ErrNoLeader, 200}, {"linearizable", fsm.ErrNoLeader, 503}, {"linearizable", nil, 200}, {"soon", nil, 400},
		{"linearizable%", nil, 400}, {"linearizable;a", nil, 400}, {"linearizable&_consistency=x", nil, 400}, {"linearizable&what=1", nil, 400}} {
		path := prefix + endpoint
		if s.node.broken = c.broken; c.query != "" {
			path += "?_consistency=" + c.query
		}
		if a := s.send(t, "GET", path, nil, ""); a.StatusCode != c.want {
			t.Errorf("%+v: %d %s", c, a.StatusCode, a.body)
		}
	}
}

func TestBatchesReachTheUtilities(t *testing.T) {
	s := start(t, nil)
	for path, want := range map[string]int{"/__lbheartbeat__": 200, "/__heartbeat__": 200, "/__version__": 200, ClusterPath: 0, HashPath: 0, "/nope": 0} {
		got := s.BatchPart(t.Context(), &protocol.Request{Method: "GET", Path: path, Client: "127.0.0.1"})
		if (got == nil) != (want == 0) || got != nil && got.Status != want {
			t.Errorf("%s: %+v", path, got)
		}
	}
}

func TestVersionOfACheckout(t *testing.T) {
	for version, want := range map[string]string{
		"": unreleased, "devel": unreleased, "0.0.0-20261220114021-10f7e7a5d6c1+dirty": unreleased,
		"0.1.0": "0.1.0", "0.1.1-0.20261220114021-10f7e7a5d6c1": "0.1.1-0.20261220114021-10f7e7a5d6c1",
	} {
		if got := releaseVersion(version); got != want {
			t.Errorf("%q: %s", version, got)
		}
	}
}
