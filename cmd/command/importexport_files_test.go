package command

import (
	"crypto/sha256"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"quinto/node"
	"quinto/node/nodetest"
)

func TestExportAndImportFiles(t *testing.T) {
	t.Parallel()
	s, dir := newSite(t, "kinto.attachment.keep_old_files = true", "quinto.attachments_access = record").start(), t.TempDir()
	orphan := s.attach("a", "of another collection with this name")
	send(t, "DELETE", s.url+records+"/a", "")
	send(t, "DELETE", s.url+"buckets/b/collections/c", "")
	kept, now := s.attach("a", "kept"), s.attach("a", "now")
	export, folder := filepath.Join(dir, "export"), filepath.Join(dir, "files")
	if _, out, warning := run(t, "export", "--data", s.data); !strings.Contains(warning, "names 3 files") || strings.Contains(out, `"/files`) {
		t.Error(out, warning)
	}
	s.do("", "export", "--to", export, "--attachments", folder)
	to := newSite(t).start().do("left out: 3 files", "import", "--from", export).serves(now, noFile)
	bad(t, ExitFailure, "--attachments-from", "import", "--from", export, "--attachments", "--data", to.data)
	with := []string{"import", "--from", export, "--attachments-from", folder}
	to.do("\n3 written", with...).do("\n0 written", with...).serves(kept, "kept", now, "now", orphan, "of another collection with this name")

	// From a running server, through each node of three: a majority has the file when the command ends.
	nodes := nodetest.Start(t, nodetest.Nodes(3), nodetest.Dir(dir), nodetest.INI(threeINI)).Nodes
	for i := range nodes {
		text := fmt.Sprint("through ", i)
		location := s.attach("b", text)
		good(t, "import", "--from", s.url, "--auth", "alice:secret", "--attachments", "--ini", filepath.Join(dir, node.SettingsFile), "--data", filepath.Join(dir, fmt.Sprint("data", i)))
		if copies, _ := filepath.Glob(fmt.Sprintf("%s/data?/files/??/%x-*", dir, sha256.Sum256([]byte(text)))); len(copies) < 2 {
			t.Error(copies)
		}
		for _, n := range nodes {
			siteOf(t, n).serves(location, text)
		}
	}

	send(t, "DELETE", s.url+records+"/a", "") // an imported tombstone takes the file along
	to.do("0 differ", "import", "--from", s.url, "--auth", "alice:secret").serves(now, noFile, kept, "kept")
	if out := good(t, "export", "--data", to.data); strings.Count(out, "/(deleted)/") != 1 {
		t.Error(out)
	}
}

// In Kinto, users can write what they like into the field "attachment".
func TestImportDistrustsLocations(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	public, long := filepath.Join(dir, "public"), strings.Repeat("long", 1<<18)
	_ = os.MkdirAll(filepath.Join(public, "folder"), 0o700)
	for path, text := range map[string]string{"secret": "text", "public/a b.txt": "text", "public/changed": long} {
		_ = os.WriteFile(filepath.Join(dir, path), []byte(text), 0o600)
	}
	cdn := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if strings.Contains(r.URL.Path, "secret") || r.Header.Get("Authorization") != "" {
			t.Error(r.URL, r.Header)
		}
		http.FileServer(http.Dir(dir)).ServeHTTP(w, r)
	}))
	defer cdn.Close()
	base := cdn.URL + "/public/"
	s := newSite(t, "kinto.attachment.base_url = "+base).start()
	send(t, "PUT", s.url+"buckets/b", "")
	send(t, "PUT", s.url+"buckets/b/collections/c", "")
	for i, location := range []string{base + "a b.txt", "a b.txt", "changed", "absent", "folder", "../secret", base + "../secret", cdn.URL + "/secret", dir + "/secret"} {
		send(t, "PUT", fmt.Sprint(s.url, records, "/r", i), fmt.Sprintf(`{"data":{"attachment":{"location":%q,"hash":"%x","size":4}}}`, location, sha256.Sum256([]byte("text"))))
	}
	for _, flag := range []string{"--attachments", "--attachments-from=" + public} {
		to := newSite(t).start()
		code, out, errs := run(t, "import", "--from", s.url, "--auth", "alice:secret", flag, "--data", to.data)
		if code != ExitFailure || strings.Count(out, ": its file: ") != 7 || !strings.Contains(out, "begin with "+base) ||
			!strings.Contains(out, "/r1 has the same file as /buckets/b/collections/c/records/r0") || len(storedFiles(to.data)) != 1 {
			t.Error(code, out, errs)
		}
		send(t, "DELETE", to.url+records+"/r0", "") // either may be the copy
		to.serves("a%20b.txt", "text")
	}
}

func TestImportGivesNoLocationToTheBeginningOfAFile(t *testing.T) {
	t.Parallel()
	s, to := newSite(t).start(), newSite(t).start()
	location := s.attach("victim", "the whole")
	for i, text := range []string{"", "the"} {
		send(t, "PUT", fmt.Sprint(s.url, records, "/thief", i),
			fmt.Sprintf(`{"data":{"attachment":{"location":%q,"hash":"%x","size":%d}}}`, location, sha256.Sum256([]byte(text)), len(text)))
	}
	_, out, errs := run(t, "import", "--from", s.url, "--auth", "alice:secret", "--attachments", "--data", to.data)
	if strings.Count(out, ": its file: ") != 2 || len(storedFiles(to.data)) != 1 {
		t.Error(out, errs)
	}
	to.serves(location, "the whole")
}

func TestImportOfOneBucketTakesNoFileOfAnother(t *testing.T) {
	t.Parallel()
	s, to, dir := newSite(t).start(), newSite(t).start(), t.TempDir()
	location := s.attach("victim", "text")
	send(t, "PUT", s.url+"buckets/thief", "")
	send(t, "PUT", s.url+"buckets/thief/collections/c", "")
	send(t, "PUT", s.url+"buckets/thief/collections/c/records/copy",
		fmt.Sprintf(`{"data":{"attachment":{"location":%q,"hash":"%x","size":4}}}`, location, sha256.Sum256([]byte("text"))))
	export, folder := filepath.Join(dir, "export"), filepath.Join(dir, "files")
	s.do("", "export", "--to", export, "--attachments", folder)
	to.do("0 differ", "import", "--from", export, "--attachments-from", folder, "--bucket", "thief").serves(location, noFile)
	to.do("0 differ", "import", "--from", export, "--attachments-from", folder, "--bucket", "b").serves(location, "text")
}

// onWrite is an output that calls a function.
type onWrite func()

func (f onWrite) Write(p []byte) (int, error) {
	f()
	return len(p), nil
}

// The bytes of a small file go with its record, so the export asked for them too late.
func TestExportHasSmallFilesThatAreReplacedMeanwhile(t *testing.T) {
	t.Parallel()
	s, folder, long := newSite(t).start(), t.TempDir(), strings.Repeat("long", 10_000)
	want := map[string]string{s.attach("a", "replaced"): "replaced", s.attach("b", ""): "", s.attach("c", long): long}
	change := onWrite(func() {
		s.attach("a", "newer")
		send(t, "DELETE", s.url+records+"/b", "")
	})
	var errs output
	if code := Main(t.Context(), []string{"export", "--attachments", folder, "--data", s.data}, change, &errs); code != ExitOK {
		t.Fatal(errs.String())
	}
	for location, text := range want {
		if got, err := os.ReadFile(filepath.Join(folder, location)); err != nil || string(got) != text {
			t.Errorf("%s: %.20q, %v", location, got, err)
		}
	}
}
