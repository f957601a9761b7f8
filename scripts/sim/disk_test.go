package main

import (
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
)

func TestACrashDoesNotDeadlockWithTheProcess(t *testing.T) {
	for name, use := range map[string]func(vfs.FS){
		"link":  func(fs vfs.FS) { _ = fs.Link("a", "b") },
		"reuse": func(fs vfs.FS) { _, _ = fs.ReuseForWrite("a", "b", vfs.WriteCategoryUnspecified) },
		"lock": func(fs vfs.FS) {
			if lock, err := fs.Lock("a"); err == nil {
				_ = lock.Close()
			}
		},
	} {
		d, done := newDisk(1, 1, 0), make(chan struct{}, 2)
		fs, mem := d.files(nil), d.mem
		for _, step := range []func(){func() { use(fs) }, func() { d.crash(); d.set(func(d *disk) { d.mem = mem }) }} {
			go func() {
				for range 20000 {
					step()
				}
				done <- struct{}{}
			}()
		}
		for range 2 {
			select {
			case <-done:
			case <-time.After(time.Minute):
				t.Fatal(name, "hangs")
			}
		}
	}
}
