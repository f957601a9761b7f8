package attach

import (
	"cmp"
	"crypto/rand"
	"encoding/base64"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"quinto/api/attach/files"
	"quinto/api/plan"
	"quinto/api/protocol"
)

// Resumable uploads speak tus 1.0.0 (https://tus.io/protocols/resumable-upload), at
// …/attachment/uploads and …/attachment/uploads/ID.

const (
	tusSegment    = "uploads"
	tusVersion    = "1.0.0"
	tusExtensions = "creation,expiration,termination"
	tusType       = "application/offset+octet-stream"
	// maxMetadata bounds the header Upload-Metadata, in bytes.
	maxMetadata = 4 << 10
)

var (
	errTusVersion = refuse(http.StatusPreconditionFailed, "Tus-Resumable should be "+tusVersion)
	errTusType    = refuse(http.StatusUnsupportedMediaType, "Content-Type should be "+tusType)
	errBeyond     = protocol.TooLarge("The body goes beyond Upload-Length.")
	errMetadata   = badHeader("Upload-Metadata", fmt.Sprintf("Should be at most %d bytes of names with values in base64", maxMetadata))
)

func badHeader(name, description string) *protocol.Error {
	return protocol.Invalid(protocol.FieldError{Location: "header", Name: name, Description: description})
}

func (c *call) shareTus(answer *protocol.Response) {
	answer.Header = append(slices.Clip(answer.Header), protocol.Field("Tus-Resumable", tusVersion), protocol.Field("Cache-Control", "no-store"))
	if c.r.Method == http.MethodOptions || answer.Status == http.StatusPreconditionFailed {
		answer.Header = append(answer.Header, protocol.Field("Tus-Version", tusVersion), protocol.Field("Tus-Extension", tusExtensions),
			number("Tus-Max-Size", c.config.Attachments.MaxBytes))
	}
	c.share(answer, "Location, Upload-Offset, Upload-Length, Upload-Metadata, Upload-Expires, Tus-Resumable, Tus-Version, Tus-Extension, Tus-Max-Size")
}

// beginTus decides by the head of a request of tus.
func (c *call) beginTus() (step, error) {
	id, methods := "", []string{http.MethodPost}
	if rest, _ := belowAttachment(c.r.Path); len(rest) > 1 {
		id, methods = rest[1], []string{http.MethodHead, http.MethodPatch, http.MethodDelete}
	}
	switch {
	case c.r.Method == http.MethodPost: // Java's own client cannot send PATCH
		c.r.Method = cmp.Or(c.r.Header["x-http-method-override"], c.r.Method)
	case c.r.Method == http.MethodOptions && c.r.Header["access-control-request-method"] == "":
		return nil, answeredError{&protocol.Response{Status: http.StatusNoContent}}
	case c.r.Method == http.MethodOptions && id != "":
		methods = append(methods, http.MethodPost)
	}
	if err := c.checkMethod(methods...); err != nil {
		return nil, err
	}
	if c.r.Header["tus-resumable"] != tusVersion {
		return nil, errTusVersion
	}
	if err := c.allow(c.asPost()); err != nil {
		return nil, err
	}
	switch c.r.Method {
	case http.MethodPost:
		return c.create, nil
	case http.MethodDelete:
		return func() (*protocol.Response, error) {
			return c.advance(protocol.Upload{Step: protocol.StepDelete, Resumable: id}, files.File{})
		}, nil
	}
	ctx, cancel := c.brief()
	defer cancel()
	open, _, err := c.service.FindResumable(ctx, c.allowed, id, false)
	if err != nil {
		return nil, err
	}
	if c.r.Method == http.MethodPatch {
		return c.beginPatch(open)
	}
	return nil, answeredError{&protocol.Response{Status: http.StatusOK,
		Header: append(plan.Progress(open), number("Upload-Length", open.Size), protocol.Field("Upload-Metadata", open.Metadata))}}
}

// asPost returns a new request for a step: a POST of the attachment, by the same sender.
func (c *call) asPost() *protocol.Request {
	r := *c.r
	r.ID, r.Method, r.Header = make([]byte, len(r.ID)), http.MethodPost, maps.Clone(r.Header)
	rand.Read(r.ID) // never fails: crypto/rand ends the program instead
	delete(r.Header, "idempotency-key")
	if rest, _ := belowAttachment(r.Path); len(rest) > 0 {
		r.Path = strings.TrimSuffix(r.Path, "/"+strings.Join(rest, "/"))
	}
	return &r
}

// advance commits a step.
func (c *call) advance(u protocol.Upload, piece files.File) (*protocol.Response, error) {
	return c.commit(c.asPost(), u, piece)
}

// create begins an upload. Its size and its name are known, so all limits apply before the first byte.
func (c *call) create() (answer *protocol.Response, err error) {
	u := protocol.Upload{Step: protocol.StepBegin, Resumable: rand.Text(), Metadata: c.r.Header["upload-metadata"]}
	if u.Size, err = c.bytesIn("Upload-Length"); err != nil {
		return nil, err
	}
	if u.Filename, u.Type, err = readMetadata(u.Metadata); err != nil {
		return nil, err
	}
	if u.Size > c.config.Attachments.MaxBytes { // the leader knows the other limits
		return nil, c.allowed.Check(u.Size)
	}
	if err := c.store.Room(2 * u.Size); err != nil { // the pieces, and the file
		return nil, err
	}
	if answer, err = c.advance(u, files.File{}); err != nil {
		return nil, err
	}
	answer.Status, answer.Header = http.StatusCreated, append(answer.Header, protocol.Field("Location", c.url(c.r.Path+"/"+u.Resumable)))
	return answer, nil
}

// bytesIn returns the number in a header.
func (c *call) bytesIn(header string) (int64, error) {
	n, err := strconv.ParseUint(c.r.Header[strings.ToLower(header)], 10, 63)
	if err != nil {
		return 0, badHeader(header, "Should be a number of bytes")
	}
	return int64(n), nil
}

// readMetadata returns what Upload-Metadata says, by the names that the usual clients have.
func readMetadata(header string) (filename, media string, err error) {
	if len(header) > maxMetadata || !utf8.ValidString(header) {
		return "", "", errMetadata
	}
	values := map[string]string{}
	for pair := range strings.SplitSeq(header, ",") {
		name, encoded, _ := strings.Cut(strings.TrimSpace(pair), " ")
		value, err := base64.StdEncoding.DecodeString(encoded)
		if err != nil {
			return "", "", errMetadata
		}
		values[name] = string(value)
	}
	if filename = baseName(cmp.Or(values["filename"], values["name"])); filename == "" {
		return "", "", badHeader("Upload-Metadata", "filename is required")
	}
	return filename, fileType(cmp.Or(values["filetype"], values["type"])), nil
}
