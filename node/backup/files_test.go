package backup

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"quinto/api/attach/files"
	"quinto/api/attach/links"
	"quinto/fsm"
)

// texts are the files of a node.
type texts map[files.File]string

func (all texts) add(contents ...string) (list []files.File) {
	for _, text := range contents {
		f := files.File{Name: fmt.Sprintf("%x-%016x", sha256.Sum256([]byte(text)), len(all)), Size: int64(len(text))}
		all[f], list = text, append(list, f)
	}
	return list
}

// open does not verify, so that a test can hand out wrong bytes.
func (all texts) open(_ context.Context, f files.File) (io.ReadCloser, error) {
	text, ok := all[f]
	if !ok {
		return nil, files.ErrLost
	}
	return io.NopCloser(strings.NewReader(text)), nil
}

func (all texts) archive(t *testing.T, list []files.File, inside bool) (*Head, []byte) {
	t.Helper()
	h := &Head{Cluster: segmentCluster, Size: 5}
	h.SetFiles(list, 0, inside)
	var out bytes.Buffer
	check(t, EncodeWithFiles(t.Context(), &out, h, strings.NewReader("state"), list, all.open))
	if _, size, _, err := Peek(bytes.NewReader(out.Bytes())); err != nil || size != int64(out.Len()) {
		t.Fatal(size, out.Len(), err)
	}
	return h, out.Bytes()
}

// unpacked returns the state of an archive, and then its files.
func unpacked(data []byte) (got []string, err error) {
	take := func(_ files.File, r io.Reader) error {
		text, err := io.ReadAll(r)
		got = append(got, string(text))
		return err
	}
	a, err := NewReader(bytes.NewReader(data))
	if err == nil {
		err = take(files.File{}, a)
	}
	if err == nil {
		err = a.Finish(take)
	}
	return got, err
}

func TestFilesInside(t *testing.T) {
	all, want := texts{}, []string{"state", "", "a", strings.Repeat("long", BlockBytes), ""}
	list := all.add(want[1:]...)
	_, data := all.archive(t, list, true)
	if got, err := unpacked(data); err != nil || !slices.Equal(got, want) {
		t.Fatal(len(got), err)
	}
	for at := len(data) - 1; at > fixedHead; at -= 5003 {
		flipped := bytes.Clone(data)
		flipped[at]++
		for _, bad := range [][]byte{flipped, data[:at]} {
			if _, err := unpacked(bad); !errors.Is(err, ErrDamaged) {
				t.Errorf("byte %d: %v", at, err)
			}
		}
	}
	all[list[1]] = "b" // the blocks have the right checksums
	_, data = all.archive(t, list, true)
	if _, err := unpacked(data); !errors.Is(err, files.ErrDamaged) {
		t.Error(err)
	}
	_, data = all.archive(t, []files.File{{Name: strings.Repeat("../", nameBytes/3)}}, false)
	if _, err := unpacked(data); !errors.Is(err, ErrDamaged) {
		t.Error(err)
	}
}

func TestGoldenFiles(t *testing.T) {
	all, got := texts{}, ""
	list := all.add("one", "two")
	for _, inside := range []bool{true, false} {
		_, data := all.archive(t, list, inside)
		got += hex.EncodeToString(data) + "\n"
	}
	file := filepath.Join("testdata", "archive-files-3.hex")
	if os.Getenv("UPDATE_GOLDEN") != "" {
		check(t, os.WriteFile(file, []byte(got), 0o644))
	}
	if want, err := os.ReadFile(file); err != nil || string(want) != got {
		t.Fatalf("the format of archives changed (%v)\n got %s\nwant %s", err, got, want)
	}
}

// ship stores a segment whose only entry links f.
func ship(t *testing.T, s *FileArchive, index uint64, f files.File, from Source) (name string, lost []files.File, err error) {
	t.Helper()
	h, data := segmentNaming(t, index, f)
	lost, err = s.StoreSegment(t.Context(), h, data, []files.File{f}, from)
	return SegmentName(h), lost, err
}

