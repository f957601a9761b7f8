//go:build unix

package openfiles

import (
	"math"
	"syscall"
)

// limit returns how many files this process may open. Go has raised that to the hard limit.
func limit() int {
	var limit syscall.Rlimit
	if syscall.Getrlimit(syscall.RLIMIT_NOFILE, &limit) != nil {
		return math.MaxInt32
	}
	return int(min(limit.Cur, math.MaxInt32))
}
