package cluster

import (
	"errors"
	"os"
	"testing"
)

// If the Raft log of a member is lost, and its snapshot covers everything in its state, only the
// missing term shows that its votes and the end of its log are gone.
func TestMemberWithoutTermIsRefused(t *testing.T) {
	for name, lose := range map[string]func(string) error{"deleted": os.Remove, "emptied": func(path string) error { return os.Truncate(path, 0) }} {
		t.Run(name, func(t *testing.T) {
			c := testConfig(t, "solo")
			n, err := tryNode(t, c)
			if err != nil {
				t.Fatal(err)
			}
			ready(t, n)
			mustPut(t, n, "a")
			if err := n.raft.Snapshot().Error(); err != nil {
				t.Error(err)
			}
			n.stop(t)
			if err := lose(n.cfg.logPath()); err != nil {
				t.Fatal(err)
			}
			if n, err = tryNode(t, c); err == nil {
				n.stop(t)
			}
			if !errors.Is(err, ErrDamaged) {
				t.Errorf("started: %v", err)
			}
		})
	}
}
