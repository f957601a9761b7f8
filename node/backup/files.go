package backup

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/cockroachdb/pebble/v2"
	"golang.org/x/sync/errgroup"

	"quinto/api/attach/files"
	"quinto/api/attach/links"
	"quinto/fsm"
)

// The content of an archive of KindStateAndFiles:
//
//	list   name[81] size[8], for each file
//	state
//	files  the bytes of each file of the list, only with Files.Inside
//
// The list is first, so that it costs little to learn what an archive needs. The files are last, so
// that a reader can choose among them by the state.
const (
	nameBytes   = 81
	listedBytes = nameBytes + 8

	maxFiles     = int64(1) << 32
	maxFileBytes = int64(1) << 56 // of all files together
)

// copiers is how many files are handled at once. Small files wait for a sync or a server.
const copiers = 8

// Files describes the attachments of an archive.
type Files struct {
	Count int64 `json:"count"`
	Bytes int64 `json:"bytes"` // of all of them
	// Inside says that the archive contains them. Otherwise they are in the FileArchive beside it.
	Inside bool `json:"inside"`
	// Lost counts further files that the state names, and of which no copy was found.
	Lost int64 `json:"lost"`
}

func (f Files) possible() bool {
	return f.Count >= 0 && f.Count <= maxFiles && f.Bytes >= 0 && f.Bytes <= maxFileBytes && f.Lost >= 0
}

// String returns the description in a few words.
func (f Files) String() string {
	where := "beside"
	if f.Inside {
		where = "in"
	}
	text := fmt.Sprintf("%d files of %d bytes %s the archive", f.Count, f.Bytes, where)
	if f.Lost > 0 {
		text += fmt.Sprintf(", and %d that were lost before it was made", f.Lost)
	}
	return text
}

// SetFiles notes in the head that the archive has the files of list, and lacks lost more.
func (h *Head) SetFiles(list []files.File, lost int, inside bool) {
	if len(list)+lost == 0 {
		return
	}
	h.Kind, h.Files = KindStateAndFiles, Files{Count: int64(len(list)), Inside: inside, Lost: int64(lost)}
	for _, f := range list {
		h.Files.Bytes += f.Size
	}
}

func (h *Head) contentBytes() int64 {
	size := h.Files.Count*listedBytes + h.Size
	if h.Files.Inside {
		size += h.Files.Bytes
	}
	return size
}

// Source opens a file, to be read through files.Verify. files.ErrLost: it has no such file, and
// waiting will not help. Several goroutines may call it at once.
type Source func(ctx context.Context, f files.File) (io.ReadCloser, error)

// Read calls read with the bytes of f.
func (s Source) Read(ctx context.Context, f files.File, read func(io.Reader) error) error {
	rc, err := s(ctx, f)
	if err != nil {
		return err
	}
	return errors.Join(read(contextReader{ctx, rc}), rc.Close())
}

// Has returns nil if f can be opened.
func (s Source) Has(ctx context.Context, f files.File) error {
	return s.Read(ctx, f, func(io.Reader) error { return nil })
}

// Check reads every byte of f.
func (s Source) Check(ctx context.Context, f files.File) error { return s.Read(ctx, f, drain) }

func drain(r io.Reader) error {
	_, err := io.Copy(io.Discard, r)
	return err
}

// EachFile calls do for the files of list, several at once. It returns those for which do succeeded,
// and those for which it returned one of the errors excused. Any other error ends it.
func EachFile(ctx context.Context, list []files.File, do func(context.Context, files.File) error, excused ...error) (done, failed []files.File, err error) {
	g, running := errgroup.WithContext(ctx)
	g.SetLimit(copiers)
	bad := make([]bool, len(list))
	for i := 0; i < len(list) && running.Err() == nil; i++ {
		g.Go(func() error {
			err := do(running, list[i])
			if bad[i] = slices.ContainsFunc(excused, func(e error) bool { return errors.Is(err, e) }); bad[i] {
				return nil
			}
			return err
		})
	}
	if err := errors.Join(g.Wait(), ctx.Err()); err != nil {
		return nil, nil, err
	}
	for i, f := range list {
		if bad[i] {
			failed = append(failed, f)
		} else {
			done = append(done, f)
		}
	}
	return done, failed, nil
}

