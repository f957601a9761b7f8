package backup

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"quinto/api/attach/files"
	"quinto/internal/disk"
)

// Storage is where archives are stored, under the names that Name and SegmentName make, and
// those of files.
type Storage interface {
	// Put stores an archive of exactly size bytes under a name, either completely or not at
	// all.
	Put(ctx context.Context, name string, r io.Reader, size int64) error
	// Open reads an archive. ErrNone: there is none with this name.
	Open(ctx context.Context, name string) (io.ReadCloser, error)
	// List returns the names of all archives in the place, sorted. It leaves out names that
	// this package has not made.
	List(ctx context.Context) ([]string, error)
	// Remove deletes an archive.
	Remove(ctx context.Context, name string) error
	// Below returns a folder in this place, for log segments or files.
	Below(folder string) Storage
	// String is the name of the place in messages.
	String() string
}

// Suffix ends the names of archives of a state.
const Suffix = ".backup"

const nameTime = "20060102T150405Z"

// clusterPart is how many characters of a cluster's id are in a name.
const clusterPart = 8

var nameForm = regexp.MustCompile(`^quinto-([0-9a-zA-Z-]{1,8})-(\d{8}T\d{6}Z)-(\d+)\.backup$`)

// Name returns the name of an archive, made of cluster, time and revision.
func Name(h *Head) string {
	cluster := h.Cluster[:min(clusterPart, len(h.Cluster))]
	return fmt.Sprintf("quinto-%s-%s-%d%s", cluster, time.UnixMilli(int64(h.Made)).UTC().Format(nameTime), h.Revision, Suffix)
}

// MadeAt returns when an archive was made, according to its name. It returns false for a name
// that Name has not made.
func MadeAt(name string) (time.Time, bool) {
	s, ok := parseName(name)
	return s.made, ok
}

// OfCluster reports whether name belongs to an archive of this cluster's state.
func OfCluster(name, cluster string) bool {
	m := nameForm.FindStringSubmatch(name)
	return m != nil && m[1] == cluster[:min(clusterPart, len(cluster))]
}

func isName(name string) bool {
	return files.ValidName(strings.TrimSuffix(name, encryptedSuffix)) || nameForm.MatchString(name) || segmentForm.MatchString(name)
}

// Folder is a Storage on a file system.
type Folder struct{ Dir string }

// String implements Storage.
func (f *Folder) String() string { return filepath.Clean(f.Dir) }

// Below implements Storage.
func (f *Folder) Below(folder string) Storage { return &Folder{filepath.Join(f.Dir, folder)} }

// Put implements Storage. It writes a file with another name, syncs it, and renames it.
func (f *Folder) Put(ctx context.Context, name string, r io.Reader, size int64) error {
	if err := os.MkdirAll(f.Dir, 0o700); err != nil {
		return err
	}
	return WriteFile(filepath.Join(f.Dir, name), func(w io.Writer) error {
		n, err := io.Copy(w, contextReader{ctx, r})
		if err == nil && n != size {
			err = fmt.Errorf("backup: %d bytes of %d", n, size)
		}
		return err
	})
}

// WriteFile writes a file that only its owner may read. The file appears complete or not at
// all.
func WriteFile(path string, write func(io.Writer) error) error {
	dir := filepath.Dir(path)
	temp, err := os.CreateTemp(dir, ".backup-*") // its mode is 0600
	if err != nil {
		return err
	}
	defer func() { _ = os.Remove(temp.Name()) }() // does nothing after the rename
	if err = errors.Join(write(temp), temp.Sync(), temp.Close()); err != nil {
		return err
	}
	if err := os.Rename(temp.Name(), path); err != nil {
		return err
	}
	return disk.SyncDir(dir)
}

// Open implements Storage.
func (f *Folder) Open(_ context.Context, name string) (io.ReadCloser, error) {
	file, err := os.Open(filepath.Join(f.Dir, name))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("%w: %w", ErrNone, err)
	}
	return file, err
}

// List implements Storage. A folder that does not exist is empty.
func (f *Folder) List(context.Context) ([]string, error) {
	all, err := os.ReadDir(f.Dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	var names []string
	for _, e := range all {
		if e.Type().IsRegular() && isName(e.Name()) {
			names = append(names, e.Name())
		}
	}
	slices.Sort(names)
	return names, err
}

// Remove implements Storage.
func (f *Folder) Remove(_ context.Context, name string) error {
	return os.Remove(filepath.Join(f.Dir, name))
}

// ContextReader returns a reader of r that returns the error of ctx once that has ended.
func ContextReader(ctx context.Context, r io.Reader) io.Reader { return contextReader{ctx, r} }

type contextReader struct {
	ctx context.Context
	r   io.Reader
}

// Read implements io.Reader.
func (c contextReader) Read(p []byte) (int, error) {
	if err := c.ctx.Err(); err != nil {
		return 0, err
	}
	return c.r.Read(p)
}

// Keep says which archives are not deleted.
type Keep struct {
	// Count archives are kept at least, and never fewer than one.
	Count int
	// Age, unless 0, keeps all archives that are younger.
	Age time.Duration
}

// Expired returns the archives of a cluster's state that can be deleted at now: those that are
// not among the newest keep.Count, and are older than keep.Age. good, which was verified last,
// is always kept. The first archive after a recovery does not count: it is made at once, and the
// one before it may be the only one with the writes that were lost.
func Expired(names []string, cluster, good string, keep Keep, now time.Time) []string {
	own := ByAge(names, cluster)
	slices.Reverse(own) // the newest first
	var gone []string
	newer := 0
	for i, name := range own {
		made, _ := MadeAt(name)
		if newer >= max(keep.Count, 1) && name != good && (keep.Age == 0 || now.Sub(made) > keep.Age) {
			gone = append(gone, name)
		}
		if i+1 < len(own) && EpochOf(own[i+1]) == EpochOf(name) {
			newer++
		}
	}
	return gone
}
