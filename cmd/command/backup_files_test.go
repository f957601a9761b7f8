package command

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"quinto/node"
	"quinto/node/backup"
	"quinto/node/nodetest"
)

// site is a data folder whose settings include attachments.
type site struct {
	t    *testing.T
	data string
	*program
}

func newSite(t *testing.T, settings ...string) *site {
	t.Helper()
	s := &site{t: t, data: t.TempDir()}
	s.set(settings...)
	return s
}

// inFolder keeps small files out of the database, for tests that look for them on the disk.
const inFolder = "quinto.attachments_log_bytes = 0"

// threeINI has the settings of a site for nodetest.
const threeINI = "[app:main]\nkinto.includes = kinto_attachment\nmultiauth.policies = basicauth\nkinto.userid_hmac_secret = tests\n"

func siteOf(t *testing.T, n *node.Node) *site { return &site{t: t, program: &program{url: n.URL()}} }

func (s *site) set(settings ...string) {
	s.t.Helper()
	ini := filepath.Join(s.data, node.SettingsFile)
	plainINI(s.t, ini)
	replaced(s.t, ini, "[app:main]\n", "[app:main]\nkinto.includes = kinto_attachment\n"+strings.Join(settings, "\n")+"\n")
}

func (s *site) start() *site {
	s.t.Helper()
	s.program = startProgram(s.t, "--data", s.data, "--port", "0")
	return s
}

// do runs a command that must succeed and print text.
func (s *site) do(text string, args ...string) *site {
	s.t.Helper()
	if out := good(s.t, append(args, "--data", s.data)...); !strings.Contains(out, text) {
		s.t.Fatalf("%v: no %q in %s", args, text, out)
	}
	return s
}

// attach uploads a file to a record in the collection b/c, and returns its location.
func (s *site) attach(id, text string) string {
	s.t.Helper()
	send(s.t, "PUT", s.url+"buckets/b", "")
	send(s.t, "PUT", s.url+"buckets/b/collections/c", "")
	form := "--x\r\nContent-Disposition: form-data; name=\"attachment\"; filename=\"a.txt\"\r\n\r\n" + text + "\r\n--x--\r\n"
	r, _ := http.NewRequest(http.MethodPost, s.url+records+"/"+id+"/attachment", strings.NewReader(form))
	r.SetBasicAuth("alice", "secret")
	r.Header.Set("Content-Type", "multipart/form-data; boundary=x")
	status, body := answerTo(s.t, r)
	var a struct{ Location string }
	if err := json.Unmarshal([]byte(body), &a); err != nil || status > 201 {
		s.t.Fatal(status, body)
	}
	return a.Location
}

// noFile stands for the text at a location that has none.
const noFile = "404"

// serves checks pairs of a location and its text.
func (s *site) serves(pairs ...string) *site {
	s.t.Helper()
	for i := 0; i < len(pairs); i += 2 {
		status, text := send(s.t, "GET", s.url+"attachments/"+pairs[i], "")
		if status != 200 {
			text = fmt.Sprint(status)
		}
		if text != pairs[i+1] {
			s.t.Errorf("%s: %.40q, want %.40q", pairs[i], text, pairs[i+1])
		}
	}
	return s
}

// storedFiles returns the files of a data folder, or those beside the archives in a folder.
func storedFiles(dir string) []string {
	all, _ := filepath.Glob(filepath.Join(dir, "files", "*", "*-*"))
	return all
}

// Small files are a part of the state, so an archive has them without a list.
func TestArchiveHasSmallFilesInItsState(t *testing.T) {
	t.Parallel()
	old := newSite(t, "kinto.attachment.keep_old_files = true").start()
	all := []string{old.attach("a", "kept"), "kept", old.attach("a", "now"), "now", old.attach("b", ""), ""}
	archive := filepath.Join(t.TempDir(), "a.backup")
	if err := os.WriteFile(archive, []byte(good(t, "backup", "--to", "-", "--data", old.data)), 0o600); err != nil {
		t.Fatal(err)
	}
	fresh := newSite(t).do("", "restore", "--from", archive).start().serves(all...)
	if stored := append(storedFiles(old.data), storedFiles(fresh.data)...); len(stored) > 0 {
		t.Error(stored)
	}
	send(t, "DELETE", old.url+"buckets/b", "")
	old.do("0 differ", "restore", "--from", archive, "--bucket", "b").serves(all...)
}

