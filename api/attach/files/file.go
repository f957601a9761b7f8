// Package files keeps the bytes of attachments: in a folder on each node, and on a majority of the
// nodes before a record names them. The log only carries names.
// docs/adr/0019-files-beside-the-log.md says why no file is lost. Its API is not stable.
package files

import (
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"hash"
	"io"

	"quinto/fsm"
)

// Errors of this package. A disk that has only its reserve left is fsm.ErrNoSpace.
var (
	// ErrTooLarge means that a file has more bytes than the caller allows.
	ErrTooLarge = errors.New("the file is too large")
	// ErrName means that a text is not the name of a file.
	ErrName = errors.New("not the name of a file")
	// ErrDamaged means that bytes do not have the hash or the size of their File.
	ErrDamaged = errors.New("the file is damaged")
	// ErrLost means that all who could have the file were asked, and none has it.
	ErrLost = errors.New("no copy of the file was found")
	// ErrUnavailable means that too few nodes answered or took the file. Nothing was done, and a
	// later try may work. It is an fsm.Overload, so clients get a 503.
	ErrUnavailable error = &fsm.Overload{Limit: "nodes that hold the file"}
)

// The parts of a name, in hex digits.
const (
	hashDigits   = 2 * sha256.Size
	randomDigits = 16
	nameLength   = hashDigits + 1 + randomDigits
)

// File identifies stored bytes. A name is never used twice, and its bytes never change.
type File struct {
	// Name is the SHA-256 of the bytes, "-", and 16 random digits, all in lower-case hex.
	Name string `json:"name"`
	// Size is in bytes.
	Size int64 `json:"size"`
}

// NewName returns a new name for bytes whose SHA-256 is sum.
func NewName(sum []byte) string {
	return hex.EncodeToString(sum) + "-" + randomHex()
}

func randomHex() string {
	var b [randomDigits / 2]byte
	_, _ = rand.Read(b[:]) // it never fails
	return hex.EncodeToString(b[:])
}

// ValidName reports whether name has the form of File.Name. Such a name is safe in a path.
func ValidName(name string) bool {
	if len(name) != nameLength || name[hashDigits] != '-' {
		return false
	}
	for i, c := range []byte(name) {
		if i != hashDigits && (c < '0' || c > '9') && (c < 'a' || c > 'f') {
			return false
		}
	}
	return true
}

// Hash returns the SHA-256 of the bytes, in hex.
func (f File) Hash() string { return f.Name[:min(hashDigits, len(f.Name))] }

func (f File) check() error {
	if !ValidName(f.Name) || f.Size < 0 {
		return fmt.Errorf("%w: %.100q, %d bytes", ErrName, f.Name, f.Size)
	}
	return nil
}

// Verify returns a reader of the first f.Size bytes of r. If there are fewer, or they have another
// hash, it returns ErrDamaged in place of the last ones. So whoever got all bytes got the right ones.
func Verify(f File, r io.Reader) io.Reader {
	return &verifier{file: f, from: r, left: f.Size, sum: sha256.New()}
}

type verifier struct {
	file File
	from io.Reader
	left int64
	sum  hash.Hash
	err  error
}

// Read implements io.Reader.
func (v *verifier) Read(p []byte) (n int, err error) {
	if v.err != nil {
		return 0, v.err
	}
	if v.left > 0 {
		n, v.err = v.from.Read(p[:min(int64(len(p)), v.left)])
		v.sum.Write(p[:n])
		v.left -= int64(n)
	}
	switch {
	case v.left == 0 && hex.EncodeToString(v.sum.Sum(nil)) == v.file.Hash():
		if v.err = io.EOF; n > 0 {
			return n, nil
		}
	case v.left == 0 || v.err == io.EOF: //nolint:errorlint // a wrapped one is a broken connection
		n, v.err = 0, fmt.Errorf("%w: %s", ErrDamaged, v.file.Name)
	}
	return n, v.err
}

// readCloser reads from one thing and closes another.
type readCloser struct {
	io.Reader
	io.Closer
}
