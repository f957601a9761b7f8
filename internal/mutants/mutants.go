// Package mutants builds binaries with known faults, to prove that the tests of clusters find
// them. The product contains none of this: the build uses a changed copy of a file in place of
// the real one.
package mutants

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
)

// Mutant is one planted fault.
type Mutant struct {
	Name, What string
	Edits      []Edit
}

// Edit replaces Old by New in a file of the project, or of a module if Module is set. Old must
// be in the file exactly once.
type Edit struct {
	Module, File, Old, New string
}

// ErrStale: the text of an Edit is not in its file, or more than once.
var ErrStale = errors.New("a mutant no longer fits the source")

// apply returns the text with the edit.
func (e *Edit) apply(text string) (string, error) {
	if n := strings.Count(text, e.Old); n != 1 {
		return "", fmt.Errorf("%w: %q is in %s %d times", ErrStale, e.Old, e.File, n)
	}
	return strings.Replace(text, e.Old, e.New, 1), nil
}

// Plant writes changed copies of files into dir, and returns the flags with which go build uses
// them. root is the folder of the project. The build must run in the module whose folder below root
// is module. Errors are ErrStale and those of the system.
func (m *Mutant) Plant(root, module, dir string) ([]string, error) {
	replaced := map[string]string{}
	for i := range m.Edits {
		e := &m.Edits[i]
		if e.Module != "" {
			return e.plantModule(filepath.Join(root, module), dir)
		}
		path := filepath.Join(root, e.File)
		source := path
		if replaced[path] != "" {
			source = replaced[path]
		}
		text, err := os.ReadFile(source)
		if err != nil {
			return nil, err
		}
		changed, err := e.apply(string(text))
		if err != nil {
			return nil, err
		}
		replaced[path] = filepath.Join(dir, strings.ReplaceAll(e.File, "/", "_"))
		if err := os.WriteFile(replaced[path], []byte(changed), 0o600); err != nil {
			return nil, err
		}
	}
	overlay, err := json.Marshal(map[string]any{"Replace": replaced})
	if err != nil {
		return nil, err
	}
	path := filepath.Join(dir, "overlay.json")
	return []string{"-overlay", path}, os.WriteFile(path, overlay, 0o600)
}

// plantModule copies a module, changes the copy, and returns the flags to build with it.
func (e *Edit) plantModule(root, dir string) ([]string, error) {
	cmd := exec.Command("go", "list", "-m", "-f", "{{.Dir}}", e.Module)
	cmd.Dir = root
	out, err := cmd.Output()
	if err != nil {
		return nil, fmt.Errorf("go list %s: %w", e.Module, err)
	}
	copied := filepath.Join(dir, "module")
	if err := os.CopyFS(copied, os.DirFS(strings.TrimSpace(string(out)))); err != nil {
		return nil, err
	}
	path := filepath.Join(copied, e.File)
	text, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	changed, err := e.apply(string(text))
	if err != nil {
		return nil, err
	}
	mod, err := os.ReadFile(filepath.Join(root, "go.mod"))
	if err != nil {
		return nil, err
	}
	sum, err := os.ReadFile(filepath.Join(root, "go.sum"))
	if err != nil {
		return nil, err
	}
	mod = fmt.Appendf(mod, "\nreplace %s => %s\n", e.Module, copied)
	modfile := filepath.Join(dir, "mutant.mod")
	return []string{"-modfile", modfile}, errors.Join(os.Remove(path), os.WriteFile(path, []byte(changed), 0o600),
		os.WriteFile(modfile, mod, 0o600), os.WriteFile(filepath.Join(dir, "mutant.sum"), sum, 0o600))
}
