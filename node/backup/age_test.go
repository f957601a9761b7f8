package backup

import (
	"bytes"
	"errors"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"filippo.io/age"

	"quinto/api/attach/files"
	"quinto/internal/servers"
)

func newKeys(t *testing.T) Keys {
	t.Helper()
	id, err := age.GenerateX25519Identity() //nolint:staticcheck // as the age of Debian makes them
	check(t, err)
	to, err := ParseRecipients([]string{id.Recipient().String()})
	check(t, err)
	return Keys{to, Identities{id}}
}

func encrypted(t *testing.T, to *Recipients, plain []byte) []byte {
	t.Helper()
	var out bytes.Buffer
	check(t, to.Encrypt(&out, bytes.NewReader(plain)))
	return out.Bytes()
}

func decrypted(with Identities, data []byte) ([]byte, error) {
	r, err := with.Decrypt(bytes.NewReader(data))
	if err != nil {
		return nil, err
	}
	return io.ReadAll(r)
}

func TestEncryptedArchive(t *testing.T) {
	plain, head := archive(t)
	k := newKeys(t)
	data := encrypted(t, k.To, plain)
	h, size, _, err := Peek(bytes.NewReader(data))
	if err != nil || size != int64(len(data)) || h.Revision != head.Revision || h.StateHash != "" || h.Recipients != k.To.ID() {
		t.Fatal(h, size, len(data), err)
	}
	if got, err := decrypted(append(newKeys(t).With, k.With...), data); err != nil || !bytes.Equal(got, plain) {
		t.Fatal(err)
	}
	for want, with := range map[error]Identities{ErrEncrypted: nil, ErrWrongKey: newKeys(t).With} {
		if _, err := decrypted(with, data); !errors.Is(err, want) {
			t.Errorf("%v, want %v", err, want)
		}
	}
	lastChunk := len(data) - len(plain)%ageChunkBytes - ageTagBytes
	for _, at := range []int{200, 400, lastChunk, len(data) / 2, len(data) - 1} { // 200 is in the readable head
		changed := bytes.Clone(data)
		changed[at] ^= 1
		for _, bad := range [][]byte{changed, data[:at], append(bytes.Clone(data), 0)} {
			if _, err := decrypted(k.With, bad); !errors.Is(err, ErrDamaged) {
				t.Errorf("byte %d: %v", at, err)
			}
		}
	}
	if r, _ := k.With.Decrypt(io.MultiReader(bytes.NewReader(data[:2000]), failing{})); !strings.Contains(drain(r).Error(), "the disk is gone") {
		t.Error("a fault of the place counts as damage")
	}
	plain[len(plain)-1] ^= 1
	var out bytes.Buffer
	if err := k.To.Encrypt(&out, bytes.NewReader(plain)); !errors.Is(err, ErrDamaged) || out.Len() >= len(data) {
		t.Error("a damaged archive was encrypted:", err)
	}
}

func TestRecipients(t *testing.T) {
	classic, _ := age.GenerateX25519Identity() //nolint:staticcheck // the two kinds cannot be mixed
	hybrid, _ := age.GenerateHybridIdentity()
	for _, keys := range [][]string{{classic.String()}, {"age1typo"}, {""}, {"#"}, {classic.Recipient().String(), hybrid.Recipient().String()}} {
		if _, err := ParseRecipients(keys); err == nil || strings.Contains(err.Error(), classic.String()) {
			t.Errorf("%.20q: %v", keys, err)
		}
	}
	other, _ := age.GenerateHybridIdentity()
	to, err := ParseRecipients([]string{hybrid.Recipient().String(), other.Recipient().String()})
	check(t, err)
	plain, _ := archive(t)
	for _, id := range []age.Identity{hybrid, other} {
		_, err := decrypted(Identities{id}, encrypted(t, to, plain))
		check(t, err)
	}
}

func TestSizeOfEncryptedFiles(t *testing.T) {
	to := newKeys(t).To
	for _, size := range []int{0, 1, ageChunkBytes - 1, ageChunkBytes, ageChunkBytes + 1, 2 * ageChunkBytes} {
		r, want, err := to.encrypt(bytes.NewReader(make([]byte, size)), int64(size), nil)
		check(t, err)
		if got, err := io.Copy(io.Discard, r); got != want || err != nil {
			t.Error(size, got, want, err)
		}
	}
}

