package api

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"io"
	"io/fs"
	"mime"
	"net/url"
	"os"
	"path"
	"regexp"
	"strings"

	"github.com/valyala/fasthttp"

	"quinto/api/protocol"
)

const (
	appIndex = "index.html"
	// appMemoryBytes is the size up to which a file of the application is read at once, and can be
	// compressed. Larger ones go from the disk to the connection.
	appMemoryBytes = 4 << 20
	// appNodesHeader says whether the policy names all nodes, so that a service worker can prefer
	// the page that it has kept. It is always sent, because a 304 cannot remove a cached header.
	appNodesHeader = "Quinto-Nodes"
)

// appTypes are the media types that Go only knows if the system has a table of them.
var appTypes = map[string]string{".webmanifest": "application/manifest+json", ".map": "application/json", ".txt": "text/plain; charset=utf-8",
	".ico": "image/x-icon", ".woff": "font/woff", ".woff2": "font/woff2", ".mp3": "audio/mpeg", ".mp4": "video/mp4"}

var (
	hexName      = regexp.MustCompile(`[.-]([0-9a-f]{8,})(\.chunk)?\.\w+$`)   // as webpack and Parcel name files
	assetName    = regexp.MustCompile(`^assets/.*-([\w-]{8})\.(js|mjs|css)$`) // as Vite does
	inlineScript = regexp.MustCompile(`(?is)<script\b[^>]*>(.*?)</script`)
)

// serveApp answers a request outside /v1 from quinto.app_dir. It returns false if the request is
// not for the application.
func (s *Server) serveApp(ctx *fasthttp.RequestCtx, r *protocol.Request) bool {
	dir, asked := s.options.Config.HTTP.AppDir, wholePath(ctx)
	if dir == "" || !r.Safe() || asked == prefix || s.options.Config.HTTP.IsAdminHost(r.Host) {
		return false
	}
	name := asked[1:]
	file, info := openAppFile(dir, name)
	if file == nil && (strings.Contains(r.Header["accept"], protocol.JSON) || versioned(asked)) {
		return false
	}
	if file == nil && strings.HasSuffix(asked, "/") {
		name += appIndex
		file, info = openAppFile(dir, name)
	}
	if file == nil && strings.Contains(r.Header["accept"], "text/html") { // the application has routes of its own
		name = appIndex
		file, info = openAppFile(dir, name)
	}
	if x := s.exchange(ctx); x != nil {
		x.name = "app"
	}
	switch {
	case file == nil:
		s.fail(ctx, errNotFound)
	case info.Size() > appMemoryBytes:
		answer := s.appAnswer(r, name, fmt.Sprintf(`"%x-%x"`, info.ModTime().UnixNano(), info.Size()), nil)
		s.render(ctx, answer)
		ctx.Response.SetBodyStream(file, int(info.Size())) // closes the file, and sends none of it for HEAD or 304
	default:
		defer file.Close()
		s.render(ctx, s.readAppFile(r, name, file, info.Size()))
	}
	return true
}

// openAppFile opens a regular file inside dir; nil: there is none that may be served. dir is looked
// up each time, so a new release can replace it.
func openAppFile(dir, name string) (*os.File, fs.FileInfo) {
	if !fs.ValidPath(name) || strings.Contains("/"+strings.TrimPrefix(name, ".well-known/"), "/.") {
		return nil, nil
	}
	root, err := os.OpenRoot(dir)
	if err != nil {
		return nil, nil
	}
	defer func() { _ = root.Close() }() // it was only read
	info, err := root.Stat(name)        // first, because opening a pipe would wait
	if err != nil || !info.Mode().IsRegular() {
		return nil, nil
	}
	file, err := root.Open(name)
	if err != nil {
		return nil, nil
	}
	if info, err = file.Stat(); err != nil { // it may have been replaced meanwhile
		file.Close()
		return nil, nil
	}
	return file, info
}

