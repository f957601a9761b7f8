package plugins_test

import (
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// maxInterfaces is as many as an author can be asked to look through. Before you add one, see
// whether a field of Kind, Route or Capability would do.
const maxInterfaces = 27

func read(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

func TestInterfacesAreFewAndNamedInTheComment(t *testing.T) {
	sources, err := filepath.Glob("*.go")
	if err != nil {
		t.Fatal(err)
	}
	comment, count := read(t, "doc.go"), 0
	for _, source := range sources {
		file, err := parser.ParseFile(token.NewFileSet(), source, nil, parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		for n := range ast.Preorder(file) {
			spec, ok := n.(*ast.TypeSpec)
			if !ok || !spec.Name.IsExported() {
				continue
			}
			if _, ok := spec.Type.(*ast.InterfaceType); ok {
				count++
				if !strings.Contains(comment, "["+spec.Name.Name+"]") {
					t.Errorf("doc.go does not name %s", spec.Name.Name)
				}
			}
		}
	}
	if count == 0 || count > maxInterfaces {
		t.Errorf("%d interfaces, want at most %d", count, maxInterfaces)
	}
}

// What the page shows is what is compiled here.
func TestDocsShowTheExample(t *testing.T) {
	_, rest, _ := strings.Cut(read(t, "example_test.go"), "\n)\n") // after the imports
	example, _, ok := strings.Cut(rest, "// A node calls")
	if !ok || !strings.Contains(read(t, "../docs/how-to/write-a-plugin.md"), strings.TrimSpace(example)) {
		t.Error("docs/how-to/write-a-plugin.md does not hold the example as it is in example_test.go")
	}
}
