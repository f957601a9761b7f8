package api

import (
	"errors"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

const appPage = "<script>alert('Hello, world.');</script>"

func startApp(t *testing.T, changes ...func(*Options)) *testServer {
	t.Helper()
	dir := filepath.Join(t.TempDir(), "app")
	for name, text := range map[string]string{"index.html": appPage, "sw.js": "worker", "manifest.json": "{}", "assets/index-BxT3k9aZ.js": "bundle", "help/index.html": "help",
		".env": "secret", ".git/config": "secret", ".well-known/security.txt": "known", "../outside": "secret", "film.mp4": filled(appMemoryBytes+1, 'x')} {
		at := filepath.Join(dir, name)
		if err := errors.Join(os.MkdirAll(filepath.Dir(at), 0o700), os.WriteFile(at, []byte(text), 0o600)); err != nil {
			t.Fatal(err)
		}
	}
	if err := os.Symlink("../outside", filepath.Join(dir, "link")); err != nil {
		t.Fatal(err)
	}
	return start(t, func(o *Options) {
		o.Config.HTTP.AppDir = dir
		o.Node.(*fakeNode).urls = []string{"https://b.example.com", "https://a.example.com/v1/", "https://b.example.com/v1"}
		for _, change := range changes {
			change(o)
		}
	})
}

func TestAppDir(t *testing.T) {
	s := startApp(t)
	const page, data, anything = "text/html,*/*", "application/json", "*/*"
	for _, c := range []struct {
		path, accept string
		status       int
		body         string
	}{
		{"/", page, 200, appPage}, {"/", anything, 200, appPage}, {"/lists/7?x=1", page, 200, appPage}, {"/help/", page, 200, "help"},
		{"/sw.js", anything, 200, "worker"}, {"/manifest.json", data, 200, "{}"}, {"/.well-known/security.txt", anything, 200, "known"},
		{"/", data, 307, ""}, {"/buckets", data, 307, ""}, {"/v1", page, 307, ""}, {"/v2/", page, 404, ""}, {"/v1/buckets", page, 200, `{"data":[]}`},
		{"/missing.js", anything, 404, ""}, {"/assets/", anything, 404, ""}, {"/.env", anything, 404, ""}, {"/%2egit/config", anything, 404, ""}, {"/link", anything, 404, ""},
		{"/../outside", anything, 404, ""}, {"/assets/..%2f..%2foutside", anything, 404, ""}, {"/.well-known/../.env", anything, 404, ""}, {"/a%00", anything, 404, ""},
	} {
		a := s.send(t, "GET", c.path, http.Header{"Accept": {c.accept}}, "")
		if a.StatusCode != c.status || c.status == 200 && string(a.body) != c.body {
			t.Errorf("%+v: %d %.100s", c, a.StatusCode, a.body)
		}
	}
	if a := s.send(t, "POST", "/sw.js", nil, ""); a.StatusCode != http.StatusTemporaryRedirect {
		t.Errorf("POST: %d", a.StatusCode)
	}
	policy := s.send(t, "GET", "/", nil, "").Header.Get("Content-Security-Policy")
	// The hash is the example of Content Security Policy Level 2.
	for _, part := range []string{"script-src 'self' 'sha256-qznLcsROx4GACP2dm0UCKCzCG+HiZ1guq6ZZDob/Tng=';", " https://a.example.com ", " wss://b.example.com;"} {
		if !strings.Contains(policy, part) {
			t.Errorf("%q is not in %s", part, policy)
		}
	}
}

func TestAppFilesAreCached(t *testing.T) {
	s := startApp(t)
	for path, cache := range map[string]string{"/": "no-cache", "/film.mp4": "no-cache", "/assets/index-BxT3k9aZ.js": "immutable"} {
		a, head := s.send(t, "GET", path, nil, ""), s.send(t, "HEAD", path, nil, "")
		if !strings.Contains(a.Header.Get("Cache-Control"), cache) || head.ContentLength != int64(len(a.body)) {
			t.Errorf("%s: %v, HEAD %v", path, a.Header, head.Header)
		}
		again := s.raw(t, "GET "+path+" HTTP/1.1\r\nHost: h\r\nIf-None-Match: W/"+a.Header.Get("ETag")+"\r\n\r\nGET /sw.js HTTP/1.1\r\nHost: h\r\n\r\n", true)
		if len(again) != 2 || again[0].StatusCode != http.StatusNotModified || string(again[1].body) != "worker" {
			t.Errorf("%s: %d answers", path, len(again))
		}
	}
	for name, want := range map[string]bool{"main.3f2a9c1d.js": true, "assets/App-D-x_9fQz.css": true, "report-20260101.pdf": false, "assets/my-Settings.js": false, "assets/icon-1024x768.png": false} {
		if hasHash(name) != want {
			t.Errorf("%s: want %v", name, want)
		}
	}
}

func TestNodeThatIsJoiningGivesNoShortList(t *testing.T) {
	s := start(t, func(o *Options) { o.Node.(*fakeNode).joining = true })
	if a := s.send(t, "GET", "/v1/__nodes__", nil, ""); a.StatusCode != http.StatusServiceUnavailable || a.Header.Get("Retry-After") == "" {
		t.Errorf("%d %v %s", a.StatusCode, a.Header, a.body)
	}
}

// A service worker replaced its page by one that was not allowed to call the other nodes.
func TestAppSaysWhetherItsPolicyNamesAllNodes(t *testing.T) {
	joining := func(o *Options) { o.Node.(*fakeNode).joining = true }
	ownPolicy := func(o *Options) { o.Config.HTTP.AppPolicy = "default-src *" }
	for s, want := range map[*testServer]string{startApp(t): "complete", startApp(t, joining): "incomplete", startApp(t, joining, ownPolicy): "complete"} {
		first := s.send(t, "GET", "/", nil, "")
		again := s.raw(t, "GET / HTTP/1.1\r\nHost: h\r\nIf-None-Match: "+first.Header.Get("ETag")+"\r\n\r\n", true)[0]
		if first.Header.Get("Quinto-Nodes") != want || again.Header.Get("Quinto-Nodes") != want || again.StatusCode != http.StatusNotModified {
			t.Errorf("want %s: %v, then %d %v", want, first.Header, again.StatusCode, again.Header)
		}
	}
}

func TestNodesAreListed(t *testing.T) {
	alone := start(t, nil) // it must not repeat the Host, which may be a proxy's name for it
	for s, want := range map[*testServer]string{startApp(t): `"https://a.example.com/v1","https://b.example.com/v1"`, alone: ""} {
		if a := s.send(t, "GET", "/v1/__nodes__", nil, ""); string(a.body) != `{"data":[`+want+`]}` {
			t.Errorf("%s", a.body)
		}
	}
}
