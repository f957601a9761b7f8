package command

import (
	"bytes"
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"quinto/node"
	"quinto/node/backup"
)

// archived waits until the whole log is archived, and returns the state of the archive.
func archived(t *testing.T, data string) (s node.ArchiveState) {
	t.Helper()
	until(t, "the log to be archived", func() bool {
		var b node.BackupState
		if err := json.Unmarshal([]byte(good(t, "backup", "status", "--json", "--data", data)), &b); err != nil || b.Log == nil {
			t.Fatal(err, b)
		}
		s = *b.Log
		return s.Mine && s.Index > 0 && s.Entries == 0
	})
	return s
}

// archiving configures the next nodes to archive their log in place.
func archiving(t *testing.T, place string) {
	t.Helper()
	t.Setenv("QUINTO_BACKUP_TO", place)
	t.Setenv("QUINTO_ARCHIVE_LOG", "true")
	t.Setenv("QUINTO_ARCHIVE_SEGMENT_SECONDS", "1")
}

// segmentFiles returns the sorted segments in a folder of archives.
func segmentFiles(t *testing.T, place string) []string {
	t.Helper()
	files, err := filepath.Glob(filepath.Join(place, backup.SegmentFolder, "*.log"))
	if err != nil || len(files) == 0 {
		t.Fatal(files, err)
	}
	return files
}

// Every moment between the first archive and the last segment can be restored, by its revision or
// its time, and shows what readers saw then. If a segment is damaged, the message says where, and
// nothing is left in the folder.
func TestPointInTime(t *testing.T) {
	dir := t.TempDir()
	place, data := filepath.Join(dir, "archives"), filepath.Join(dir, "data")
	archiving(t, place)
	ini := filepath.Join(dir, "k.ini")
	plainINI(t, ini)
	t.Setenv("KINTO_INI", ini)
	p := startProgram(t, "--data", data, "--port", "0")
	archived(t, data) // wait for the first archive
	send(t, "PUT", p.url+"buckets/b", "")
	send(t, "PUT", p.url+"buckets/b/collections/c", "")
	first := historyOf(t, p.url)
	type moment struct {
		revision, time, list string
	}
	var moments []moment
	see := func() {
		t.Helper()
		time.Sleep(5 * time.Millisecond) // the clock in the entries has milliseconds
		_, _, _, revision := listRecords(t, p.url)
		_, list := send(t, "GET", p.url+records+"?_sort=id&_since=0", "")
		moments = append(moments, moment{revision, time.Now().UTC().Format(time.RFC3339Nano), list})
		time.Sleep(5 * time.Millisecond)
	}
	for i := range 4 {
		writeRecords(t, p.url, fmt.Sprintf("m%d-", i), 20)
		send(t, "DELETE", fmt.Sprintf("%s%s/m%d-3", p.url, records, i), "")
		see()
		archived(t, data)
	}
	if out := good(t, "backup", "status", "--data", data); !strings.Contains(out, "log: archived up to entry") {
		t.Errorf("%q", out)
	}
	send(t, "DELETE", p.url+"buckets/b", "") // the accident
	p.end(t)                                 // this archives the rest of the log

	out := good(t, "backup", "list", place)
	if !strings.Contains(out, "any moment from ") || strings.Contains(out, "gap") {
		t.Errorf("%q", out)
	}
	if out := good(t, "backup", "verify", place); !strings.Contains(out, " segments of the log with ") {
		t.Errorf("%q", out)
	}
	restore := func(to, into string, more ...string) []string {
		return append([]string{"restore", "--from", place, "--to", to, "--data", filepath.Join(dir, into)}, more...)
	}
	for i, m := range moments {
		for what, to := range map[string]string{"revision": m.revision, "time": m.time} {
			name := fmt.Sprintf("%s-%d", what, i)
			if out := good(t, restore(to, name, "--dry-run")...); !strings.Contains(out, "undamaged: ") || !strings.Contains(out, "up to revision "+m.revision) {
				t.Errorf("%q", out)
			}
			if _, err := os.Stat(filepath.Join(dir, name)); err == nil {
				t.Error("a dry run left a folder behind")
			}
			if i%2 == 1 && what == "time" {
				continue // two of them are enough
			}
			if out := good(t, restore(to, name)...); !strings.Contains(out, "up to revision "+m.revision) {
				t.Errorf("%q", out)
			}
			t.Setenv("QUINTO_ARCHIVE_LOG", "false")
			t.Setenv("QUINTO_BACKUP_TO", "")
			q := startProgram(t, "--data", filepath.Join(dir, name), "--port", "0")
			if _, list := send(t, "GET", q.url+records+"?_sort=id&_since=0", ""); list != m.list {
				t.Errorf("%s %s: %s\nwas %s", what, to, list, m.list)
			}
			if got := historyOf(t, q.url); !strings.HasSuffix(got, ", "+first+"="+m.revision) || strings.HasPrefix(got, first) {
				t.Errorf("%s %s: the history is %q after %s", what, to, got, first)
			}
			q.end(t)
			archiving(t, place)
		}
	}
	bringsBackTheDeleted(t, place, restore, moments[len(moments)-1].list)
	if out := good(t, restore("latest", "latest")...); !strings.Contains(out, "revision ") {
		t.Errorf("%q", out)
	}
	bad(t, ExitFailure, "not in the archive: revision 99999; archive ", restore("99999", "none")...)
	bad(t, ExitFailure, "not in the archive: 2100-01-01T00:00:00.000Z; archive ", restore("2100-01-01T00:00:00Z", "none")...)
	bad(t, ExitFailure, "the oldest archive of", restore("2020-01-01T00:00:00Z", "none")...)
	bad(t, ExitUsage, "--to: ", restore("yesterday", "none")...)
	bad(t, ExitUsage, "is not empty", restore("latest", "latest")...)
	if code, _, _ := run(t, restore("latest", "none", "--cluster", "another")...); code != ExitFailure {
		t.Error("another cluster was found")
	}
	damageSegments(t, place, restore)
	if _, err := os.Stat(filepath.Join(dir, "none")); err == nil {
		t.Error("a failed restore left its folder behind")
	}
}