func TestArchiveHasFilesInside(t *testing.T) {
	t.Parallel()
	old, long := newSite(t, inFolder, "kinto.attachment.keep_old_files = true", "quinto.attachments_access = record").start(), strings.Repeat("long", 100_000)
	all := []string{old.attach("a", "kept"), "kept", old.attach("a", long), long, old.attach("b", ""), ""}
	archive := filepath.Join(t.TempDir(), "a.backup")
	if err := os.WriteFile(archive, []byte(good(t, "backup", "--to", "-", "--data", old.data)), 0o600); err != nil {
		t.Fatal(err)
	}
	old.do("3 files of 400004 bytes in the archive", "backup", "verify", archive)
	fresh := newSite(t, inFolder, privateFiles).do("all 3 files", "restore", "--from", archive).start().serves(all...)

	bucket := []string{"restore", "--from", archive, "--bucket", "b"}
	for _, s := range []*site{old, fresh} {
		send(t, "DELETE", s.url+"buckets/b", "")
		s.do("would import", append(bucket, "--dry-run")...).do("0 differ", bucket...).serves(all...)
		s.do("\n0 written", append(bucket, "--last-state")...)
	}
	newer := fresh.attach("a", "newer")
	bad(t, ExitFailure, "see the report", append(bucket, "--data", fresh.data)...)
	fresh.serves(newer, "newer").do("0 differ", append(bucket, "--overwrite")...).serves(all...).serves(newer, noFile)

	// Lost files do not prevent a backup, but nobody can overlook them. An older archive heals them.
	// The empty one cannot be lost.
	for _, path := range storedFiles(fresh.data) {
		_ = os.Remove(path)
	}
	bad(t, ExitFailure, "lacks 2 files", "backup", "--to", archive+"2", "--data", fresh.data)
	bad(t, ExitFailure, "lacks 2 files", "backup", "verify", archive+"2")
	bad(t, ExitFailure, "--allow-missing-files", "restore", "--from", archive+"2", "--data", newSite(t).data)
	newSite(t).do("2 are missing", "restore", "--from", archive+"2", "--allow-missing-files")
	fresh.do("0 differ", bucket...).serves(all...)

	old.end(t)
	plainINI(t, filepath.Join(old.data, node.SettingsFile)) // stopped, and without the plugin
	old.do("3 files of 400004 bytes in the archive", "backup", "--to", archive+"3")
	member, err := (&adminFlags{data: old.data}).load(backupCommand())
	if err != nil {
		t.Fatal(err)
	}
	conn, err := node.OpenDisk(node.Setup{Config: member}) // as for one of several
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = conn.Close() }()
	var sum *backup.Summary
	err = conn.Do(t.Context(), node.CallBackup, bytes.NewBufferString("{}"), func(r io.Reader) (err error) {
		sum, err = backup.Verify(r)
		return err
	})
	if err != nil || sum.Head.Files.Count != 3 {
		t.Error(sum, err)
	}
}

// filesOfAMoment restores a moment with a file that only an archive names, and one that only the log
// does. It returns the stopped node, whose state names one file.
func filesOfAMoment(t *testing.T, place string, settings ...string) *site {
	t.Helper()
	s := newSite(t, settings...).start()
	first := s.attach("a", "first")
	s.end(t)
	s.set(append(settings, "quinto.backup_to = "+place, "quinto.archive_log = true", "quinto.archive_segment_seconds = 1")...)
	archived(t, s.start().data)
	brief := s.attach("b", "brief")
	_, _, _, revision := listRecords(t, s.url)
	send(t, "DELETE", s.url+records, "")
	last := s.attach("c", "")
	archived(t, s.data)

	s.do("undamaged: 3 files in", "backup", "verify", place).do("1 files of 5 bytes beside", "backup", "list", place)
	moment := []string{"restore", "--from", place, "--to", revision}
	newSite(t, settings...).do("all 1 files", "restore", "--from", place).start().serves(first, "first").end(t)
	newSite(t, settings...).do("all 2 files", append(moment, "--dry-run")...).do("all 2 files", moment...).
		start().serves(first, "first", brief, "brief", last, noFile).end(t)
	newSite(t, settings...).do("0 differ", append(moment, "--bucket", "b")...).start().serves(first, "first", brief, "brief").end(t)
	s.end(t)
	return s
}

