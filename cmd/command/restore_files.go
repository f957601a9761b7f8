package command

import (
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"sync"

	"github.com/cockroachdb/pebble/v2"

	"quinto/api/attach/files"
	"quinto/api/config"
	"quinto/node/backup"
	"quinto/node/importexport"
)

// archivedFiles brings back the files of attachments, from inside an archive and from beside it. The
// restored state says which are needed, so none can be forgotten on the way.
type archivedFiles struct {
	place    backup.Storage // nil: the archive comes from standard input
	selected importexport.Selection
	dry      bool // files are checked, and not stored
	mayLack  bool

	dir         string                        // of folder; can be changed until that is used
	folder      func() (*files.Folder, error) // not created for a state without files
	fileArchive *backup.FileArchive
	inside      map[files.File]bool // taken out of the archive

	found, missing []files.File
}

func (f *restoreFlags) openFiles(c *config.Config) (a *archivedFiles, err error) {
	a = &archivedFiles{selected: f.buckets, dry: f.dry, mayLack: f.mayLack,
		dir: filepath.Join(c.Cluster.DataDir, files.FolderName), inside: map[files.File]bool{}}
	a.folder = sync.OnceValues(func() (*files.Folder, error) { return files.OpenFolder(a.dir, files.FolderOptions{}) })
	if f.from != "-" {
		a.place, _, err = openArchive(f.from, c, f.keys.Identities)
	}
	return a, err
}

// unpack reads the rest of an archive whose state is in db, and takes the files of the selected
// buckets. A nil a takes none.
func (a *archivedFiles) unpack(ctx context.Context, r *backup.Reader, db *pebble.DB) error {
	if a != nil && a.place != nil {
		a.fileArchive = backup.NewFileArchive(a.place, r.Head.Cluster)
	}
	if a == nil || !r.Head.Files.Inside {
		return r.Finish(nil)
	}
	list, err := backup.FilesOf(db, a.selected.Wants)
	if err != nil {
		return err
	}
	wanted := make(map[files.File]bool, len(list))
	for _, f := range list {
		wanted[f] = true
	}
	return r.Finish(func(f files.File, in io.Reader) error {
		if a.inside[f] = wanted[f]; !wanted[f] || a.dry {
			return ctx.Err()
		}
		return a.put(ctx, f, in)
	})
}

func (a *archivedFiles) put(ctx context.Context, f files.File, in io.Reader) error {
	folder, err := a.folder()
	if err != nil {
		return err
	}
	return folder.PutAs(ctx, f, in)
}

// open is a backup.Source.
func (a *archivedFiles) open(ctx context.Context, f files.File) (io.ReadCloser, error) {
	switch {
	case a.inside[f]:
		folder, err := a.folder()
		if err != nil {
			return nil, err
		}
		return folder.Open(f)
	case a.fileArchive != nil:
		return a.fileArchive.Open(ctx, f)
	}
	return nil, files.ErrLost
}

// complete fetches the files that the state in db names, and that were not inside the archive.
func (a *archivedFiles) complete(ctx context.Context, db *pebble.DB) error {
	return a.others(ctx, db, func(ctx context.Context, f files.File) error {
		return backup.Source(a.open).Read(ctx, f, func(in io.Reader) error { return a.put(ctx, f, in) })
	})
}

// check is like complete, but only reads the files.
func (a *archivedFiles) check(ctx context.Context, s *scratch) error {
	h := s.store.Acquire()
	defer h.Release()
	return a.others(ctx, h.DB(), backup.Source(a.open).Check)
}

var errMissingFiles = errors.New("--allow-missing-files restores the rest")

func (a *archivedFiles) others(ctx context.Context, db *pebble.DB, do func(context.Context, files.File) error) error {
	list, err := backup.FilesOf(db, a.selected.Wants)
	if err != nil {
		return err
	}
	a.found, a.missing, err = backup.EachFile(ctx, list, func(ctx context.Context, f files.File) error {
		if a.inside[f] {
			return nil
		}
		return do(ctx, f)
	}, files.ErrLost, files.ErrDamaged)
	if err != nil || len(a.missing) == 0 || a.mayLack {
		return err
	}
	where := "standard input has nothing beside it"
	if a.fileArchive != nil {
		where = "are " + a.fileArchive.Problem() + " in " + a.fileArchive.String()
	}
	return fmt.Errorf("%d files of attachments are not in the archive, and %s (%s): %w", len(a.missing), where, backup.Names(a.missing), errMissingFiles)
}

// String returns a line for the report, or "" for a state without files.
func (a *archivedFiles) String() string {
	switch {
	case len(a.missing) > 0:
		return fmt.Sprintf("\n%d files of attachments have their hashes, and %d are missing: quinto attachments check lists their records.", len(a.found), len(a.missing))
	case len(a.found) > 0:
		return fmt.Sprintf("\nall %d files of attachments have their hashes.", len(a.found))
	}
	return ""
}