// readAppFile answers with a whole file, when it is the sender's turn. The ETag is from the bytes,
// so it is the same on all nodes.
func (s *Server) readAppFile(r *protocol.Request, name string, file io.Reader, size int64) (answer *protocol.Response) {
	ctx, cancel := context.WithTimeout(s.base, s.options.Config.Timeouts.Request)
	defer cancel()
	late := s.options.Service.Compute(ctx, r, func(context.Context) {
		body := make([]byte, size)
		if _, err := io.ReadFull(file, body); err != nil {
			s.logger.Warn("a file of quinto.app_dir cannot be read", "name", name, "error", err)
			return
		}
		sum := sha256.Sum256(body)
		answer = s.appAnswer(r, name, fmt.Sprintf(`"%x"`, sum[:12]), body)
	})
	if late != nil || answer == nil {
		return s.problem(errBusy)
	}
	return answer
}

func (s *Server) appAnswer(r *protocol.Request, name, etag string, body []byte) *protocol.Response {
	extension := strings.ToLower(path.Ext(name))
	media := cmp.Or(appTypes[extension], mime.TypeByExtension(extension), "application/octet-stream")
	answer := &protocol.Response{Status: fasthttp.StatusOK, Body: body, Header: []protocol.HeaderField{protocol.Field("Content-Type", media), protocol.Field("ETag", etag)}}
	var page []byte
	cache := "no-cache"
	if strings.HasPrefix(media, "text/html") {
		page = body
	} else if hasHash(name) {
		cache = "public, max-age=31536000, immutable"
	}
	// Scripts get the policy too: a worker follows that of its own file.
	policy, complete := s.appPolicy(r, page)
	nodes := "incomplete"
	if complete {
		nodes = "complete"
	}
	answer.Header = append(answer.Header, protocol.Field("Cache-Control", cache),
		protocol.Field(fasthttp.HeaderContentSecurityPolicy, policy), protocol.Field(appNodesHeader, nodes))
	if strings.Contains(r.Header["if-none-match"], etag) {
		answer.Status, answer.Body = fasthttp.StatusNotModified, nil
	}
	return answer
}

// hasHash reports whether a bundler has put a hash of the bytes into a file's name. In doubt it has
// not, as in "report-20260101.pdf" and "assets/my-Settings.js": browsers would keep an old file for
// a year.
func hasHash(name string) bool {
	if m := hexName.FindStringSubmatch(name); m != nil {
		return strings.ContainsAny(m[1], "abcdef") && strings.ContainsAny(m[1], "0123456789")
	}
	m := assetName.FindStringSubmatch(name)
	return m != nil && m[1][1:] != strings.ToLower(m[1][1:])
}

// appPolicy returns the Content-Security-Policy of the application: its own files, the scripts that
// stand in the page, and the nodes. complete is false if it might lack a node.
func (s *Server) appPolicy(r *protocol.Request, page []byte) (policy string, complete bool) {
	if own := s.options.Config.HTTP.AppPolicy; own != "" {
		return strings.Join(strings.Fields(own), " "), true // the setting can have several lines
	}
	var scripts, nodes, sockets string
	for _, m := range inlineScript.FindAllSubmatch(page, -1) {
		if len(m[1]) > 0 {
			sum := sha256.Sum256(bytes.ReplaceAll(m[1], []byte("\r\n"), []byte("\n"))) // as a browser reads it
			scripts += " 'sha256-" + base64.StdEncoding.EncodeToString(sum[:]) + "'"
		}
	}
	addresses, complete := s.nodeURLs() // a page with some nodes is better than none
	if len(addresses) == 0 {
		addresses = []string{r.URL("")}
	}
	for _, address := range addresses {
		if u, err := url.Parse(address); err == nil {
			nodes += " " + u.Scheme + "://" + u.Host
			sockets += " " + strings.Replace(u.Scheme, "http", "ws", 1) + "://" + u.Host
		}
	}
	return fmt.Sprintf("default-src 'self'; script-src 'self'%s; style-src 'self' 'unsafe-inline'; font-src 'self' data:; connect-src 'self'%[2]s%[3]s; "+
		"img-src 'self' data: blob:%[2]s; media-src 'self' data: blob:%[2]s; object-src 'none'; base-uri 'self'; form-action 'self'; frame-ancestors 'self'",
		scripts, nodes, sockets), complete
}
