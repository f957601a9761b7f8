package files

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math"
	"path/filepath"
	"sync"
	"syscall"

	"github.com/cockroachdb/pebble/v2/vfs"

	"quinto/fsm"
)

// FolderName is the name of the Folder in a node's data folder.
const FolderName = "files"

// The parts of a Folder. All but partTemp have a folder for each pair of first digits.
const (
	partHeld    = ""        // what the state names, or soon will
	partGone    = "gone"    // what it no longer names
	partDamaged = "damaged" // what failed its hash: it may be all that is left of a file
	partTemp    = "tmp"     // what is being written
)

const (
	// blockBytes is how much is written to the disk, or read from a peer, at once.
	blockBytes = 256 << 10
	// syncBytes is how much of a file is written between syncs and checks of the free space. One
	// sync of gigabytes would stall the Raft log on the same disk.
	syncBytes = 4 << 20
)

var blocks = sync.Pool{New: func() any { return new([blockBytes]byte) }}

// FolderOptions are the options of OpenFolder.
type FolderOptions struct {
	// Reserve is how many bytes of the disk files leave free. 0 or less: none.
	Reserve int64
	// FS is the file system. nil: that of this machine.
	FS vfs.FS
}

// Folder keeps files on one disk, as ab/NAME, where ab are the first digits of the name. It needs
// no running node. Its methods can be called from any goroutine, and it need not be closed.
type Folder struct {
	fs      vfs.FS
	dir     string
	reserve int64
	shards  [256]shard
}

// OpenFolder opens the folder dir, and creates it if necessary. Errors are the system's.
func OpenFolder(dir string, o FolderOptions) (*Folder, error) {
	d := &Folder{fs: o.FS, dir: filepath.Clean(dir), reserve: max(o.Reserve, 0)}
	if d.fs == nil {
		d.fs = vfs.Default
	}
	if err := d.fs.MkdirAll(filepath.Join(d.dir, partTemp), 0o700); err != nil {
		return nil, err
	}
	return d, d.syncDir(filepath.Dir(d.dir))
}

func (d *Folder) path(part, name string) string { return filepath.Join(d.dir, part, name[:2], name) }

// Room returns fsm.ErrNoSpace unless size more bytes leave the reserve free, and spare inodes.
func (d *Folder) Room(size int64) error {
	use, err := d.fs.GetDiskUsage(d.dir)
	if err == nil && use.AvailBytes < uint64(d.reserve)+uint64(max(size, 0)) {
		return fmt.Errorf("%w: %d bytes are free, and files leave %d", fsm.ErrNoSpace, use.AvailBytes, d.reserve)
	}
	if d.reserve > 0 && vfs.Root(d.fs) == vfs.Default {
		return checkInodes(inodes(d.dir))
	}
	return nil // if the file system cannot say, writing will
}

// Files leave one of inodeShare inodes free, and at most spareInodes. Small files use them up long
// before the bytes, and then the database could not write.
const (
	inodeShare  = 20
	spareInodes = 100_000
)

// checkInodes returns fsm.ErrNoSpace if only the spare inodes are left. File systems that do not
// count them say 0.
func checkInodes(all, free uint64) error {
	if spare := min(all/inodeShare, spareInodes); free > 0 && free <= spare {
		return fmt.Errorf("%w: %d inodes are free, and files leave %d", fsm.ErrNoSpace, free, spare)
	}
	return nil
}

// Put stores what r has under a new name, and syncs it. After an error nothing is left. Errors:
// ErrTooLarge beyond limit bytes (negative: no limit), fsm.ErrNoSpace, and those of ctx, r and the
// system.
func (d *Folder) Put(ctx context.Context, r io.Reader, limit int64) (File, error) {
	if limit < 0 || limit == math.MaxInt64 {
		limit = math.MaxInt64 - 1
	}
	sum := sha256.New()
	temp, size, err := d.write(ctx, io.TeeReader(io.LimitReader(r, limit+1), sum), limit)
	if err != nil {
		return File{}, err
	}
	f := File{Name: NewName(sum.Sum(nil)), Size: size}
	if err := d.install(temp, f.Name); err != nil {
		return File{}, errors.Join(err, d.Remove(f))
	}
	return f, nil
}

// PutAs stores what r has as f, in place of a copy that is there, and syncs it. Errors: ErrName,
// ErrDamaged if the bytes are not those of f, and those of Put.
func (d *Folder) PutAs(ctx context.Context, f File, r io.Reader) error {
	if err := f.check(); err != nil {
		return err
	}
	temp, _, err := d.write(ctx, Verify(f, r), f.Size)
	if err != nil {
		return err
	}
	return d.install(temp, f.Name)
}

