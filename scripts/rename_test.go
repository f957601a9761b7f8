package scripts_test

import (
	"bytes"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

const module = "quinto"

// sources returns the project's text files, by their names from its root.
func sources(t *testing.T) map[string][]byte {
	t.Helper()
	root, files := os.DirFS(".."), map[string][]byte{}
	err := fs.WalkDir(root, ".", func(name string, entry fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if entry.IsDir() && slices.Contains([]string{".git", ".cache", "bin", "dist", "node_modules", "reports"}, entry.Name()) {
			return fs.SkipDir
		}
		if entry.IsDir() && strings.HasSuffix(name, "data") { // of tests and of local nodes
			return fs.SkipDir
		}
		if !entry.Type().IsRegular() {
			return nil
		}
		text, err := fs.ReadFile(root, name)
		if bytes.IndexByte(text, 0) < 0 {
			files[name] = text
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return files
}

// In a copy of the project, scripts/rename-module leaves modules that find each other, and no
// mention of an old package. It changes nothing else that has the program's name.
func TestRenameModule(t *testing.T) {
	if testing.Short() {
		t.Skip("it copies the project")
	}
	const renamed = "example.org/some.body/store"
	dir, files := t.TempDir(), sources(t)
	for name, text := range files {
		path := filepath.Join(dir, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, text, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	run := func(folder string, args ...string) string {
		command := exec.Command(args[0], args[1:]...)
		command.Dir = filepath.Join(dir, folder)
		out, err := command.CombinedOutput()
		if err != nil {
			t.Fatalf("%v in %s: %v\n%s", args, folder, err, out)
		}
		return string(out)
	}
	run(".", "bash", "scripts/rename-module", renamed)

	old := regexp.MustCompile(`(?m)(^|[^\w./@-])` + regexp.QuoteMeta(module) + `(/(api|cluster|cmd|fsm|internal|node|plugins|scripts)\b|[ @]v0\.0\.0| =>|=\.\.)`)
	for name, before := range files {
		after, err := os.ReadFile(filepath.Join(dir, name))
		if err != nil {
			t.Fatal(err)
		}
		if bytes.Contains(after, []byte(module)) && old.Match(after) {
			t.Errorf("%s still has %q", name, old.Find(after))
		}
		if strings.HasPrefix(name, "clients/") || strings.HasPrefix(name, "deploy/") {
			if !bytes.Equal(before, after) {
				t.Errorf("%s has changed", name)
			}
		}
	}
	for _, folder := range []string{".", "scripts", "examples/plugin"} {
		if got := run(folder, "go", "list", "-e", "-f", "{{.Dir}}", renamed+"/cmd/command"); !strings.Contains(got, filepath.Join("cmd", "command")+"\n") {
			t.Errorf("%s does not find the module: %s", folder, got)
		}
	}
}
