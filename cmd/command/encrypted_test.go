package command

import (
	"bytes"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"filippo.io/age"
)

// newKey returns a public key, and the file with its private one.
func newKey(t *testing.T) (public, file string) {
	t.Helper()
	id, err := age.GenerateX25519Identity() //nolint:staticcheck // as the age of Debian makes them
	file = filepath.Join(t.TempDir(), "key.txt")
	if err != nil || os.WriteFile(file, []byte("# a comment\n"+id.String()+"\n"), 0o600) != nil {
		t.Fatal(err)
	}
	return id.Recipient().String(), file
}

func TestEncryptedBackup(t *testing.T) {
	t.Parallel()
	public, key := newKey(t)
	second, secondKey := newKey(t)
	_, wrong := newKey(t)
	s := newSite(t, inFolder, "quinto.backup_recipients = "+public).start()
	file := s.attach("a", "a marked word")
	s.set() // the node encrypts, whatever settings the command sees
	dir := t.TempDir()
	archive, piped := filepath.Join(dir, "a.backup"), good(t, "backup", "--to", "-", "--data", s.data)
	s.do("; encrypted", "backup", "--to", archive, "--recipient", second)
	data, _ := os.ReadFile(archive)
	if left, _ := os.ReadDir(dir); len(left) != 1 || !strings.HasPrefix(piped, "age-") || strings.Contains(piped+string(data), "marked") {
		t.Fatal(left)
	}
	bad(t, ExitUsage, "not a public key", "backup", "--to", "-", "-r", "age1typo", "--data", s.data)
	s.do("1 files of 13 bytes in the archive", "backup", "verify", archive, "-i", secondKey)
	s.do("0 differ", "restore", "--from", archive, "--bucket", "b", "-i", wrong, "-i", key)

	cut, changed := filepath.Join(dir, "cut"), filepath.Join(dir, "changed")
	_ = os.WriteFile(cut, data[:len(data)-1], 0o600)
	data[len(data)-30] ^= 1
	_ = os.WriteFile(changed, data, 0o600)
	never := filepath.Join(dir, "never")
	for _, c := range [][]string{{"--identity", archive}, {"another key", archive, "-i", wrong}, {"cut short", cut, "-i", key}, {"was changed", changed, "-i", key}} {
		bad(t, ExitFailure, c[0], append([]string{"backup", "verify"}, c[1:]...)...)
		for _, more := range [][]string{nil, {"--to", "latest"}, {"--bucket", "b"}} {
			bad(t, ExitFailure, c[0], append(append([]string{"restore", "--data", never, "--from"}, c[1:]...), more...)...)
		}
	}
	if exists(never) {
		t.Error("something was written")
	}

	// The restored data makes no plain archive by accident.
	fresh := newSite(t).do("all 1 files", "restore", "--from", archive, "-i", key).start().serves(file, "a marked word")
	bad(t, ExitFailure, "set quinto.backup_recipients", "backup", "--to", "-", "--data", fresh.data)
	fresh.end(t)
	fresh.set("quinto.force_settings = quinto.backup_recipients")
	fresh.do("QUINTOBK", "backup", "--to", "-")
}

