package attach

import (
	"context"
	"mime"
	"net/http"
	"regexp"
	"strings"

	"quinto/api/attach/files"
	"quinto/api/protocol"
	"quinto/plugins/kit/fairqueue"
)

// beginForm refuses the POST of an attachment for everything that its head shows.
func (c *call) beginForm() (step, error) {
	if err := c.allow(c.r); err != nil {
		return nil, err
	}
	boundary, err := boundaryOf(c.r.Header["content-type"])
	if err != nil {
		return nil, err
	}
	length := c.client.Length()
	if length > c.allowed.Bytes+int64(c.config.Current().Limits.BodyBytes)+maxParts*maxPartHead {
		return nil, c.allowed.Check(length) // nearly the size of the file
	}
	return func() (*protocol.Response, error) { return c.receiveForm(boundary) }, c.makeRoom(length)
}

func (c *call) receiveForm(boundary string) (*protocol.Response, error) {
	f := &form{call: c}
	if err := f.read(boundary); err != nil {
		f.discard()
		return nil, err
	}
	if f.upload.Resumable != "" {
		return c.attachResumable(f.upload)
	}
	return c.commit(c.r, f.upload, f.file)
}

// allow asks whether the sender may POST the attachment that r is about.
func (c *call) allow(r *protocol.Request) error {
	ctx, cancel := c.brief()
	defer cancel()
	allowed, refusal := c.service.CheckUpload(ctx, r)
	if refusal != nil {
		return answeredError{refusal}
	}
	c.allowed = allowed
	return nil
}

// makeRoom checks the disk for so many bytes, and takes a slot for an upload until the call ends.
func (c *call) makeRoom(bytes int64) error {
	if err := c.store.Room(max(bytes, 0)); err != nil {
		return err
	}
	if err := c.checkShare(max(bytes, 0)); err != nil {
		return err
	}
	user := fairqueue.By("", c.allowed.User)
	if c.allowed.User == "" {
		user = fairqueue.By(c.r.Client, "")
	}
	ctx, cancel := c.brief()
	defer cancel()
	leave, err := c.perUser.enter(ctx, user)
	if err != nil {
		return err
	}
	context.AfterFunc(c.ctx, leave)
	return c.client.Hold(c.uploads, fairqueue.By(c.r.Client, c.allowed.User))
}

// commit spreads a file, unless it is the zero File, and has the leader name it. If the leader
// refuses, the file is left to the sweep, because an earlier attempt may have succeeded.
func (c *call) commit(r *protocol.Request, u protocol.Upload, file files.File) (*protocol.Response, error) {
	if file.Name != "" {
		if err := c.spread(file); err != nil {
			c.store.Discard(file)
			return nil, err
		}
		u.File, u.Hash, u.Size = file.Name, file.Hash(), file.Size
	}
	ctx, cancel := c.brief()
	defer cancel()
	write := *r
	write.Upload = &u
	answer := c.service.Submit(ctx, &write)
	if answer.Status >= http.StatusBadRequest {
		return nil, answeredError{answer}
	}
	return answer, nil
}

// mediaType returns the type in a Content-Type, without parameters; "": there is no valid one.
func mediaType(contentType string) string {
	media, _, _ := mime.ParseMediaType(contentType) // after a bad parameter there is still a type
	if !strings.Contains(media, "/") {
		return ""
	}
	return media
}

// fileType is mediaType with the one parameter that a download needs: the charset of a text.
func fileType(contentType string) string {
	media := mediaType(contentType)
	_, params, _ := mime.ParseMediaType(contentType) // without them there is no charset
	if charset := params["charset"]; strings.HasPrefix(media, "text/") && charsetName.MatchString(charset) {
		return media + "; charset=" + strings.ToLower(charset)
	}
	return media
}

// charsetName fits the names that need no quotes, in the 40 characters of RFC 2978.
var charsetName = regexp.MustCompile(`^[\w.+-]{1,40}$`)
