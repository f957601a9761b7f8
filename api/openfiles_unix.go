//go:build unix

package api

import (
	"math"
	"syscall"
)

// maxOpenFiles returns how many files this process may open. Go has raised that to the hard limit.
func maxOpenFiles() int {
	var limit syscall.Rlimit
	if syscall.Getrlimit(syscall.RLIMIT_NOFILE, &limit) != nil {
		return math.MaxInt32
	}
	return int(min(limit.Cur, math.MaxInt32))
}
