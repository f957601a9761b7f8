// Package attach moves the files of records between clients and the store of files. No file is ever
// in memory as a whole. What a request may do is decided by package plan; the connection belongs to
// package api. Its API is not stable.
package attach

import (
	_ "embed"
	"io"

	"quinto/api/protocol"
	"quinto/plugins/kit/fairqueue"
)

// OpenAPI describes the endpoints that package api serves with this package.
//
//go:embed openapi.yaml
var OpenAPI string

// Word is in every path that this package answers. The port tells other requests by it, at almost
// no cost.
const Word = "/attachment"

// Client is the connection of one request. What it takes is freed when the answer is sent, or the
// client has left.
type Client interface {
	// Read reads the body, without a limit. Only a Transfer may call it. Every error but io.EOF is
	// a *protocol.Error, and is repeated by later calls. A body that ends early is an error.
	io.Reader
	// Length returns the bytes of the body that the client has announced; -1: it has not.
	Length() int64
	// Hold takes a slot of limiter, at most once, or returns a *protocol.Error. If the slot goes to
	// another client, the body or the answer breaks off.
	Hold(limiter *fairqueue.Limiter, who fairqueue.Client) error
	// Memory takes n more bytes of the memory for bodies, or returns a *protocol.Error.
	Memory(n int) error
}

// Transfer is the rest of a request whose head was accepted. It reads as much of the body as it
// needs. If content is not nil, it is the body of the answer, with as many bytes as the header
// Content-Length says, and the caller closes it.
type Transfer func() (answer *protocol.Response, content io.ReadCloser)
