package backup

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"path"
	"slices"
	"strings"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
)

// S3Options say how to reach a server with the S3 protocol.
type S3Options struct {
	// Endpoint is the URL of the server; empty: Amazon.
	Endpoint string
	// Region of the bucket; empty: the client asks the server.
	Region string
	// Keys is asked for each request. If it is nil or returns no key, the machine's are used.
	Keys func() (accessKey, secretKey, sessionToken string)
}

// givenKeys provides S3Options.Keys, or else those of the machine.
type givenKeys struct {
	keys    func() (accessKey, secretKey, sessionToken string)
	machine *credentials.Credentials
}

// RetrieveWithCredContext implements credentials.Provider.
func (g givenKeys) RetrieveWithCredContext(c *credentials.CredContext) (credentials.Value, error) {
	v := credentials.Value{SignerType: credentials.SignatureV4}
	if g.keys != nil {
		v.AccessKeyID, v.SecretAccessKey, v.SessionToken = g.keys()
	}
	if v.AccessKeyID == "" || v.SecretAccessKey == "" {
		return g.machine.GetWithContext(c)
	}
	return v, nil
}

// Retrieve implements credentials.Provider.
func (g givenKeys) Retrieve() (credentials.Value, error) { return g.RetrieveWithCredContext(nil) }

// IsExpired implements credentials.Provider. A reload may have brought new keys.
func (givenKeys) IsExpired() bool { return true }

const s3Scheme = "s3://"

// partBytes is the size of a part, which an upload keeps in memory. S3 allows at most 10,000
// parts, so larger archives need larger parts.
const partBytes = 16 << 20

// S3 is a Storage in a bucket, under a prefix.
type S3 struct {
	client         *minio.Client
	bucket, prefix string
}

// OpenS3 opens s3://bucket/prefix, without connecting. Credentials come from o, then from the
// environment (the names of Amazon and of MinIO), then from ~/.aws/credentials, then from the
// machine's role.
func OpenS3(address string, o S3Options) (*S3, error) {
	bucket, prefix, _ := strings.Cut(strings.TrimPrefix(address, s3Scheme), "/")
	if !strings.HasPrefix(address, s3Scheme) || bucket == "" {
		return nil, fmt.Errorf("%q: not s3://bucket/prefix", address)
	}
	endpoint, secure := "s3.amazonaws.com", true
	lookup := minio.BucketLookupAuto
	if o.Endpoint != "" {
		u, err := url.Parse(o.Endpoint)
		if err != nil || u.Host == "" || u.Scheme != "http" && u.Scheme != "https" || strings.Trim(u.Path, "/") != "" {
			return nil, fmt.Errorf("S3 endpoint %q: not the URL of a server", o.Endpoint)
		}
		endpoint, secure = u.Host, u.Scheme == "https"
		lookup = minio.BucketLookupPath // not every server has a host name for each bucket
	}
	transport, err := minio.DefaultTransport(secure)
	if err != nil {
		return nil, err
	}
	client, err := minio.New(endpoint, &minio.Options{
		Secure: secure, Region: o.Region, BucketLookup: lookup, Transport: transport,
		Creds: credentials.New(givenKeys{o.Keys, credentials.NewChainCredentials([]credentials.Provider{
			&credentials.EnvAWS{}, &credentials.EnvMinio{}, &credentials.FileAWSCredentials{},
			&credentials.IAM{Client: &http.Client{Transport: transport}},
		})}),
	})
	if err != nil {
		return nil, err
	}
	return &S3{client: client, bucket: bucket, prefix: strings.Trim(prefix, "/")}, nil
}

// String implements Storage.
func (s *S3) String() string { return s3Scheme + path.Join(s.bucket, s.prefix) }

// Below implements Storage.
func (s *S3) Below(folder string) Storage {
	return &S3{client: s.client, bucket: s.bucket, prefix: path.Join(s.prefix, folder)}
}

func (s *S3) key(name string) string { return path.Join(s.prefix, name) }

// Put implements Storage. An object appears when its last part has arrived.
func (s *S3) Put(ctx context.Context, name string, r io.Reader, size int64) error {
	if _, err := s.client.PutObject(ctx, s.bucket, s.key(name), r, size, putOptions(size)); err != nil {
		return fmt.Errorf("%s: %w", s, err)
	}
	return nil
}

func putOptions(size int64) minio.PutObjectOptions {
	o := minio.PutObjectOptions{ContentType: "application/octet-stream"}
	if size > partBytes {
		o.PartSize = max(partBytes, uint64(size)/9_000)
	}
	return o
}

// Open implements Storage.
func (s *S3) Open(ctx context.Context, name string) (io.ReadCloser, error) {
	object, err := s.client.GetObject(ctx, s.bucket, s.key(name), minio.GetObjectOptions{})
	if err == nil {
		_, err = object.Stat()
	}
	if err == nil {
		return object, nil
	}
	if code := minio.ToErrorResponse(err).Code; code == minio.NoSuchKey {
		return nil, fmt.Errorf("%w: %s/%s", ErrNone, s, name)
	}
	return nil, fmt.Errorf("%s: %w", s, err)
}

// List implements Storage.
func (s *S3) List(ctx context.Context) ([]string, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel() // stops the listing after an error
	prefix := s.prefix
	if prefix != "" {
		prefix += "/"
	}
	var names []string
	for o := range s.client.ListObjects(ctx, s.bucket, minio.ListObjectsOptions{Prefix: prefix}) {
		if o.Err != nil {
			return nil, fmt.Errorf("%s: %w", s, o.Err)
		}
		if name := strings.TrimPrefix(o.Key, prefix); isName(name) {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names, nil
}

// Remove implements Storage.
func (s *S3) Remove(ctx context.Context, name string) error {
	if err := s.client.RemoveObject(ctx, s.bucket, s.key(name), minio.RemoveObjectOptions{}); err != nil {
		return fmt.Errorf("%s: %w", s, err)
	}
	return nil
}

// OpenStorage opens a Storage by its address: s3://bucket/prefix, or a folder. It fails if the
// address is wrong.
func OpenStorage(address string, o S3Options) (Storage, error) {
	if strings.HasPrefix(address, s3Scheme) {
		return OpenS3(address, o)
	}
	return &Folder{address}, nil
}

// Split returns the place and the name in the address of an archive. If it is the address of a
// place, the name is empty, which stands for the newest archive.
func Split(address string, isFolder func(string) bool) (place, name string) {
	if !strings.HasPrefix(address, s3Scheme) {
		if isFolder(address) {
			return address, ""
		}
		return path.Split(address)
	}
	dir, last := path.Split(strings.TrimPrefix(address, s3Scheme))
	if strings.HasSuffix(last, Suffix) && dir != "" {
		return s3Scheme + dir, last
	}
	return address, ""
}