func TestEncryptedScheduleAndLog(t *testing.T) {
	t.Parallel()
	public, key := newKey(t)
	place := t.TempDir()
	settings := []string{"quinto.backup_to = " + place, "quinto.archive_log = true", "quinto.archive_segment_seconds = 1"}
	s := newSite(t, append(settings, inFolder, "quinto.backup_recipients = "+public)...).start()
	archived(t, s.data)
	brief := s.attach("marked", "marked brief")
	_, _, _, revision := listRecords(t, s.url)
	s.end(t)
	send(t, "DELETE", s.start().url+records, "") // the node goes on after a segment that it cannot read
	last := s.attach("c", "marked last")
	if state := archived(t, s.data); state.Gaps+state.Failed > 0 {
		t.Errorf("%+v", state)
	}
	s.do("1 archives", "backup", "list", place).do("; encrypted", "backup", "list", place)
	s.do("undamaged: 2 files in", "backup", "verify", place, "-i", key).do("--identity", "backup", "find", place, "b", "-i", key)
	newSite(t).do("all 1 files", "restore", "--from", place, "--to", revision, "-i", key).start().serves(brief, "marked brief", last, noFile).end(t)
	_ = filepath.WalkDir(place, func(path string, _ fs.DirEntry, _ error) error {
		if data, _ := os.ReadFile(path); bytes.Contains(data, []byte("marked")) {
			t.Error(path, "is not encrypted")
		}
		return nil
	})
	s.end(t)

	// With a new key there is a new archive at once. Retention needs neither of the keys.
	next, nextKey := newKey(t)
	s.set(append(settings, "quinto.backup_keep = 1", "quinto.backup_recipients = "+next)...)
	old := storedFiles(place)
	s.start()
	until(t, "the files of the old key to go", func() bool { return !exists(old[0]) && !exists(old[1]) })
	s.end(t)
	newSite(t).do("all 1 files", "restore", "--from", place, "--to", "latest", "-i", nextKey)
}

func TestEncryptedInS3(t *testing.T) {
	endpoint := os.Getenv("QUINTO_TEST_S3")
	if endpoint == "" {
		t.Skip("QUINTO_TEST_S3 is not set: make e2e ONLY=s3")
	}
	secret := filepath.Join(t.TempDir(), "secret")
	if err := os.WriteFile(secret, []byte("test\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY"} {
		t.Setenv(name, "") // so that it is put back
		_ = os.Unsetenv(name)
		t.Setenv(name+"_FILE", secret)
	}
	t.Setenv("QUINTO_BACKUP_S3_ENDPOINT", endpoint)
	public, key := newKey(t)
	place, long := fmt.Sprintf("s3://test/encrypted-%d", time.Now().UnixNano()), strings.Repeat("in two parts", 1_500_000)
	s := newSite(t, "quinto.backup_to = "+place, "quinto.archive_log = true", "quinto.archive_segment_seconds = 1", "quinto.backup_recipients = "+public).start()
	archived(t, s.data)
	file := s.attach("a", long)
	archived(t, s.data)
	s.do("; encrypted", "backup", "--to", place+"/own").do("undamaged: 1 files in", "backup", "verify", place, "-i", key)
	bad(t, ExitFailure, "--identity", "backup", "verify", place)
	newSite(t).do("all 1 files", "restore", "--from", place+"/own", "-i", key)
	newSite(t).do("all 1 files", "restore", "--from", place, "--to", "latest", "-i", key).start().serves(file, long)
}

// The output of a command may end up in a log.
func TestPrivateKeyInPlaceOfItsFileIsNotRepeated(t *testing.T) {
	var out strings.Builder
	code := Main(t.Context(), []string{"backup", "verify", "x", "-i", "AGE-SECRET-KEY-1HUNTER2"}, &out, &out)
	if code != ExitUsage || strings.Contains(out.String(), "HUNTER2") || !strings.Contains(out.String(), "path of a file") {
		t.Errorf("%d: %s", code, &out)
	}
}

// Anybody who can write to the place can put a plain archive there.
func TestKeyForAPlainArchiveIsAWarning(t *testing.T) {
	t.Parallel()
	public, key := newKey(t)
	s := newSite(t).start()
	for warns, more := range map[bool][]string{true: nil, false: {"--recipient", public}} {
		archive := filepath.Join(t.TempDir(), "a.backup")
		good(t, append([]string{"backup", "--to", archive, "--data", s.data}, more...)...)
		if code, _, stderr := run(t, "backup", "verify", archive, "-i", key); code != ExitOK || strings.Contains(stderr, "not encrypted") != warns {
			t.Errorf("%v: exit %d, %q", more, code, stderr)
		}
	}
}
