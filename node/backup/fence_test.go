package backup

import (
	"bytes"
	"context"
	"errors"
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"testing"
)

// handover is a place in which another node takes over at the nth access. From then on the fence
// fails, and so do reads if broken is set.
type handover struct {
	Storage
	n      *int
	broken bool
	then   func()
}

func (h handover) step() {
	if *h.n--; *h.n == 0 {
		h.then()
	}
}

func (h handover) fence(context.Context) error {
	if h.step(); *h.n <= 0 {
		return errors.New("another node leads")
	}
	return nil
}

func (h handover) Below(folder string) Storage { h.Storage = h.Storage.Below(folder); return h }

func (h handover) Open(ctx context.Context, name string) (io.ReadCloser, error) {
	if h.step(); *h.n <= 0 && h.broken {
		return nil, errors.New("connection reset")
	}
	return h.Storage.Open(ctx, name)
}

// contents returns the bytes of all that is stored below dir.
func contents(t *testing.T, dir string) map[string]string {
	all := map[string]string{}
	check(t, filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		if err != nil || !isName(d.Name()) {
			return err
		}
		data, err := os.ReadFile(path)
		all[path] = string(data)
		return err
	}))
	return all
}

// workOfALeader stores an archive and a segment with a file each, and prunes a third file. It goes
// on after errors, which it returns.
func workOfALeader(ctx context.Context, t *testing.T, s *FileArchive) error {
	all := texts{}
	list := all.add("of an archive", "of a segment", "of nothing")
	var errs []error
	for i := range list { // one by one, so that the order of the accesses is always the same
		_, _, err := s.Fill(ctx, list[i:i+1], all.open)
		errs = append(errs, err)
	}
	name, data := archiveNaming(t, s, list[:1])
	_, stored := s.StoreArchive(ctx, name, bytes.NewReader(data), list[:1])
	h, data := segmentNaming(t, 1, list[1])
	_, shipped := s.StoreSegment(ctx, h, data, list[1:2], all.open)
	_, pruned := s.Prune(ctx)
	return errors.Join(append(errs, stored, shipped, pruned)...)
}

// Whenever a leader is replaced, it neither stores nor removes anything afterwards. That includes
// what it has just stored and cannot read back, because the next one may build on it.
func TestFormerLeaderChangesNothing(t *testing.T) {
	for _, keys := range []Keys{{}, {To: newKeys(t).To}} {
		for _, broken := range []bool{false, true} {
			for at := 1; ; at++ {
				dir, n := t.TempDir(), at
				var before map[string]string
				h := handover{&Folder{dir}, &n, broken, func() { before = contents(t, dir) }}
				s := NewFileArchive(WithKeys(Fenced(h), keys), segmentCluster)
				err := workOfALeader(WithFence(t.Context(), h.fence), t, s)
				if n > 0 { // the work had fewer accesses
					check(t, err)
					break
				}
				if after := contents(t, dir); err == nil || !maps.Equal(before, after) {
					t.Errorf("encrypted %v, broken %v, at %d: %d objects, then %d: %v", keys.To != nil, broken, at, len(before), len(after), err)
				}
			}
		}
	}
}
