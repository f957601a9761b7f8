package plan

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

func TestThePackageCommentNamesEachFile(t *testing.T) {
	comment, err := os.ReadFile("doc.go")
	if err != nil {
		t.Fatal(err)
	}
	named, subject := []string{"doc.go"}, ""
	for _, row := range regexp.MustCompile(`(?m)^//\t(\w*) *(_\w+)?`).FindAllStringSubmatch(string(comment), -1) {
		if row[1] != "" {
			subject = row[1]
		}
		named = append(named, subject+row[2]+".go")
	}
	slices.Sort(named)
	files, _ := filepath.Glob("*.go")
	files = slices.DeleteFunc(files, func(name string) bool { return strings.HasSuffix(name, "_test.go") })
	if !slices.Equal(named, files) {
		t.Errorf("doc.go names %q\nthe files are %q", named, files)
	}
}
