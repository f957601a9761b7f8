package queue

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"quinto/internal/freeport"
	"quinto/internal/servers"
)

// server is a real server in its own process.
type server struct {
	*servers.Process
	t    testing.TB
	log  string
	path string
	args []string
	addr string
}

// program finds a server that scripts/tools/tools.sh has installed.
func program(t testing.TB, name, tool string) string {
	t.Helper()
	if path, err := filepath.Abs(filepath.Join(servers.Cache(), "bin", name)); err == nil {
		if _, err := os.Stat(path); err == nil {
			return path
		}
	}
	path, err := exec.LookPath(name)
	if err != nil {
		servers.Missing(t, name+" (scripts/tools/tools.sh "+tool+")")
	}
	return path
}

func startServer(t testing.TB, path string, args func(port int) []string) *server {
	t.Helper()
	port, err := freeport.Get()
	if err != nil {
		t.Fatal(err)
	}
	s := &server{t: t, log: filepath.Join(t.TempDir(), "log"), path: path, args: args(port), addr: fmt.Sprintf("127.0.0.1:%d", port)}
	t.Cleanup(s.stop)
	s.start()
	return s
}

func (s *server) start() {
	s.t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	var err error
	if s.Process, err = servers.Start(s.log, exec.Command(s.path, s.args...)); err == nil {
		err = s.Wait(ctx, servers.Listens(s.addr))
	}
	if err != nil {
		s.t.Fatal(err)
	}
}

func (s *server) stop() { _ = s.Kill() }

func startRedis(t testing.TB) *server {
	dir := t.TempDir()
	return startServer(t, program(t, "redis-server", "redis"), func(port int) []string {
		return []string{"--port", fmt.Sprint(port), "--bind", "127.0.0.1", "--requirepass", "geheim", "--appendonly", "yes", "--appendfsync", "always", "--dir", dir}
	})
}

func startNATS(t testing.TB) *server {
	dir := t.TempDir()
	return startServer(t, program(t, "nats-server", "nats"), func(port int) []string {
		return []string{"-a", "127.0.0.1", "-p", fmt.Sprint(port), "-js", "-sd", dir, "--user", "quinto", "--pass", "geheim"}
	})
}

// until calls f until it succeeds.
func until(t testing.TB, what string, f func(ctx context.Context) error) {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	for {
		err := f(ctx)
		if err == nil {
			return
		}
		if ctx.Err() != nil {
			t.Fatalf("%s: %v", what, err)
		}
		time.Sleep(20 * time.Millisecond)
	}
}
