package cors_test

import (
	"context"
	"maps"
	"net/http"
	"strings"
	"testing"

	"quinto/api/internal/apitest"
	"quinto/api/protocol"
	"quinto/api/resource"
	"quinto/plugins"
)

// A page of another site can make an operator's browser send a request with the operator's
// credentials. It cannot hide that the request comes from another site.
func TestRequestsFromOtherSites(t *testing.T) {
	done := 0
	s := apitest.NewServiceOf(t, apitest.NewNode(t), resource.Options{Endpoints: []plugins.Route{{Method: "POST", Path: "/__command__", Name: "command",
		Handle: func(context.Context, *plugins.RouteRequest) *plugins.RouteResponse {
			done++
			return &plugins.RouteResponse{Status: http.StatusOK}
		}}}})
	const batch = `{"requests": [{"method": "POST", "path": "/__command__", "headers": {"Sec-Fetch-Site": "none", "Origin": "https://here"}}]}`
	for name, c := range map[string]struct {
		header protocol.Header
		taken  bool
	}{
		"no browser":              {protocol.Header{}, true},
		"typed by hand":           {protocol.Header{"sec-fetch-site": "none"}, true},
		"our own page":            {protocol.Header{"sec-fetch-site": "same-origin", "origin": "https://here"}, true},
		"another site":            {protocol.Header{"sec-fetch-site": "cross-site", "origin": "https://evil.example"}, false},
		"another host of ours":    {protocol.Header{"sec-fetch-site": "same-site", "origin": "https://there.here"}, false},
		"an old browser":          {protocol.Header{"origin": "https://evil.example"}, false},
		"an old browser, a frame": {protocol.Header{"origin": "null"}, false},
		"an old one, our page":    {protocol.Header{"origin": "https://here"}, true},
	} {
		for _, r := range []*protocol.Request{{Method: "POST", Path: "/__command__"}, {Method: "POST", Path: "/batch", Body: []byte(batch)}} {
			before := done
			r.ID, r.Host, r.Header = make([]byte, 16), "here", protocol.Header{}
			maps.Copy(r.Header, c.header)
			a := s.Do(t.Context(), r)
			if (done > before) != c.taken || !c.taken && !strings.Contains(string(a.Body), `"code":403`) {
				t.Errorf("%s: %s: %d %s", name, r.Path, a.Status, a.Body)
			}
		}
	}
}
