// Package protocol has the requests, answers and errors of Kinto's API as plain values, without
// HTTP, and the form in which they travel between nodes. It also reads batches, and has Kinto's
// messages about invalid bodies.
//
// The folders below have the headers for browsers (cors), and the answers that are complete only
// once their transaction is applied (reply). Its API is not stable.
package protocol

import (
	"net/http"
	"strings"
)

// MaxHops bounds how often a request is forwarded: once, from the node that received it to the
// leader.
const MaxHops = 1

// Header has the end-to-end headers of a request by lower-case name.
type Header map[string]string

// Request is one request, without anything that only matters to HTTP. It owns its bytes: nothing in
// it may point into a buffer of the HTTP server.
type Request struct {
	ID     []byte // 16 random bytes, made by the node that received the request
	Method string
	Path   string // decoded once, without the version prefix: "/buckets/b"
	Query  string // as it was sent, without the question mark
	Header Header
	Body   []byte
	Scheme string // "http" or "https", to build URLs
	Host   string // the server's name as the client knows it, to build URLs
	Prefix string // the version prefix of URLs: "/v1"
	Client string // the client's address; from a proxy's header if the settings trust the proxy
	Hop    uint8  // how often it was forwarded
	// Retries counts the earlier attempts with this id that may have succeeded.
	Retries uint32
	// Term is that of the node that has forwarded the request. It may write in no other; 0: in any.
	Term uint64
	// Upload stands for the body of a POST to an attachment. Only nodes set it: no client can name a
	// file of the store.
	Upload *Upload
}

// Safe reports whether the method only reads.
func (r *Request) Safe() bool { return r.Method == http.MethodGet || r.Method == http.MethodHead }

// URL returns the URL of a path below the version prefix, as the client of this request sees it.
func (r *Request) URL(path string) string { return r.Scheme + "://" + r.Host + r.Prefix + path }

// WithoutPrefix removes the version prefix from a path.
func (r *Request) WithoutPrefix(path string) string {
	rest, ok := strings.CutPrefix(path, r.Prefix)
	if ok && (rest == "" || rest[0] == '/' || rest[0] == '?') {
		return rest
	}
	return path
}

// HeaderField is one header line of an answer.
type HeaderField struct{ Name, Value string }

// Field returns a header line.
func Field(name, value string) HeaderField { return HeaderField{name, value} }

// Response is a complete answer. For HEAD, Body is what GET would send: the HTTP server sends only
// its length.
type Response struct {
	Status int
	Header []HeaderField
	Body   []byte
	// UserID is the sender of the request, if known. It is not sent to the client.
	UserID string
	// PartUsers are the senders of the parts of a batch, as far as they are known.
	PartUsers []string

	Outcome Outcome
}

// Get returns the value of the first header called name, in any case, or "".
func (r *Response) Get(name string) string {
	for _, f := range r.Header {
		if strings.EqualFold(f.Name, name) {
			return f.Value
		}
	}
	return ""
}

// Outcome says whether the node that was asked has answered the request.
type Outcome uint8

// The outcomes. Their numbers travel between nodes.
const (
	Done      Outcome = iota // the response is the answer
	NotLeader                // nothing was done: ask another node
	Unknown                  // the request may have been done: ask again with the same id
)
