package importexport

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"strings"
	"time"

	"quinto/api/attach/files"
)

// FilesFrom returns Files, without Take, for the files below address, which is a URL or a folder.
// Nothing outside it is read, whatever a record says. baseURL is Files.BaseURL. Where one of the two
// is empty, the base_url that a running Kinto announces stands in, or else the other one.
func FilesFrom(source Source, address, baseURL string) (*Files, error) {
	k, _ := source.(*kintoSource)
	if k == nil {
		k = &kintoSource{}
	}
	address, baseURL = cmp.Or(address, k.filesURL, baseURL), cmp.Or(baseURL, k.filesURL)
	if address == "" {
		return nil, errors.New("the source does not say where its files are: name their URL or folder with --attachments-from")
	}
	if strings.HasPrefix(address, "http://") || strings.HasPrefix(address, "https://") {
		o := &webOrigin{base: withSlash(address)}
		if k.base != "" && strings.HasPrefix(o.base, k.base+"/") { // the password is not for a CDN
			o.user = k.user
		}
		return &Files{Open: o.open, BaseURL: withSlash(cmp.Or(baseURL, address))}, nil
	}
	if info, err := os.Stat(address); err != nil || !info.IsDir() || address == k.filesURL {
		return nil, fmt.Errorf("%s: name a URL or a folder with --attachments-from", redact(address))
	}
	return &Files{BaseURL: withSlash(baseURL), Open: func(_ context.Context, a *Attachment) (io.ReadCloser, error) {
		f, err := os.OpenInRoot(address, a.Location)
		if err != nil {
			return nil, refusal{err.Error()}
		}
		if info, err := f.Stat(); err != nil || !info.Mode().IsRegular() {
			return nil, errors.Join(refusef("%s is not a file", a.Location), f.Close())
		}
		return f, nil
	}}, nil
}

func withSlash(address string) string {
	if address == "" {
		return ""
	}
	return strings.TrimSuffix(address, "/") + "/"
}

// webOrigin is a web server with files.
type webOrigin struct {
	base string // with a last slash
	user string // "name:password", or empty
}

func (o *webOrigin) open(ctx context.Context, a *Attachment) (rc io.ReadCloser, err error) {
	address := o.base + (&url.URL{Path: a.Location}).EscapedPath()
	err = retry(ctx, redact(address), func() (err error) {
		rc, err = o.try(ctx, address)
		return err
	})
	var s *statusError
	if errors.As(err, &s) && !s.passing() {
		err = fmt.Errorf("%w: %s answered %d", files.ErrLost, redact(address), s.status)
	}
	return rc, err
}

func (o *webOrigin) try(ctx context.Context, address string) (io.ReadCloser, error) {
	ctx, cancel := context.WithCancelCause(ctx)
	d := &download{cancel: cancel, silence: time.AfterFunc(answerTimeout, func() { cancel(os.ErrDeadlineExceeded) })}
	defer d.silence.Stop()
	answer, err := send(ctx, fileClient, http.MethodGet, address, o.user) //nolint:bodyclose // by download.Close
	if err != nil {
		cancel(nil)
		return nil, err
	}
	d.body = answer.Body
	return d, nil
}

// fileClient does not unpack: the hash of a file in gzip is that of its packed bytes.
var fileClient = &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: readers, IdleConnTimeout: longestPause,
	Proxy: http.ProxyFromEnvironment, DisableCompression: true}}

// download may take any time, but ends when the server is silent for answerTimeout.
type download struct {
	body    io.ReadCloser
	silence *time.Timer
	cancel  context.CancelCauseFunc
}

// Read implements io.Reader.
func (d *download) Read(p []byte) (int, error) {
	d.silence.Reset(answerTimeout)
	defer d.silence.Stop()
	return d.body.Read(p)
}

// Close implements io.Closer.
func (d *download) Close() error {
	defer d.cancel(nil)
	return d.body.Close()
}
