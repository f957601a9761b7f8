package backup

import (
	"bytes"
	"compress/gzip"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
)

// ManifestFolder is the folder beside encrypted archives, segments and files that has a manifest for
// each, under the same name.
const ManifestFolder = "manifests"

const (
	manifestVersion = 1
	// maxManifestBytes bounds the JSON of a manifest. That is enough for ten million files.
	maxManifestBytes = 1 << 30
)

// manifest is what a node has to know about something that it cannot decrypt, or that is pending. A
// restore needs none. It is stored as JSON in gzip, which has a checksum.
type manifest struct {
	Version int    `json:"version"`
	SHA256  string `json:"sha256"` // of the encrypted bytes; empty while pending
	// Files are the names in the FileArchive that have to stay for as long as it does.
	Files []string `json:"files,omitempty"`
}

// Keys say how the content of a place is encrypted and decrypted.
type Keys struct {
	// To encrypts the segments and files that are stored. Archives arrive encrypted: see Encrypt.
	To *Recipients
	// With decrypts what is read.
	With Identities
}

// WithKeys returns p with keys, for the functions of this package. Its own methods pass bytes on as
// they are, but Remove also removes the manifest.
func WithKeys(p Storage, k Keys) Storage { return keyed{p, k} }

type keyed struct {
	Storage
	keys Keys
}

func keysOf(p Storage) Keys {
	k, _ := p.(keyed)
	return k.keys
}

// Below implements Storage.
func (k keyed) Below(folder string) Storage { return keyed{k.Storage.Below(folder), k.keys} }

