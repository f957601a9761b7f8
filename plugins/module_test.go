package plugins_test

import (
	"context"
	"errors"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"quinto/internal/servers"
)

// block returns the Go source in docs/how-to/write-a-plugin.md that begins with this package
// clause.
func block(t *testing.T, page, clause string) string {
	t.Helper()
	_, rest, ok := strings.Cut(page, "```go\n"+clause+"\n")
	source, _, closed := strings.Cut(rest, "```\n")
	if !ok || !closed {
		t.Fatalf("docs/how-to/write-a-plugin.md has no block of %q", clause)
	}
	return clause + "\n" + source
}

// settings returns the settings in docs/how-to/write-a-plugin.md that begin with this line.
func settings(t *testing.T, page, first string) string {
	t.Helper()
	_, rest, ok := strings.Cut(page, "```ini\n"+first+"\n")
	text, _, closed := strings.Cut(rest, "```\n")
	if !ok || !closed {
		t.Fatalf("docs/how-to/write-a-plugin.md has no settings %q", first)
	}
	return first + "\n" + text
}

// offline matches the messages of "go mod tidy" without a network.
var offline = regexp.MustCompile(`dial tcp|no such host|lookup disabled|connection refused|timeout|network is unreachable`)

// asOnThePage runs the commands that create a module in docs/how-to/write-a-plugin.md. It
// returns an error if the machine has no network. Any other error fails the test.
func asOnThePage(t *testing.T, page, dir, root string) (said string, err error) {
	t.Helper()
	commands := regexp.MustCompile(`(?m)^\$ (go mod .*)$`).FindAllStringSubmatch(page, -1)
	if len(commands) != 3 {
		t.Fatalf("docs/how-to/write-a-plugin.md has %d commands that make a module", len(commands))
	}
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Minute)
	defer cancel()
	for _, c := range commands {
		sh := exec.CommandContext(ctx, "sh", "-c", strings.ReplaceAll(c[1], "=../quinto", "='"+root+"'"))
		sh.Dir, sh.Env = dir, append(os.Environ(), "GOWORK=off", "GOFLAGS=")
		if out, err := sh.CombinedOutput(); err != nil {
			if !offline.Match(out) && ctx.Err() == nil {
				t.Fatalf("%s: %v: %s", c[1], err, out)
			}
			return string(out), err
		}
	}
	return "", nil
}

// startBinary starts the program in dir, and returns the root of its API.
func startBinary(ctx context.Context, t *testing.T, dir, log string) (url string, stop func()) {
	t.Helper()
	server, err := servers.Start(filepath.Join(dir, log), exec.Command(filepath.Join(dir, "mine"), "start", "--data", filepath.Join(dir, "data"), "--port", "0"))
	if err != nil {
		t.Fatal(err)
	}
	stop = func() {
		if err := server.End(syscall.SIGINT, time.Minute); err != nil || server.ExitCode() != 0 {
			t.Errorf("%v, exit code %d: %s", err, server.ExitCode(), server.Log())
		}
		if strings.Contains(server.Log(), "without effect") || strings.Contains(server.Log(), "unknown settings") {
			t.Errorf("the binary lacks something: %s", server.Log())
		}
	}
	if err := server.Wait(ctx, func(context.Context) error {
		url = strings.TrimSuffix(regexp.MustCompile(`http://127\.0\.0\.1:\d+/v1/`).FindString(server.Log()), "/")
		if url == "" {
			return errors.New("it has not logged its address yet")
		}
		return nil
	}); err != nil {
		stop()
		t.Fatal(err)
	}
	return url, stop
}

