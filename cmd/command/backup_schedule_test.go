package command

import (
	"net/http"
	"strings"
	"testing"
)

const noBackupNode = "quinto.backup_node names typo, which is not a member"

// The status said that another node makes the archives, and the log said nothing.
func TestBackupNodeThatIsNoMemberIsReported(t *testing.T) {
	t.Parallel()
	s := newSite(t, "quinto.backup_to = "+t.TempDir(), "quinto.backup_node = typo").start()
	s.do("failing: "+noBackupNode, "backup", "status")
	until(t, "the error in the log", func() bool { return strings.Contains(s.errs.String(), noBackupNode) })
}

// The answers were 404, as if the node had no such endpoint.
func TestBackupNodeThatIsNoMemberIsReportedOverHTTP(t *testing.T) {
	t.Parallel()
	for _, place := range []string{t.TempDir(), ""} {
		s := newSite(t, "quinto.backup_to = "+place, "quinto.backup_node = typo", "quinto.cluster_principals = system.Authenticated").start()
		if status, report := send(t, "GET", s.url+"__backups__", ""); status != http.StatusOK || !strings.Contains(report, `"error":"`+noBackupNode) {
			t.Errorf("the report: %d %s", status, report)
		}
		if status, answer := send(t, "POST", s.url+"__backups__", "{}"); status != http.StatusConflict || !strings.Contains(answer, noBackupNode) {
			t.Errorf("a request for an archive: %d %s", status, answer)
		}
	}
}
