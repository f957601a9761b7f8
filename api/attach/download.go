package attach

import (
	"bufio"
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"mime"
	"net/http"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"quinto/api/attach/files"
	"quinto/api/attach/links"
	"quinto/api/protocol"
	"quinto/api/protocol/cors"
	"quinto/plugins/kit/fairqueue"
)

const (
	// filePolicy keeps a file that is opened as a page from doing anything in the server's name.
	filePolicy = "default-src 'none'; sandbox"
	// playerPolicy is for audio and video. The browser's own player is a page that loads the file
	// again, which it can only do with the file's origin. It still runs no script.
	playerPolicy = "default-src 'none'; media-src 'self'; sandbox allow-same-origin"
	anyBytes     = "application/octet-stream"
)

// shownTypes are what a browser may show instead of saving it, besides audio and video. SVG is not
// among them, because it can have scripts.
var shownTypes = []string{"image/png", "image/jpeg", "image/gif", "image/webp", "image/avif", "text/plain"}

var errChanged = &protocol.Error{Status: http.StatusPreconditionFailed, Errno: protocol.ErrnoModifiedMeanwhile, Message: "Resource was modified meanwhile"}

func (c *call) shareDownload(answer *protocol.Response) {
	if answer.Status >= http.StatusBadRequest {
		answer.Header = append(slices.Clip(answer.Header), protocol.NoStore)
	}
	c.share(answer, "ETag, Accept-Ranges, Content-Range, Content-Disposition")
}

// find returns the file at a location. With signed, the sender needs no permission.
func (c *call) find(location string, signed bool) (*links.Row, error) {
	ctx, cancel := c.brief()
	defer cancel()
	row, refusal := c.service.FindFile(ctx, c.r, location, signed)
	if refusal != nil {
		return nil, answeredError{refusal}
	}
	return row, nil
}

// download answers GET and HEAD of a file, with the conditions in the order of RFC 9110 §13.2.2.
func (c *call) download() (*protocol.Response, error) {
	row, err := c.findSigned(strings.TrimPrefix(c.r.Path, downloadPath))
	if err != nil {
		return nil, err
	}
	file, asked := files.File{Name: row.File, Size: row.Size}, c.r.Header
	media, disposition := presentation(row)
	etag := `"` + file.Hash() + `"`
	answer := &protocol.Response{Status: http.StatusOK, Header: []protocol.HeaderField{protocol.Field("ETag", etag),
		protocol.Field("Cache-Control", c.cacheControl(row)), protocol.Field("Content-Security-Policy", policy(media))}}
	if cors.HasPassword(c.r) && row.Private { // without TLS, a browser does not say that another site embeds the file
		answer.Header = append(answer.Header, protocol.Field("Cross-Origin-Resource-Policy", "same-origin"))
	}
	if asked["if-match"] != "" && !hasTag(asked["if-match"], "*", etag) {
		return nil, errChanged
	}
	if hasTag(asked["if-none-match"], "*", etag, "W/"+etag) {
		answer.Status = http.StatusNotModified
		return answer, nil
	}
	offset, length := int64(0), file.Size
	if first, end, ok := parseRange(asked["range"], file.Size); ok && c.r.Method == http.MethodGet && cmp.Or(asked["if-range"], etag) == etag {
		if first >= end {
			e := refuse(http.StatusRequestedRangeNotSatisfiable, "The range has no byte of the file.")
			e.Header = []protocol.HeaderField{protocol.Field("Content-Range", fmt.Sprintf("bytes */%d", file.Size))}
			return nil, e
		}
		offset, length, answer.Status = first, end-first, http.StatusPartialContent
		answer.Header = append(answer.Header, protocol.Field("Content-Range", fmt.Sprintf("bytes %d-%d/%d", first, end-1, file.Size)))
	}
	var begin []byte
	if c.r.Method != http.MethodHead && length > 0 {
		if begin, err = c.open(row, offset, length); err != nil {
			return nil, err
		}
	}
	// Browsers upload a text without its charset. They recognise code pages by themselves, but not UTF-8.
	if media == "text/plain" && (offset > 0 || beginsAsUTF8(begin)) {
		media += "; charset=utf-8"
	}
	answer.Header = append(answer.Header, protocol.Field("Content-Type", media), protocol.Field("Content-Disposition", disposition),
		protocol.Field("Accept-Ranges", "bytes"), number("Content-Length", length))
	return answer, nil
}

