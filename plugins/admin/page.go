package admin

import (
	"bytes"
	"embed"
	"fmt"
	"html"
	"io/fs"
	"maps"
	"os"
	"path"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/klauspost/compress/gzip"

	"quinto/plugins"
)

// built is the page that `make admin` builds from web/src: index.html, and files with a digest of
// their content in the name.
//
//go:embed web/dist
var built embed.FS

const (
	builtFolder = "web/dist"
	// pageStart is the place in index.html for the settings, which are attributes of this element.
	pageStart = `<html lang="en"`
	// firstFile is index.html as long as there are no accounts: it says how to sign in without one.
	firstFile = "first.html"
	firstMark = ` data-first="true"`
)

// pageHeaders are the headers of quinto's own page. It can only run its own scripts and call this
// server, cannot be shown in a frame, and cannot turn texts into scripts.
var pageHeaders = map[string]string{
	"Content-Security-Policy": "default-src 'none'; script-src 'self'; style-src 'self'; connect-src 'self'; img-src 'self' data:; form-action 'none'; " +
		"base-uri 'none'; frame-ancestors 'none'; require-trusted-types-for 'script'; trusted-types 'none'",
	"X-Frame-Options":            "DENY",
	"Referrer-Policy":            "no-referrer",
	"Cross-Origin-Opener-Policy": "same-origin",
	"Cache-Control":              "no-cache",
}

// page is quinto's own admin page.
type page struct {
	files map[string]*pageFile
	// from is a folder that is read for each request, for people who change the page. If it is nil,
	// files is used.
	from fs.FS
	// marks are attributes for the element html.
	marks string
}

// pageFile is a file of the page.
type pageFile struct {
	*file
	// compressed returns the content as gzip. The first call does the work, so that a node whose
	// page nobody opens does none.
	compressed func() ([]byte, error)
}

func newPage(s *plugins.Settings) (*page, error) {
	minutes, err := s.Number("quinto.admin_session_minutes", 30, 1, 480)
	if err != nil {
		return nil, err
	}
	p := &page{marks: ` data-minutes="` + strconv.FormatInt(minutes, 10) + `"`}
	for _, name := range []string{"title", "color"} {
		if text := s.Text("quinto.admin_"+name, ""); text != "" {
			p.marks += fmt.Sprintf(` data-%s="%s"`, name, html.EscapeString(text))
		}
	}
	if folder := s.Text("quinto.admin_dev", ""); folder != "" {
		p.from = os.DirFS(folder)
		if _, err := p.read(p.from, indexFile); err != nil {
			return nil, fmt.Errorf("quinto.admin_dev: %w (allowed: a folder that `make admin` writes)", err)
		}
		return p, nil
	}
	inside, err := fs.Sub(built, builtFolder)
	if err != nil {
		return nil, err
	}
	names, err := fs.Glob(inside, "*")
	if err != nil {
		return nil, err
	}
	p.files = make(map[string]*pageFile, len(names))
	for _, name := range names {
		if p.files[name], err = p.read(inside, name); err != nil {
			return nil, err
		}
	}
	p.files[firstFile], err = p.read(inside, firstFile)
	return p, err
}

// read reads a file of the page.
func (p *page) read(from fs.FS, name string) (*pageFile, error) {
	marks := p.marks
	if name == firstFile {
		name, marks = indexFile, marks+firstMark
	}
	data, err := fs.ReadFile(from, name)
	if err != nil {
		return nil, err
	}
	if name == indexFile {
		data = bytes.Replace(data, []byte(pageStart), []byte(pageStart+marks), 1)
	}
	compressed := sync.OnceValues(func() ([]byte, error) { return compress(data) })
	return &pageFile{file: newFile(name, data, time.Time{}), compressed: compressed}, nil
}

func compress(data []byte) ([]byte, error) {
	var out bytes.Buffer
	w, err := gzip.NewWriterLevel(&out, gzip.BestCompression)
	if err != nil {
		return nil, err
	}
	if _, err := w.Write(data); err != nil {
		return nil, err
	}
	err = w.Close()
	return out.Bytes(), err
}

// find returns a file of the page, or nil.
func (p *page) find(name string) *pageFile {
	if p.from == nil {
		return p.files[name]
	}
	if path.Base(name) != name { // all files are in one folder
		return nil
	}
	f, err := p.read(p.from, name)
	if err != nil {
		return nil
	}
	return f
}

// serve answers requests for the page and its files. Browsers keep the files for ever, because their
// names change with their content, and only ask for index.html.
func (p *page) serve(r *plugins.RouteRequest) *plugins.RouteResponse {
	name := r.Params["subpath"]
	if name == "" {
		name = indexFile
		if accounts, err := r.View.List(plugins.Accounts); err == nil && accounts.Count == 0 {
			name = firstFile
		}
	}
	f := p.find(name)
	if f == nil {
		return &plugins.RouteResponse{Status: 404, Body: []byte(notFound)}
	}
	header := map[string]string{"ETag": f.etag, "Cache-Control": "public, max-age=31536000, immutable"}
	if name == indexFile || name == firstFile {
		maps.Copy(header, pageHeaders)
	}
	if f.held(r.Header) {
		return &plugins.RouteResponse{Status: 304, Header: header}
	}
	header["Content-Type"] = f.media
	body := f.data
	if strings.Contains(r.Header["accept-encoding"], "gzip") {
		if compressed, err := f.compressed(); err == nil {
			header["Content-Encoding"], body = "gzip", compressed
		}
	}
	return &plugins.RouteResponse{Status: 200, Header: header, Body: body}
}
