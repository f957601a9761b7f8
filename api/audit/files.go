package audit

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"time"
)

// A file is called audit-CLASS-DAY-NUMBER.log, and has lines of that day in UTC. It is never
// renamed, so a search or a log shipper can read it at any time.
var fileName = regexp.MustCompile(`^audit-([a-z]+)-(\d{4}-\d\d-\d\d)-(\d{6})\.log$`)

const (
	// maxFileBytes bounds a file, and so the memory of a search.
	maxFileBytes = 4 << 20
	// leastFiles is into how many files the room of a class is divided at least.
	leastFiles = 8
	// maxLineBytes is more than any line has.
	maxLineBytes = 8 << 10
)

// shareOf says which part of a day's room one user can fill with one action. Once half of the room
// is used, it is a tenth of that. The last quarter is for the first line of a user and action.
var shareOf = [classes]int64{Users: 50, Admins: 4}

// files are those of one class.
type files struct {
	dir   string
	class Class
	room  int64 // bytes of all files
	days  int

	open *os.File // nil: none
	size int64    // of open
	day  string   // of open

	// Only for the classes Users and Admins.
	today string
	total int64               // bytes of today
	used  map[[2]string]int64 // the same by user and action
}

// file is one file in the folder.
type file struct {
	path, day string
	number    int
	size      int64
}

// list returns the files, the oldest first.
func (f *files) list() (all []file, err error) {
	entries, err := os.ReadDir(f.dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	for _, entry := range entries {
		parts := fileName.FindStringSubmatch(entry.Name())
		if parts == nil || parts[1] != classNames[f.class] {
			continue
		}
		if info, err := entry.Info(); err == nil { // otherwise it was just deleted
			number, _ := strconv.Atoi(parts[3]) // six digits
			all = append(all, file{filepath.Join(f.dir, entry.Name()), parts[2], number, info.Size()})
		}
	}
	return all, err
}

// takes reports whether a class that is only deleted by age has room for an event. Each day has the
// same room, so that no flood needs that of an earlier day.
func (f *files) takes(e *Event) bool {
	if today := e.Time.Format(time.DateOnly); today != f.today {
		f.today, f.total, f.used = today, 0, map[[2]string]int64{}
		all, _ := f.list() // write reports what is wrong with the folder
		for _, one := range all {
			if one.day == today {
				f.total += one.size
			}
		}
	}
	room := f.room/int64(f.days+1) - maxLineBytes
	share := room / shareOf[f.class]
	switch {
	case f.total > room/4*3:
		share = 1
	case f.total > room/2:
		share /= 10
	}
	return f.total < room && f.used[[2]string{e.User, e.Action}] < share
}

// count notes the bytes of a line for takes.
func (f *files) count(e *Event, bytes int) {
	if f.used != nil {
		f.total += int64(bytes)
		f.used[[2]string{e.User, e.Action}] += int64(bytes)
	}
}

func (f *files) fileBytes() int64 { return min(maxFileBytes, f.room/leastFiles) }

// write appends a line.
func (f *files) write(now time.Time, line []byte) error {
	day := now.Format(time.DateOnly)
	if f.open == nil || f.day != day || f.size+int64(len(line)) > f.fileBytes() {
		if err := errors.Join(f.close(), f.next(now, len(line))); err != nil {
			return err
		}
	}
	n, err := f.open.Write(line)
	if f.size += int64(n); err != nil {
		return errors.Join(err, f.close())
	}
	return nil
}

// next opens the file for a line of this length.
func (f *files) next(now time.Time, length int) error {
	if err := errors.Join(os.MkdirAll(f.dir, 0o700), f.prune(now)); err != nil {
		return err
	}
	all, err := f.list()
	if err != nil {
		return err
	}
	f.day, f.size = now.Format(time.DateOnly), 0
	number := 1
	for _, one := range all {
		if one.day != f.day {
			continue
		}
		if number, f.size = one.number, one.size; one.size+int64(length) >= f.fileBytes() {
			number, f.size = number+1, 0
		}
	}
	name := fmt.Sprintf("audit-%s-%s-%06d.log", classNames[f.class], f.day, number)
	if f.open, err = os.OpenFile(filepath.Join(f.dir, name), os.O_CREATE|os.O_RDWR|os.O_APPEND, 0o600); err != nil || f.size == 0 {
		return err
	}
	// After a crash or a full disk, the rest of a line must not spoil the next one.
	var last [1]byte
	if _, err = f.open.ReadAt(last[:], f.size-1); err == nil && last[0] != '\n' {
		_, err = f.open.WriteString("\n")
		f.size++
	}
	return err
}

// prune deletes the files that are too old, and the oldest ones beyond the room. The classes that
// ask takes only get beyond it if the settings have changed.
func (f *files) prune(now time.Time) error {
	all, err := f.list()
	var total int64
	if f.class < Users {
		total = f.fileBytes() // of the next file
	}
	for _, one := range all {
		total += one.size
	}
	first := now.AddDate(0, 0, 1-f.days).Format(time.DateOnly)
	for _, one := range all {
		if one.day >= first && total <= f.room {
			break
		}
		err, total = errors.Join(err, os.Remove(one.path)), total-one.size
	}
	return err
}

// close syncs and closes the open file.
func (f *files) close() error {
	open := f.open
	if f.open = nil; open == nil {
		return nil
	}
	return errors.Join(open.Sync(), open.Close())
}
