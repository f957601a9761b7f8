package command

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"go.uber.org/goleak"

	"quinto/api"
	"quinto/internal/freeport"
	"quinto/internal/servers"
	"quinto/node"
	_ "quinto/plugins/accounts"
	_ "quinto/plugins/accounts/people"
	_ "quinto/plugins/admin"
	_ "quinto/plugins/defaultbucket"
	_ "quinto/plugins/history"
	_ "quinto/plugins/webhook"
)

func TestMain(m *testing.M) {
	// fasthttp's clock never ends, and its cleanup only notices the end after ten seconds. Helpers
	// of Pebble and net/http end a little later. memberlist's Shutdown does not wait for its
	// current probe.
	goleak.VerifyTestMain(m, goleak.IgnoreAnyFunction("github.com/valyala/fasthttp.updateServerDate.func1"),
		goleak.IgnoreAnyFunction("github.com/hashicorp/memberlist.(*Memberlist).probeNode"),
		goleak.IgnoreAnyFunction("github.com/valyala/fasthttp.(*workerPool).Start.func2"))
}

// output is a buffer that a test can read while the program writes.
type output struct {
	mu sync.Mutex
	b  bytes.Buffer
	to io.Writer // also gets what is written; can be nil
}

func (o *output) copyTo(w io.Writer) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.to = w
}

func (o *output) Write(p []byte) (int, error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.to != nil {
		_, _ = o.to.Write(p)
	}
	return o.b.Write(p)
}

func (o *output) String() string {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.b.String()
}

// run runs a command and waits until it ends.
func run(t *testing.T, args ...string) (code int, stdout, stderr string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Minute)
	defer cancel()
	var out, errs output
	code = Main(ctx, args, &out, &errs)
	return code, out.String(), errs.String()
}

// program is a running `quinto start`.
type program struct {
	url         string
	out, errs   output
	stop        context.CancelFunc
	code        chan int
	alreadyDone bool
}

// plainINI writes settings with which every name and password is a valid user.
func plainINI(t *testing.T, path string) {
	t.Helper()
	text := "[server:main]\nhost = 127.0.0.1\nport = %(http_port)s\n[app:main]\nquinto.data_dir = %(here)s\nkinto.userid_hmac_secret = tests\n" +
		"multiauth.policies = basicauth\nkinto.bucket_create_principals = system.Authenticated\n"
	if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, []byte(text), 0o600)); err != nil {
		t.Fatal(err)
	}
}

// startProgram starts `quinto start`, with the settings of plainINI unless the arguments or the
// data folder have a file.
func startProgram(t *testing.T, args ...string) *program {
	t.Helper()
	if i := slices.Index(args, "--data"); i >= 0 && !slices.Contains(args, "--ini") && os.Getenv("KINTO_INI") == "" {
		if path := filepath.Join(args[i+1], node.SettingsFile); !exists(path) {
			plainINI(t, path)
		}
	}
	return startAsGiven(t, args...)
}

func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}

func startAsGiven(t *testing.T, args ...string) *program {
	t.Helper()
	p := &program{code: make(chan int, 1)}
	ctx, cancel := context.WithCancel(context.Background())
	p.stop = cancel
	go func() { p.code <- Main(ctx, append([]string{"start"}, args...), &p.out, &p.errs) }()
	t.Cleanup(func() { p.end(t) })
	deadline := time.Now().Add(time.Minute)
	for time.Now().Before(deadline) {
		_, after, _ := strings.Cut(p.errs.String(), " is ready: ")
		if url, _, whole := strings.Cut(after, "\n"); whole { // more lines may follow immediately
			p.url = url
			return p
		}
		select {
		case code := <-p.code:
			p.alreadyDone = true
			t.Fatalf("ended with %d: %s", code, p.errs.String())
		case <-time.After(10 * time.Millisecond):
		}
	}
	t.Fatalf("not ready: %s", p.errs.String())
	return nil
}

func (p *program) end(t *testing.T) {
	t.Helper()
	http.DefaultClient.CloseIdleConnections()
	p.stop()
	if p.alreadyDone {
		return
	}
	p.alreadyDone = true
	select {
	case code := <-p.code:
		if code != ExitOK {
			t.Errorf("exit code %d: %s", code, p.errs.String())
		}
	case <-time.After(time.Minute):
		t.Fatalf("it does not stop: %s", p.errs.String())
	}
}

