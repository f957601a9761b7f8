package attach

import (
	"bufio"
	"cmp"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"math"
	"mime"
	"mime/multipart"
	"net/http"
	"regexp"
	"strings"

	"quinto/api/attach/files"
	"quinto/api/protocol"
)

const (
	// maxParts bounds the parts of a form.
	maxParts = 8
	// maxPartHead bounds the bytes before, between and after the contents of parts.
	maxPartHead = 16 << 10
	// maxSkipped is how much is read of a part that is refused. So a small form gets exactly Kinto's
	// answer, which can depend on all of it, and a large one is not waited for.
	maxSkipped = 64 << 10
	// firstText is the memory that a text begins with, in bytes.
	firstText = 1 << 10
)

// The errors of a form. Where Kinto has one for the case, it is Kinto's.
var (
	errNoForm     = refuse(http.StatusBadRequest, "Content-Type should be multipart/form-data")
	errNoFile     = badPart("Attachment missing.")
	errNoFilename = protocol.Invalid(protocol.FieldError{Location: "body", NoName: true, Description: "Filename is required."})
	errBroken     = refuse(http.StatusBadRequest, "The form is not well formed, or ends before its last boundary.")
	errParts      = refuse(http.StatusBadRequest, fmt.Sprintf("A form may have %d parts, with %d bytes of headers each.", maxParts, maxPartHead))
	errTexts      = protocol.TooLarge("The texts of the form are too large. The limit is quinto.limit_body_bytes.")
)

func badPart(message string) *protocol.Error {
	return &protocol.Error{Status: http.StatusBadRequest, Errno: protocol.ErrnoInvalidPostedData, Message: message}
}

// boundaryParam is more lenient than package mime: many clients do not quote a boundary with "=".
var boundaryParam = regexp.MustCompile(`(?i);\s*boundary=(?:"([^"]+)"|([^;"\s]+))`)

// maxBoundary is the longest boundary that Kinto takes, in bytes.
const maxBoundary = 201

func boundaryOf(contentType string) (boundary string, err error) {
	if mediaType(contentType) != "multipart/form-data" {
		return "", errNoForm
	}
	if m := boundaryParam.FindStringSubmatch(contentType); m != nil {
		boundary = m[1] + m[2]
	}
	if boundary == "" || len(boundary) > maxBoundary {
		return "", refuse(http.StatusBadRequest, "Invalid boundary in multipart form: b'"+shown(boundary)+"'")
	}
	return boundary, nil
}

// dispositionParam finds a parameter with its value: in quotes, in quotes with bare quotes inside, or
// without any. Package mime follows the rules for mails, and takes only the first kind, or a token.
var dispositionParam = regexp.MustCompile(`([^=;\s]+)\s*=\s*(?:"((?:\\.|[^"\\])*)"|"(.*?)"|([^;]*?))\s*(?:;|$)`)

// maxParams bounds the parameters that are read of a Content-Disposition.
const maxParams = 8

