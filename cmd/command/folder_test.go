package command

import (
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"quinto/node"
)

// folderState describes each file and folder below dir.
func folderState(t *testing.T, dir string) map[string]string {
	t.Helper()
	state := map[string]string{}
	err := filepath.WalkDir(dir, func(path string, e fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		info, err := e.Info()
		if err == nil {
			state[path] = fmt.Sprint(info.Size(), info.ModTime())
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return state
}

// Every command refuses the folder of a version before the first format, and writes nothing to it.
func TestOlderFolderIsRefusedAndNotTouched(t *testing.T) {
	t.Parallel()
	data, other := t.TempDir(), filepath.Join(t.TempDir(), "other")
	if err := errors.Join(unpack("testdata/older-datadir.tar.gz", data), os.Remove(filepath.Join(data, node.SettingsFile))); err != nil {
		t.Fatal(err) // without its settings, a start would write new ones
	}
	before := folderState(t, data)
	for _, args := range [][]string{
		{"start", "--port", "0"}, {"start", "--port", "0", "--name", "n1"},
		{"backup", "--to", other}, {"export", "--to", other}, {"restore", "--from", other},
		{"cluster", "recover", "--yes"}, {"cluster", "rebuild", "--http", "http://127.0.0.1:1"}, {"admin"},
		{"init", "--ini", filepath.Join(data, "x.ini")},
	} {
		bad(t, ExitUsage, "from a version before the first release", append(args, "--data", data)...)
		if after := folderState(t, data); !maps.Equal(before, after) {
			t.Fatalf("%v changed the folder: %v, was %v", args, after, before)
		}
	}
}

// On a real disk that is full, writes get 507. After a deletion the space can be used again,
// although neither the file of the log nor those of the store shrink by themselves.
func TestFullDiskIsWritableAfterADeletion(t *testing.T) {
	disk := os.Getenv("QUINTO_TEST_SMALL_DISK")
	if disk == "" {
		t.Skip("needs a small disk of its own: make e2e ONLY=full-disk")
	}
	p := startProgram(t, "--data", filepath.Join(disk, "data"), "--port", "0")
	status := func(method, path, body string) int {
		r, err := http.NewRequestWithContext(t.Context(), method, p.url+path, strings.NewReader(body))
		if err != nil {
			t.Fatal(err)
		}
		r.SetBasicAuth("alice", "secret")
		r.Header.Set("Content-Type", "application/json")
		answer, err := http.DefaultClient.Do(r)
		if err != nil {
			t.Fatal(err)
		}
		defer answer.Body.Close()
		return answer.StatusCode
	}
	post := func() int {
		var noise strings.Builder // does not compress
		for range 2000 {
			noise.WriteString(rand.Text())
		}
		return status("POST", "buckets/b/collections/c/records", `{"data":{"noise":"`+noise.String()+`"}}`)
	}
	create := func() {
		for _, path := range []string{"buckets/b", "buckets/b/collections/c"} {
			until(t, "room for "+path, func() bool { return status("PUT", path, "{}") == http.StatusCreated })
		}
	}
	create()
	last, fitted := post(), 0
	for ; last == http.StatusCreated && fitted < 10_000; fitted++ {
		time.Sleep(2 * time.Millisecond) // a disk in memory is filled faster than any real one
		last = post()
	}
	if last != http.StatusInsufficientStorage || fitted < 100 {
		t.Fatalf("status %d after %d records", last, fitted)
	}
	if deleted := status("DELETE", "buckets/b", ""); deleted != http.StatusOK {
		t.Fatalf("the deletion got %d", deleted)
	}
	create()
	for range fitted / 2 {
		until(t, "room for a record", func() bool { return post() == http.StatusCreated })
	}
}

// Pebble cannot go on without its manifest. On a disk that another program had filled, the node
// then ended with a panic and a stack trace instead of the line that says why.
func TestManifestThatCannotBeWrittenEndsWithOneLine(t *testing.T) {
	const folderOfChild = "QUINTO_TEST_CHILD_DATA"
	if data := os.Getenv(folderOfChild); data != "" { // a process of its own, because it ends
		p := startProgram(t, "--data", data, "--port", "0")
		p.errs.copyTo(os.Stderr)
		blockNewManifests(t, data)
		for i := range 20 { // a backup flushes, and one of the first flushes begins a new manifest
			bucket := fmt.Sprint("buckets/b", i)
			if status, _ := send(t, "PUT", p.url+bucket, "{}"); status == http.StatusCreated {
				fmt.Println("acknowledged", bucket)
			}
			run(t, "backup", "--data", data, "--to", filepath.Join(data, fmt.Sprint("backup-", i)))
		}
		t.Fatal("the node goes on")
	}
	t.Parallel()
	data := t.TempDir()
	child := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^"+t.Name()+"$", "-test.timeout=5m")
	child.Env = append(os.Environ(), folderOfChild+"="+data)
	out, err := child.CombinedOutput()
	if child.ProcessState.ExitCode() != ExitFailure || strings.Contains(string(out), "goroutine ") ||
		!strings.Contains(string(out), "quinto: store: database gave up: MANIFEST create failed") {
		t.Fatalf("%v: %s", err, out)
	}

	unblockManifests(t, data)
	p := startProgram(t, "--data", data, "--port", "0")
	written := regexp.MustCompile(`acknowledged (\S+)`).FindAllStringSubmatch(string(out), -1)
	if len(written) == 0 {
		t.Fatalf("no write was acknowledged: %s", out)
	}
	for _, bucket := range written {
		if status, body := send(t, "GET", p.url+bucket[1], ""); status != http.StatusOK {
			t.Errorf("%s after the next start: %d %s", bucket[1], status, body)
		}
	}
	if status, body := send(t, "PUT", p.url+"buckets/later", "{}"); status != http.StatusCreated {
		t.Errorf("a write after the next start: %d %s", status, body)
	}
}

// blockNewManifests puts folders where the next manifests would be, which also stops root.
func blockNewManifests(t *testing.T, data string) {
	for n := range 200 {
		name := filepath.Join(data, node.StoreFolder, "db-1", fmt.Sprintf("MANIFEST-%06d", n))
		if exists(name) {
			continue
		}
		if err := os.MkdirAll(filepath.Join(name, "full"), 0o700); err != nil {
			t.Fatal(err)
		}
	}
}

// unblockManifests takes the folders of blockNewManifests away, as an operator makes room.
func unblockManifests(t *testing.T, data string) {
	blocks, err := filepath.Glob(filepath.Join(data, node.StoreFolder, "db-1", "MANIFEST-*", "full"))
	for _, block := range blocks {
		err = errors.Join(err, os.RemoveAll(filepath.Dir(block)))
	}
	if err != nil {
		t.Fatal(err)
	}
}
