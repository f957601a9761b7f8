package backup

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"quinto/api/attach/files"
	"quinto/fsm/store"
)

// Summary describes a verified archive.
type Summary struct {
	Head  Head
	Bytes int64 // size of the archive
	// Beside are the files that belong to the archive and are not inside it. FileArchive.Verify checks
	// them.
	Beside []files.File
}

// String returns the summary in one line.
func (s *Summary) String() string {
	text := fmt.Sprintf("%d bytes, cluster %s, revision %d, entry %d, made %s",
		s.Bytes, s.Head.Cluster, s.Head.Revision, s.Head.Index, time.UnixMilli(int64(s.Head.Made)).UTC().Format(time.RFC3339))
	if s.Head.Kind == KindStateAndFiles {
		text += "; " + s.Head.Files.String()
	}
	if s.Head.Recipients != "" {
		text += "; encrypted"
	}
	return text
}

// Copy copies an archive from r to w, and checks it on the way. Of an encrypted one it can only check
// the length. After an error, what was written to w is not a complete archive.
func Copy(w io.Writer, r io.Reader) (*Summary, error) {
	h, size, r, err := Peek(r)
	if err != nil {
		return nil, err
	}
	if h.Recipients == "" {
		return Verify(io.TeeReader(r, w))
	}
	n, err := io.Copy(w, r)
	if err == nil && n != size {
		err = fmt.Errorf("%w: %d bytes of %d", ErrDamaged, n, size)
	}
	return &Summary{Head: *h, Bytes: size}, err
}

// Verify reads an archive and checks every byte of it: the head, each block, the end, and the
// stream inside. The error says where the fault is.
func Verify(r io.Reader) (*Summary, error) {
	a, err := NewReader(r)
	if err != nil {
		return nil, err
	}
	if err := store.CheckArchive(a, a.Head.Size); err != nil {
		return nil, err
	}
	if err := a.Finish(nil); err != nil {
		return nil, err
	}
	sum := &Summary{Head: a.Head, Bytes: a.at}
	if !a.Head.Files.Inside {
		sum.Beside = a.list
	}
	return sum, nil
}

// Finish reads what follows the state: the files that are inside, and the end. Each file is checked
// against its hash. take, unless nil, is called with its bytes, and need not read them. Finish also
// returns an error if some of the state was not read.
func (a *Reader) Finish(take func(files.File, io.Reader) error) error {
	if err := nothingLeft(a); err != nil {
		return err
	}
	if a.Head.Files.Inside {
		if err := a.readFiles(take); err != nil {
			return err
		}
	}
	return nothingLeft(blockReader{a})
}

func nothingLeft(r io.Reader) error {
	n, err := io.Copy(io.Discard, r)
	if err == nil && n > 0 {
		err = fmt.Errorf("%w: %d bytes of content are left over", ErrDamaged, n)
	}
	return err
}

// Peek reads the head of an archive, also of an encrypted one. It returns the head, the length of the
// archive in bytes, and a reader for the whole archive from its beginning. Errors are those of
// NewReader.
func Peek(r io.Reader) (*Head, int64, io.Reader, error) {
	var seen bytes.Buffer
	head, encrypted, err := sniff(io.TeeReader(r, &seen))
	e := new(envelope)
	if err == nil && encrypted {
		if e, err = readEnvelope(head); err == nil {
			head = bytes.NewReader(e.head)
		}
	}
	if err != nil {
		return nil, 0, nil, err
	}
	a, err := NewReader(head)
	if err != nil {
		return nil, 0, nil, err
	}
	a.Head.Recipients = e.recipients
	return &a.Head, cmp.Or(e.size, a.size()), io.MultiReader(&seen, r), nil
}

// Store puts an archive into a place, reads it back, and checks it. After an error there is no
// archive with this name, unless the place is Fenced or its answer was lost.
func Store(ctx context.Context, p Storage, name string, r io.Reader) (*Summary, error) {
	return storeArchive(ctx, p, name, r, nil)
}

// storeArchive is Store for an archive that needs the names beside in the file archive.
func storeArchive(ctx context.Context, p Storage, name string, r io.Reader, beside []string) (*Summary, error) {
	h, size, r, err := Peek(r)
	if err != nil {
		return nil, err
	}
	var copied error
	checked := Pipe(func(w io.Writer) error {
		_, copied = Copy(w, r)
		return copied
	})
	body := beforeLastByte(checked, size, func() error { return announce(ctx, p, name, beside) })
	if h.Recipients != "" {
		err = storeEncrypted(ctx, p, name, body, size, beside)
	} else {
		err = p.Put(ctx, name, body, size)
	}
	if _ = checked.Close(); err != nil { // never fails
		if copied != nil && !errors.Is(copied, io.ErrClosedPipe) {
			err = copied
		}
		return nil, err
	}
	sum := &Summary{Head: *h, Bytes: size}
	if copied != nil && !errors.Is(copied, io.ErrClosedPipe) { // Put does not wait for the end
		return nil, errors.Join(copied, p.Remove(context.WithoutCancel(ctx), name))
	}
	if h.Recipients == "" {
		sum, err = VerifyIn(ctx, p, name)
	}
	if err != nil {
		return nil, errors.Join(fmt.Errorf("what was written to %s cannot be read back: %w", p, err), p.Remove(context.WithoutCancel(ctx), name))
	}
	return sum, nil
}

// VerifyIn verifies an archive in a place.
func VerifyIn(ctx context.Context, p Storage, name string) (*Summary, error) {
	rc, err := OpenPlain(ctx, p, name)
	if err != nil {
		return nil, err
	}
	sum, err := Verify(rc)
	return sum, errors.Join(err, rc.Close())
}