// withArchivedFiles stores an encrypted archive whose files are in the file archive.
func withArchivedFiles(t *testing.T, s *FileArchive, all texts, list []files.File) string {
	t.Helper()
	_, _, err := s.Fill(t.Context(), list, all.open)
	check(t, err)
	name, data := archiveNaming(t, s, list)
	_, err = s.StoreArchive(t.Context(), name, bytes.NewReader(data), list)
	check(t, err)
	return name
}

// archiveNaming returns an archive for s that expects list beside it.
func archiveNaming(t *testing.T, s *FileArchive, list []files.File) (name string, data []byte) {
	t.Helper()
	plain, _ := archive(t)
	a, err := NewReader(bytes.NewReader(plain))
	check(t, err)
	h := a.Head
	h.Cluster = s.cluster
	h.SetFiles(list, 0, false)
	var out bytes.Buffer
	check(t, EncodeWithFiles(t.Context(), &out, &h, a, list, nil))
	if s.keys.To == nil {
		return Name(&h), out.Bytes()
	}
	return Name(&h), encrypted(t, s.keys.To, out.Bytes())
}

func TestEncryptedPlaceNeedsNoKeyToBeKept(t *testing.T) {
	ctx, dir, k, all := t.Context(), &Folder{t.TempDir()}, newKeys(t), texts{}
	p := WithKeys(dir, Keys{To: k.To})
	s, list := NewFileArchive(p, segmentCluster), all.add("of an archive", "", "of a segment", "of nothing")
	name := withArchivedFiles(t, s, all, list[:2])
	segmentName, _, err := ship(t, s, 1, list[2], all.open)
	check(t, err)
	_, _, err = s.Fill(ctx, list, all.open)
	check(t, err)
	if removed, err := s.Prune(ctx); removed != 1 || err != nil {
		t.Fatal(removed, err)
	}
	if rows, _, err := List(ctx, p); err != nil || len(rows) != 1 || !rows[0].Encrypted || rows[0].Files.Count != 2 {
		t.Fatal(rows, err)
	}
	_, err = NewFileArchive(WithKeys(dir, k), segmentCluster).Verify(ctx, []files.File{list[0], list[1], list[2]})
	check(t, err)

	segment, _ := ParseSegment(segmentName)
	checkAll := func() error {
		term, err := LastTerm(ctx, p, segmentCluster, &segment)
		if err == nil && term != 1 {
			t.Error("term", term)
		}
		return errors.Join(err, s.Check(ctx, name))
	}
	check(t, checkAll())
	seen := 0
	check(t, filepath.WalkDir(dir.Dir, func(path string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		seen++
		data, err := os.ReadFile(path)
		if strings.Contains(path+string(data), list[0].Hash()) || bytes.Contains(data, []byte("of a")) {
			t.Errorf("%s gives something away", path)
		}
		if err != nil || strings.HasSuffix(path, s.nameOf(list[2])) { // no archive has it
			return err
		}
		check(t, os.WriteFile(path, data[:len(data)-1], 0o600))
		if err := checkAll(); !errors.Is(err, ErrDamaged) {
			t.Errorf("%s: %v", path, err)
		}
		return os.WriteFile(path, data, 0o600)
	}))
	if seen != 10 { // each with its manifest
		t.Error(seen, "files")
	}

	check(t, os.WriteFile(filepath.Join(s.String(), s.nameOf(list[0])), []byte("damaged"), 0o600))
	s.reread = 1
	_, _, err = s.Fill(ctx, list[:2], all.open)
	check(t, errors.Join(err, checkAll()))
}

func TestNewRecipientsNeedNoOldKey(t *testing.T) {
	dir, old, next, all := &Folder{t.TempDir()}, newKeys(t), newKeys(t), texts{}
	list := all.add("a")
	_, _, err := NewFileArchive(dir, segmentCluster).Fill(t.Context(), list, all.open)
	check(t, err)
	var s *FileArchive
	for _, k := range []Keys{old, next} {
		s = NewFileArchive(WithKeys(dir, Keys{To: k.To}), segmentCluster)
		withArchivedFiles(t, s, all, list)
	}
	if removed, err := s.Prune(t.Context()); removed != 2 || err != nil {
		t.Fatal("the plain copy and the one for the old key:", removed, err)
	}
	for want, k := range map[error]Keys{nil: next, ErrDamaged: old} {
		if _, err := NewFileArchive(WithKeys(dir, k), segmentCluster).Verify(t.Context(), list); !errors.Is(err, want) {
			t.Error(err)
		}
	}
}

