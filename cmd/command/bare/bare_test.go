// Package bare_test has a folder of its own, because no test beside it may import a plugin.
package bare_test

import (
	"bufio"
	"context"
	"io"
	"net/http"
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
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	args, code := []string{"start", "--data", t.TempDir(), "--port", "0"}, command.ExitFailure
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
