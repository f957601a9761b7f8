package backup

import (
	"context"
	"io"
)

// Fence returns nil if no other node has made archives between the beginning of some work and the
// call. Such a node may have pruned the files that this one is about to name, or may build on what
// this one is about to remove.
type Fence func(context.Context) error

type fenceKey struct{}

// WithFence returns a context for work that may only change a Fenced place while f holds.
func WithFence(ctx context.Context, f Fence) context.Context {
	return context.WithValue(ctx, fenceKey{}, f)
}

func checkFence(ctx context.Context) error {
	if f, ok := ctx.Value(fenceKey{}).(Fence); ok {
		return f(ctx)
	}
	return nil
}

// Fenced returns p, whose Put and Remove ask the Fence of their context, if it has one, and return
// its error. The place itself knows no leader, so one change can still land late if its node stalls
// right after the answer. And what failed its check after Put stays if the fence refuses Remove.
func Fenced(p Storage) Storage { return fenced{p} }

type fenced struct{ Storage }

// Below implements Storage.
func (f fenced) Below(folder string) Storage { return fenced{f.Storage.Below(folder)} }

// Put implements Storage. A stream can take hours, so the fence is asked before its last byte.
func (f fenced) Put(ctx context.Context, name string, r io.Reader, size int64) error {
	if _, inMemory := r.(io.Seeker); !inMemory && size > 0 {
		return f.Storage.Put(ctx, name, beforeLastByte(r, size, func() error { return checkFence(ctx) }), size)
	}
	if err := checkFence(ctx); err != nil {
		return err
	}
	return f.Storage.Put(ctx, name, r, size) // S3's client only repeats a request if it can seek
}

// Remove implements Storage.
func (f fenced) Remove(ctx context.Context, name string) error {
	if err := checkFence(ctx); err != nil {
		return err
	}
	return f.Storage.Remove(ctx, name)
}
