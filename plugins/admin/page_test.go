package admin

import (
	"bytes"
	"compress/gzip"
	"context"
	"io"
	"regexp"
	"strings"
	"testing"

	"quinto/plugins"
)

// openPage returns the plugin without a bundle, with these settings.
func openPage(t *testing.T, settings map[string]string) *Admin {
	t.Helper()
	p, err := plugins.Registered().Load(context.Background(), plugins.Settings{Name: "a", Use: "kinto.plugins.admin",
		Lookup: func(name string) (string, bool) { text, ok := settings[name]; return text, ok }})
	if err != nil {
		t.Fatal(err)
	}
	return p.(*Admin)
}

func unpack(data []byte) ([]byte, error) {
	r, err := gzip.NewReader(bytes.NewReader(data))
	if err != nil {
		return nil, err
	}
	return io.ReadAll(r)
}

// All files that the page needs exist, are compressed for clients that accept it, and can be cached.
func TestOwnPage(t *testing.T) {
	a := openPage(t, map[string]string{"quinto.admin_title": `<"production">`})
	index := get(a, "/admin/", nil)
	if index.Status != 200 || index.Header["Content-Type"] != "text/html; charset=UTF-8" || index.Header["Cache-Control"] != "no-cache" {
		t.Fatalf("%d %v", index.Status, index.Header)
	}
	policy := index.Header["Content-Security-Policy"]
	if !strings.Contains(policy, "default-src 'none'") || strings.Contains(policy, "unsafe") {
		t.Errorf("policy %q", policy)
	}
	if !bytes.Contains(index.Body, []byte(` data-minutes="30" data-title="&lt;&#34;production&#34;&gt;" data-first="true"`)) {
		t.Errorf("the page does not have the settings: %s", index.Body)
	}
	names := regexp.MustCompile(`(?:src|href)="([^":]+)"`).FindAllSubmatch(index.Body, -1)
	if len(names) < 3 {
		t.Fatalf("the page names %d files", len(names))
	}
	for _, name := range names {
		path := "/admin/" + string(name[1])
		plain, packed := get(a, path, nil), get(a, path, map[string]string{"accept-encoding": "br, gzip"})
		if plain.Status != 200 || packed.Header["Content-Encoding"] != "gzip" || !strings.Contains(packed.Header["Cache-Control"], "immutable") {
			t.Errorf("%s: %d %v", path, plain.Status, packed.Header)
		}
		if text, err := unpack(packed.Body); err != nil || !bytes.Equal(text, plain.Body) {
			t.Errorf("%s: %v", path, err)
		}
	}
	if got := get(a, "/admin/licenses.txt", nil); !bytes.Contains(got.Body, []byte("preact\n\nThe MIT License")) {
		t.Errorf("the licences of the packages are missing: %d", got.Status)
	}
	if again := get(a, "/admin/", map[string]string{"if-none-match": index.Header["ETag"]}); again.Status != 304 || len(again.Body) > 0 {
		t.Errorf("%d", again.Status)
	}
	for _, path := range []string{"/admin/nope.js", "/admin/../page.go", "/admin/index.html.gz"} {
		if got := get(a, path, nil); got.Status != 404 {
			t.Errorf("%s: %d", path, got.Status)
		}
	}
}

func TestPageOfAFolder(t *testing.T) {
	a := openPage(t, map[string]string{"quinto.admin_dev": "web/dist"})
	if got := get(a, "/admin/", nil); got.Status != 200 {
		t.Errorf("%d", got.Status)
	}
	for _, path := range []string{"/admin/../package.json", "/admin/nope.js"} {
		if got := get(a, path, nil); got.Status != 404 {
			t.Errorf("%s: %d", path, got.Status)
		}
	}
}