// The folder has what a schedule has stored, and a key that is only for this test.
func TestGoldenEncrypted(t *testing.T) {
	dir, all := &Folder{filepath.Join("testdata", "encrypted")}, texts{}
	list, key := all.add("a file"), filepath.Join(dir.Dir, "identity.txt")
	if _, err := os.Stat(key); err != nil {
		k := newKeys(t)
		_, _, err := ship(t, NewFileArchive(WithKeys(dir, k), segmentCluster), 1, list[0], all.open)
		check(t, errors.Join(err, os.WriteFile(key, []byte(k.With[0].(*age.X25519Identity).String()+"\n"), 0o600)))
		t.Error("written anew")
	}
	text, err := os.ReadFile(key)
	check(t, err)
	with, err := ParseIdentities(bytes.NewReader(text))
	check(t, err)
	p := WithKeys(dir, Keys{With: with})
	segments, err := Segments(t.Context(), p)
	check(t, err)
	for _, place := range []Storage{dir, p} {
		_, err = LastTerm(t.Context(), place, segmentCluster, &segments[0])
		check(t, err)
	}
	_, err = NewFileArchive(p, segmentCluster).Verify(t.Context(), list)
	check(t, err)
}

func TestRealAgeReadsEverything(t *testing.T) {
	bin := filepath.Join(servers.Cache(), "age", "usr", "bin")
	if _, err := os.Stat(bin); err != nil {
		servers.Missing(t, "age (scripts/tools/tools.sh age)")
	}
	run := func(in []byte, program string, args ...string) []byte {
		cmd := exec.Command(filepath.Join(bin, program), args...)
		cmd.Stdin = bytes.NewReader(in)
		out, err := cmd.Output()
		check(t, err)
		return out
	}
	identity, key := run(nil, "age-keygen"), filepath.Join(t.TempDir(), "key")
	check(t, os.WriteFile(key, identity, 0o600))
	public := strings.TrimSpace(string(run(identity, "age-keygen", "-y")))
	to, err := ParseRecipients([]string{public})
	check(t, err)
	dir, all := &Folder{t.TempDir()}, texts{}
	s, list := NewFileArchive(WithKeys(dir, Keys{To: to}), segmentCluster), all.add("a file")
	name := withArchivedFiles(t, s, all, list)
	segment, _, err := ship(t, s, 1, list[0], all.open)
	check(t, err)
	read := func(path ...string) []byte { return run(nil, "age", "-d", "-i", key, filepath.Join(path...)) }
	plain := read(dir.Dir, name)
	_, err = Verify(bytes.NewReader(plain))
	check(t, err)
	_, _, err = readSegment(read(dir.Dir, SegmentFolder, segment))
	check(t, err)
	if got := read(s.String(), s.nameOf(list[0])); string(got) != "a file" {
		t.Errorf("%q", got)
	}
	with, err := ParseIdentities(bytes.NewReader(identity))
	check(t, err)
	if got, err := decrypted(with, run(plain, "age", "-r", public)); err != nil || !bytes.Equal(got, plain) {
		t.Error("what age has encrypted:", err)
	}
}

func TestOtherFormsOfAgeSayWhatToDo(t *testing.T) {
	const armored, protected = "-----BEGIN AGE ENCRYPTED FILE-----\nYWdl", "age-encryption.org/v1\n-> scrypt"
	_, archive := Identities(nil).Decrypt(strings.NewReader(armored))
	_, key := ParseIdentities(strings.NewReader(protected))
	_, armoredKey := ParseIdentities(strings.NewReader(armored))
	for _, err := range []error{archive, key, armoredKey} {
		if err == nil || !strings.Contains(err.Error(), "age -d") {
			t.Error(err)
		}
	}
}