func send(t *testing.T, method, url, body string) (int, string) {
	t.Helper()
	r, err := http.NewRequest(method, url, strings.NewReader(body))
	if err != nil {
		t.Fatal(err)
	}
	r.SetBasicAuth("alice", "secret")
	if body != "" {
		r.Header.Set("Content-Type", "application/json")
	}
	return answerTo(t, r)
}

// answerTo sends a request, and returns the status and the body of the answer.
func answerTo(t *testing.T, r *http.Request) (int, string) {
	t.Helper()
	a, err := http.DefaultClient.Do(r)
	if err != nil {
		t.Fatal(err)
	}
	text, err := io.ReadAll(a.Body)
	_ = a.Body.Close()
	if err != nil {
		t.Fatal(err)
	}
	return a.StatusCode, string(text)
}

// The first start needs only a folder, and the commands that it prints work. The second start finds
// all data again.
func TestFirstStartAndRestart(t *testing.T) {
	if _, err := exec.LookPath("curl"); err != nil {
		servers.Missing(t, "curl")
	}
	dir := filepath.Join(t.TempDir(), "new", "data")
	p := startAsGiven(t, "--data", dir, "--port", "0")
	ini, err := os.ReadFile(filepath.Join(dir, node.SettingsFile))
	if err != nil || !strings.Contains(string(ini), "userid_hmac_secret") {
		t.Fatalf("%v: %s", err, ini)
	}
	deadline := time.Now().Add(time.Minute)
	for !strings.Contains(p.out.String(), "buckets/first\n") && time.Now().Before(deadline) {
		time.Sleep(time.Millisecond)
	}
	_, lines, _ := strings.Cut(p.out.String(), "\n")
	if out, err := exec.CommandContext(t.Context(), "bash", "-ec", strings.ReplaceAll(lines, "curl", "curl -sSf")).CombinedOutput(); err != nil || !strings.Contains(string(out), `"account:you"`) {
		t.Fatalf("the lines it prints do not work: %v %s\n%s", err, out, lines)
	}
	if status, body := send(t, "PUT", p.url+"buckets/second", ""); status != 201 {
		t.Fatalf("%d %s", status, body)
	}
	typo := exec.CommandContext(t.Context(), "curl", "-s", "-u", "you:secrte", "-o", os.DevNull, "-w", "%{http_code}", p.url+"buckets/first")
	if out, err := typo.Output(); err != nil || string(out) != "401" {
		t.Errorf("with a mistyped password: %s %v", out, err)
	}
	p.end(t)
	p = startAsGiven(t, "--data", dir, "--port", "0")
	if status, body := send(t, "GET", p.url+"buckets/second", ""); status != 200 {
		t.Fatalf("after a restart: %d %s", status, body)
	}
	if strings.Contains(p.out.String(), "curl") || strings.Contains(p.errs.String(), "wrote") {
		t.Errorf("a later start behaves like the first one: %s %s", p.out.String(), p.errs.String())
	}
	p.end(t)
	// Now others may join. Nodes need the secret, which is in the folder's own settings.
	p = startAsGiven(t, "--data", dir, "--port", "0", "--cluster", "127.0.0.1:0", "--gossip", "127.0.0.1:0")
	if status, body := send(t, "GET", p.url+"buckets/second", ""); status != 200 {
		t.Errorf("with a cluster port: %d %s", status, body)
	}
}