// historyOf returns the Quinto-History of a node.
func historyOf(t *testing.T, url string) string {
	t.Helper()
	r, err := http.NewRequest(http.MethodGet, url+"buckets", nil)
	if err != nil {
		t.Fatal(err)
	}
	r.Header.Set("Quinto-Sync", "1")
	a, err := http.DefaultClient.Do(r)
	if err != nil {
		t.Fatal(err)
	}
	_ = a.Body.Close()
	return a.Header.Get("Quinto-History")
}

// bringsBackTheDeleted runs the command that `quinto backup find` suggests for a deleted bucket.
func bringsBackTheDeleted(t *testing.T, place string, restore func(to, into string, more ...string) []string, want string) {
	t.Helper()
	out := good(t, "backup", "find", place, "b")
	_, to, ok := strings.Cut(out, " --to ")
	if !ok || !strings.Contains(out, "quinto restore --bucket b --from "+place+"/quinto-") || !strings.HasPrefix(out, "deleted at ") || !strings.Contains(out, " by basicauth:") {
		t.Fatal(out)
	}
	good(t, restore(strings.TrimSpace(to), "found")...)
	t.Setenv("QUINTO_ARCHIVE_LOG", "false")
	t.Setenv("QUINTO_BACKUP_TO", "")
	p := startProgram(t, "--data", restore("", "found")[6], "--port", "0")
	if _, list := send(t, "GET", p.url+records+"?_sort=id&_since=0", ""); list != want {
		t.Errorf("brought back: %s\nwas %s", list, want)
	}
	p.end(t)
	archiving(t, place)
	bad(t, ExitFailure, "has a bucket \"never\"", "backup", "find", place, "never")
}

