package files

import (
	"bytes"
	"context"
	"io"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

// objects is a Bucket whose objects can be made older. `make e2e ONLY=s3` tests the real one.
type objects struct {
	all  sync.Map // of *object, by key
	down atomic.Bool
}

type object struct {
	Object
	data []byte
}

func (b *objects) get(key string) (*object, error) {
	if b.down.Load() {
		return &object{}, ErrUnavailable
	}
	if o, ok := b.all.Load(key); ok {
		return o.(*object), nil
	}
	return &object{}, ErrLost
}

func (b *objects) Put(_ context.Context, key string, r io.Reader, size int64) error {
	data, err := io.ReadAll(r)
	if err != nil || b.down.Load() {
		return ErrUnavailable
	}
	b.all.Store(key, &object{Object{File{key, size}, time.Now()}, data})
	return nil
}

func (b *objects) Stat(_ context.Context, key string) (Object, error) {
	o, err := b.get(key)
	return o.Object, err
}

func (b *objects) Open(_ context.Context, key string, offset, length int64) (io.ReadCloser, error) {
	o, err := b.get(key)
	return io.NopCloser(io.NewSectionReader(bytes.NewReader(o.data), offset, length)), err
}

func (b *objects) List(_ context.Context, folder string, visit func(Object) error) (err error) {
	for _, v := range b.all.Range {
		var ok bool
		o := v.(*object).Object
		if o.Name, ok = strings.CutPrefix(o.Name, folder); ok && !strings.Contains(o.Name, "/") && err == nil {
			err = visit(o)
		}
	}
	return err
}

func (b *objects) Remove(_ context.Context, key string) error {
	b.all.Delete(key)
	return nil
}

// age makes all objects older, and returns their number.
func (b *objects) age(d time.Duration) (count int) {
	for _, v := range b.all.Range {
		o := v.(*object)
		o.Stored, count = o.Stored.Add(-d), count+1
	}
	return count
}

func withBucket(t *testing.T) (a, b *member, bucket *objects) {
	a, b, c := trio(t)
	bucket = new(objects)
	a.o.Bucket, b.o.Bucket, c.o.Bucket = bucket, bucket, bucket
	return a, b, bucket
}

func TestOnlyWhatTheBucketHasIsConfirmed(t *testing.T) {
	a, b, bucket := withBucket(t)
	f, _ := a.put(large, b)
	confirm := func(want error) {
		t.Helper()
		release, err := b.Confirm(t.Context(), f)
		if is(t, err, want); err == nil {
			release()
		}
	}
	confirm(ErrUnavailable)
	bucket.down.Store(true)
	is(t, a.Spread(t.Context(), f), ErrUnavailable)
	is(t, a.Health(t.Context()), ErrUnavailable)
	bucket.down.Store(false)
	must(t, a.Spread(t.Context(), f))
	expect(t, !a.good(f), "the folder still has the file")
	confirm(nil)
	bucket.age(sweepAge - time.Hour) // a sweep with a fast clock may be about to take it
	confirm(ErrUnavailable)
}

func TestSweepOfABucket(t *testing.T) {
	a, b, bucket := withBucket(t)
	named, _ := a.put(1)
	old, _ := a.put(1)
	must(t, a.Spread(t.Context(), named))
	must(t, a.Spread(t.Context(), old))
	must(t, bucket.Put(t.Context(), "not ours", strings.NewReader(""), 0))
	a.link(named)
	left := func(m *member, after time.Duration, want int) {
		t.Helper()
		bucket.age(after)
		m.sweep(2)
		expect(t, bucket.age(0) == want, "%d objects, want %d", bucket.age(0), want)
	}
	a.o.GoneFor, b.o.GoneFor = time.Hour, time.Hour
	left(a, confirmAge, 3)
	left(a, sweepAge, 4) // with a mark
	release := a.Pin()
	left(a, 2*sweepAge, 4)
	release()
	a.o.Needed = func(time.Time) bool { return true }
	left(a, 0, 4)
	left(b, 0, 2) // the next leader
	_, err := a.read(named)
	must(t, err)
}

func TestFilesMoveToTheBucket(t *testing.T) {
	a, b, bucket := withBucket(t)
	f, data := a.put(large)
	a.link(f)
	check := func(m *member, read bool, want [3]int64) {
		t.Helper()
		r, err := m.Check(t.Context(), read)
		expect(t, err == nil && [3]int64{r.Repaired, r.Missing, r.Lost} == want, "%+v %v", r, err)
	}
	got, err := b.read(f)
	expect(t, err == nil && bytes.Equal(got, data), "before it has moved: %v", err)
	a.down.Store(true)
	check(b, false, [3]int64{0, 1, 0})
	expect(t, b.Complete(t.Context(), "b") != nil, "the node with the only copy could be removed")
	a.down.Store(false)
	check(b, false, [3]int64{1, 0, 0})
	must(t, b.Complete(t.Context(), "b"))
	check(a, true, [3]int64{})
	expect(t, !a.good(f), "the folder still has the file")

	o, _ := bucket.get(f.Name)
	o.data[0] ^= 1
	for _, want := range []error{ErrDamaged, ErrLost} {
		_, err = a.read(f)
		is(t, err, want)
	}
	check(b, true, [3]int64{0, 0, 1})
	expect(t, len(b.Alarms()) == 1, "%v", b.Alarms())
	o.data[0] ^= 1
	check(b, true, [3]int64{})
}

func TestACopyDoesNotSweepTheFilesOfTheOriginal(t *testing.T) {
	original, copied, bucket := withBucket(t)
	copied.o.Lists = nil // its state is from before the file
	f, _ := original.put(1)
	must(t, original.Spread(t.Context(), f))
	original.link(f)
	for range 5 {
		copied.sweep(1)
		bucket.age(sweepAge - time.Hour)
		copied.sweep(2)
		original.sweep(1)
	}
	_, err := original.read(f)
	must(t, err)
}