// unescape undoes what browsers write for a quote (HTML §4.10.21.8), and what other clients do. Any
// other backslash is part of a path of Windows. %0A and %0D stay, as no name may have a line break.
var unescape = strings.NewReplacer(`%22`, `"`, `\"`, `"`, `\\`, `\`)

// readDisposition reads the Content-Disposition of a part, as forms write it.
func readDisposition(header string) (name, filename string) {
	var extended string
	for _, m := range dispositionParam.FindAllStringSubmatch(header, maxParams) {
		switch value := m[2] + m[3] + m[4]; strings.ToLower(m[1]) {
		case "name":
			name = unescape.Replace(value)
		case "filename":
			filename = unescape.Replace(value)
			if strings.HasSuffix(value, "?=") { // RFC 2047, as .NET Framework writes it
				decoded, _ := new(mime.WordDecoder).DecodeHeader(value) // a bad one stays as it is
				filename = cmp.Or(decoded, filename)
			}
		case "filename*": // RFC 8187, as .NET writes it
			_, params, _ := mime.ParseMediaType(`a; filename*="` + value + `"`) // a bad one leaves the plain name
			extended = params["filename"]
		}
	}
	return name, cmp.Or(extended, filename)
}

// shown returns a text of the client for a message.
func shown(text string) string { return strings.ToValidUTF8(text[:min(len(text), 256)], "\uFFFD") }

// baseName returns a filename without folders: some clients would write to them.
func baseName(filename string) string {
	if name := filename[strings.LastIndexAny(filename, `/\`)+1:]; name != "." && name != ".." {
		return name
	}
	return ""
}

// form is the body of a POST, as far as it was read. Of parts with one name, the last counts.
type form struct {
	*call
	upload protocol.Upload
	file   files.File
	texts  int // bytes
	// What is wrong with the file, with a text, and with another part.
	badFile, badText, badName error
}

// read reads the body, and stores its file on this node. After an error, call discard.
func (f *form) read(boundary string) error {
	f.badFile = errNoFile
	if f.client.Length() == 0 {
		return errNoFile
	}
	body := &formBody{from: io.MultiReader(f.client, strings.NewReader("\r\n"))}
	parts := multipart.NewReader(body, boundary)
	for n := 0; ; n++ {
		body.left = maxPartHead
		part, err := parts.NextRawPart()
		switch {
		case errors.Is(err, io.EOF):
			if _, err := io.CopyN(io.Discard, f.client, maxPartHead); !errors.Is(err, io.EOF) {
				return cmp.Or[error](err, errParts)
			}
			return cmp.Or(f.badFile, f.service.CheckForm(&f.upload), f.badText, f.badName)
		case err != nil:
			return cmp.Or[error](body.err, errBroken)
		case n == maxParts:
			return errParts
		}
		body.left = math.MaxInt64 // each kind of part has its own limit
		if err := f.readPart(part); err != nil {
			return err
		}
	}
}

func (f *form) readPart(part *multipart.Part) (err error) {
	switch name, filename := readDisposition(part.Header.Get("Content-Disposition")); {
	case name == "attachment":
		return f.readFile(part, baseName(filename))
	case name == "upload" && filename == "":
		return f.readResumable(part)
	case name != "data" && name != "permissions":
		f.badName = cmp.Or[error](f.badName, badPart("body: '"+shown(name)+"' not in ('data', 'permissions')"))
		return skip(part, f.badName)
	case filename != "":
		f.badText = badPart("body: '" + name + "' field should be passed as form data, not files")
		return skip(part, f.badText)
	case name == "data":
		f.upload.Data, err = f.readText(part)
	default:
		f.upload.Permissions, err = f.readText(part)
	}
	return err
}

// skip reads the rest of a part that has a fault. If that is much, it returns the fault.
func skip(part io.Reader, fault error) error {
	if _, err := io.CopyN(io.Discard, part, maxSkipped); !errors.Is(err, io.EOF) {
		return cmp.Or(err, fault)
	}
	return nil
}

func (f *form) readFile(part *multipart.Part, filename string) (err error) {
	f.discard()
	f.upload.Filename, f.upload.Type, f.badFile = filename, fileType(part.Header.Get("Content-Type")), nil
	if filename == "" {
		f.badFile = errNoFilename
		return skip(part, f.badFile)
	}
	content := &counter{from: part}
	if bad := f.allowed.CheckFilename(filename); bad != nil {
		f.badFile = bad
	} else if err = f.keep(content); errors.Is(err, files.ErrTooLarge) {
		f.badFile = f.allowed.Check(max(content.bytes, f.client.Length())) // as near to its size as is known
	} else {
		return err
	}
	err = skip(content, f.badFile)
	if bad := f.allowed.Check(content.bytes); bad != nil {
		f.badFile = bad
	}
	return err
}

// keep reads a file. A small one stays in memory, to travel with the request. Errors are those of Put.
func (f *form) keep(content io.Reader) (err error) {
	most := min(int64(f.config.Attachments.LogBytes), f.allowed.Bytes)
	if length := f.client.Length(); length > 0 {
		most = min(most, length)
	}
	if most > 0 && f.config.Attachments.Store == "" && f.node.PeersHaveRoom() { // a node cannot refuse the log
		if err := f.client.Memory(int(most)); err != nil {
			return err
		}
		ahead := bufio.NewReaderSize(content, int(most)+1)
		begin, err := ahead.Peek(int(most) + 1)
		if err == io.EOF { //nolint:errorlint // a wrapped one is a broken connection
			sum := sha256.Sum256(begin)
			small := files.File{Name: files.NewName(sum[:]), Size: int64(len(begin))}
			f.upload.File, f.upload.Hash, f.upload.Size, f.upload.Content = small.Name, small.Hash(), small.Size, begin
			return nil
		}
		if content = ahead; err != nil {
			return err
		}
	}
	f.file, err = f.store.Put(f.ctx, f.throttle.on(f.ctx, content), f.allowed.Bytes)
	return err
}

// readResumable reads the part that stands for a file: the URL of a resumable upload, or its id.
func (f *form) readResumable(part io.Reader) error {
	f.discard()
	text, err := f.readText(part)
	if f.upload.Resumable, f.badFile = shown(baseName(strings.TrimSpace(string(text)))), nil; f.upload.Resumable == "" {
		f.badFile = errNoFile
	}
	return err
}

// readText takes the memory for a text as it arrives.
func (f *form) readText(part io.Reader) ([]byte, error) {
	text := make([]byte, 0, firstText)
	for {
		n, err := part.Read(text[len(text):cap(text)])
		text, f.texts = text[:len(text)+n], f.texts+n
		switch left := f.config.Current().Limits.BodyBytes - f.texts; {
		case left < 0:
			return nil, errTexts
		case errors.Is(err, io.EOF):
			return text, nil
		case err != nil:
			return nil, err
		case len(text) == cap(text):
			more := min(len(text), left+1)
			if err := f.client.Memory(more); err != nil {
				return nil, err
			}
			text = append(make([]byte, 0, len(text)+more), text...)
		}
	}
}

// discard deletes the file, if there is one.
func (f *form) discard() {
	if f.file.Name != "" {
		f.store.Discard(f.file)
	}
	u := &f.upload
	f.file, u.Resumable, u.File, u.Hash, u.Size, u.Content = files.File{}, "", "", "", 0, nil
}

// formBody is what package multipart reads. That package would keep 10 MB of headers in memory, and
// take a body that ends in the headers of a part for a complete form. So formBody has a limit, and
// never returns io.EOF.
type formBody struct {
	from io.Reader // ends with a line end, so that the last boundary is known without io.EOF
	left int64
	err  error
}

// Read implements io.Reader.
func (b *formBody) Read(p []byte) (n int, _ error) {
	if b.left <= 0 {
		b.err = errParts
	}
	if b.err != nil {
		return 0, b.err
	}
	if n, b.err = b.from.Read(p); errors.Is(b.err, io.EOF) {
		b.err = errBroken
	}
	b.left -= int64(n)
	return n, b.err
}

// counter counts what is read.
type counter struct {
	from  io.Reader
	bytes int64
}

// Read implements io.Reader.
func (c *counter) Read(p []byte) (int, error) {
	n, err := c.from.Read(p)
	c.bytes += int64(n)
	return n, err
}
