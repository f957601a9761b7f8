// Package bare_test has a folder of its own, because no test beside it may import a plugin.
package bare_test

import (
	"bufio"
	"context"
	"io"
	"net/http"
	"path/filepath"
	"strings"
	"testing"

	"quinto/cmd/command"
)

// A program without any plugin starts with the settings that it writes itself, warns of nothing,
// suggests nothing that it cannot do, and stores data.
func TestFirstStartWithoutPlugins(t *testing.T) {
	var help strings.Builder
	if code := command.Main(t.Context(), []string{"--help"}, &help, &help); code != command.ExitOK || strings.Contains(help.String(), "create-user") {
		t.Fatalf("exit code %d: %s", code, &help)
	}
	serve(t, "--data", t.TempDir())
}

// It used to write settings for accounts, with which the program did not start.
func TestInitWithoutPlugins(t *testing.T) {
	t.Setenv("KINTO_BUCKET_CREATE_PRINCIPALS", "system.Authenticated")
	for _, backend := range []string{"durable", "memory"} {
		var said strings.Builder
		ini := filepath.Join(t.TempDir(), "kinto.ini")
		code := command.Main(t.Context(), []string{"init", "--ini", ini, "--backend", backend}, &said, &said)
		if code != command.ExitOK || strings.Contains(said.String(), "create-user") {
			t.Fatalf("exit code %d: %s", code, &said)
		}
		serve(t, "--ini", ini)
	}
}

// serve starts a node, creates a bucket, and stops the node.
func serve(t *testing.T, flags ...string) {
	t.Helper()
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	args, code := append([]string{"start", "--port", "0"}, flags...), command.ExitFailure
	output, stderr := io.Pipe()
	go func() {
		defer stderr.Close()
		code = command.Main(ctx, args, io.Discard, stderr)
	}()
	status, log := make(chan string, 1), ""
	for lines := bufio.NewScanner(output); lines.Scan(); {
		log += lines.Text() + "\n"
		if _, url, ready := strings.Cut(lines.Text(), " is ready: "); ready {
			go func() {
				defer stop()
				status <- createBucket(url)
			}()
		}
	}
	if code != command.ExitOK || strings.Contains(log, "warning:") || strings.Contains(log, "administrator") {
		t.Fatalf("exit code %d: %s", code, log)
	}
	if got := <-status; got != "201 Created" {
		t.Errorf("%s: %s", got, log)
	}
}

func createBucket(url string) string {
	answer, err := http.Post(strings.Replace(url, "//", "//ann:secret@", 1)+"buckets", "application/json", strings.NewReader("{}"))
	if err != nil {
		return err.Error()
	}
	defer answer.Body.Close()
	return answer.Status
}