// FilesOf returns the files that the state in db names for the wanted records, without the small ones
// that it contains. Errors are those of fsm.ReadState.
func FilesOf(db *pebble.DB, wanted func(record fsm.Path) bool) (list []files.File, err error) {
	err = fsm.ReadState(db, func(r fsm.Reader) error {
		return links.Each(r, func(row *links.Row) bool {
			if wanted(row.Record) && !row.Small {
				list = append(list, files.File{Name: row.File, Size: row.Size})
			}
			return true
		})
	})
	return list, err
}

// files returns the files that the state names after e, if its transactions succeed.
func (e Entry) files() (list []files.File, err error) {
	if !e.Command || !bytes.Contains(e.Data, []byte(links.Root+"/")) { // most entries need no decoding
		return nil, nil
	}
	g, err := fsm.DecodeGroup(e.Data)
	for i := 0; i < len(g.Txns) && err == nil; i++ {
		var rows []*links.Row
		rows, err = links.Named(&g.Txns[i])
		for _, row := range rows {
			list = append(list, files.File{Name: row.File, Size: row.Size})
		}
	}
	return list, err
}

// EncodeWithFiles is Encode for a head that SetFiles has told about list. from is only used if the
// files are inside.
func EncodeWithFiles(ctx context.Context, w io.Writer, h *Head, state io.Reader, list []files.File, from Source) error {
	listed := make([]byte, 0, len(list)*listedBytes)
	for _, f := range list {
		listed = binary.BigEndian.AppendUint64(append(listed, f.Name...), uint64(f.Size))
	}
	all := &fileChain{ctx: ctx, left: list, from: from}
	return errors.Join(Encode(w, h, io.MultiReader(bytes.NewReader(listed), state, all)), all.close())
}

// fileChain reads files one after another.
type fileChain struct {
	ctx  context.Context
	left []files.File
	from Source
	open io.ReadCloser
}

// Read implements io.Reader.
func (c *fileChain) Read(p []byte) (int, error) {
	if c.open == nil {
		if len(c.left) == 0 {
			return 0, io.EOF
		}
		rc, err := c.from(c.ctx, c.left[0])
		if err != nil {
			return 0, err
		}
		c.open, c.left = rc, c.left[1:]
	}
	n, err := c.open.Read(p)
	if err == io.EOF { //nolint:errorlint // a wrapped one is a broken connection
		err = c.close()
	}
	return n, err
}

func (c *fileChain) close() (err error) {
	if c.open != nil {
		err, c.open = c.open.Close(), nil
	}
	return err
}

// List returns the files of the archive, wherever they are. Errors are those of Read.
func (a *Reader) List() ([]files.File, error) {
	if a.state != nil {
		return a.list, nil
	}
	left := a.Head.Files.Bytes
	var b [listedBytes]byte
	for i := range a.Head.Files.Count {
		if _, err := io.ReadFull(blockReader{a}, b[:]); err != nil {
			return nil, err
		}
		f := files.File{Name: string(b[:nameBytes]), Size: int64(binary.BigEndian.Uint64(b[nameBytes:]))}
		if !files.ValidName(f.Name) || f.Size < 0 || f.Size > left {
			a.rest, a.err = nil, fmt.Errorf("%w: file %d of its list is %q, with %d bytes", ErrDamaged, i, f.Name, f.Size)
			return nil, a.err
		}
		a.list, left = append(a.list, f), left-f.Size
	}
	a.state = blockReader{a}
	if a.Head.Files.Inside {
		a.state = io.LimitReader(a.state, a.Head.Size)
	}
	return a.list, nil
}

func (a *Reader) readFiles(take func(files.File, io.Reader) error) (err error) {
	for _, f := range a.list {
		r := files.Verify(f, blockReader{a})
		if take != nil {
			err = take(f, r)
		}
		if err == nil {
			err = drain(r)
		}
		if err != nil {
			return fmt.Errorf("file %s: %w", f.Name, err)
		}
	}
	return nil
}
