// Package admin is Kinto's plugin kinto.plugins.admin, which serves the web administration below
// /admin/. By default that is quinto's own page, which is part of the program (see web/README.md).
// If admin_assets_path names a folder with a built kinto-admin, that is served instead.
//
// The API of this package is not stable.
package admin

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"time"

	"quinto/plugins"
)

func init() {
	plugins.Register(plugins.Module{Name: plugins.AdminModule, New: func() any { return new(Admin) },
		Settings: []plugins.Setting{
			{Name: "admin_assets_path", Doc: "`kinto.plugins.admin`: folder with a built kinto-admin, which is then served instead of [quinto's own page](../how-to/use-the-admin-page.md)"},
			{Name: "admin_csp_connect_src", Doc: "the same: other origins that this kinto-admin may fetch from, for example for attachments"},
			{Name: "quinto.admin_title quinto.admin_color", PerNode: true, Doc: "the same: a name and a colour (`#c00`) at the top of the page, so that you can tell your servers apart"},
			{Name: "quinto.admin_dev", PerNode: true, Doc: "the same: serve the page from this folder, while you [change it](../../CONTRIBUTING.md)"},
		}})
}

// Release is the version of kinto-admin that Kinto 26.6 comes with; it is shown as
// long as no bundle says another.
const Release = "6.8.0"

const (
	indexFile   = "index.html"
	versionFile = "VERSION"
	// cacheSeconds is how long a browser may keep a file, as with Kinto.
	cacheSeconds = 3600
)

// contentSecurityPolicy lets the console's page run the scripts of this server and
// nobody else's, in Kinto's words.
const contentSecurityPolicy = "default-src 'self'; img-src data: *; script-src 'self' 'unsafe-inline' 'unsafe-eval'; style-src 'self' 'unsafe-inline'"

// Admin serves files that it has read at the start, so that no path can reach other files and no
// request reads from the disk.
type Admin struct {
	own     *page            // quinto's own page; nil if there is a bundle
	files   map[string]*file // the bundle, by the path below /admin/, with slashes
	version string
	origins []string // what the bundle's page may fetch from, besides this server
}

// Provision reads the bundle, or the page of the program.
func (a *Admin) Provision(_ context.Context, s plugins.Settings) error {
	a.version = Release
	a.origins = append([]string{}, s.List("admin_csp_connect_src")...) // never null in the capability
	var err error
	folder := s.Text("admin_assets_path", "")
	if folder == "" {
		a.own, err = newPage(&s)
		return err
	}
	if a.files, err = readBundle(folder); err != nil {
		return fmt.Errorf("admin_assets_path: %w", err)
	}
	version := a.files[versionFile]
	if version == nil {
		return fmt.Errorf("admin_assets_path: no file %s in %s (allowed: the folder of a built kinto-admin)", versionFile, folder)
	}
	if a.files[indexFile] == nil {
		return fmt.Errorf("admin_assets_path: no file %s in %s (allowed: the folder of a built kinto-admin)", indexFile, folder)
	}
	a.version = strings.TrimSpace(string(version.data))
	return nil
}

// Capabilities implements plugins.CapabilityProvider, in Kinto's words.
func (a *Admin) Capabilities() []plugins.Capability {
	body, err := json.Marshal(struct {
		Description string   `json:"description"`
		URL         string   `json:"url"`
		Version     string   `json:"version"`
		Origins     []string `json:"csp_connect_src"`
	}{"Serves the admin console.", "https://github.com/Kinto/kinto-admin/", a.version, a.origins})
	if err != nil {
		return nil
	}
	return []plugins.Capability{{Name: "admin", Body: string(body)}}
}

// Routes implements plugins.RouteProvider.
func (a *Admin) Routes() []plugins.Route {
	return []plugins.Route{
		{Method: http.MethodGet, Path: "/admin", Name: "admin_redirect", Local: true, Query: []string{plugins.AnyParameter}, Handle: redirect},
		{Method: http.MethodGet, Path: "/admin/*subpath", Name: "catchall_static", Local: true, Query: []string{plugins.AnyParameter}, Handle: a.serve},
	}
}

func redirect(_ context.Context, r *plugins.RouteRequest) *plugins.RouteResponse {
	return &plugins.RouteResponse{Status: http.StatusTemporaryRedirect,
		Header: map[string]string{"Location": r.Base + "/admin/", "Content-Type": "text/plain; charset=UTF-8"},
		Body:   []byte("307 Temporary Redirect\n\nThe resource has been moved to /v1/admin/; you should be redirected automatically.\n\n")}
}

const notFound = `{"code":404,"errno":111,"error":"Not Found","message":"The resource you are looking for could not be found."}`

// serve answers the page and the files.
func (a *Admin) serve(_ context.Context, r *plugins.RouteRequest) *plugins.RouteResponse {
	if a.own != nil {
		return a.own.serve(r)
	}
	path := r.Params["subpath"]
	if path == "" {
		answer := a.files[indexFile].answer(r)
		answer.Header["Content-Security-Policy"] = contentSecurityPolicy
		if len(a.origins) > 0 {
			answer.Header["Content-Security-Policy"] += "; connect-src 'self' " + strings.Join(a.origins, " ")
		}
		return answer
	}
	f := a.files[path]
	if f == nil {
		return &plugins.RouteResponse{Status: http.StatusNotFound, Body: []byte(notFound)}
	}
	answer := f.answer(r)
	answer.Header["Cache-Control"] = fmt.Sprintf("max-age=%d", cacheSeconds)
	answer.Header["Expires"] = httpTime(time.UnixMilli(int64(r.Now + cacheSeconds*1000)))
	if !f.changed.IsZero() {
		answer.Header["Last-Modified"] = httpTime(f.changed)
	}
	return answer
}

// answer is the file, or 304 for a client that has it.
func (f *file) answer(r *plugins.RouteRequest) *plugins.RouteResponse {
	header := map[string]string{"ETag": f.etag}
	if f.held(r.Header) {
		return &plugins.RouteResponse{Status: http.StatusNotModified, Header: header}
	}
	header["Content-Type"] = f.media
	return &plugins.RouteResponse{Status: http.StatusOK, Header: header, Body: f.data}
}

// held reports whether the client has this very content (RFC 9110 §13.1): its tags
// count before its date.
func (f *file) held(h map[string]string) bool {
	if tags, ok := h["if-none-match"]; ok {
		for tag := range strings.SplitSeq(tags, ",") {
			if tag = strings.TrimPrefix(strings.TrimSpace(tag), "W/"); tag == f.etag || tag == "*" {
				return true
			}
		}
		return false
	}
	since, err := http.ParseTime(h["if-modified-since"])
	return err == nil && !f.changed.IsZero() && !f.changed.Truncate(time.Second).After(since)
}

func httpTime(t time.Time) string { return t.UTC().Format(http.TimeFormat) }

var (
	_ plugins.Provisioner        = (*Admin)(nil)
	_ plugins.CapabilityProvider = (*Admin)(nil)
	_ plugins.RouteProvider      = (*Admin)(nil)
)
