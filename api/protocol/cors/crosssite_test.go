package cors

import (
	"strings"
	"testing"

	"quinto/api/config"
	"quinto/api/protocol"
)

func TestForeignPagesCannotUseARememberedPassword(t *testing.T) {
	const (
		kept, dropped, refused = "kept", "dropped", "refused"
		evil                   = "origin=https://evil.example "
		far                    = "sec-fetch-site=cross-site "
		form                   = "content-type=multipart/form-data;boundary=x "
	)
	for _, c := range []struct{ name, method, header, origins, want string }{
		{"no browser", "POST", "", "*", kept},
		{"our own page", "POST", "origin=https://here", "*", kept},
		{"our own page, behind a proxy that changes Host", "POST", "origin=https://there sec-fetch-site=same-origin", "*", kept},
		{"our name without TLS", "POST", "origin=http://here", "*", refused},
		{"another port", "POST", "origin=https://here:8443", "*", refused},
		{"another host of the site", "POST", evil + "sec-fetch-site=same-site sec-fetch-mode=cors", "*", refused},
		{"a sandbox", "POST", "origin=null", "*", refused},
		{"no type", "POST", evil, "*", refused},
		{"no type, from a named site", "POST", evil, "https://evil.example", refused},
		{"text", "POST", evil + "content-type=TEXT/plain;x=application/json", "*", refused},
		{"a link with ping", "POST", evil + "content-type=text/ping", "*", refused},
		{"JSON", "POST", evil + "content-type=application/json", "*", kept},
		{"a header that needs a preflight", "POST", evil + "tus-resumable=1.0.0", "*", kept},
		{"a method that needs one", "PUT", evil, "*", kept},
		{"a token", "POST", evil + "authorization=Bearer", "*", kept},
		{"an upload", "POST", evil + form, "*", refused},
		{"an upload without CORS", "POST", evil + form, "", refused},
		{"an upload from a named site", "POST", evil + form, "https://evil.example", kept},
		{"a form of a named site", "POST", evil + form + "sec-fetch-mode=navigate", "https://evil.example", refused},
		{"a WebSocket", "socket", evil, "https://evil.example", dropped},
		{"our own WebSocket", "socket", "origin=https://here", "*", kept},
		{"a read by a script", "GET", evil + far + "sec-fetch-mode=cors", "*", kept},
		{"an EventSource with credentials", "GET", evil + far + "sec-fetch-mode=cors sec-fetch-storage-access=active", "*", dropped},
		{"a picture", "GET", far + "sec-fetch-mode=no-cors sec-fetch-dest=image", "*", dropped},
		{"a frame", "GET", far + "sec-fetch-mode=navigate sec-fetch-dest=iframe", "*", dropped},
		{"a link", "GET", far + "sec-fetch-mode=navigate sec-fetch-dest=document", "*", kept},
	} {
		r := &protocol.Request{Method: strings.Replace(c.method, "socket", "GET", 1), Scheme: "https", Host: "here", Header: protocol.Header{"authorization": "Basic YTpi"}}
		for line := range strings.FieldsSeq(c.header) {
			name, value, _ := strings.Cut(line, "=")
			r.Header[name] = value
		}
		got := kept
		if New(&config.Config{CORS: config.CORS{Origins: strings.Fields(c.origins)}}).Screen(r, c.method == "socket") != nil {
			got = refused
		} else if r.Header["authorization"] == "" {
			got = dropped
		}
		if got != c.want {
			t.Errorf("%s: %s, want %s", c.name, got, c.want)
		}
	}
}
