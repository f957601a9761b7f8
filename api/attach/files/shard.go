package files

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// shard guards the files whose names begin with the same two digits.
type shard struct {
	mu      sync.RWMutex  // held while a file moves between the parts of the folder
	arrived atomic.Uint64 // counts the files that were moved into partHeld
	rooted  atomic.Bool   // this process has synced the shard's folder, and its name

	condemned atomic.Uint64 // counts the files that were moved into partDamaged

	syncing sync.Mutex
	synced  uint64 // arrived, as it was before the last sync
}

func (d *Folder) shard(name string) *shard {
	i, _ := strconv.ParseUint(name[:2], 16, 8) // names are checked
	return &d.shards[i]
}

// move makes the file at the path from the file name in part. The caller has locked the shard.
func (d *Folder) move(from, part, name string) error {
	s, to := d.shard(name), d.path(part, name)
	if part == partHeld {
		defer s.arrived.Add(1) // afterwards, so that no earlier sync counts for it
	}
	if d.renamed(from, to) {
		return nil
	}
	if _, err := d.fs.Stat(filepath.Dir(to)); errors.Is(err, fs.ErrNotExist) {
		if err := d.fs.MkdirAll(filepath.Dir(to), 0o700); err != nil {
			return err
		}
		s.rooted.Store(false)
	}
	return d.fs.Rename(from, to)
}

// install gives a temporary file its name, and syncs the name.
func (d *Folder) install(temp, name string) error {
	s := d.shard(name)
	s.mu.Lock()
	err := d.move(temp, partHeld, name)
	s.mu.Unlock()
	if err != nil {
		_ = d.fs.Remove(temp) // or the next start does
		return noSpace(err)
	}
	return d.syncShard(name)
}

// syncShard returns when all names in the shard of name are on the disk. Callers share a sync. The
// first one always syncs, because an earlier process may have died before it could.
func (d *Folder) syncShard(name string) error {
	s := d.shard(name)
	want := s.arrived.Load()
	s.syncing.Lock()
	defer s.syncing.Unlock()
	rooted := s.rooted.Swap(true)
	if rooted && s.synced >= want {
		return nil
	}
	s.synced = s.arrived.Load()
	err := d.syncDir(filepath.Join(d.dir, name[:2]))
	if err == nil && !rooted {
		err = d.syncDir(d.dir)
	}
	if err != nil {
		s.rooted.Store(false)
	}
	return err
}

func (d *Folder) syncDir(path string) error {
	dir, err := d.openDir(path)
	if err != nil {
		return err
	}
	return errors.Join(dir.Sync(), dir.Close())
}

// freshFor is the age below which it is not worth a write to renew it.
const freshFor = 10 * time.Second

// hold reports whether f is here and synced. It takes f back from partGone. With renew, the age of
// f begins again.
func (d *Folder) hold(f File, renew bool) bool {
	s := d.shard(f.Name)
	s.mu.Lock()
	path := d.path(partHeld, f.Name)
	info, err := d.stat(path)
	held := err == nil && info.Size() == f.Size
	here := held || d.isIn(partGone, f) && d.move(d.path(partGone, f.Name), partHeld, f.Name) == nil
	if here && renew && (!held || time.Since(info.ModTime()) > freshFor) {
		_ = d.touch(path) // no file's safety depends on its age
	}
	s.mu.Unlock()
	return here && d.syncShard(f.Name) == nil
}

// touch sets the time of an existing file to now.
func (d *Folder) touch(path string) error {
	if vfs.Root(d.fs) == vfs.Default {
		return os.Chtimes(path, time.Time{}, time.Now())
	}
	f, err := d.fs.OpenReadWrite(path, vfs.WriteCategoryUnspecified)
	if err != nil {
		return err
	}
	_, err = f.WriteAt(nil, 0) // in memory, that is a change
	return errors.Join(err, f.Close())
}

// names returns the names of the files in one shard of part, sorted. Other files are not ours.
func (d *Folder) names(part string, shard int) ([]string, error) {
	digits := fmt.Sprintf("%02x", shard)
	names, err := d.fs.List(filepath.Join(d.dir, part, digits))
	names = slices.DeleteFunc(names, func(name string) bool { return !ValidName(name) || name[:2] != digits })
	slices.Sort(names)
	return names, unlessMissing(err)
}

// walk calls visit for each name in part. It has one shard in memory at a time.
func (d *Folder) walk(part string, visit func(name string) error) error {
	for i := range len(d.shards) {
		names, err := d.names(part, i)
		if err != nil {
			return err
		}
		for _, name := range names {
			if err := visit(name); err != nil {
				return err
			}
		}
	}
	return nil
}
