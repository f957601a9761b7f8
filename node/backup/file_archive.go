package backup

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"path"
	"slices"
	"strings"
	"sync"
	"time"

	"quinto/api/attach/files"
)

// FileFolder is the folder below the archives that has a FileArchive for each cluster.
const FileFolder = "files"

// rereadOneIn says which share of the files in a file archive each new archive reads again. All
// archives rely on the one copy, so a damaged one has to be replaced while the cluster still has
// the file.
const rereadOneIn = 30

// FileArchive has the files that the scheduled archives and the segments of one cluster name, each
// once. Files are put there before what names them. Clusters share none, so that none can remove a
// file of another. Its methods can be called from any goroutine, but Fill and Prune only one at a
// time.
type FileArchive struct {
	place   Storage // of the archives
	folder  Storage
	cluster string
	keys    Keys
	reread  int // see rereadOneIn
	now     func() time.Time

	mu     sync.Mutex      // held from the first file of a segment until the segment is stored
	spared map[string]bool // files of the segments since Prune began; nil while it does not run
	names  []string        // see listed
}

// NewFileArchive returns the file archive of a cluster in a place of archives. It reads nothing.
func NewFileArchive(p Storage, cluster string) *FileArchive {
	folder := p.Below(path.Join(FileFolder, cluster[:min(clusterPart, len(cluster))]))
	return &FileArchive{place: p, folder: folder, cluster: cluster, keys: keysOf(p), reread: rereadOneIn, now: time.Now}
}

// String returns where the file archive is.
func (s *FileArchive) String() string { return s.folder.String() }

// Open is a Source.
func (s *FileArchive) Open(ctx context.Context, f files.File) (io.ReadCloser, error) {
	if !files.ValidName(f.Name) {
		return nil, fmt.Errorf("%w: %.100q", files.ErrName, f.Name)
	}
	rc, err := s.folder.Open(ctx, f.Name)
	if errors.Is(err, ErrNone) {
		return s.openEncrypted(ctx, f)
	}
	if err != nil {
		return nil, err
	}
	return readCloser{files.Verify(f, rc), rc}, nil
}

// ensure copies f to the file archive and reads it back, unless a good copy is there.
func (s *FileArchive) ensure(ctx context.Context, f files.File, from Source) error {
	if s.keys.To != nil {
		return s.ensureEncrypted(ctx, f, from)
	}
	err := Source(s.Open).Check(ctx, f)
	if !errors.Is(err, files.ErrLost) && !errors.Is(err, files.ErrDamaged) {
		return err
	}
	if err := from.Read(ctx, f, func(r io.Reader) error { return s.folder.Put(ctx, f.Name, r, f.Size) }); err != nil {
		return err
	}
	if err := Source(s.Open).Check(ctx, f); err != nil {
		//nolint:errorlint // files.ErrLost would say that the source lacks it
		return errors.Join(fmt.Errorf("what was written to %s cannot be read back: %v", s, err), s.folder.Remove(context.WithoutCancel(ctx), f.Name))
	}
	return nil
}

// Fill copies the files of an archive that the file archive lacks. It returns those that are there
// now, and those that from has lost.
func (s *FileArchive) Fill(ctx context.Context, list []files.File, from Source) (there, lost []files.File, err error) {
	if len(list) == 0 {
		return nil, nil, nil
	}
	names, err := s.folder.List(ctx)
	if err != nil {
		return nil, nil, err
	}
	return EachFile(ctx, list, func(ctx context.Context, f files.File) error {
		if _, ok := slices.BinarySearch(names, s.nameOf(f)); ok && rand.IntN(s.reread) != 0 {
			return nil
		}
		return s.ensure(ctx, f, from)
	}, files.ErrLost)
}

// StoreArchive is Store for an archive whose files Fill has returned as list.
func (s *FileArchive) StoreArchive(ctx context.Context, name string, r io.Reader, list []files.File) (*Summary, error) {
	sum, err := storeArchive(ctx, s.place, name, r, s.namesOf(list))
	if err == nil && len(list) > 0 {
		_ = s.endPending(ctx, name) // or it expires
	}
	return sum, err
}

// StoreSegment stores the files of list, and then the segment that names them. It returns the files
// that from has lost: the log must not wait for those for ever.
func (s *FileArchive) StoreSegment(ctx context.Context, h *SegmentHead, data []byte, list []files.File, from Source) (lost []files.File, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.spared != nil {
		for _, f := range list {
			s.spared[s.nameOf(f)] = true
		}
	}
	there, lost, err := EachFile(ctx, list, func(ctx context.Context, f files.File) error { return s.ensure(ctx, f, from) }, files.ErrLost)
	if err != nil {
		return nil, err
	}
	if s.keys.To != nil {
		return lost, storeEncryptedSegment(ctx, s.place, *h, data, s.namesOf(there))
	}
	return lost, StoreSegment(ctx, s.place, h, data)
}

