// Package exec registers nothing on Windows, because it needs the process groups of Unix.
package exec
