package admin

import (
	"bytes"
	"embed"
	"fmt"
	"html"
	"io"
	"io/fs"
	"os"
	"path"
	"strconv"
	"strings"
	"time"

	"github.com/klauspost/compress/gzip"

	"quinto/fsm"
	"quinto/plugins"
)

// built is the page that `make admin` builds from web/src: index.html, and compressed files with a
// digest of their content in the name.
//
//go:embed web/dist
var built embed.FS

const (
	builtFolder = "web/dist"
	packedEnd   = ".gz"
	// pageStart is the place in index.html for the settings, which are attributes of this element.
	pageStart = `<html lang="en"`
	// longestPage is the maximum size of an unpacked file.
	longestPage = 16 << 20
	// firstFile is index.html as long as there are no accounts: it says how to sign in without one.
	firstFile  = "first.html"
	firstMark  = ` data-first="true"`
	accountsOf = fsm.Path("/accounts")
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
	files map[string]*packed
	// from is a folder that is read for each request, for people who change the page. If it is nil,
	// files is used.
	from fs.FS
	// marks are attributes for the element html.
	marks string
}

// packed is a compressed file.
type packed struct {
	data  []byte
	media string
	etag  string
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
	names, err := fs.Glob(inside, "*"+packedEnd)
	if err != nil {
		return nil, err
	}
	p.files = make(map[string]*packed, len(names))
	for _, name := range names {
		name = strings.TrimSuffix(name, packedEnd)
		if p.files[name], err = p.read(inside, name); err != nil {
			return nil, err
		}
	}
	p.files[firstFile], err = p.read(inside, firstFile)
	return p, err
}

// read reads a file of the page. The name is without ".gz".
func (p *page) read(from fs.FS, name string) (*packed, error) {
	marks := p.marks
	if name == firstFile {
		name, marks = indexFile, marks+firstMark
	}
	data, err := fs.ReadFile(from, name+packedEnd)
	if err != nil {
		return nil, err
	}
	if name == indexFile {
		if data, err = mark(data, marks); err != nil {
			return nil, fmt.Errorf("%s: %w", name, err)
		}
	}
	f := newFile(name, data, time.Time{})
	return &packed{data: f.data, media: f.media, etag: f.etag}, nil
}

// mark writes attributes into index.html.
func mark(data []byte, marks string) ([]byte, error) {
	text, err := unpack(data)
	if err != nil {
		return nil, err
	}
	var out bytes.Buffer
	w := gzip.NewWriter(&out)
	if _, err := w.Write(bytes.Replace(text, []byte(pageStart), []byte(pageStart+marks), 1)); err != nil {
		return nil, err
	}
	err = w.Close()
	return out.Bytes(), err
}

// unpack returns the content of a compressed file.
func unpack(data []byte) ([]byte, error) {
	r, err := gzip.NewReader(bytes.NewReader(data))
	if err != nil {
		return nil, err
	}
	return io.ReadAll(io.LimitReader(r, longestPage))
}

// find returns a file of the page, or nil.
func (p *page) find(name string) *packed {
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
		if accounts, err := r.View.List(accountsOf); err == nil && accounts.Count == 0 {
			name = firstFile
		}
	}
	f := p.find(name)
	if f == nil {
		return &plugins.RouteResponse{Status: 404, Body: []byte(notFound)}
	}
	header := map[string]string{"ETag": f.etag, "Cache-Control": "public, max-age=31536000, immutable"}
	if name == indexFile || name == firstFile {
		for field, value := range pageHeaders {
			header[field] = value
		}
	}
	if (&file{etag: f.etag}).held(r.Header) {
		return &plugins.RouteResponse{Status: 304, Header: header}
	}
	header["Content-Type"] = f.media
	body := f.data
	if strings.Contains(r.Header["accept-encoding"], "gzip") {
		header["Content-Encoding"] = "gzip"
	} else if text, err := unpack(body); err == nil {
		body = text
	}
	return &plugins.RouteResponse{Status: 200, Header: header, Body: body}
}