// write copies r to a new temporary file, and syncs it.
func (d *Folder) write(ctx context.Context, r io.Reader, limit int64) (temp string, size int64, err error) {
	if err := d.Room(0); err != nil {
		return "", 0, err
	}
	temp = filepath.Join(d.dir, partTemp, randomHex())
	w, err := d.create(temp)
	if err != nil {
		return "", 0, noSpace(err)
	}
	if size, err = d.fill(ctx, w, r, limit); err == nil {
		err = w.Sync() // without a block of memory: small files spend most of their time here
	}
	if closing := w.Close(); err == nil {
		err = closing
	}
	if err != nil {
		_ = d.fs.Remove(temp) // or the next start does
	}
	return temp, size, noSpace(err)
}

func (d *Folder) fill(ctx context.Context, w handle, r io.Reader, limit int64) (int64, error) {
	block := blocks.Get().(*[blockBytes]byte)
	defer blocks.Put(block)
	for size := int64(0); ctx.Err() == nil; {
		n, end := gather(r, block[:])
		if size += int64(n); size > limit {
			return 0, fmt.Errorf("%w: more than %d bytes", ErrTooLarge, limit)
		}
		if end != nil && end != io.EOF { //nolint:errorlint // a wrapped one is a broken connection
			return 0, end
		}
		if _, err := w.Write(block[:n]); err != nil {
			return 0, err
		}
		if end != nil {
			return size, nil
		}
		if size%syncBytes == 0 {
			if err := errors.Join(w.Sync(), d.Room(0)); err != nil {
				return 0, err
			}
		}
	}
	return 0, ctx.Err()
}

// gather fills p. Unlike io.ReadFull, it tells the end of r from a stream that was cut off.
func gather(r io.Reader, p []byte) (n int, err error) {
	for n < len(p) && err == nil {
		var more int
		more, err = r.Read(p[n:])
		n += more
	}
	return n, err
}

func noSpace(err error) error {
	if errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT) {
		return fmt.Errorf("%w: %w", fsm.ErrNoSpace, err)
	}
	return err
}

// Has reports whether the folder holds a file with the name and the size of f. It reads no bytes.
func (d *Folder) Has(f File) bool { return f.check() == nil && d.isIn(partHeld, f) }

func (d *Folder) isIn(part string, f File) bool {
	info, err := d.stat(d.path(part, f.Name))
	return err == nil && info.Size() == f.Size
}

// Open returns the bytes of f through Verify, also if the sweep has put them aside. Errors:
// ErrName, ErrLost if they are not here, ErrDamaged, and the system's.
func (d *Folder) Open(f File) (io.ReadCloser, error) {
	r, err := d.open(f)
	if err != nil {
		return nil, err
	}
	return readCloser{Verify(f, r), r}, nil
}

func (d *Folder) open(f File) (vfs.File, error) {
	if err := f.check(); err != nil {
		return nil, err
	}
	s := d.shard(f.Name)
	s.mu.RLock()
	defer s.mu.RUnlock()
	r, err := d.fs.Open(d.path(partHeld, f.Name))
	if errors.Is(err, fs.ErrNotExist) {
		r, err = d.fs.Open(d.path(partGone, f.Name))
	}
	if errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("%w: %s", ErrLost, f.Name)
	}
	if err != nil {
		return nil, err
	}
	info, err := r.Stat()
	if err == nil && info.Size() != f.Size {
		err = fmt.Errorf("%w: %s has %d bytes, not %d", ErrDamaged, f.Name, info.Size(), f.Size)
	}
	if err != nil {
		return nil, errors.Join(err, r.Close())
	}
	return r, nil
}

// List calls visit for each file that the folder holds, in the order of their names. It returns
// the first error of visit or of the system.
func (d *Folder) List(visit func(File) error) error {
	return d.walk(partHeld, func(name string) error {
		info, err := d.fs.Stat(d.path(partHeld, name))
		if err != nil {
			return unlessMissing(err)
		}
		return visit(File{Name: name, Size: info.Size()})
	})
}

// Remove deletes f at once, if it is there. Errors: ErrName and the system's.
func (d *Folder) Remove(f File) error {
	if err := f.check(); err != nil {
		return err
	}
	return unlessMissing(d.fs.Remove(d.path(partHeld, f.Name)))
}

func unlessMissing(err error) error {
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}
