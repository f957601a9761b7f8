package servers

import (
	"os"
	"path/filepath"
	"testing"
)

// Missing ends a test that needs something which this machine lacks. what says what that is. The
// test is skipped, because `make test` needs nothing but Go. In `make e2e`, which sets QUINTO_E2E
// and installs all peers, it fails.
func Missing(t testing.TB, what string) {
	t.Helper()
	if os.Getenv("QUINTO_E2E") != "" {
		t.Fatal("missing:", what)
	}
	t.Skip("only in make e2e:", what)
}

// Cache returns the folder in which scripts/tools/tools.sh installs peers: QUINTO_CACHE, or the nearest
// .cache at or above the working directory. It may not exist.
func Cache() string {
	if dir := os.Getenv("QUINTO_CACHE"); dir != "" {
		return dir
	}
	for dir, _ := os.Getwd(); dir != filepath.Dir(dir); dir = filepath.Dir(dir) {
		if info, err := os.Stat(filepath.Join(dir, ".cache")); err == nil && info.IsDir() {
			return filepath.Join(dir, ".cache")
		}
	}
	return ".cache"
}