func TestMemoryBackendLeavesNothing(t *testing.T) {
	dir := t.TempDir()
	ini := filepath.Join(dir, "k.ini")
	text := "[app:main]\nkinto.storage_backend = kinto.core.storage.memory\nkinto.userid_hmac_secret = x\nmultiauth.policies = basicauth\n"
	if err := os.WriteFile(ini, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	data := filepath.Join(dir, "data")
	p := startProgram(t, "--ini", ini, "--data", data, "--port", "0")
	if status, body := send(t, "PUT", p.url+"buckets/b", ""); status != 201 {
		t.Fatalf("%d %s", status, body)
	}
	p.end(t)
	if left, err := os.ReadDir(data); err == nil && len(left) > 0 {
		t.Errorf("it left files behind: %v", left)
	}
	p = startProgram(t, "--ini", ini, "--data", data, "--port", "0")
	if status, _ := send(t, "GET", p.url+"buckets/b", ""); status != 403 {
		t.Errorf("the bucket is still there after a restart: %d", status)
	}
}

// Every mistake gives a one-line error message, and nothing is started.
func TestBadStart(t *testing.T) {
	dir := t.TempDir()
	taken, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = taken.Close() }()
	file := filepath.Join(dir, "file")
	write := func(name, text string) string {
		path := filepath.Join(dir, name)
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		return path
	}
	write("file", "")
	memory := write("memory.ini", "[app:main]\nkinto.storage_backend = kinto.core.storage.memory\n")
	listener := write("listener.ini", "[app:main]\nevent_listeners = x\nevent_listeners.x.use = no.such.module\n")
	hook := write("hook.ini", "[app:main]\nevent_listeners = x\nevent_listeners.x.use = quinto.webhook\nevent_listeners.x.url = ftp://x\n")
	old := write("old.ini", "[app:main]\nkinto.storage_backend = kinto.core.storage.postgresql\n")
	plain := write("plain.ini", "[app:main]\n")
	data := filepath.Join(dir, "data")
	tests := map[string][]string{
		"unknown flag":       {"--wrong"},
		"unknown argument":   {"now"},
		"port no number":     {"--port", "x"},
		"port out of range":  {"--port", "70000"},
		"both port and http": {"--port", "1", "--http", "127.0.0.1:1"},
		"http no address":    {"--http", "8888"},
		"port taken":         {"--http", taken.Addr().String()},
		"no such ini":        {"--ini", filepath.Join(dir, "none.ini")},
		"data is a file":     {"--data", file},
		"data in a file":     {"--data", filepath.Join(file, "x")},
		"off loopback":       {"--ini", plain, "--cluster", "10.0.0.1:7000", "--gossip", "127.0.0.1:7001", "--expect", "3"},
		"no cluster address": {"--ini", plain, "--expect", "3"},
		"secrets differ":     {"--cluster", "127.0.0.1:0", "--gossip", "127.0.0.1:0", "--expect", "3"},
		"memory, several":    {"--ini", memory, "--cluster", "127.0.0.1:0", "--gossip", "127.0.0.1:0", "--expect", "3"},
		"unknown module":     {"--ini", listener},
		"bad webhook":        {"--ini", hook},
		"PostgreSQL":         {"--ini", old},
		"bad name":           {"--ini", plain, "--name", "a b"},
	}
	for name, args := range tests {
		t.Run(name, func(t *testing.T) {
			if !strings.Contains(strings.Join(args, " "), "--data") {
				args = append(args, "--data", filepath.Join(data, strings.ReplaceAll(name, " ", "-")))
			}
			if !strings.Contains(strings.Join(args, " "), "--port") && !strings.Contains(strings.Join(args, " "), "--http") {
				args = append(args, "--port", "0")
			}
			code, stdout, stderr := run(t, append([]string{"start"}, args...)...)
			var problems []string
			for line := range strings.Lines(stderr) {
				if !strings.HasPrefix(line, "quinto: warning:") && !strings.HasPrefix(line, "quinto: wrote") {
					problems = append(problems, line)
				}
			}
			if code != ExitUsage || stdout != "" || len(problems) != 1 || !strings.HasPrefix(problems[0], "quinto: ") {
				t.Errorf("exit %d, stdout %q, stderr %q", code, stdout, stderr)
			}
			t.Log(stderr)
		})
	}
	if begun, err := filepath.Glob(filepath.Join(data, "*", "raft.db")); err != nil || len(begun) > 0 {
		t.Errorf("a refused start created a log: %v %v", begun, err)
	}
}

// An unknown subcommand fails at every level, so that a script does not take the help for success.
func TestUnknownCommandsFail(t *testing.T) {
	for _, group := range []string{"", "cluster", "certs", "hooks", "backup"} {
		args := append(strings.Fields(group), "removee")
		if code, stdout, stderr := run(t, args...); code == ExitOK || stdout != "" {
			t.Errorf("%v: exit %d, %q %q", args, code, stdout, stderr)
		}
	}
	if code, stdout, _ := run(t, "cluster"); code != ExitOK || !strings.Contains(stdout, "promote") {
		t.Errorf("a group without a subcommand must show its help: %d %q", code, stdout)
	}
}

