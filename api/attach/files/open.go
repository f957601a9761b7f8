package files

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"syscall"
)

// Open returns length bytes of f from offset on (negative: the rest), from other members if this
// node lacks them. The whole file is read through Verify. A part is only verified if the file has at
// most 64 KiB. A copy that fails is replaced. ctx must last until Close. Errors, also of Read:
// ErrLost, ErrUnavailable, ErrDamaged, ErrName, and fs.ErrInvalid for a part outside the file.
func (s *Store) Open(ctx context.Context, f File, offset, length int64) (io.ReadCloser, error) {
	if err := f.check(); err != nil {
		return nil, err
	}
	if length < 0 {
		length = f.Size - offset
	}
	if offset < 0 || offset > f.Size || length > f.Size-offset {
		return nil, fmt.Errorf("%w: %d bytes from %d of %d", fs.ErrInvalid, length, offset, f.Size)
	}
	if f.Size > smallBytes {
		return s.streamAnywhere(ctx, f, offset, length)
	}
	var err error
	for range maxRefusals { // each try removes a bad copy
		var r io.ReadCloser
		if r, err = s.streamAnywhere(ctx, f, 0, f.Size); err != nil {
			break
		}
		var b []byte
		if b, err = readAll(r, f); err == nil {
			return io.NopCloser(bytes.NewReader(b[offset : offset+length])), nil
		}
	}
	return nil, err
}

func (s *Store) stream(ctx context.Context, f File, offset, length int64) (io.ReadCloser, error) {
	verified := func(r io.Reader, failed func()) io.Reader {
		if length == f.Size {
			r = Verify(f, r)
		}
		return &watched{r, failed}
	}
	local, err := s.folder.open(f)
	if err == nil {
		return readCloser{verified(io.NewSectionReader(local, offset, length), func() { s.inspect(ctx, f, false) }), local}, nil
	}
	r := &remote{store: s, ctx: ctx, file: f, at: offset, end: offset + length, sources: s.sources("")}
	if errors.Is(err, ErrDamaged) {
		s.inspect(ctx, f, false)
	} else if !errors.Is(err, ErrLost) {
		r.silence = fmt.Errorf("%w: %w", ErrUnavailable, err)
	}
	buffered := bufio.NewReaderSize(r, int(min(length, blockBytes)))
	if _, err := buffered.Peek(int(min(length, 1))); err != nil {
		return nil, errors.Join(err, r.Close())
	}
	return readCloser{verified(buffered, r.complain), r}, nil
}

// readSmall returns the verified bytes of this node's copy of f.
func (s *Store) readSmall(f File) ([]byte, error) {
	if err := f.check(); err != nil {
		return nil, err
	}
	r, err := s.folder.openToRead(s.folder.path(partHeld, f.Name))
	if err != nil {
		return nil, err
	}
	return readAll(readCloser{Verify(f, r), r}, f)
}

func readAll(r io.ReadCloser, f File) ([]byte, error) {
	b := make([]byte, f.Size)
	_, err := io.ReadFull(r, b)
	if err = errors.Join(err, r.Close()); err != nil {
		return nil, err
	}
	return b, nil
}

// isDamage reports whether an error of reading is a fault of the copy.
func isDamage(err error) bool { return errors.Is(err, ErrDamaged) || errors.Is(err, syscall.EIO) }

// watched is a reader that calls failed when it first meets damage.
type watched struct {
	from   io.Reader
	failed func()
}

// Read implements io.Reader.
func (w *watched) Read(p []byte) (int, error) {
	n, err := w.from.Read(p)
	if isDamage(err) && w.failed != nil {
		w.failed()
		w.failed = nil
	}
	return n, err
}
