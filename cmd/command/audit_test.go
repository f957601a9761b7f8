package command

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"testing"

	"quinto/node"
)

// audited reports whether the audit log of a data folder has a line that matches.
func audited(data, pattern string) bool {
	names, _ := filepath.Glob(filepath.Join(data, node.AuditFolder, "audit-admins-*.log"))
	for _, name := range names {
		if text, err := os.ReadFile(name); err == nil && regexp.MustCompile(pattern).Match(text) {
			return true
		}
	}
	return false
}

func TestCommandsAreAudited(t *testing.T) {
	t.Parallel()
	archive := filepath.Join(t.TempDir(), "all.backup")
	s := newSite(t, "quinto.backup_to = "+t.TempDir()).start()
	send(t, "PUT", s.url+"buckets/b", "")
	send(t, "PUT", s.url+"buckets/b/collections/c", "")
	s.do("", "export", "--collection", "b/c")
	s.do("", "backup", "--to", archive)
	until(t, "the line of a scheduled backup", func() bool { return audited(s.data, `"backup.create".*"ok"`) })
	s.end(t)
	s.do("", "export", "--bucket", "b") // of a stopped node
	restored := newSite(t).do("", "restore", "--from", archive)
	by := fmt.Sprintf(`"user":"quinto:admin".*"uid=%d.*`, os.Getuid())
	for line, data := range map[string]string{
		`"command.backup".*"ok","detail":"quinto backup"`:            s.data,
		`"command.export","object":"b","result":"ok"`:                s.data,
		`"command.read-records","object":"/buckets/b/collections/c"`: s.data,
		`"command.restore".*all.backup","result":"ok"`:               restored.data,
	} {
		if !audited(data, by+line) {
			t.Errorf("no line %s", line)
		}
	}
}

func TestAWrongPlaceForTheAuditLogStopsTheStart(t *testing.T) {
	t.Parallel()
	for _, place := range []string{"false", os.DevNull + "/audit"} {
		bad(t, ExitUsage, "quinto.audit_log", "start", "--port", "0", "--data", newSite(t, "quinto.audit_log = "+place).data)
	}
}