// Prune removes the files that no archive, pending or stored, and no segment names, and returns their
// number. If a stored one cannot be read, it removes nothing. For other nodes, see Fence.
func (s *FileArchive) Prune(ctx context.Context) (removed int, err error) {
	s.spare(map[string]bool{})
	defer s.spare(nil)
	names, err := s.folder.List(ctx)
	if err != nil || len(names) == 0 {
		return 0, err
	}
	needed := make([]bool, len(names))
	need := func(f files.File) {
		if i, ok := slices.BinarySearch(names, f.Name); ok {
			needed[i] = true
		}
	}
	if err = s.ofPending(ctx, need); err == nil { // first, because an archive is stored before it stops pending
		err = s.ofArchives(ctx, need)
	}
	if err == nil && slices.Contains(needed, false) {
		err = s.OfSegments(ctx, need)
	}
	for i := 0; i < len(names) && err == nil; i++ {
		s.mu.Lock()
		if !needed[i] && !s.spared[names[i]] {
			if err = s.folder.Remove(ctx, names[i]); err == nil {
				removed++
			}
		}
		s.mu.Unlock()
	}
	return removed, err
}

func (s *FileArchive) spare(names map[string]bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.spared = names
}

// ofArchives calls visit for each file that an archive expects in the file archive.
func (s *FileArchive) ofArchives(ctx context.Context, visit func(files.File)) error {
	names, err := s.place.List(ctx)
	if err != nil {
		return err
	}
	for _, name := range ByAge(names, s.cluster) {
		list, err := s.ofArchive(ctx, name)
		if err != nil {
			return fmt.Errorf("%s/%s: %w", s.place, name, err)
		}
		for _, f := range list {
			visit(f)
		}
	}
	return nil
}

func (s *FileArchive) ofArchive(ctx context.Context, name string) (_ []files.File, err error) {
	rc, err := s.place.Open(ctx, name)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, rc.Close()) }()
	h, _, r, err := Peek(contextReader{ctx, rc})
	if err != nil || h.Files.Inside || h.Files.Count == 0 {
		return nil, err
	}
	if h.Recipients != "" {
		return ofManifest(ctx, s.place, name)
	}
	a, err := NewReader(r)
	if err != nil {
		return nil, err
	}
	return a.List()
}

// OfSegments calls visit for each file that a segment of the cluster names. Of segments without
// files it reads only the head. Without identities, the files of an encrypted one have their names
// in the file archive, and no size. Errors name the segment.
func (s *FileArchive) OfSegments(ctx context.Context, visit func(files.File)) error {
	all, err := Segments(ctx, s.place)
	if err != nil {
		return err
	}
	for _, one := range all {
		if !one.Of(s.cluster, one.Epoch) {
			continue
		}
		r, closer, err := OpenSegment(ctx, s.place, &one)
		if errors.Is(err, ErrEncrypted) {
			list, err := ofManifest(ctx, s.place.Below(SegmentFolder), one.Name)
			if err != nil {
				return err
			}
			for _, f := range list {
				visit(f)
			}
			continue
		}
		if err != nil {
			return err
		}
		if r.Head.Files > 0 {
			err = NewChain(s.place, "", one.Epoch, one.First-1).read(r, func(e Entry) error {
				list, err := e.files()
				for _, f := range list {
					visit(f)
				}
				return err
			})
		}
		if err = errors.Join(err, closer.Close()); err != nil {
			return fmt.Errorf("%s/%s: %w", s.place.Below(SegmentFolder), one.Name, err)
		}
	}
	return nil
}

// Verify reads every byte of the files of list, each once, and returns their number. It reorders
// list. ErrDamaged: some are missing or have other bytes.
func (s *FileArchive) Verify(ctx context.Context, list []files.File) (int, error) {
	slices.SortFunc(list, func(a, b files.File) int { return strings.Compare(a.Name, b.Name) })
	good, bad, err := EachFile(ctx, slices.Compact(list), Source(s.Open).Check, files.ErrLost, files.ErrDamaged)
	if len(bad) > 0 {
		err = s.lacks(bad)
	}
	return len(good), err
}

func (s *FileArchive) lacks(bad []files.File) error {
	return fmt.Errorf("%w: %d files in %s are %s: %s", ErrDamaged, len(bad), s, s.Problem(), Names(bad))
}

// Problem says in a few words what can be wrong with files that Open does not return whole.
func (s *FileArchive) Problem() string {
	if len(s.keys.With) > 0 {
		return "missing, damaged or encrypted to another key"
	}
	return "missing or damaged"
}

// shownNames limits the names of files in one message.
const shownNames = 10

// Names returns the first names of list, for a message.
func Names(list []files.File) string {
	var names []string
	for _, f := range list[:min(len(list), shownNames)] {
		names = append(names, f.Name)
	}
	if len(list) > shownNames {
		names = append(names, "…")
	}
	return strings.Join(names, ", ")
}
