package plugins

import (
	"context"
	"sync"
)

// Deferred is the error with which an Authenticator, a Kind's Complete or a BeforeCommit asks for
// slow work, such as hashing a password, that must not happen during a decision. The server
// calls Work with no locks held, and then decides the request again. Work keeps its result with
// Remember. If Work returns an error, the request fails, with a 503 if the error wraps
// fsm.ErrOverloaded.
type Deferred struct {
	Work func(ctx context.Context) error
}

// Error implements error.
func (*Deferred) Error() string { return "plugins: slow work has to be done before the decision" }

type (
	memoKey   struct{}
	clientKey struct{}
	askKey    struct{}
)

// Asker sends a request with a JSON body to this service, as an anonymous client, and returns
// the status of the answer.
type Asker func(ctx context.Context, method, path string, body []byte) int

// WithAsker returns a context for the Work of a Deferred.
func WithAsker(ctx context.Context, ask Asker) context.Context {
	return context.WithValue(ctx, askKey{}, ask)
}

// Ask sends a request with the Asker of ctx, and returns the status, or 0 if there is no Asker.
// Only the Work of a Deferred has one.
func Ask(ctx context.Context, method, path string, body []byte) int {
	if ask, ok := ctx.Value(askKey{}).(Asker); ok {
		return ask(ctx, method, path, body)
	}
	return 0
}

// WithClient returns a context for a request from this address.
func WithClient(ctx context.Context, address string) context.Context {
	return context.WithValue(ctx, clientKey{}, address)
}

// Client returns the address that the request of ctx comes from, or "" if it is not known.
func Client(ctx context.Context) string {
	address, _ := ctx.Value(clientKey{}).(string)
	return address
}

// WithMemo returns a context for one request. With it, Remember and Recall keep results that
// later decisions about the request use again.
func WithMemo(ctx context.Context) context.Context {
	return context.WithValue(ctx, memoKey{}, new(sync.Map))
}

// Remember keeps a value under a comparable key until the request of ctx is answered. Without
// WithMemo it does nothing.
func Remember(ctx context.Context, key, value any) {
	if memo, ok := ctx.Value(memoKey{}).(*sync.Map); ok {
		memo.Store(key, value)
	}
}

// Recall returns the value that Remember kept under key. ok is false if there is none.
func Recall(ctx context.Context, key any) (value any, ok bool) {
	if memo, found := ctx.Value(memoKey{}).(*sync.Map); found {
		return memo.Load(key)
	}
	return nil, false
}