func segmentNaming(t *testing.T, index uint64, f files.File) (*SegmentHead, []byte) {
	t.Helper()
	var c links.Change
	c.Link(&links.Row{Location: "x", File: f.Name, Size: f.Size, Record: "/buckets/b/collections/c/records/r"})
	var b SegmentBuilder
	check(t, b.Add(Entry{Index: index, Term: 1, Command: true, Data: fsm.EncodeGroup(segmentCluster, [][]byte{fsm.EncodeTxn(&fsm.Txn{Now: 1, Ops: c.Ops()})})}))
	h, data, err := b.Segment(plainSegment)
	check(t, err)
	if named := b.Files(); !slices.Equal(named, []files.File{f}) {
		t.Fatal(named)
	}
	return h, data
}

func TestSegmentWaitsForItsFiles(t *testing.T) {
	p, all := &Folder{t.TempDir()}, texts{}
	s, f := NewFileArchive(p, segmentCluster), all.add("a")[0]
	for _, from := range []Source{texts{f: "b"}.open, func(context.Context, files.File) (io.ReadCloser, error) { return nil, files.ErrUnavailable }} {
		_, _, err := ship(t, s, 1, f, from)
		if stored, _ := Segments(t.Context(), p); err == nil || len(stored) > 0 {
			t.Fatal(stored, err)
		}
	}
	if _, lost, err := ship(t, s, 1, f, texts{}.open); err != nil || len(lost) != 1 {
		t.Fatal("but not for a lost one:", lost, err)
	}
}

func TestFileArchiveReplacesDamagedFiles(t *testing.T) {
	s, all := NewFileArchive(&Folder{t.TempDir()}, segmentCluster), texts{}
	list := all.add("a")
	check(t, s.folder.Put(t.Context(), list[0].Name, strings.NewReader("b"), 1))
	if _, err := s.Verify(t.Context(), list); !errors.Is(err, ErrDamaged) || !strings.Contains(err.Error(), list[0].Name) {
		t.Fatal(err)
	}
	s.reread = 1
	for _, from := range []Source{all.open, nil} { // the second time, nothing is copied
		_, _, err := s.Fill(t.Context(), list, from)
		check(t, err)
	}
	_, err := s.Verify(t.Context(), list)
	check(t, err)
}

// onList calls *listed, unless that is nil, after the next list of a folder with this name.
type onList struct {
	Storage
	name   string
	listed *func()
}

func (w onList) Below(folder string) Storage { w.Storage = w.Storage.Below(folder); return w }

func (w onList) List(ctx context.Context) ([]string, error) {
	names, err := w.Storage.List(ctx)
	if f := *w.listed; f != nil && filepath.Base(w.String()) == w.name {
		*w.listed = nil
		f()
	}
	return names, err
}

func TestPrune(t *testing.T) {
	ctx, p, all := t.Context(), &Folder{t.TempDir()}, texts{}
	list := all.add("of an archive", "of a segment", "of a segment that comes meanwhile", "of nothing")
	var listed func() // runs once, when Prune has listed the segments
	s, other := NewFileArchive(onList{Fenced(p), SegmentFolder, &listed}, segmentCluster), NewFileArchive(p, "another")
	for _, fileArchive := range []*FileArchive{s, other} {
		_, _, err := fileArchive.Fill(ctx, list, all.open)
		check(t, err)
	}
	segment, _, err := ship(t, s, 1, list[1], all.open)
	check(t, err)
	prune := func(want int, wantErr error, left []files.File) {
		t.Helper()
		if removed, err := s.Prune(ctx); removed != want || !errors.Is(err, wantErr) {
			t.Fatal(removed, err)
		}
		_, err := s.Verify(ctx, slices.Clone(left))
		check(t, err)
	}
	h, data := all.archive(t, list[:1], false)
	check(t, os.WriteFile(filepath.Join(p.Dir, Name(h)), data[:len(data)-40], 0o600))
	prune(0, ErrDamaged, list)
	check(t, os.WriteFile(filepath.Join(p.Dir, Name(h)), data, 0o600))
	ctx = WithFence(t.Context(), func(context.Context) error { return fsm.ErrNotLeader })
	prune(0, fsm.ErrNotLeader, list)
	ctx, listed = t.Context(), func() {
		_, _, err := ship(t, s, 2, list[2], nil)
		check(t, err)
	}
	prune(1, nil, list[:3])
	check(t, errors.Join(p.Remove(ctx, Name(h)), p.Below(SegmentFolder).Remove(ctx, segment)))
	prune(2, nil, list[2:3])
	_, err = other.Verify(ctx, list)
	check(t, err)
}
