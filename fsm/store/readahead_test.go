package store

import (
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// coldFile counts the reads that no Prefetch has covered.
type coldFile struct {
	vfs.File
	from, to      int64
	hints, misses int
}

func (f *coldFile) Prefetch(offset, length int64) error {
	f.from, f.to, f.hints = offset, offset+length, f.hints+1
	return nil
}

func (f *coldFile) ReadAt(p []byte, start int64) (int, error) {
	if start < f.from || start+int64(len(p)) > f.to {
		f.misses++
	}
	return len(p), nil
}

func TestOnlyReadsThatGoBackwardsArePrefetched(t *testing.T) {
	const blocks, size = 1000, 15_000
	read := func(block func(i int64) int64) *coldFile {
		cold := new(coldFile)
		f := &readaheadFile{File: cold}
		for i := range int64(blocks) {
			if n, err := f.ReadAt(make([]byte, size), size*block(i)); n != size || err != nil {
				t.Fatal(n, err)
			}
		}
		return cold
	}
	if f := read(func(i int64) int64 { return blocks - 1 - i }); f.misses > readaheadStep/size+1 {
		t.Errorf("backwards: %d reads wait for the disk", f.misses)
	}
	for _, stride := range []int64{1, 37} {
		if f := read(func(i int64) int64 { return i * stride % blocks }); f.hints > 0 {
			t.Errorf("every %d blocks: %d hints", stride, f.hints)
		}
	}
}
