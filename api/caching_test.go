package api

import (
	"context"
	"net/http"
	"testing"

	"quinto/api/protocol"
)

func TestSharedCachesKeepNothingOfUsers(t *testing.T) {
	const never = "no-cache, no-store"
	password := http.Header{"Authorization": {"Basic YTpi"}}
	for _, test := range []struct {
		name, method        string
		asKinto             bool
		sent                http.Header
		status              int
		user, says, varies  string
		wantCache, wantVary string
	}{
		{name: "public", says: "max-age=60", wantCache: "max-age=60", wantVary: varyAPI},
		{name: "a user", user: "a", says: "max-age=60", wantCache: "private, max-age=60", wantVary: varyAPI},
		{name: "HEAD", method: "HEAD", user: "a", says: "max-age=60", wantCache: "private, max-age=60", wantVary: varyAPI},
		{name: "credentials", sent: password, says: "Public,s-maxage=9, immutable", wantCache: "private, immutable", wantVary: varyAPI},
		{name: "private already", user: "a", says: "private, no-cache", wantCache: "private, no-cache", wantVary: varyAPI},
		{name: "nothing said", wantCache: never},
		{name: "nothing said to a user", user: "a", wantCache: never},
		{name: "an error", status: 404, wantCache: never},
		{name: "not modified", status: 304, wantVary: varyAPI},
		{name: "not modified for a user", status: 304, user: "a", wantCache: never},
		{name: "a plugin's Vary", says: "max-age=1", varies: "Cookie", wantCache: "max-age=1", wantVary: "Cookie, " + varyAPI},
		{name: "a write", method: "DELETE", user: "a"},
		{name: "as Kinto", method: "HEAD", asKinto: true, user: "a", wantCache: never},
		{name: "as Kinto, with a time", method: "HEAD", asKinto: true, user: "a", says: "max-age=60", wantCache: "private, max-age=60", wantVary: varyAPI},
		{name: "as Kinto, public", method: "HEAD", asKinto: true, says: "max-age=60", wantCache: "max-age=60", wantVary: varyAPI},
	} {
		answer := &protocol.Response{Status: max(test.status, 200), UserID: test.user,
			Header: []protocol.HeaderField{protocol.Field("cache-control", test.says), protocol.Field("Vary", test.varies)}}
		s := start(t, func(o *Options) {
			o.Config.AsKinto = test.asKinto
			o.Service = &fakeService{answer: func(context.Context, *protocol.Request) *protocol.Response { return answer }}
		})
		method := "GET"
		if test.method != "" {
			method = test.method
		}
		got := s.send(t, method, "/v1/buckets", test.sent, "").Header
		if got.Get("Cache-Control") != test.wantCache || got.Get("Vary") != test.wantVary || len(got["Vary"]) > 1 {
			t.Errorf("%s: Cache-Control %q, Vary %q", test.name, got["Cache-Control"], got["Vary"])
		}
	}
}

func TestVaryFitsNginx(t *testing.T) {
	if len(varyAPI) > 128 {
		t.Errorf("%d bytes", len(varyAPI))
	}
}
