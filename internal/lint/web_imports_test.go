package lint

import (
	"fmt"
	"maps"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// webFloors are the top folders and files of the admin page's sources. Each may import those on
// lower floors. plugins/admin/web/README.md says what belongs where.
var webFloors = map[string]int{
	"text.js": 1, "api": 2, "ui": 3, "objects": 4, "features": 5, "more.js": 6, "data": 7, "app": 8, "main.jsx": 9, "theme.js": 9,
}

var (
	// webImport finds the scripts that a script imports, at once or later.
	webImport = regexp.MustCompile(`\b(?:from |import |import\()['"](\.[^'"]*\.jsx?)['"]`)
	// blockComment finds JSDoc, whose imports of types do not run.
	blockComment = regexp.MustCompile(`(?s)/\*\*.*?\*/`)
)

// siblings returns the files or folders that contain a and b, and that lie in the same folder.
func siblings(a, b string) (string, string) {
	x, y := strings.Split(a, "/"), strings.Split(b, "/")
	n := 1
	for n < min(len(x), len(y)) && x[n-1] == y[n-1] {
		n++
	}
	return path.Join(x[:n]...), path.Join(y[:n]...)
}

// findCycle returns the names along one cycle of the graph, or nil.
func findCycle(graph map[string][]string) []string {
	done := map[string]bool{}
	var walk func(trail, next []string) []string
	walk = func(trail, next []string) []string {
		for _, name := range next {
			if at := slices.Index(trail, name); at >= 0 {
				return append(trail[at:], name)
			}
			if done[name] {
				continue
			}
			if cycle := walk(append(trail, name), graph[name]); cycle != nil {
				return cycle
			}
			done[name] = true
		}
		return nil
	}
	return walk(nil, slices.Sorted(maps.Keys(graph)))
}

// checkWebImports returns what is wrong with the imports of scripts, whose names are relative to
// webFolder. An import counts between the siblings that contain its two ends. So one graph shows
// the cycles of files, and those of folders at any depth.
func checkWebImports(scripts map[string]string) (found []string) {
	graph := map[string][]string{}
	for name, text := range scripts {
		if top, _, _ := strings.Cut(name, "/"); webFloors[top] == 0 {
			found = append(found, name+" is on no floor: see plugins/admin/web/README.md")
		}
		for _, match := range webImport.FindAllStringSubmatch(blockComment.ReplaceAllString(text, ""), -1) {
			imported := path.Join(path.Dir(name), match[1])
			from, to := siblings(name, imported)
			if strings.Contains(from, "/") {
				graph[from] = append(graph[from], to)
			} else if webFloors[from] <= webFloors[to] {
				found = append(found, fmt.Sprintf("%s must not import %s: %s is not on a floor beneath %s", name, imported, to, from))
			}
		}
	}
	if cycle := findCycle(graph); cycle != nil {
		found = append(found, "import cycle: "+strings.Join(cycle, " → "))
	}
	return found
}

// The sources of the admin page import only downwards, and never in a cycle.
func TestWebImports(t *testing.T) {
	scripts := map[string]string{}
	for name, text := range projectFiles(t) {
		if name, ok := strings.CutPrefix(name, webFolder); ok && strings.HasPrefix(path.Ext(name), ".js") {
			scripts[name] = string(text)
		}
	}
	for _, problem := range checkWebImports(scripts) {
		t.Error(problem)
	}

	for _, planted := range []struct{ name, line, want string }{
		{"ui/icon.jsx", "import { Button } from './button.jsx';", "ui/button.jsx → ui/icon.jsx"},
		{"features/console/new.js", "import '../log/index.jsx';", "features/console → features/log"},
		{"features/log/new.js", "const load = () => import('../../more.js');", "more.js is not on a floor beneath features"},
		{"api/new.js", "export { say } from '../ui/toast.jsx';", "ui is not on a floor beneath api"},
		{"other/new.js", "", "on no floor"},
	} {
		changed := maps.Clone(scripts)
		changed[planted.name] += planted.line
		if got := strings.Join(checkWebImports(changed), "; "); !strings.Contains(got, planted.want) {
			t.Errorf("%s with %q: got %q, want %q", planted.name, planted.line, got, planted.want)
		}
	}
}
