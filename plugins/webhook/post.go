package webhook

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"time"

	"quinto/plugins"
	"quinto/plugins/kit/outbound"
)

const userAgent = "quinto-webhook"

// poster sends signed bodies.
type poster struct {
	client  *http.Client
	timeout time.Duration     // for one attempt
	failure func(error) error // removes what must not be shown from the error of a failed call
}

// post sends body once. Any 2xx means accepted, and a redirect is a failure. A 410 returns a
// plugins.Gone error, and an answer with Retry-After a plugins.RetryAfter. No error contains the
// URL or a secret.
func (p poster) post(ctx context.Context, to *url.URL, signers outbound.Signers, id string, body []byte) error {
	ctx, cancel := context.WithTimeout(ctx, p.timeout)
	defer cancel()
	req, err := request(ctx, to, signers, id, body, time.Now())
	if err != nil {
		return plugins.Permanent(err)
	}
	res, err := p.client.Do(req)
	if err != nil {
		return fmt.Errorf("webhook: %w", p.failure(err))
	}
	defer res.Body.Close()
	_, _ = io.CopyN(io.Discard, res.Body, MaxResponseBytes) // so that the connection can be used again
	if res.StatusCode >= 200 && res.StatusCode <= 299 {
		return nil
	}
	err = fmt.Errorf("webhook: receiver answered %d", res.StatusCode)
	after := outbound.RetryAfter(res.Header.Get("Retry-After"), time.Now())
	if res.StatusCode == http.StatusGone {
		after, err = max(after, GonePause), plugins.Gone(err)
	}
	if after > 0 {
		return &plugins.RetryAfter{After: after, Err: err}
	}
	return err
}

func request(ctx context.Context, to *url.URL, signers outbound.Signers, id string, body []byte, now time.Time) (*http.Request, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, to.String(), bytes.NewReader(body))
	if err != nil {
		return nil, errors.New("webhook: bad request")
	}
	req.Header.Set("Content-Type", "application/json")
	req.Header.Set("User-Agent", userAgent)
	return req, signers.Sign(req.Header, id, now, body)
}
