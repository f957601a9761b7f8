package servers

import (
	"os"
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