// beginsAsUTF8 reports whether the first bytes of a file are UTF-8. They can end inside a letter.
func beginsAsUTF8(begin []byte) bool {
	for len(begin) > 0 && utf8.FullRune(begin) {
		letter, size := utf8.DecodeRune(begin)
		if letter == utf8.RuneError && size == 1 {
			return false
		}
		begin = begin[size:]
	}
	return true
}

func number(name string, n int64) protocol.HeaderField {
	return protocol.Field(name, strconv.FormatInt(n, 10))
}

// peekedBytes are read before the head of an answer is sent.
const peekedBytes = 4096

// open makes a part of a file the body of the answer. It returns the first bytes, which are valid until
// that is read.
func (c *call) open(row *links.Row, offset, length int64) ([]byte, error) {
	if err := c.client.Hold(c.downloads, fairqueue.By(c.r.Client, c.r.Header["authorization"])); err != nil {
		return nil, err
	}
	if row.Small {
		part := []byte(row.Content[offset : offset+length])
		c.content = io.NopCloser(bytes.NewReader(part))
		return part[:min(length, peekedBytes)], nil
	}
	content, err := c.store.Open(c.ctx, files.File{Name: row.File, Size: row.Size}, offset, length)
	if err != nil {
		return nil, err
	}
	ahead := bufio.NewReaderSize(content, peekedBytes)
	begin, err := ahead.Peek(int(min(length, peekedBytes))) // while there can still be an answer that says why
	if err != nil {
		return nil, errors.Join(err, content.Close())
	}
	c.content = struct {
		io.Reader
		io.Closer
	}{ahead, content}
	return begin, nil
}

// cacheControl never lets a shared cache keep a file that needs a permission.
func (c *call) cacheControl(row *links.Row) string {
	if row.Private {
		return "private, no-cache, no-transform"
	}
	return cmp.Or(c.config.Attachments.CacheControl, "no-cache, no-transform")
}

// hasTag reports whether a list of entity tags has one of tags.
func hasTag(list string, tags ...string) bool {
	for tag := range strings.SplitSeq(list, ",") {
		if slices.Contains(tags, strings.TrimSpace(tag)) {
			return true
		}
	}
	return false
}

// parseRange returns the bytes from first to before end that a Range header asks for; there may be
// none. ok is false if the header is to be ignored: it is not exactly one range, or the file is empty.
func parseRange(header string, size int64) (first, end int64, ok bool) {
	unit, span, _ := strings.Cut(header, "=")
	left, right, dash := strings.Cut(span, "-")
	if !strings.EqualFold(unit, "bytes") || !dash || left+right == "" || strings.Trim(left+right, "0123456789") != "" || size == 0 {
		return 0, 0, false
	}
	first, _ = strconv.ParseInt(left, 10, 64) // too many digits give the largest number
	last, _ := strconv.ParseInt(right, 10, 64)
	switch {
	case left == "":
		return max(size-last, 0), size, true
	case right == "":
		return first, size, true
	}
	return first, min(last, size-1) + 1, first <= last
}

// presentation returns Content-Type and Content-Disposition. Scripts and styles lose their type:
// the admin page trusts those of its own origin, and a script could become a service worker.
func presentation(row *links.Row) (media, disposition string) {
	media, params, _ := strings.Cut(fileType(row.Type), ";")
	// curl sends most files as anyBytes. Browsers recognise pictures by their bytes, but not SVG.
	named := mediaType(mime.TypeByExtension(path.Ext(row.Filename)))
	if media == "" || media == anyBytes && (named == "image/svg+xml" || plays(named)) {
		media = named
	}
	if media == "" || media == "text/css" || scriptType.MatchString(media) {
		media, params = anyBytes, ""
	}
	disposition = "attachment"
	if plays(media) || slices.Contains(shownTypes, media) {
		disposition = "inline"
	}
	if params != "" {
		media += ";" + params
	}
	return media, mime.FormatMediaType(disposition, map[string]string{"filename": row.Filename})
}

// plays reports whether a type is audio or video. Browsers read any type that ends in +xml as a page.
func plays(media string) bool {
	return (strings.HasPrefix(media, "audio/") || strings.HasPrefix(media, "video/")) && !strings.HasSuffix(media, "xml")
}

// policy returns the Content-Security-Policy for a type that presentation has returned.
func policy(media string) string {
	if plays(media) {
		return playerPolicy
	}
	return filePolicy
}

// scriptType finds all types that browsers run (WHATWG MIME Sniffing §4.6).
var scriptType = regexp.MustCompile(`(java|ecma|j|live)script`)
