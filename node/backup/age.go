package backup

import (
	"bufio"
	"bytes"
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"

	"filippo.io/age"
)

// An encrypted archive, segment or file is a file of age (https://c2sp.org/age) around the plain
// one. The header of an archive or a segment has one more stanza, which other programs pass over:
//
//	-> quinto-1 ID-OF-THE-RECIPIENTS BYTES-OF-THE-PLAIN-FILE
//	the head of the plain file, without the hash of the state
//
// docs/adr/0038-encrypted-archives-and-needs.md has the reasons.
const (
	ageMagic   = "age-encr"
	armorMagic = "-----BEGIN AGE"
	headStanza = "quinto-1"

	// After the header come a nonce, and chunks with a tag each.
	ageNonceBytes = 16
	ageChunkBytes = 64 << 10
	ageTagBytes   = 16

	idBytes = 8
)

// Recipients are the public keys to which something is encrypted. nil: it is not encrypted.
type Recipients struct {
	all []age.Recipient
	id  string
}

// ParseRecipients reads public keys of age. Without any, it returns nil. An error never repeats a
// key, because it may be a private one.
func ParseRecipients(keys []string) (*Recipients, error) {
	if len(keys) == 0 {
		return nil, nil
	}
	to := new(Recipients)
	keys = slices.Compact(slices.Sorted(slices.Values(keys)))
	for _, key := range keys {
		if strings.Contains(strings.ToUpper(key), "AGE-SECRET-KEY") {
			return nil, errors.New("this is a private key, which no node should have: age-keygen -y prints its public key")
		}
		one, err := age.ParseRecipients(strings.NewReader(key)) //nolint:staticcheck // the age of Debian only makes X25519 keys
		if err != nil {
			return nil, errors.New("not a public key of age: age-keygen prints one, which begins with age1")
		}
		to.all = append(to.all, one...)
	}
	sum := sha256.Sum256([]byte(strings.Join(keys, "\n")))
	to.id = hex.EncodeToString(sum[:idBytes])
	if _, err := age.Encrypt(io.Discard, to.all...); err != nil { // not all kinds of keys can be mixed
		return nil, err
	}
	return to, nil
}

// ID returns a short hash of the keys, or "" for nil.
func (to *Recipients) ID() string {
	if to == nil {
		return ""
	}
	return to.id
}

// withStanza is a recipient that adds a stanza to its own.
type withStanza struct {
	age.Recipient
	stanza *age.Stanza
}

// WrapWithLabels implements age.RecipientWithLabels.
func (w withStanza) WrapWithLabels(fileKey []byte) (all []*age.Stanza, labels []string, err error) {
	if r, ok := w.Recipient.(age.RecipientWithLabels); ok {
		all, labels, err = r.WrapWithLabels(fileKey)
	} else {
		all, err = w.Wrap(fileKey)
	}
	return append(all, w.stanza), labels, err
}

// encrypt returns the encryption of plain, which has size bytes, and its length. head, unless nil,
// stays readable. The last chunk is only made when plain has ended without an error.
func (to *Recipients) encrypt(plain io.Reader, size int64, head []byte) (io.Reader, int64, error) {
	all := slices.Clone(to.all)
	if head != nil {
		all[0] = withStanza{all[0], &age.Stanza{Type: headStanza, Args: []string{to.id, strconv.FormatInt(size, 10)}, Body: head}}
	}
	r, err := age.EncryptReader(plain, all...)
	if err != nil {
		return nil, 0, err
	}
	var seen bytes.Buffer
	header, err := age.ExtractHeader(io.TeeReader(r, &seen))
	return io.MultiReader(&seen, r), encryptedSize(len(header), size), err
}

func encryptedSize(header int, plain int64) int64 {
	return int64(header) + ageNonceBytes + plain + max(1, (plain+ageChunkBytes-1)/ageChunkBytes)*ageTagBytes
}

// Encrypt copies the archive in plain to w, encrypted. It checks every byte on the way, because
// nobody can do that afterwards without a private key. Errors are those of Verify and of w.
func (to *Recipients) Encrypt(w io.Writer, plain io.Reader) error {
	h, size, plain, err := Peek(plain)
	if err != nil {
		return err
	}
	h.StateHash = ""
	head, err := encodeHead(h)
	if err != nil {
		return err
	}
	checked := Pipe(func(w io.Writer) error {
		_, err := Copy(w, plain)
		return err
	})
	r, _, err := to.encrypt(checked, size, head)
	if err == nil {
		_, err = io.Copy(w, r)
	}
	return errors.Join(err, checked.Close())
}

// envelope is what anybody can read of an encrypted archive or segment.
type envelope struct {
	head       []byte
	recipients string // their ID
	size       int64  // of the encrypted file
}

// Unwrap implements age.Identity, to see the stanzas.
func (e *envelope) Unwrap(stanzas []*age.Stanza) ([]byte, error) {
	for _, s := range stanzas {
		if s.Type != headStanza || len(s.Args) != 2 {
			continue
		}
		if size, err := strconv.ParseUint(s.Args[1], 10, 62); err == nil {
			*e = envelope{s.Body, s.Args[0], int64(size)}
		}
	}
	return nil, age.ErrIncorrectIdentity
}

