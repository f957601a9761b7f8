//go:build faults

package node

import (
	"os"
	"path/filepath"
	"strings"
	"time"
)

// nodeClock returns a clock that scripts/faults can set wrong. A file with the node's name in
// the folder $QUINTO_FAULTS_CLOCK says by how much. Because of the build tag, no released binary
// contains it.
func nodeClock(name string) func() time.Time {
	path := filepath.Join(os.Getenv("QUINTO_FAULTS_CLOCK"), name)
	return func() time.Time {
		text, err := os.ReadFile(path)
		if err != nil {
			return time.Now()
		}
		off, _ := time.ParseDuration(strings.TrimSpace(string(text)))
		return time.Now().Add(off)
	}
}
