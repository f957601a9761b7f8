package plan

import (
	"cmp"
	"fmt"
	"strings"
	"unicode"
	"unicode/utf8"

	"quinto/api/attach/links"
	"quinto/api/protocol"
	"quinto/fsm"
)

// MaxFilenameBytes bounds the name of a file, and its media type.
const MaxFilenameBytes = 1024

// Allowance says what a sender may upload to a record.
type Allowance struct {
	User   string   // "": anonymous
	Record fsm.Path // with the real id of a default bucket
	Bytes  int64    // the largest size that Check accepts

	byRules  int64 // attachment.max_size_bytes; 0: no limit
	byServer int64 // quinto.attachments_max_bytes
	quotas   []quota

	rules     *links.Rules
	encrypted bool // the collection is
}

type quota struct {
	setting string
	account links.Account
	left    int64 // bytes before the request; negative after the setting was lowered
	room    int64 // bytes for the new file
}

// Check refuses a file of more than Bytes, with the error of the limit that it passes.
func (a *Allowance) Check(size int64) *protocol.Error {
	if a.byRules > 0 && size > a.byRules {
		return badFile(fmt.Sprintf("File size (%d bytes) exceeds the limit (%d bytes).", size, a.byRules))
	}
	if size > a.byServer {
		return protocol.TooLarge(fmt.Sprintf("The file is too large: the limit quinto.attachments_max_bytes is %d", a.byServer))
	}
	for _, q := range a.quotas {
		if size > q.room {
			return protocol.TooLarge(fmt.Sprintf("The file is too large: the quota %s leaves %d bytes", q.setting, max(q.room, 0)))
		}
	}
	return nil
}

func badFile(description string) *protocol.Error {
	return protocol.Invalid(protocol.FieldError{Location: "body", NoName: true, Description: description})
}

// CheckFilename refuses a name that the file may not have.
func (a *Allowance) CheckFilename(name string) *protocol.Error {
	switch {
	case a.encrypted && name != encryptedFile:
		return badFile("The collection is encrypted: a file has to be encrypted too, and called " + encryptedFile + ".")
	case !a.encrypted && !a.rules.Allows(name):
		return badFile("File extension is not allowed.")
	}
	return checkText("Filename", name)
}

// CheckForm refuses texts of a form that are not JSON. It needs no state.
func (p *Planner) CheckForm(u *protocol.Upload) error {
	_, err := p.formBody(u)
	return err
}

// checkText refuses a text that could not be in a record, or in a header of a download.
func checkText(what, text string) *protocol.Error {
	if len(text) > MaxFilenameBytes || !utf8.ValidString(text) || strings.ContainsFunc(text, unicode.IsControl) {
		return badFile(fmt.Sprintf("%s should be at most %d bytes of UTF-8, without control characters.", what, MaxFilenameBytes))
	}
	return nil
}

// allowance returns the limits for a new file, after unlink of the old one. Without withUsed, each
// quota is taken to be unused.
func (c *call) allowance(withUsed bool) (*Allowance, error) {
	limits, record := &c.cfg.Current().Attachments, c.last().Path
	encrypted, err := c.encrypted()
	if err != nil {
		return nil, err
	}
	a := &Allowance{User: c.who.User, Record: record, byRules: c.rules.MaxBytes(record), byServer: limits.MaxBytes,
		rules: c.rules, encrypted: encrypted}
	a.Bytes = min(cmp.Or(a.byRules, a.byServer), a.byServer)
	for _, q := range []quota{
		{setting: "quinto.attachments_user_bytes", account: links.User(a.User), left: limits.UserBytes},
		{setting: "quinto.attachments_bucket_bytes", account: links.Bucket(record), left: limits.BucketBytes},
	} {
		if q.left == 0 {
			continue
		}
		used, err := q.account.Used(c.view)
		if err != nil {
			return nil, err
		}
		if withUsed {
			q.left -= used
		}
		if q.room = max(q.left, 0) - c.files.Adds(q.account); q.left < 0 && q.room == 0 {
			q.room = -1 // not even an empty file, which counts once it is kept
		}
		a.Bytes, a.quotas = min(a.Bytes, max(q.room, 0)), append(a.quotas, q)
	}
	return a, nil
}

// guardQuotas keeps other requests from taking the same room.
func (c *call) guardQuotas(a *Allowance) error {
	for _, q := range a.quotas {
		if err := c.files.Guard(c.view, q.account, q.left); err != nil {
			return err
		}
	}
	return nil
}

// Allow decides the POST of an attachment as far as that is possible without its body. p has to be a
// Writer, whose transaction must not be proposed. repeated says that the request may have been done:
// then it is not refused for what may be its own effects. The error is like that of Decide.
func (p *Plan) Allow(r *protocol.Request, repeated bool) (*Allowance, error) {
	if at := p.endpoints.At(r.Path); at == nil || at != p.attachments {
		return nil, protocol.NoRoute()
	}
	if err := p.readSync(r); err != nil {
		return nil, err
	}
	p.dry = true
	if a := p.alias(r.Path); a != nil {
		who, target, err := p.resolve(r, a)
		if err == nil {
			err = p.ensure(r, who, target.Ensure)
		}
		if err != nil {
			return nil, err
		}
		r = p.meant(r, target)
	}
	c, err := p.attachmentCall(r)
	if err != nil {
		return nil, err
	}
	if repeated {
		return c.allowance(false)
	}
	if err := c.checkNoPayload(c.readConditions()); err != nil {
		return nil, err
	}
	if err := c.checkRetry(); err != nil {
		return nil, err
	}
	if err := c.checkObject(); err != nil {
		return nil, err
	}
	if _, err := c.unlink(c.last().Path); err != nil {
		return nil, err
	}
	if err := c.endResumable(c.last().Path); err != nil {
		return nil, err
	}
	return c.allowance(true)
}
