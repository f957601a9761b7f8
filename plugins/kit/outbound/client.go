package outbound

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"os"
	"strconv"
	"time"
)

// Limits of a client.
const (
	MaxHeaderBytes = 64 << 10 // of an answer
	MaxConnections = 64       // to one host
	dialTimeout    = 5 * time.Second
	idleTimeout    = 30 * time.Second
)

// ErrTooLong: an answer is longer than the limit of Read.
var ErrTooLong = errors.New("the answer is too long")

// ErrProtocol: a server answered with 101.
var ErrProtocol = errors.New("the answer changes to another protocol (101)")

// NewClient returns a client that does not follow redirects, because they lead to other
// addresses than the one that was meant, and ignores proxies in the environment. With a nil
// guard, it may call any address. If users choose the addresses, call it with a context of For.
func NewClient(guard *Guard) *http.Client {
	dialer := &net.Dialer{Timeout: dialTimeout}
	if guard != nil {
		dialer.ControlContext = guard.control
	}
	return &http.Client{
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
		Transport: Transport{&http.Transport{
			Proxy:                  nil,
			DialContext:            counting(dialer),
			TLSHandshakeTimeout:    dialTimeout,
			ForceAttemptHTTP2:      true,
			MaxConnsPerHost:        MaxConnections,
			MaxIdleConnsPerHost:    MaxConnections,
			IdleConnTimeout:        idleTimeout,
			MaxResponseHeaderBytes: MaxHeaderBytes,
			DisableCompression:     true,
		}},
	}
}

// Transport is an http.Transport for requests that do not ask for another protocol. If the
// answer is 101, it returns ErrProtocol. The body would be the bare connection, and reading
// from it would not end with the context.
type Transport struct{ *http.Transport }

// RoundTrip implements http.RoundTripper.
func (t Transport) RoundTrip(r *http.Request) (*http.Response, error) {
	r, done := using(r)
	defer done()
	resp, err := t.Transport.RoundTrip(r)
	if err == nil && resp.StatusCode == http.StatusSwitchingProtocols {
		_ = resp.Body.Close() // this also closes the connection
		return nil, ErrProtocol
	}
	return resp, err
}

// Trust makes a client of NewClient trust the authorities in a PEM file, in addition to those
// of the system. It returns an error if the file cannot be read or has no certificate.
func Trust(c *http.Client, file string) error {
	text, err := os.ReadFile(file)
	if err != nil {
		return err
	}
	roots, err := x509.SystemCertPool()
	if err != nil {
		roots = x509.NewCertPool()
	}
	if !roots.AppendCertsFromPEM(text) {
		return fmt.Errorf("%s has no certificate", file)
	}
	if t, ok := c.Transport.(Transport); ok {
		t.TLSClientConfig = &tls.Config{RootCAs: roots, MinVersion: tls.VersionTLS12}
	}
	return nil
}

// ParseURL parses the address of a receiver. Its error does not contain the address, which may
// have a token.
func ParseURL(text string) (*url.URL, error) {
	u, err := url.Parse(text)
	if err != nil || u.Host == "" || (u.Scheme != "http" && u.Scheme != "https") {
		return nil, errors.New("url: http://HOST/PATH or https://HOST/PATH is needed")
	}
	u.Fragment = ""
	return u, nil
}

// Plain returns the error of a call without the URL that net/http adds, which may have a token.
func Plain(err error) error {
	if u, ok := errors.AsType[*url.Error](err); ok {
		return u.Err
	}
	return err
}

// Brief is Plain for readers who must not learn the addresses of this network. It also removes
// the addresses of the peer, of this node and of the name server.
func Brief(err error) error {
	err = Plain(err)
	if name, ok := errors.AsType[*net.DNSError](err); ok {
		return fmt.Errorf("lookup: %s", name.Err)
	}
	if op, ok := errors.AsType[*net.OpError](err); ok {
		return fmt.Errorf("%s: %w", op.Op, op.Err)
	}
	return err
}

// Read returns the body of an answer. If it is longer than limit bytes, the error is
// ErrTooLong.
func Read(body io.Reader, limit int64) ([]byte, error) {
	b, err := io.ReadAll(io.LimitReader(body, limit+1))
	if err == nil && int64(len(b)) > limit {
		err = fmt.Errorf("%w: more than %d bytes", ErrTooLong, limit)
	}
	return b, err
}

// RetryAfter parses the header of RFC 9110, 10.2.3: seconds or a date. It returns 0 if the
// header is missing or invalid.
func RetryAfter(text string, now time.Time) time.Duration {
	if seconds, err := strconv.ParseUint(text, 10, 32); err == nil {
		return time.Duration(seconds) * time.Second
	}
	if at, err := http.ParseTime(text); err == nil {
		return max(0, at.Sub(now))
	}
	return 0
}
