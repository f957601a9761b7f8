package servers

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"
)

// ProcField returns the value of the first line "name : value" in a file of /proc, or "" if
// there is none.
func ProcField(file, name string) string {
	text, _ := os.ReadFile(file) // other systems have no /proc
	for line := range strings.Lines(string(text)) {
		if key, value, ok := strings.Cut(line, ":"); ok && strings.TrimSpace(key) == name {
			return strings.TrimSpace(value)
		}
	}
	return ""
}

// Memory returns the memory of a process, in bytes. VmRSS is all its memory, RssAnon is without
// pages of files, and VmHWM is the maximum so far. The result is 0 if the system does not know.
func Memory(pid int, name string) int64 {
	kib, _ := strconv.ParseInt(strings.TrimSuffix(ProcField(fmt.Sprintf("/proc/%d/status", pid), name), " kB"), 10, 64)
	return kib << 10
}

// LoadAverage returns the machine's load in the last minute, or 0 if the system does not know.
func LoadAverage() (load float64) {
	text, _ := os.ReadFile("/proc/loadavg")
	_, _ = fmt.Sscan(string(text), &load)
	return load
}

// FileBytes returns the size of a file, or of all files below a folder. Files that a compaction
// removes meanwhile are not counted.
func FileBytes(path string) (bytes int64) {
	_ = filepath.WalkDir(path, func(_ string, e fs.DirEntry, err error) error {
		if err != nil || e.IsDir() {
			return nil //nolint:nilerr // see above
		}
		if info, err := e.Info(); err == nil {
			bytes += info.Size()
		}
		return nil
	})
	return bytes
}