// readEnvelope reads the header of an encrypted file. Errors are ErrDamaged, those of r, and
// ErrEncrypted if another program has encrypted it.
func readEnvelope(r io.Reader) (*envelope, error) {
	d := &decrypter{from: r}
	header, err := age.ExtractHeader(source{d})
	if err != nil {
		return nil, d.explain(err)
	}
	e := new(envelope)
	if _, _ = age.DecryptHeader(header, e); e.head == nil { // it always fails
		return nil, ErrEncrypted
	}
	e.size = encryptedSize(len(header), e.size)
	return e, nil
}

// errArmored is the error for a file that age -a has written.
var errArmored = fmt.Errorf("%w: it is in the text form of age; decrypt it first, with age -d", ErrForeign)

// sniff reports whether r is encrypted, and returns a reader from its beginning. Errors are
// errArmored and those of r.
func sniff(r io.Reader) (_ io.Reader, encrypted bool, err error) {
	b := bufio.NewReaderSize(r, len(armorMagic))
	begin, err := b.Peek(len(armorMagic))
	if string(begin) == armorMagic {
		return b, false, errArmored
	}
	if err == io.EOF { //nolint:errorlint // a wrapped one is a broken connection
		err = nil
	}
	return b, bytes.HasPrefix(begin, []byte(ageMagic)), err
}

// Identities are the private keys with which something is decrypted.
type Identities []age.Identity

// ParseIdentities reads a file of age-keygen. An error never repeats a key.
func ParseIdentities(r io.Reader) (Identities, error) {
	r, encrypted, err := sniff(r)
	if encrypted || errors.Is(err, errArmored) {
		return nil, errors.New("the file is protected by a passphrase: decrypt it first, with age -d")
	}
	if err != nil {
		return nil, err
	}
	return age.ParseIdentities(r)
}

// Watched returns the same keys, and sets asked when something is encrypted that they are tried on.
func (with Identities) Watched(asked *atomic.Bool) (all Identities) {
	for _, key := range with {
		all = append(all, watched{key, asked})
	}
	return all
}

type watched struct {
	key   age.Identity
	asked *atomic.Bool
}

// Unwrap implements age.Identity.
func (w watched) Unwrap(stanzas []*age.Stanza) ([]byte, error) {
	w.asked.Store(true)
	return w.key.Unwrap(stanzas)
}

// Decrypt returns the plain bytes of an archive or a segment, whether r is encrypted or not. Errors,
// also of the reader, are ErrEncrypted, ErrWrongKey, ErrDamaged and those of r.
func (with Identities) Decrypt(r io.Reader) (io.Reader, error) {
	r, encrypted, err := sniff(r)
	if err != nil || !encrypted {
		return r, err
	}
	return with.decrypt(r, ErrDamaged)
}

// decrypt decrypts r. damaged is the error for bytes that were changed.
func (with Identities) decrypt(r io.Reader, damaged error) (_ io.Reader, err error) {
	if len(with) == 0 {
		return nil, ErrEncrypted
	}
	d := &decrypter{from: r, damaged: damaged}
	if d.plain, err = age.Decrypt(source{d}, with...); err != nil {
		return nil, d.explain(err)
	}
	return d, nil
}

// decrypter tells a file that cannot be read from one that was changed, which age does not.
type decrypter struct {
	from, plain io.Reader
	read        int64 // of from
	failed      error // of from
	damaged     error // nil: ErrDamaged
}

// source reads what is decrypted.
type source struct{ *decrypter }

// Read implements io.Reader.
func (s source) Read(p []byte) (int, error) {
	n, err := s.from.Read(p)
	if s.read += int64(n); err != io.EOF { //nolint:errorlint // a wrapped one is a broken connection
		s.failed = cmp.Or(s.failed, err)
	}
	return n, err
}

// Read implements io.Reader.
func (d *decrypter) Read(p []byte) (int, error) {
	n, err := d.plain.Read(p)
	if err != nil && err != io.EOF { //nolint:errorlint // as above
		err = d.explain(err)
	}
	return n, err
}

func (d *decrypter) explain(err error) error {
	if d.failed != nil {
		return d.failed
	}
	if wrong := new(age.NoIdentityMatchError); errors.As(err, &wrong) {
		return ErrWrongKey
	}
	return fmt.Errorf("%w: the encrypted file is cut short or was changed before byte %d", cmp.Or(d.damaged, ErrDamaged), d.read)
}

// Pipe returns a reader of what write writes. It ends with the error of write. Close makes further
// writes fail, and waits until write has returned.
func Pipe(write func(io.Writer) error) io.ReadCloser {
	pr, pw := io.Pipe()
	done := make(chan struct{})
	go func() {
		defer close(done)
		_ = pw.CloseWithError(write(pw)) // never fails
	}()
	return pipe{pr, done}
}

type pipe struct {
	*io.PipeReader
	done chan struct{}
}

// Close implements io.Closer.
func (p pipe) Close() error {
	err := p.PipeReader.Close()
	<-p.done
	return err
}