// damageSegments changes, cuts, swaps and removes segments, one at a time.
func damageSegments(t *testing.T, place string, restore func(to, into string, more ...string) []string) {
	files := segmentFiles(t, place)
	victim, next := files[1], files[2]
	sound, err := os.ReadFile(victim)
	if err != nil {
		t.Fatal(err)
	}
	other, err := os.ReadFile(next)
	if err != nil {
		t.Fatal(err)
	}
	flipped := bytes.Clone(sound)
	flipped[len(sound)*2/3] ^= 0x10
	for name, c := range map[string]struct {
		data []byte // nil: remove the file
		text string
	}{
		"flipped": {flipped, filepath.Base(victim) + ": damaged archive: entry "},
		"cut":     {sound[:len(sound)-9], fmt.Sprintf("the archive ends at byte %d", len(sound)-9)},
		"empty":   {[]byte{}, filepath.Base(victim) + ": not a backup archive of quinto: head at byte 0"},
		"swapped": {other, "segment of another history"},
		"removed": {nil, "entries of the log are missing: entries "},
	} {
		if err := os.Remove(victim); err != nil {
			t.Fatal(err)
		}
		if c.data != nil {
			if err := os.WriteFile(victim, c.data, 0o600); err != nil {
				t.Fatal(err)
			}
		}
		bad(t, ExitFailure, c.text, restore("latest", "none")...)
		bad(t, ExitFailure, c.text, restore("latest", "none", "--dry-run")...)
		if c.data != nil {
			code, _, stderr := run(t, "backup", "verify", place)
			if code != ExitFailure || !strings.Contains(stderr, filepath.Base(victim)) {
				t.Errorf("%s: exit %d, %q", name, code, stderr)
			}
		} else if out := good(t, "backup", "verify", place); !strings.Contains(out, "gap in the log: entries ") {
			t.Errorf("%q", out)
		}
		if err := os.WriteFile(victim, sound, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	good(t, restore("latest", "none", "--dry-run")...)
}

// A log that was truncated before it was archived leaves a gap. Every command that shows the
// archive reports it, a new archive is made immediately, and moments on both sides of the gap can
// be restored. Segments that no archive needs any more are deleted.
func TestGapInTheArchivedLog(t *testing.T) {
	dir := t.TempDir()
	place, data := filepath.Join(dir, "archives"), filepath.Join(dir, "data")
	archiving(t, place)
	t.Setenv("QUINTO_SNAPSHOT_ENTRIES", "100")
	t.Setenv("QUINTO_TRAILING_ENTRIES", "64")
	t.Setenv("KINTO_INCLUDES", "kinto.plugins.prometheus")
	p := startProgram(t, "--data", data, "--port", "0")
	archived(t, data) // wait for the first archive
	send(t, "PUT", p.url+"buckets/b", "")
	send(t, "PUT", p.url+"buckets/b/collections/c", "")
	archived(t, data)
	_, _, _, before := listRecords(t, p.url)
	p.end(t)
	t.Setenv("QUINTO_ARCHIVE_LOG", "false")
	p = startProgram(t, "--data", data, "--port", "0")
	until(t, "the log to be truncated", func() bool {
		for i := range 100 {
			send(t, "PUT", fmt.Sprintf("%s%s/lost%d", p.url, records, i), "")
		}
		_, metrics := send(t, "GET", p.url+"__metrics__", "")
		_, first, _ := strings.Cut(metrics, "\nkinto_raft_first_index ")
		first, _, _ = strings.Cut(first, "\n")
		index, err := strconv.ParseFloat(first, 64)
		if err != nil {
			t.Fatal(err)
		}
		files := segmentFiles(t, place)
		last, _ := backup.ParseSegment(filepath.Base(files[len(files)-1]))
		return uint64(index) > last.Last+1
	})
	_, _, _, inside := listRecords(t, p.url)
	p.end(t)

	archiving(t, place)
	p = startProgram(t, "--data", data, "--port", "0")
	if s := archived(t, data); s.Gaps != 1 || s.Gap == "" {
		t.Errorf("%+v", s)
	}
	if !strings.Contains(p.errs.String(), "a gap in the archive of the log") {
		t.Errorf("%q", p.errs.String())
	}
	if out := good(t, "backup", "status", "--data", data); !strings.Contains(out, "log: 1 gaps, the last: ") {
		t.Errorf("%q", out)
	}
	send(t, "PUT", p.url+records+"/after", "")
	archived(t, data)
	_, _, _, after := listRecords(t, p.url)
	p.end(t)
	if out := good(t, "backup", "list", place); !strings.Contains(out, "gap in the log: entries ") {
		t.Errorf("%q", out)
	}
	to := func(revision string) []string {
		return []string{"restore", "--from", place, "--to", revision, "--data", filepath.Join(dir, "new"), "--dry-run"}
	}
	good(t, to(before)...)
	good(t, to(after)...)
	bad(t, ExitFailure, "entries of the log are missing: entries ", to(fmt.Sprint(number(t, inside)-1))...)
}

// The same with a bucket in S3; see scripts/s3/run.
func TestPointInTimeFromS3(t *testing.T) {
	endpoint := os.Getenv("QUINTO_TEST_S3")
	if endpoint == "" {
		t.Skip("QUINTO_TEST_S3 is not set: make e2e ONLY=s3")
	}
	t.Setenv("QUINTO_BACKUP_S3_ENDPOINT", endpoint)
	t.Setenv("QUINTO_BACKUP_S3_REGION", "us-east-1")
	dir, place := t.TempDir(), fmt.Sprintf("s3://test/points-%d", time.Now().UnixNano())
	archiving(t, place)
	data := filepath.Join(dir, "data")
	p := startProgram(t, "--data", data, "--port", "0")
	archived(t, data) // wait for the first archive
	makeTombstones(t, p.url, 2)
	archived(t, data)
	_, _, _, revision := listRecords(t, p.url)
	send(t, "DELETE", p.url+"buckets/b", "")
	p.end(t)
	for _, text := range []string{good(t, "backup", "list", place), good(t, "backup", "verify", place)} {
		if !strings.Contains(text, "any moment from") {
			t.Errorf("%q", text)
		}
	}
	if out := good(t, "restore", "--from", place, "--to", revision, "--data", filepath.Join(dir, "new")); !strings.Contains(out, "up to revision "+revision) {
		t.Errorf("%q", out)
	}
}

// `backup find` named a time. After a leader's clock had been ahead, a restore to that time failed,
// or stopped at the first write with the wrong clock.
func TestFindNamesTheRevisionBeforeTheDeletion(t *testing.T) {
	dir := t.TempDir()
	place, data, ini := filepath.Join(dir, "archives"), filepath.Join(dir, "data"), filepath.Join(dir, "k.ini")
	archiving(t, place)
	plainINI(t, ini)
	t.Setenv("KINTO_INI", ini)
	p := startProgram(t, "--data", data, "--port", "0")
	archived(t, data)
	send(t, "PUT", p.url+"buckets/b", "")
	send(t, "PUT", p.url+"buckets/b/collections/c", "")
	_, _, _, revision := listRecords(t, p.url)
	send(t, "DELETE", p.url+"buckets/b", "")
	p.end(t)
	if out := good(t, "backup", "find", place, "b"); !strings.HasSuffix(out, " --to "+revision+"\n") {
		t.Errorf("%swant revision %s", out, revision)
	}
}
