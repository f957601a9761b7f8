package openid

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"time"

	"golang.org/x/time/rate"

	"quinto/plugins/kit/outbound"
)

// Limits for calls to a provider.
const (
	// callTimeout limits one call, including the whole answer.
	callTimeout = 5 * time.Second
	// maxAnswerBytes limits the body of any answer, and maxHeaderBytes its header.
	maxAnswerBytes = 512 << 10
	maxHeaderBytes = 64 << 10
	// maxRedirects is how many redirects a GET follows. A call with the client's secret follows
	// none.
	maxRedirects = 3
	// keysPause is the time after which one more fetch of the keys is allowed. Up to keysBurst
	// unused ones are saved up. Otherwise tokens with unknown keys could make this server send
	// many requests to the provider.
	keysPause = 5 * time.Second
	keysBurst = 4
)

var (
	errTooBig = fmt.Errorf("the answer has more than %d bytes", maxAnswerBytes)
	errPaused = errors.New("the keys were fetched too often")
	errClosed = errors.New("the server is stopping")
)

// newClient returns an HTTP client for a provider. Its calls end with base. Like Kinto, it uses
// the proxy from the environment.
func newClient(base context.Context) (client *http.Client, idle func()) {
	t := &http.Transport{Proxy: http.ProxyFromEnvironment, ForceAttemptHTTP2: true,
		DialContext: (&net.Dialer{Timeout: callTimeout}).DialContext, TLSHandshakeTimeout: callTimeout,
		MaxResponseHeaderBytes: maxHeaderBytes, MaxConnsPerHost: maxCalls, IdleConnTimeout: 30 * time.Second}
	follow := func(r *http.Request, via []*http.Request) error {
		if len(via) > maxRedirects || via[0].Method != http.MethodGet {
			return http.ErrUseLastResponse
		}
		return nil
	}
	return &http.Client{Timeout: callTimeout, Transport: &capped{next: outbound.Transport{Transport: t}, base: base}, CheckRedirect: follow}, t.CloseIdleConnections
}

// capped ends calls when base ends, and limits bodies to maxAnswerBytes.
type capped struct {
	next http.RoundTripper
	base context.Context
}

// RoundTrip implements http.RoundTripper.
func (t *capped) RoundTrip(r *http.Request) (*http.Response, error) {
	ctx, cancel := context.WithCancelCause(r.Context())
	stop := context.AfterFunc(t.base, func() { cancel(errClosed) })
	resp, err := t.next.RoundTrip(r.WithContext(ctx))
	if err != nil {
		stop()
		cancel(nil)
		return nil, err
	}
	resp.Body = &cappedBody{ReadCloser: resp.Body, left: maxAnswerBytes, done: func() { stop(); cancel(nil) }}
	return resp, nil
}

type cappedBody struct {
	io.ReadCloser
	left int
	done func()
}

// Read implements io.Reader.
func (b *cappedBody) Read(p []byte) (int, error) {
	n, err := b.ReadCloser.Read(p)
	if b.left -= n; b.left < 0 {
		return 0, errTooBig
	}
	return n, err
}

// Close implements io.Closer.
func (b *cappedBody) Close() error {
	defer b.done()
	return b.ReadCloser.Close()
}

// paused limits the rate of calls with keysPause and keysBurst.
type paused struct {
	next  http.RoundTripper
	clock func() time.Time
	calls *rate.Limiter
}

// RoundTrip implements http.RoundTripper.
func (t *paused) RoundTrip(r *http.Request) (*http.Response, error) {
	if !t.calls.AllowN(t.clock(), 1) {
		return nil, errPaused
	}
	return t.next.RoundTrip(r)
}
