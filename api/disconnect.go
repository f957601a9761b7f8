package api

import (
	"context"
	"net"
	"sync/atomic"
	"time"

	"quinto/plugins/kit/fairqueue"
)

// checkInterval is how often the connection of a running request is checked.
const checkInterval = 250 * time.Millisecond

// clientContext is the context of a request. It ends when the client disconnects. No goroutine
// waits for that, so short requests cost nothing: long work calls Err now and then, and Err checks
// the connection.
type clientContext struct {
	context.Context
	cancel    context.CancelFunc
	conn      net.Conn
	nextCheck atomic.Int64 // by fairqueue.Nanos
}

// withClient returns a context that ends with ctx, or when conn does. cancel has to cancel ctx.
func withClient(ctx context.Context, end context.CancelFunc, conn net.Conn) context.Context {
	a := &clientContext{Context: ctx, cancel: end, conn: conn}
	a.nextCheck.Store(fairqueue.Nanos() + int64(checkInterval))
	return a
}

// Err implements context.Context.
func (a *clientContext) Err() error {
	if err := a.Context.Err(); err != nil {
		return err // the connection may already serve another request
	}
	now, next := fairqueue.Nanos(), a.nextCheck.Load()
	if now >= next && a.nextCheck.CompareAndSwap(next, now+int64(checkInterval)) && disconnected(a.conn) {
		a.cancel()
	}
	return a.Context.Err()
}