func TestDataFolderHasOneProcess(t *testing.T) {
	dir := t.TempDir()
	startProgram(t, "--data", dir, "--port", "0")
	code, _, stderr := run(t, "start", "--data", dir, "--port", "0")
	if code != ExitUsage || !strings.Contains(stderr, "in use") {
		t.Errorf("exit %d: %s", code, stderr)
	}
}

func TestVersion(t *testing.T) {
	code, stdout, _ := run(t, "version")
	if flag := good(t, "--version"); flag != stdout {
		t.Errorf("--version prints %q", flag)
	}
	if code != ExitOK || !strings.HasPrefix(stdout, "quinto ") {
		t.Errorf("%d %q", code, stdout)
	}
}

func TestStatusWithoutAnswer(t *testing.T) {
	other, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	server := &http.Server{ReadHeaderTimeout: time.Second, Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if strings.HasPrefix(r.URL.Path, "/closed") {
			w.WriteHeader(http.StatusForbidden)
		}
		_, _ = io.WriteString(w, "<html>")
	})}
	go func() { _ = server.Serve(other) }()
	defer func() { _ = server.Close() }()
	tests := []struct {
		url, want string
		code      int
	}{
		{"http://127.0.0.1:1", "http://127.0.0.1:1 does not answer: ", ExitFailure},
		{other.Addr().String(), "is not a quinto node", ExitFailure},
		{other.Addr().String() + "/closed", "--auth", ExitFailure},
		{"ftp://x", "not the URL of a node", ExitUsage},
		{"http://", "not the URL of a node", ExitUsage},
	}
	for _, sub := range []string{"status", "hash"} {
		for _, test := range tests {
			code, stdout, stderr := run(t, "cluster", sub, "--http", test.url)
			if code != test.code || stdout != "" || !strings.Contains(stderr, test.want) || strings.Count(stderr, "\n") != 1 {
				t.Errorf("%s %s: exit %d, %q", sub, test.url, code, stderr)
			}
		}
	}
	http.DefaultClient.CloseIdleConnections()
}

func TestBaseURL(t *testing.T) {
	for text, want := range map[string]string{
		"127.0.0.1:8888": "http://127.0.0.1:8888", "http://h:1/": "http://h:1", "http://h:1/v1": "http://h:1",
		"https://h/v1/": "https://h", "http://h/prefix/v1/": "http://h/prefix",
	} {
		if got, err := baseURL(text); err != nil || got != want {
			t.Errorf("%s: %s, %v", text, got, err)
		}
	}
}

func freePort(t *testing.T) string {
	t.Helper()
	addr, err := freeport.Addr()
	if err != nil {
		t.Fatal(err)
	}
	return addr
}

