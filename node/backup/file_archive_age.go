package backup

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"quinto/api/attach/files"
)

// An encrypted file in a FileArchive has the name HASH-ID.age. HASH is the SHA-256 of its own name,
// which would give away the hash of its bytes. ID is that of the recipients: with new ones, all
// files are stored again, so that a new archive never needs an old key.
const encryptedSuffix = ".age"

func hiddenName(f files.File) string {
	sum := sha256.Sum256([]byte(f.Name))
	return hex.EncodeToString(sum[:]) + "-"
}

// nameOf returns the name under which f is stored now.
func (s *FileArchive) nameOf(f files.File) string {
	if s.keys.To == nil {
		return f.Name
	}
	return hiddenName(f) + s.keys.To.id + encryptedSuffix
}

func (s *FileArchive) namesOf(list []files.File) (names []string) {
	for _, f := range list {
		names = append(names, s.nameOf(f))
	}
	return names
}

// ensureEncrypted is ensure for a file archive with recipients.
func (s *FileArchive) ensureEncrypted(ctx context.Context, f files.File, from Source) error {
	_, err := checkEncrypted(ctx, s.folder, s.nameOf(f))
	if !errors.Is(err, ErrNone) && !errors.Is(err, ErrDamaged) {
		return err
	}
	return from.Read(ctx, f, func(r io.Reader) error {
		r, size, err := s.keys.To.encrypt(files.Verify(f, r), f.Size, nil)
		if err != nil {
			return err
		}
		return storeEncrypted(ctx, s.folder, s.nameOf(f), r, size, nil)
	})
}

// openEncrypted opens the first copy of f that the identities can decrypt. Errors are those of Open.
func (s *FileArchive) openEncrypted(ctx context.Context, f files.File) (io.ReadCloser, error) {
	lost := fmt.Errorf("%w: %s/%s", files.ErrLost, s, f.Name)
	if len(s.keys.With) == 0 {
		return nil, lost
	}
	names, err := s.listed(ctx)
	if err != nil {
		return nil, err
	}
	prefix := hiddenName(f)
	first, _ := slices.BinarySearch(names, prefix)
	for _, name := range names[first:] {
		if !strings.HasPrefix(name, prefix) {
			break
		}
		rc, err := s.folder.Open(ctx, name)
		if errors.Is(err, ErrNone) { // pruned meanwhile
			continue
		} else if err != nil {
			return nil, err
		}
		r, err := s.keys.With.decrypt(rc, files.ErrDamaged)
		if err == nil {
			return readCloser{files.Verify(f, r), rc}, nil
		}
		if _ = rc.Close(); !errors.Is(err, ErrWrongKey) && !errors.Is(err, files.ErrDamaged) { // it was only read
			return nil, err
		}
	}
	return nil, lost
}

// listed returns the names that the file archive had at the first call.
func (s *FileArchive) listed(ctx context.Context) (_ []string, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.names == nil {
		if s.names, err = s.folder.List(ctx); err != nil {
			s.names = nil
		}
	}
	return s.names, err
}

// Check reads every byte of an archive and of its files in the file archive. It needs no key: what
// is encrypted is compared with its manifest. Errors are those of Verify.
func (s *FileArchive) Check(ctx context.Context, name string) error {
	sum, err := VerifyIn(ctx, s.place, name)
	if err == nil {
		_, err = NewFileArchive(s.place, sum.Head.Cluster).Verify(ctx, sum.Beside)
	}
	if !errors.Is(err, ErrEncrypted) {
		return err
	}
	m, err := checkEncrypted(ctx, s.place, name)
	if err != nil {
		return err
	}
	_, bad, err := EachFile(ctx, m.named(), func(ctx context.Context, f files.File) error {
		if !isName(f.Name) { // it could be a path
			return ErrDamaged
		}
		_, err := checkEncrypted(ctx, s.folder, f.Name)
		return err
	}, ErrNone, ErrDamaged)
	if len(bad) > 0 {
		err = s.lacks(bad)
	}
	return err
}

// named returns the files of m under their names in the file archive, without sizes.
func (m *manifest) named() (list []files.File) {
	for _, name := range m.Files {
		list = append(list, files.File{Name: name})
	}
	return list
}

// ofManifest returns the files that an encrypted archive or segment expects in the file archive.
func ofManifest(ctx context.Context, p Storage, name string) ([]files.File, error) {
	m, err := readManifest(ctx, p, name)
	if err != nil {
		return nil, err
	}
	return m.named(), nil
}
