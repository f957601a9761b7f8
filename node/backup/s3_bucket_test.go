package backup

import (
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"quinto/api/attach/files"
)

func TestS3Bucket(t *testing.T) {
	endpoint := os.Getenv("QUINTO_TEST_S3")
	if endpoint == "" {
		t.Skip("QUINTO_TEST_S3 is not set: make e2e ONLY=s3")
	}
	s, err := OpenS3("s3://test/bucket", S3Options{Endpoint: endpoint})
	check(t, err)
	id, ctx := "one", t.Context()
	b := s.Bucket(func() string { return id })
	check(t, b.Put(ctx, "a", strings.NewReader("0123456789"), 10))
	check(t, b.Put(ctx, "gone/b", strings.NewReader(""), 0))
	listed := func(folder string, want ...files.File) {
		t.Helper()
		var got []files.File
		check(t, b.List(ctx, folder, func(o files.Object) error {
			if got = append(got, o.File); time.Since(o.Stored).Abs() > time.Hour {
				t.Error(o)
			}
			return nil
		}))
		if !slices.Equal(got, want) {
			t.Error(got)
		}
	}
	listed("", files.File{Name: "a", Size: 10})
	listed("gone/", files.File{Name: "b"})
	for _, want := range []string{"0", "345", "9", "0123456789", ""} {
		rc, err := b.Open(ctx, "a", int64(strings.Index("0123456789", want)), int64(len(want)))
		check(t, err)
		got, err := io.ReadAll(rc)
		if check(t, errors.Join(err, rc.Close())); string(got) != want {
			t.Errorf("%q, want %q", got, want)
		}
	}
	check(t, b.Remove(ctx, "a"))
	_, err = b.Stat(ctx, "a")
	if _, cause := b.Open(ctx, "a", 0, 1); !errors.Is(err, files.ErrLost) || !errors.Is(cause, files.ErrLost) {
		t.Error(err, cause)
	}
	id = "on"
	listed("gone/")
	id = ""
	if err := b.Put(ctx, "a", strings.NewReader("a"), 1); !errors.Is(err, files.ErrUnavailable) {
		t.Error(err)
	}
}

func TestSilentBucket(t *testing.T) {
	t.Setenv("AWS_ACCESS_KEY_ID", "test")
	t.Setenv("AWS_SECRET_ACCESS_KEY", "test")
	ctx := t.Context()
	server := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { <-ctx.Done() }))
	t.Cleanup(server.Close)
	s, err := OpenS3("s3://test", S3Options{Endpoint: server.URL, Region: "us-east-1"})
	check(t, err)
	b := &fileBucket{s, func() string { return "c" }, 20 * time.Millisecond}
	_, stat := b.Stat(ctx, "a")
	_, open := b.Open(ctx, "a", 0, 1)
	for i, err := range []error{stat, open, b.Put(ctx, "a", strings.NewReader("a"), 1), b.List(ctx, "", nil), b.Remove(ctx, "a")} {
		if !errors.Is(err, files.ErrUnavailable) {
			t.Error(i, err)
		}
	}
}
