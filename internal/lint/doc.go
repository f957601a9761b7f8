// Package lint contains the project's own rules as tests: which package may import which, and
// why; what the state machine must not use; how long a function and a file may be; that
// exported names have comments; which words are refused; and what no file may contain. To run
// them, use `go test ./internal/lint`. Each rule has a test with planted mistakes that it must find.
package lint
