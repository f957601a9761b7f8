package command

import (
	"os"
	"path/filepath"
	"testing"
)

func TestExportRefusesABucketThatIsNotThere(t *testing.T) {
	t.Parallel()
	s, file := newSite(t).start(), filepath.Join(t.TempDir(), "export")
	for _, path := range []string{"b", "b/collections/c", "gone"} {
		send(t, "PUT", s.url+"buckets/"+path, "")
	}
	send(t, "DELETE", s.url+"buckets/gone", "")
	for _, ids := range []string{"typo", "b,typo", "gone", "b/collections/c", "b,"} {
		bad(t, ExitFailure, "there is no bucket", "export", "--data", s.data, "--bucket", ids, "--to", file)
	}
	bad(t, ExitUsage, "--bucket needs an id", "export", "--data", s.data, "--bucket", "", "--to", file)
	s.end(t)
	bad(t, ExitFailure, `no bucket "typo"`, "export", "--data", s.data, "--bucket", "typo", "--to", file)
	if _, err := os.Stat(file); err == nil {
		t.Error("a file was written")
	}
}
