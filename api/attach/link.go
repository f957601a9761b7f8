package attach

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"quinto/api/attach/links"
	"quinto/api/protocol"
	"quinto/fsm/canon"
)

// A link stays the same for linkStep, so that browsers find it in their caches.
const linkStep = 5 * time.Minute

var errLink = &protocol.Error{Status: http.StatusForbidden, Errno: protocol.ErrnoForbidden, Message: "The link has expired, or is not for this file."}

// link gives one who may download a file a URL that needs no Authorization header.
func (c *call) link() (*protocol.Response, error) {
	row, err := c.find(strings.TrimPrefix(c.r.Path, linkPath), false)
	if err != nil {
		return nil, err
	}
	now := time.Now()
	until := now.Truncate(linkStep).Add(linkStep + c.config.Attachments.LinkTime).Unix()
	link := c.url(downloadPath+row.Location) + "?" + protocol.SignatureParam + "=" + sign(c.config.Auth.UserIDSecret, row.File, until)
	return &protocol.Response{Status: http.StatusOK, Header: []protocol.HeaderField{protocol.ContentTypeJSON, protocol.NoStore},
		Body: fmt.Appendf(nil, `{"url":%s,"expires_in":%d}`, canon.AppendString(nil, link), until-now.Unix())}, nil
}

// url returns the URL of a path that is not escaped yet.
func (c *call) url(path string) string { return c.r.URL((&url.URL{Path: path}).EscapedPath()) }

// findSigned returns the file at a location, by the signature of the request if it has one.
func (c *call) findSigned(location string) (*links.Row, error) {
	values, _ := url.ParseQuery(c.r.Query) // invalid pairs are ignored
	signature := values.Get(protocol.SignatureParam)
	if signature == "" {
		return c.find(location, false)
	}
	row, err := c.find(location, true)
	if err == nil && row.Private && !verify(c.config.Auth.UserIDSecret, row.File, signature, time.Now()) {
		c.service.RecordRefusal(c.r, errLink)
		return nil, errLink
	}
	return row, err
}

// sign returns the value of protocol.SignatureParam. The key is the secret that all nodes share, together with
// the name of the file in the store. No client learns the random part of that name, so links are safe
// on a single node without a secret too, and none outlives its file.
func sign(secret, file string, until int64) string {
	end := strconv.FormatInt(until, 10)
	mac := hmac.New(sha256.New, []byte("quinto link "+file+secret))
	mac.Write([]byte(end))
	return end + "." + base64.RawURLEncoding.EncodeToString(mac.Sum(nil))
}

func verify(secret, file, signature string, now time.Time) bool {
	end, _, _ := strings.Cut(signature, ".")
	until, err := strconv.ParseInt(end, 10, 64)
	return err == nil && now.Unix() < until && hmac.Equal([]byte(signature), []byte(sign(secret, file, until)))
}
