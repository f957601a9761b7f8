package command

import (
	"net/http"
	"path/filepath"
	"strings"
	"testing"
)

type cell struct {
	t             *testing.T
	ini, dir, url string
}

func startCell(t *testing.T) *cell {
	c := &cell{t: t, ini: accountsFile(t, "kinto.includes = kinto.plugins.accounts kinto.plugins.history kinto.plugins.default_bucket\n"), dir: t.TempDir()}
	c.url = strings.TrimSuffix(startProgram(t, "--ini", c.ini, "--data", c.dir, "--port", "0").url, "/")
	return c
}

func (c *cell) run(want int, says string, args ...string) {
	c.t.Helper()
	if code, stdout, stderr := run(c.t, append(args, "--ini", c.ini, "--data", c.dir)...); code != want || !strings.Contains(stdout+stderr, says) {
		c.t.Fatalf("%v: exit %d: %s%s", args, code, stdout, stderr)
	}
}

func (c *cell) send(want int, method, path, body string) string {
	c.t.Helper()
	status, text := send(c.t, method, c.url+path, body)
	if status != want {
		c.t.Fatalf("%s %s: %d %s", method, path, status, text)
	}
	return text
}

func TestMoveGivesNothingToStrangersWithTheSameNames(t *testing.T) {
	t.Parallel()
	eu, us, file := startCell(t), startCell(t), filepath.Join(t.TempDir(), "export")
	eu.send(201, "PUT", "/buckets/acme", `{"permissions":{"read":["/buckets/org/groups/staff"],"write":["/buckets/acme/groups/own"]}}`)
	eu.send(201, "PUT", "/buckets/acme/collections/c", "")
	eu.run(1, "is not frozen", "freeze", "acme", "--delete")
	eu.run(0, "writes get 503", "freeze", "acme")
	eu.run(0, "", "export", "--bucket", "acme", "--to", file)

	us.send(201, "PUT", "/buckets/acme", "")
	us.run(1, "none of its name", "import", "--from", file, "--overwrite")
	us.send(404, "GET", "/buckets/acme/collections/c", "")
	us.send(200, "DELETE", "/buckets/acme", "")
	us.run(0, `staff" does not move`, "import", "--from", file, "--overwrite")
	us.run(0, "", "import", "--from", file)
	if got := us.send(200, "GET", "/buckets/acme", ""); strings.Contains(got, "staff") || !strings.Contains(got, "own") {
		t.Error(got)
	}

	eu.run(0, "", "freeze", "acme", "--delete")
	eu.run(1, "no bucket", "freeze", "acme")
	eu.run(0, "acme is deleted", "frozen")
	if a, err := http.Get(eu.url + "/buckets/acme"); err != nil || a.Body.Close() != nil || a.StatusCode != http.StatusServiceUnavailable || !a.Close {
		t.Errorf("the client has to come again, on a new connection: %+v, %v", a, err)
	}
	eu.send(503, "PUT", "/buckets/acme", "")
	eu.run(0, "", "unfreeze", "acme")
	eu.send(201, "PUT", "/buckets/acme", "")
	eu.run(0, "", "freeze", "acme")
	eu.run(0, "", "export", "--bucket", "acme", "--to", file+"2")
	us.run(1, "none of its name", "import", "--from", file+"2")
}

func TestFrozenPersonalBucket(t *testing.T) {
	t.Parallel()
	c := startCell(t)
	_, id, _ := strings.Cut(c.send(200, "GET", "/buckets/default", ""), `"id":"`)
	id, _, _ = strings.Cut(id, `"`)
	c.run(0, "", "freeze", id)
	const unused = "/buckets/default/collections/unused/records"
	c.send(200, "GET", unused, "")
	c.send(503, "POST", unused, "")
	c.send(503, "POST", "/batch", `{"requests":[{"method":"DELETE","path":"/buckets"}]}`)
	c.run(0, "", "freeze", id, "--delete")
	c.send(503, "GET", unused, "")
}