// A module with main.go and the plugins of docs/how-to/write-a-plugin.md passes its test and
// builds. The binary is the whole server, and does what the page says with the settings that its
// first start writes.
func TestBinaryWithOwnPlugin(t *testing.T) {
	if testing.Short() || raced {
		t.Skip("it links the whole program: only without -short and -race")
	}
	root, err := filepath.Abs("..")
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	write := func(name, text string) {
		path := filepath.Join(dir, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	page := read(t, "../docs/how-to/write-a-plugin.md")
	write("main.go", block(t, page, "package main"))
	write("shout/shout.go", block(t, page, "package shout"))
	write("shout/shout_test.go", block(t, page, "package shout_test"))
	write("tally/tally.go", block(t, page, "package tally"))
	write("more.go", "package main\n\nimport _ \"example.com/mine/tally\"\n")
	if out, err := asOnThePage(t, page, dir, root); err != nil {
		t.Logf("the commands of the page, without a network: %v: %s", err, out)
		// This is what "go mod tidy" would write.
		write("go.mod", regexp.MustCompile(`(?m)^module .*$`).ReplaceAllString(read(t, "../go.mod"), "module example.com/mine\n\nrequire quinto v0.0.0\n\nreplace quinto => "+strconv.Quote(root)))
		write("go.sum", read(t, "../go.sum"))
	}
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Minute)
	defer cancel()
	for _, args := range [][]string{{"test", "./shout"}, {"build", "-buildvcs=false", "-o", "mine", "."}} {
		run := exec.CommandContext(ctx, "go", args...)
		run.Dir, run.Env = dir, append(os.Environ(), "GOFLAGS=-mod=mod "+os.Getenv("GOFLAGS"), "GOPROXY=off", "GOWORK=off")
		if out, err := run.CombinedOutput(); err != nil {
			t.Fatalf("go %s: %v: %s", args[0], err, out)
		}
	}
	_, stop := startBinary(ctx, t, dir, "first.log")
	stop()
	ini := strings.NewReplacer("quinto.people\n", "quinto.people\n    example.tally\n", "policies = account\n", "policies = account keys\n").
		Replace(read(t, filepath.Join(dir, "data/quinto.ini")))
	write("data/quinto.ini", ini+strings.Replace(settings(t, page, "event_listeners = shout"), "/tmp/shout", filepath.Join(dir, "out"), 1)+
		settings(t, page, "tally.word = counted"))
	url, stop := startBinary(ctx, t, dir, "second.log")
	defer stop()
	ask := func(method, path, body, authorization string) string {
		r, err := http.NewRequest(method, url+path, strings.NewReader(body))
		if err != nil {
			t.Fatal(err)
		}
		r.SetBasicAuth("alice", "secret")
		if authorization != "" {
			r.Header.Set("Authorization", authorization)
		}
		r.Header.Set("Content-Type", "application/json")
		resp, err := http.DefaultClient.Do(r)
		if err != nil {
			t.Fatal(err)
		}
		defer func() { _ = resp.Body.Close() }()
		answer, err := io.ReadAll(resp.Body)
		if err != nil {
			t.Fatal(err)
		}
		return resp.Status + string(answer)
	}
	put := func(path, body string) string { return ask(http.MethodPut, path, body, "") }
	put("/buckets/b", "{}")
	put("/buckets/b/collections/c", "{}")
	if got := put("/buckets/b/collections/c/records/r", `{"data":{"title":"hello"}}`); !strings.Contains(got, `"HELLO"`) {
		t.Error(got)
	}
	if got := put("/buckets/b/collections/c/records/s", `{"data":{}}`); !strings.Contains(got, "a record needs a title") {
		t.Error(got)
	}
	const ann = "Key d2hhdGV2ZXI"
	for _, c := range []struct{ method, path, body, authorization, want string }{
		{"GET", "/admin/", "", "", "200 OK"},
		{"GET", "/buckets/default", "", "", "200 OK"},
		{"GET", "/buckets/b/history", "", "", `"HELLO"`},
		{"GET", "/", "", "", `"attachments":`},
		{"GET", "/", "", ann, `"id":"keys:ann"`},
		{"PUT", "/notes/n", `{"data":{"text":"x"}}`, ann, "201 Created"},
		{"GET", "/notes", "", ann, `"text":"x"`},
		{"PUT", "/notes/o", `{"data":{}}`, ann, "text in body: Required"},
		{"GET", "/notes/n", "", "", "403"},
		{"GET", "/__tally__", "", ann, `{"counted":`},
		{"GET", "/__tally__", "", "Key wrong", "401"},
	} {
		if got := ask(c.method, c.path, c.body, c.authorization); !strings.Contains(got, c.want) {
			t.Errorf("%s %s: %s, want %s", c.method, c.path, got, c.want)
		}
	}
	for end := time.Now().Add(time.Minute); ; time.Sleep(20 * time.Millisecond) {
		if text, err := os.ReadFile(filepath.Join(dir, "out")); err == nil && strings.Contains(string(text), "create /buckets/b/collections/c/records/r\n") {
			return
		}
		if time.Now().After(end) {
			t.Fatal("the notifier wrote nothing")
		}
	}
}

// examples/plugin is another module, so the compiler keeps it from using internal packages.
func TestExampleModule(t *testing.T) {
	if testing.Short() || raced {
		t.Skip("it links the whole program: only without -short and -race")
	}
	run := exec.CommandContext(t.Context(), "go", "test", "-timeout", "5m", "./...")
	run.Dir, run.Env = "../examples/plugin", append(os.Environ(), "GOWORK=")
	if out, err := run.CombinedOutput(); err != nil {
		t.Errorf("%v: %s", err, out)
	}
}
