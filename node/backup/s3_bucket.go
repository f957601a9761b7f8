package backup

import (
	"context"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/minio/minio-go/v7"

	"quinto/api/attach/files"
)

const (
	// s3Silence is how long a request for an attachment may make no progress.
	s3Silence = 30 * time.Second
	// onePutBytes is the most that S3 takes in one request. Unlike parts, that needs no memory.
	onePutBytes = 5 << 30
)

// Bucket returns the folder of a cluster in s, as the store of its attachments. cluster returns the
// id, or "" while there is none.
func (s *S3) Bucket(cluster func() string) files.Bucket { return &fileBucket{s, cluster, s3Silence} }

type fileBucket struct {
	s       *S3
	cluster func() string
	silence time.Duration
}

// call is a request that ends when the server is silent for too long.
type call struct {
	*fileBucket
	key    string
	ctx    context.Context
	cancel context.CancelFunc
	timer  *time.Timer
}

func (b *fileBucket) begin(ctx context.Context, key string) *call {
	id := b.cluster()
	c := &call{fileBucket: b, key: b.s.key(id) + "/" + key}
	if c.ctx, c.cancel = context.WithCancel(ctx); id == "" {
		c.cancel() // nothing may be done outside the cluster's folder
	}
	c.timer = time.AfterFunc(b.silence, c.cancel)
	return c
}

func (c *call) end() {
	c.timer.Stop()
	c.cancel()
}

// failed turns an error of S3 into one of files.Bucket.
func (c *call) failed(err error) error {
	if err == nil {
		return nil
	}
	kind := files.ErrUnavailable
	if minio.ToErrorResponse(err).Code == minio.NoSuchKey {
		kind = files.ErrLost
	}
	return fmt.Errorf("%w: %s%s/%s: %s", kind, s3Scheme, c.s.bucket, c.key, err.Error())
}

// Put implements files.Bucket.
func (b *fileBucket) Put(ctx context.Context, key string, r io.Reader, size int64) error {
	c := b.begin(ctx, key)
	defer c.end()
	o := putOptions(size)
	o.DisableMultipart, o.Progress = size <= onePutBytes, progress{c}
	_, err := b.s.client.PutObject(c.ctx, b.s.bucket, c.key, r, size, o)
	return c.failed(err)
}

// progress is read for each piece of an upload that was sent.
type progress struct{ *call }

// Read implements io.Reader.
func (p progress) Read(sent []byte) (int, error) {
	p.timer.Reset(p.silence)
	return len(sent), nil
}

// Stat implements files.Bucket.
func (b *fileBucket) Stat(ctx context.Context, key string) (files.Object, error) {
	c := b.begin(ctx, key)
	defer c.end()
	o, err := b.s.client.StatObject(c.ctx, b.s.bucket, c.key, minio.StatObjectOptions{})
	return files.Object{File: files.File{Name: key, Size: o.Size}, Stored: o.LastModified}, c.failed(err)
}

// Open implements files.Bucket.
func (b *fileBucket) Open(ctx context.Context, key string, offset, length int64) (io.ReadCloser, error) {
	var o minio.GetObjectOptions
	if length > 0 {
		if err := o.SetRange(offset, offset+length-1); err != nil {
			return nil, err
		}
	}
	c := b.begin(ctx, key)
	body, _, _, err := minio.Core{Client: b.s.client}.GetObject(c.ctx, b.s.bucket, c.key, o)
	if c.timer.Stop(); err != nil {
		c.end()
		return nil, c.failed(err)
	}
	return &download{c, io.LimitReader(body, length), body}, nil
}

// download is the body of an answer. Only the time in Read counts as silence.
type download struct {
	*call
	from io.Reader
	body io.Closer
}

// Read implements io.Reader.
func (d *download) Read(p []byte) (int, error) {
	d.timer.Reset(d.silence)
	defer d.timer.Stop()
	n, err := d.from.Read(p)
	if err != io.EOF { //nolint:errorlint // a wrapped one is a broken connection
		err = d.failed(err)
	}
	return n, err
}

// Close implements io.Closer.
func (d *download) Close() error {
	defer d.end()
	return d.body.Close()
}

// List implements files.Bucket.
func (b *fileBucket) List(ctx context.Context, folder string, visit func(files.Object) error) error {
	c := b.begin(ctx, folder)
	defer c.end()
	for o := range b.s.client.ListObjectsIter(c.ctx, b.s.bucket, minio.ListObjectsOptions{Prefix: c.key}) {
		if c.timer.Stop(); o.Err != nil {
			return c.failed(o.Err)
		}
		if !strings.HasSuffix(o.Key, "/") { // a folder
			if err := visit(files.Object{File: files.File{Name: strings.TrimPrefix(o.Key, c.key), Size: o.Size}, Stored: o.LastModified}); err != nil {
				return err
			}
		}
		c.timer.Reset(b.silence)
	}
	return c.failed(c.ctx.Err())
}

// Remove implements files.Bucket.
func (b *fileBucket) Remove(ctx context.Context, key string) error {
	c := b.begin(ctx, key)
	defer c.end()
	return c.failed(b.s.client.RemoveObject(c.ctx, b.s.bucket, c.key, minio.RemoveObjectOptions{}))
}
