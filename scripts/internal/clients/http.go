package clients

import (
	"bytes"
	"context"
	"io"
	"net/http"
	"net/http/httptrace"
)

// maxAnswer bounds what is read of an answer.
const maxAnswer = 64 << 20

// SendHTTP makes one try at a URL: it is what Node.Send does when the node has an HTTP port.
func SendHTTP(ctx context.Context, c *http.Client, url string, r *Request) Answer {
	// An error of a dial does not prove that nothing was sent: the client itself may have sent the
	// request before, on a connection that had ended, and dial to send it again.
	sent := false
	ctx = httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{GotConn: func(httptrace.GotConnInfo) { sent = true }})
	req, err := http.NewRequestWithContext(ctx, r.Method, url, bytes.NewReader(r.Body))
	if err != nil {
		return Answer{Err: err}
	}
	req.SetBasicAuth(r.User, r.User)
	if len(r.Body) > 0 {
		req.Header.Set("Content-Type", "application/json")
	}
	for k, v := range r.Header {
		req.Header.Set(k, v)
	}
	resp, err := c.Do(req)
	if err != nil {
		return Answer{Err: err, Sent: sent}
	}
	defer func() { _ = resp.Body.Close() }() // only read
	body, err := io.ReadAll(io.LimitReader(resp.Body, maxAnswer))
	a := NewAnswer(resp.StatusCode, resp.Header.Get, body)
	a.Err = err
	return a
}