// Three nodes started with flags form one cluster: what one of them accepts, all of them show, and
// their data is the same.
func TestThreeNodes(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	ini := filepath.Join(dir, "k.ini")
	plainINI(t, ini)
	replaced(t, ini, "[app:main]\n", "[app:main]\nquinto.cluster_status_principals = system.Everyone\n")
	gossip := []string{freePort(t), freePort(t), freePort(t)}
	programs := make([]*program, 3)
	var wg sync.WaitGroup
	for i := range programs {
		peer := freePort(t)
		wg.Go(func() {
			programs[i] = startProgram(t, "--ini", ini, "--data", filepath.Join(dir, fmt.Sprint(i)), "--port", "0", "--name", fmt.Sprintf("n%d", i),
				"--cluster", peer, "--gossip", gossip[i], "--join", strings.Join(gossip, ","), "--expect", "3")
		})
	}
	wg.Wait()
	for i, p := range programs {
		if p == nil {
			t.Fatal("a node did not start")
		}
		if status, body := send(t, "PUT", p.url+fmt.Sprintf("buckets/b%d", i), ""); status != 201 {
			t.Fatalf("through %d: %d %s", i, status, body)
		}
	}
	for i, p := range programs {
		if status, body := send(t, "GET", p.url+"buckets", ""); status != 200 || strings.Count(body, `"id"`) != 3 {
			t.Errorf("from %d: %d %s", i, status, body)
		}
	}
	code, stdout, stderr := run(t, "cluster", "status", "--json", "--http", programs[1].url)
	var s api.ClusterStatus
	if err := json.Unmarshal([]byte(stdout), &s); err != nil || code != ExitOK || len(s.Members) != 3 || s.Leader == "" || s.Revision < 3 {
		t.Errorf("%d %s %s %v", code, stdout, stderr, err)
	}
	if code, stdout, stderr = run(t, "cluster", "status", "--http", programs[0].url); code != ExitOK || strings.Count(stdout, "voter") != 3 {
		t.Errorf("%d %s %s", code, stdout, stderr)
	}
	for _, how := range [][]string{{"--http", programs[2].url}, {"--data", filepath.Join(dir, "2")}} {
		if code, stdout, stderr = run(t, append([]string{"cluster", "hash"}, how...)...); code != ExitOK || !strings.Contains(stdout, "all nodes that answered are equal") {
			t.Errorf("%v: %d %s %s", how, code, stdout, stderr)
		}
	}
	// Stop the first node. It hands over what it leads.
	for _, p := range programs[:1] {
		p.end(t)
	}
	if status, body := send(t, "PUT", programs[2].url+"buckets/after", ""); status != 201 {
		t.Errorf("with two of three nodes: %d %s", status, body)
	}
	for _, how := range [][]string{{"--http", programs[2].url}, {"--data", filepath.Join(dir, "2")}} {
		if code, _, stderr := run(t, append([]string{"cluster", "hash"}, how...)...); code != ExitFailure || !strings.Contains(stderr, "not all members answered") {
			t.Errorf("%v: hash without one of three: %d %s", how, code, stderr)
		}
	}
}

// Hostile input to a whole node is answered with a 4xx and Kinto's error body.
func TestHostileBodies(t *testing.T) {
	p := startProgram(t, "--data", t.TempDir(), "--port", "0")
	send(t, "PUT", p.url+"buckets/b", "")
	send(t, "PUT", p.url+"buckets/b/collections/c", "")
	records := p.url + "buckets/b/collections/c/records"
	deep := strings.Repeat("[", 100_000)
	bodies := map[string]string{
		"deep arrays":     `{"data":{"a":` + deep + strings.Repeat("]", 100_000) + `}}`,
		"deep objects":    `{"data":` + strings.Repeat(`{"a":`, 100_000) + "1" + strings.Repeat("}", 100_000) + `}`,
		"unclosed":        `{"data":{"a":` + deep,
		"case variant":    `{"Data":{"a":1}}`,
		"long s":          `{"permiſſions":{}}`,
		"surrogate":       `{"data":{"a":"\ud800"}}`,
		"bad UTF-8":       "{\"data\":{\"a\":\"\xff\"}}",
		"NaN":             `{"data":{"a":NaN}}`,
		"beyond float":    `{"data":{"a":1e400}}`,
		"BOM":             "\ufeff{}",
		"large record":    `{"data":{"a":"` + strings.Repeat("x", 1<<20) + `"}}`,
		"over the limit":  `{"data":{"a":"` + strings.Repeat("x", 5<<20) + `"}}`,
		"many members":    `{"data":{"a":[` + strings.Repeat("1,", 1_500_000) + `1]}}`,
		"no object":       `1`,
		"member twice ok": `{"data":{"a":1,"a":2}}`,
	}
	for name, body := range bodies {
		status, text := send(t, "POST", records, body)
		if name == "member twice ok" {
			if status != 201 || !strings.Contains(text, `"a":2`) {
				t.Errorf("%s: the last one must count: %d %s", name, status, text)
			}
			continue
		}
		var e struct{ Code, Errno int }
		if err := json.Unmarshal([]byte(text), &e); err != nil || status < 400 || status > 499 || e.Code != status || e.Errno == 0 {
			t.Errorf("%s: %d %.200s", name, status, text)
		}
	}
	if status, text := send(t, "GET", p.url+"__heartbeat__", ""); status != 200 {
		t.Errorf("afterwards: %d %s", status, text)
	}
}
