package backup

import (
	"context"
	"errors"
	"io/fs"
	"time"

	"quinto/api/attach/files"
)

// An archive is pending from just before its last byte until it is known to be stored. Meanwhile a
// manifest in pendingFolder announces its files. That is stored before the archive passes its Fence,
// so every later leader finds it, however late the archive arrives.
const (
	pendingFolder = "pending"
	// pendingFor is how long the files stay if the outcome remains unknown, from the archive's time.
	pendingFor = 7 * 24 * time.Hour
)

// announce makes an archive pending, if it needs names in the file archive.
func announce(ctx context.Context, p Storage, archive string, names []string) error {
	if len(names) == 0 {
		return nil
	}
	return (&manifest{Version: manifestVersion, Files: names}).store(ctx, p.Below(pendingFolder), archive)
}

// endPending undoes announce.
func (s *FileArchive) endPending(ctx context.Context, archive string) error {
	if err := s.place.Below(pendingFolder).Below(ManifestFolder).Remove(ctx, archive); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

// ofPending calls visit for each file of a pending archive, and ends those that have expired.
func (s *FileArchive) ofPending(ctx context.Context, visit func(files.File)) error {
	pending := s.place.Below(pendingFolder)
	names, err := pending.Below(ManifestFolder).List(ctx)
	if err != nil {
		return err
	}
	for _, name := range ByAge(names, s.cluster) {
		var list []files.File
		if made, _ := MadeAt(name); s.now().Sub(made).Abs() > pendingFor {
			err = s.endPending(ctx, name)
		} else {
			list, err = ofManifest(ctx, pending, name)
		}
		// One that is gone belongs to a stored archive. A damaged one must not stop a week of pruning.
		if err != nil && !errors.Is(err, ErrDamaged) {
			return err
		}
		for _, f := range list {
			visit(f)
		}
	}
	return nil
}
