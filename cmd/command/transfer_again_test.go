package command

import (
	"path/filepath"
	"strings"
	"testing"
)

// scripts/import does the same and more with Kinto and PostgreSQL.
func TestImportAgainAfterDeletions(t *testing.T) {
	t.Parallel()
	for _, way := range []string{"file", "HTTP"} {
		s, to, file := newSite(t).start(), newSite(t).start(), filepath.Join(t.TempDir(), "export")
		each := func(at *site, method string, paths ...string) {
			t.Helper()
			for _, path := range paths {
				if status, body := send(t, method, at.url+"buckets/"+path, ""); status > 201 {
					t.Fatal(way, method, path, status, body)
				}
			}
		}
		move := func(want int, says ...string) {
			t.Helper()
			from := s.url
			if way == "file" {
				from = file
				s.do("", "export", "--to", file)
			}
			code, out, errs := run(t, "import", "--from", from, "--auth", "alice:secret", "--data", to.data)
			for _, text := range says {
				if code != want || !strings.Contains(out, text) {
					t.Fatalf("%s: exit %d, want %d and %q: %s%s", way, code, want, text, out, errs)
				}
			}
		}
		fill := func(bucket, record string) {
			each(s, "PUT", bucket, bucket+"/collections/c", bucket+"/collections/c/records/"+record)
		}
		for _, bucket := range []string{"deleted", "again", "used"} {
			fill(bucket, "old")
		}
		each(s, "PUT", "again/groups/g")
		each(to, "PUT", "own")
		move(ExitOK, " 0 differ")

		each(s, "DELETE", "deleted", "again")
		fill("again", "new")
		move(ExitOK, " 0 differ", "in the source: /buckets/deleted\n", "/buckets/again/groups/g\n", "1 of /buckets/again/collections/c/records\n")
		move(ExitOK, "\n0 written")

		each(to, "PUT", "used/collections/c/records/own")
		each(s, "PUT", "own")
		each(s, "DELETE", "used", "own")
		move(ExitFailure, "did not come from there: /buckets/used/collections/c/records/own;")
		if way == "file" { // over HTTP, alice does not see the tombstones of buckets
			move(ExitFailure, "did not come from there: /buckets/own;")
		}
		out := good(t, "export", "--data", to.data)
		if strings.Contains(out, "/records/old") || strings.Contains(out, "/buckets/deleted/") || strings.Contains(out, "/groups/g") {
			t.Errorf("%s: %s", way, out)
		}
		each(to, "GET", "own", "used/collections/c/records/own", "again/collections/c/records/new")
	}
}

func TestImportOfAnOlderExportDeletesNothing(t *testing.T) {
	t.Parallel()
	s, to, dir := newSite(t).start(), newSite(t).start(), t.TempDir()
	older, newer := filepath.Join(dir, "older"), filepath.Join(dir, "newer")
	s.attach("a", "text")
	s.do("", "export", "--to", older)
	send(t, "PUT", s.url+records+"/b", "")
	send(t, "PUT", s.url+"buckets/later", "")
	s.do("", "export", "--to", newer)
	to.do(" 0 differ", "import", "--from", newer)
	if code, out, _ := run(t, "import", "--from", older, "--data", to.data); code != ExitFailure || !strings.Contains(out, "\n0 written") {
		t.Error(code, out)
	}
}