func TestFilesBesideArchives(t *testing.T) {
	t.Parallel()
	place := t.TempDir()
	s := filesOfAMoment(t, place, inFolder)
	for _, path := range storedFiles(place) {
		_ = os.WriteFile(path, []byte("wrong"), 0o600)
	}
	bad(t, ExitFailure, "2 files in "+place, "backup", "verify", place)
	empty := newSite(t)
	for _, more := range [][]string{nil, {"--bucket", "b"}} {
		bad(t, ExitFailure, "missing or damaged", append([]string{"restore", "--from", place, "--data", empty.data}, more...)...)
	}
	if err := checkEmpty(empty.data); err != nil {
		t.Error(err)
	}
	bad(t, ExitFailure, "see the report", "restore", "--from", place, "--bucket", "b", "--allow-missing-files", "--data", empty.start().data)
	s.set("quinto.backup_to = "+place, "quinto.backup_interval_seconds = 1", "quinto.backup_keep = 1")
	s.start()
	until(t, "files to go with their archive and segments", func() bool { return len(storedFiles(place)) == 1 })
	s.end(t)
	s.do("undamaged: 1 files in", "backup", "verify", place)
}

func TestSweepWaitsForTheArchive(t *testing.T) {
	t.Parallel()
	place := t.TempDir()
	settings := []string{inFolder, "quinto.backup_to = " + place, "quinto.archive_log = true", "quinto.attachments_sweep_seconds = 1", "quinto.attachments_gone_hours = 0"}
	s := newSite(t, append(settings, "quinto.archive_segment_seconds = 3600")...).start()
	until(t, "the first archive", func() bool { return strings.Contains(good(t, "backup", "list", place), "1 archives") })
	aside := func(want int) {
		t.Helper()
		until(t, fmt.Sprint(want, " files aside"), func() bool {
			all, _ := filepath.Glob(filepath.Join(s.data, "files", "gone", "*", "*"))
			return len(all) == want
		})
	}
	for i := range 3 { // the sweep that puts the second file aside would delete the first
		s.attach("a", "text")
		aside(i)
	}
	s.end(t)
	s.set(append(settings, "quinto.archive_segment_seconds = 1")...)
	archived(t, s.start().data)
	aside(0)
	s.do("undamaged: 3 files", "backup", "verify", place)
}

// The attachments are in S3, and so are their backups.
func TestFilesInS3(t *testing.T) {
	endpoint := os.Getenv("QUINTO_TEST_S3")
	if endpoint == "" {
		t.Skip("QUINTO_TEST_S3 is not set: make e2e ONLY=s3")
	}
	t.Parallel()
	place := fmt.Sprintf("s3://test/files-%d", time.Now().UnixNano())
	settings := []string{"quinto.backup_s3_endpoint = " + endpoint, "quinto.attachments_s3_endpoint = " + endpoint, "quinto.attachments_store = " + place + "/live"}
	if s := filesOfAMoment(t, place, settings...); len(storedFiles(s.data)) > 0 {
		t.Error(storedFiles(s.data))
	}

	// From the folder to the bucket by the setting, and back by a restore.
	s, long := newSite(t).start(), strings.Repeat("long", 100_000)
	location := s.attach("a", long)
	s.end(t)
	s.set(settings...)
	s.start().serves(location, long)
	until(t, "the file to move", func() bool { return len(storedFiles(s.data)) == 0 })
	s.serves(location, long).do("0 missing, 0 lost", "attachments", "check").do("1 files", "backup", "--to", place+"/back")
	newSite(t, settings[0]).do("all 1 files", "restore", "--from", place+"/back").start().serves(location, long)

	nodes := nodetest.Start(t, nodetest.Nodes(3), nodetest.INI(threeINI+strings.Join(settings, "\n"))).Nodes
	for i, n := range nodes {
		siteOf(t, nodes[(i+1)%3]).serves(siteOf(t, n).attach("a", long), long)
		if status, body := send(t, "GET", n.URL()+"__heartbeat__", ""); status != 200 {
			t.Error(body)
		}
	}
}

// Entries were replaced by copies with their bodies, which only a scan can find.
func TestRestoreOfABucketLeavesItsHistoryAlone(t *testing.T) {
	t.Parallel()
	s, archive := newSite(t), filepath.Join(t.TempDir(), "a.backup")
	replaced(t, filepath.Join(s.data, node.SettingsFile), "kinto_attachment", "kinto_attachment kinto.plugins.history")
	s.start().attach("a", "text")
	s.do("", "backup", "--to", archive).do("\n0 written", "restore", "--from", archive, "--bucket", "b", "--last-state")
}