// Remove implements Storage.
func (k keyed) Remove(ctx context.Context, name string) error {
	if err := k.Storage.Remove(ctx, name); err != nil {
		return err
	}
	if err := k.Storage.Below(ManifestFolder).Remove(ctx, name); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

// readCloser reads from one thing and closes another.
type readCloser struct {
	io.Reader
	io.Closer
}

// OpenPlain opens an archive or a segment, and decrypts it with the keys of p if it is encrypted.
// Errors are those of Storage.Open and Identities.Decrypt.
func OpenPlain(ctx context.Context, p Storage, name string) (io.ReadCloser, error) {
	rc, err := p.Open(ctx, name)
	if err != nil {
		return nil, err
	}
	r, err := keysOf(p).With.Decrypt(contextReader{ctx, rc})
	if err != nil {
		return nil, errors.Join(fmt.Errorf("%s/%s: %w", p, name, err), rc.Close())
	}
	return readCloser{r, rc}, nil
}

// Authenticate reads an archive to its end if it is encrypted, so that a wrong key and any changed
// byte are found before the first one is used. Errors are those of OpenPlain.
func Authenticate(ctx context.Context, p Storage, name string) error {
	rc, err := p.Open(ctx, name)
	if err != nil {
		return err
	}
	r, encrypted, err := sniff(contextReader{ctx, rc})
	if err == nil && encrypted {
		if r, err = keysOf(p).With.decrypt(r, ErrDamaged); err == nil {
			err = drain(r)
		}
	}
	if err = errors.Join(err, rc.Close()); err != nil {
		return fmt.Errorf("%s/%s: %w", p, name, err)
	}
	return nil
}

// storeEncrypted puts size encrypted bytes into a place, reads them back, and compares them. After
// an error there is nothing with this name, unless the place is Fenced or its answer was lost. What
// has a name of this package gets a manifest with files. That is stored before the last byte, so that
// it is never missing.
func storeEncrypted(ctx context.Context, p Storage, name string, r io.Reader, size int64, files []string) error {
	sum, m := sha256.New(), manifest{Version: manifestVersion, Files: files}
	err := p.Put(ctx, name, beforeLastByte(io.TeeReader(r, sum), size, func() error {
		if m.SHA256 = hex.EncodeToString(sum.Sum(nil)); !isName(name) {
			return nil
		}
		return m.store(ctx, p, name)
	}), size)
	if err != nil {
		return err // the manifest stays, because the place may have got all bytes
	}
	if isName(name) {
		_, err = checkEncrypted(ctx, p, name)
	} else {
		err = m.check(ctx, p, name)
	}
	if err != nil {
		//nolint:errorlint // what is damaged is not the source
		return errors.Join(fmt.Errorf("what was written to %s cannot be read back: %v", p, err), p.Remove(context.WithoutCancel(ctx), name))
	}
	return nil
}

// beforeLastByte returns a reader of r, which has size bytes. It calls f after it has read the last
// one, and passes that on only if f returns nil. So of two such readers, the inner one calls first.
// If r returns an error with its last byte, it has to repeat that, as a pipe does.
func beforeLastByte(r io.Reader, size int64, f func() error) io.Reader {
	return io.MultiReader(io.LimitReader(r, size-1), &lazyReader{open: func() (io.Reader, error) {
		last := make([]byte, min(size, 1))
		if _, err := io.ReadFull(r, last); err != nil {
			return nil, err
		}
		return io.MultiReader(bytes.NewReader(last), r), f()
	}})
}

// lazyReader is opened by its first Read.
type lazyReader struct {
	open func() (io.Reader, error)
	r    io.Reader
	err  error
}

// Read implements io.Reader.
func (l *lazyReader) Read(p []byte) (int, error) {
	if l.r == nil && l.err == nil {
		l.r, l.err = l.open()
	}
	if l.err != nil {
		return 0, l.err
	}
	return l.r.Read(p)
}

func (m *manifest) store(ctx context.Context, p Storage, name string) error {
	var b bytes.Buffer
	z := gzip.NewWriter(&b)
	if err := errors.Join(json.NewEncoder(z).Encode(m), z.Close()); err != nil {
		return err
	}
	return p.Below(ManifestFolder).Put(ctx, name, bytes.NewReader(b.Bytes()), int64(b.Len()))
}

// readManifest returns the manifest of name. Errors are ErrDamaged, also if there is none, ErrNewer,
// and those of the place.
func readManifest(ctx context.Context, p Storage, name string) (*manifest, error) {
	rc, err := p.Below(ManifestFolder).Open(ctx, name)
	if errors.Is(err, ErrNone) {
		return nil, fmt.Errorf("%w: %s/%s has no manifest, so only its private key can check it", ErrDamaged, p, name)
	} else if err != nil {
		return nil, err
	}
	data, err := io.ReadAll(io.LimitReader(contextReader{ctx, rc}, maxManifestBytes))
	if err = errors.Join(err, rc.Close()); err != nil {
		return nil, err
	}
	m := new(manifest)
	z, err := gzip.NewReader(bytes.NewReader(data))
	if err == nil {
		data, err = io.ReadAll(io.LimitReader(z, maxManifestBytes))
	}
	if err != nil || json.Unmarshal(data, m) != nil {
		return nil, fmt.Errorf("%w: the manifest of %s/%s cannot be read", ErrDamaged, p, name)
	}
	if m.Version != manifestVersion {
		return nil, fmt.Errorf("%w: the manifest of %s/%s has version %d", ErrNewer, p, name, m.Version)
	}
	return m, nil
}

// checkEncrypted compares every byte of name with its manifest, and returns that. Errors are those of
// Storage.Open and readManifest.
func checkEncrypted(ctx context.Context, p Storage, name string) (*manifest, error) {
	m, err := readManifest(ctx, p, name)
	if err != nil {
		return nil, err
	}
	return m, m.check(ctx, p, name)
}

func (m *manifest) check(ctx context.Context, p Storage, name string) error {
	rc, err := p.Open(ctx, name)
	if err != nil {
		return err
	}
	sum := sha256.New()
	_, err = io.Copy(sum, contextReader{ctx, rc})
	if err = errors.Join(err, rc.Close()); err == nil && hex.EncodeToString(sum.Sum(nil)) != m.SHA256 {
		err = fmt.Errorf("%w: %s/%s does not have the checksum with which it was stored", ErrDamaged, p, name)
	}
	return err
}
