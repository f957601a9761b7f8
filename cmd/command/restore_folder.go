package command

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/cockroachdb/pebble/v2/vfs"

	"quinto/internal/disk"
	"quinto/node"
)

// errNotEmptyFolder is the error for a folder that is not empty.
var errNotEmptyFolder = errors.New("is not empty: an archive can only be restored into a new cluster")

// mayStay are the files that an empty data folder can have.
var mayStay = []string{node.SettingsFile, node.NameFile, node.AuditFolder, "lost+found"}

// intoFolder prepares the empty folder dir, or one that an interrupted restore has left, and calls
// fill to create a new cluster in it. After an error the folder is as empty as before.
func intoFolder(dir string, fill func() error) (err error) {
	_, statErr := os.Stat(dir)
	made := errors.Is(statErr, fs.ErrNotExist)
	again := errors.Is(node.CheckRestored(dir), node.ErrRestoring)
	if !again {
		if err := checkEmpty(dir); err != nil {
			return err
		}
	}
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return failure{err}
	}
	_, statErr = os.Lstat(filepath.Join(dir, node.NameFile))
	named := statErr == nil
	marker := filepath.Join(dir, node.RestoringFile)
	lock, err := vfs.Default.Lock(marker)
	if err != nil {
		return failure{fmt.Errorf("another restore is writing to %q: %w", dir, err)}
	}
	defer func() {
		if err != nil {
			err = errors.Join(err, emptyFolder(dir))
			if !named {
				err = errors.Join(err, os.RemoveAll(filepath.Join(dir, node.NameFile)))
			}
		}
		err = errors.Join(err, os.Remove(marker), lock.Close())
		if err != nil && made {
			err = errors.Join(err, os.RemoveAll(dir))
		}
		if err == nil {
			err = disk.SyncDir(dir)
		}
	}()
	if err := errors.Join(emptyFolder(dir), disk.SyncDir(dir)); err != nil {
		return failure{err}
	}
	return fill()
}

func checkEmpty(dir string) error {
	all, err := os.ReadDir(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	for _, e := range all {
		if !slices.Contains(mayStay, e.Name()) {
			return fmt.Errorf("data folder %q %w (it has %s)", dir, errNotEmptyFolder, e.Name())
		}
	}
	return err
}

// emptyFolder removes what a restore has written to its folder.
func emptyFolder(dir string) error {
	all, err := os.ReadDir(dir)
	for _, e := range all {
		if name := e.Name(); name != node.RestoringFile && !slices.Contains(mayStay, name) {
			err = errors.Join(err, os.RemoveAll(filepath.Join(dir, name)))
		}
	}
	return err
}
