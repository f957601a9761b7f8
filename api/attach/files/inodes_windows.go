package files

// inodes returns zeros, because Windows has no such limit.
func inodes(string) (all, free uint64) { return 0, 0 }
