//go:build unix

package files

import "syscall"

// inodes returns how many inodes the file system of dir has, and how many are free; 0: unknown.
func inodes(dir string) (all, free uint64) {
	var s syscall.Statfs_t
	if syscall.Statfs(dir, &s) != nil {
		return 0, 0
	}
	return s.Files, s.Ffree
}
