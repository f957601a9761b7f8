// Package exec registers nothing on Windows, because it needs the process groups of Unix.
// Its API is not stable.
package exec
