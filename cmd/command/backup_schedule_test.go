package command

import (
	"strings"
	"testing"
)

// The status said that another node makes the archives, and the log said nothing.
func TestBackupNodeThatIsNoMemberIsReported(t *testing.T) {
	t.Parallel()
	const why = "quinto.backup_node names typo, which is not a member"
	s := newSite(t, "quinto.backup_to = "+t.TempDir(), "quinto.backup_node = typo").start()
	s.do("failing: "+why, "backup", "status")
	until(t, "the error in the log", func() bool { return strings.Contains(s.errs.String(), why) })
}
