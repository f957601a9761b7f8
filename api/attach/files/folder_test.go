package files

import (
	"bytes"
	"encoding/hex"
	"io"
	"math/rand/v2"
	"os"
	"reflect"
	"strings"
	"syscall"
	"testing"
	"testing/iotest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"quinto/fsm"
)

func listed(t testing.TB, d *Folder) (all []File) {
	must(t, d.List(func(f File) error { all = append(all, f); return nil }))
	return all
}

func TestFormatsDoNotChange(t *testing.T) {
	dir := t.TempDir()
	d, err := OpenFolder(dir, FolderOptions{})
	must(t, err)
	f, err := d.Put(t.Context(), strings.NewReader("abc"), 3)
	must(t, err)
	path := dir + "/ba/ba7816bf8f01cfea414140de5dae2223b00361a396177a9cb410ff61f20015ad-" + f.Name[65:]
	must(t, os.Chtimes(path, time.Time{}, time.Unix(1, 0)))
	expect(t, d.hold(f, true), "not held")
	info, err := os.Stat(path)
	expect(t, err == nil && info.ModTime().Unix() > 1, "the age was not renewed: %v", err)

	m := message{askHold, File{"n", 300}, 5, "a", []byte("x")}
	got := hex.EncodeToString(m.encode())
	expect(t, got == "080112016e18ac0220052a0161320178", "message %s", got)
	back, err := decode(append(m.encode(), 0x38, 1)) // with a field of a later version
	expect(t, err == nil && reflect.DeepEqual(back, m), "%+v %v", back, err)
	types := [...]messageType{askHold, askBlock, askComplete, askVerify, sayYes, sayNotYet, sayNoSpace, sayNo}
	expect(t, types == [...]messageType{1, 2, 3, 4, 16, 17, 18, 19}, "types %v", types)
}

// The tests in memory do not take the direct way.
func TestEachNameOnARealDiskIsSynced(t *testing.T) {
	d, err := OpenFolder(t.TempDir(), FolderOptions{})
	must(t, err)
	s := New(Options{Folder: d})
	defer s.Close()
	for i := range uint64(2) { // the first one makes the folder of the shard
		f, err := d.Put(t.Context(), strings.NewReader("abc"), -1)
		must(t, err)
		b, err := s.readSmall(f)
		expect(t, string(b) == "abc" && d.shard(f.Name).synced == i+1, "file %d: %q, %v", i, b, err)
	}
}

// filling is a reader during which the disk becomes full.
type filling struct{ *disk }

func (f filling) Read(p []byte) (int, error) {
	f.fill()
	return len(p), nil
}

func TestWhatIsRefusedLeavesNothing(t *testing.T) {
	disk := newDisk()
	d, ctx := folderOn(t, disk), t.Context()
	old, err := d.Put(ctx, strings.NewReader("old"), -1)
	must(t, err)
	_, err = d.Put(ctx, strings.NewReader("four"), 3)
	is(t, err, ErrTooLarge)
	_, err = d.Put(ctx, io.MultiReader(strings.NewReader("half"), iotest.ErrReader(io.ErrUnexpectedEOF)), -1)
	is(t, err, io.ErrUnexpectedEOF)
	is(t, d.PutAs(ctx, old, strings.NewReader("new")), ErrDamaged)
	is(t, d.PutAs(ctx, old, strings.NewReader("ol")), ErrDamaged)
	is(t, d.PutAs(ctx, File{Name: "../" + old.Name[3:]}, strings.NewReader("")), ErrName)
	_, err = d.Put(ctx, filling{disk}, 2*syncBytes)
	is(t, err, fsm.ErrNoSpace)
	temp, _ := disk.List("/files/tmp")
	expect(t, len(temp) == 0 && len(listed(t, d)) == 1 && disk.survives(t, old), "left: %v %v", temp, listed(t, d))
}

// Before each step of Put, the process dies or the power fails.
func TestCrashAtEachStep(t *testing.T) {
	for last := 0; ; last++ {
		disk, steps := newDisk(), 0
		d := folderOn(t, disk)
		d.fs = errorfs.Wrap(disk, errorfs.InjectorFunc(func(errorfs.Op) error {
			if steps++; steps > last {
				return syscall.EIO
			}
			return nil
		}))
		f, err := d.Put(t.Context(), bytes.NewReader(make([]byte, 20_000)), -1)
		if err == nil {
			expect(t, last > 5 && disk.survives(t, f), "not synced after %d steps", last)
			return
		}
		for seed := range uint64(8) {
			cut := folderOn(t, disk.CrashClone(vfs.CrashCloneCfg{UnsyncedDataPercent: 70, RNG: rand.New(rand.NewPCG(seed, 0))}))
			for _, f := range listed(t, cut) {
				_, err := contents(cut.Open(f))
				must(t, err)
			}
		}
		s := New(Options{Folder: folderOn(t, disk)})
		for _, f := range listed(t, s.folder) {
			must(t, s.Spread(t.Context(), f))
			expect(t, disk.survives(t, f), "step %d: yes to a file whose name is not synced", last)
		}
		s.Close()
		temp, _ := disk.List("/files/tmp")
		expect(t, len(temp) == 0, "step %d leaves %v", last, temp)
	}
}

func TestHealth(t *testing.T) {
	disk := newDisk()
	health := func() error { return New(Options{Folder: folderOn(t, disk)}).Health(t.Context()) }
	must(t, health())
	disk.broken.Store(true)
	is(t, health(), syscall.EROFS)
	disk.fill()
	must(t, health())
}

func FuzzRequests(f *testing.F) {
	s := New(Options{Folder: folderOn(f, newDisk())})
	f.Cleanup(s.Close)
	file, err := s.Put(f.Context(), strings.NewReader("abc"), -1)
	must(f, err)
	for _, v := range []messageType{askHold, askBlock, askVerify, 99} {
		f.Add(message{messageType: v, file: file, at: 1 << 62}.encode())
		f.Add(message{messageType: v, file: File{Name: "/"}}.encode())
		f.Add(message{messageType: v, file: File{Name: file.Name, Size: 1}, data: []byte("a")}.encode())
	}
	f.Fuzz(func(t *testing.T, request []byte) {
		if m, _ := decode(request); m.messageType != askComplete { // which waits
			_, _ = s.Answer(t.Context(), request)
		}
		_, _ = s.Block(request, make([]byte, 2))
		_, err := s.readSmall(file)
		must(t, err)
	})
}

func TestFilesLeaveInodesToTheDatabase(t *testing.T) {
	is(t, checkInodes(2000, 100), fsm.ErrNoSpace)
	for _, s := range [][2]uint64{{}, {2000, 0}, {2000, 101}, {1 << 40, spareInodes + 1}} {
		must(t, checkInodes(s[0], s[1]))
	}
}
