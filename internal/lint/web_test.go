package lint

import (
	"fmt"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"unicode/utf8"
)

const (
	webFolder     = "plugins/admin/web/src/"
	webBundle     = "plugins/admin/web/dist"
	maxWebLines   = 400
	maxWebColumns = 140
)

var (
	// unsafeScript finds code that turns a text into a script or into HTML. The names are split, so
	// that this file does not match.
	unsafeScript = regexp.MustCompile(`\b(inner` + `HTML|outer` + `HTML|insertAdjacent` + `HTML|dangerouslySet\w+|document\.write|ev` + `al\(|new Func` + `tion)`)
	// inline finds inline scripts, handlers and styles in HTML, which the page's policy forbids.
	inline = regexp.MustCompile(`<script>|<style|\s(on[a-z]+|style)=`)
)

// checkWeb returns what is wrong with a source of the admin page.
func checkWeb(name, text string) (found []string) {
	number := 0
	for line := range strings.Lines(text) {
		number++
		report := func(problem string) { found = append(found, fmt.Sprintf("%s:%d: %s", name, number, problem)) }
		if utf8.RuneCountInString(strings.TrimRight(line, "\n")) > maxWebColumns && !strings.Contains(line, `'M`) && !strings.Contains(line, "data:") {
			report(fmt.Sprintf("longer than %d columns", maxWebColumns))
		}
		if unsafeScript.MatchString(line) {
			report("turns a text into a script or into HTML: show the content of records as text")
		}
		if filepath.Ext(name) == ".html" && inline.MatchString(line) {
			report("put scripts, handlers and styles into files")
		}
	}
	if number > maxWebLines && filepath.Base(name) != "text.js" { // the list of all texts
		found = append(found, fmt.Sprintf("%s: %d lines: a file has one subject and at most %d lines", name, number, maxWebLines))
	}
	return found
}

// The sources of the admin page are small, and safe with any content of records.
func TestWeb(t *testing.T) {
	files := 0
	for name, text := range projectFiles(t) {
		if strings.HasPrefix(name, webFolder) {
			files++
			for _, problem := range checkWeb(name, string(text)) {
				t.Error(problem)
			}
		}
	}
	if files < 10 {
		t.Errorf("%d files", files)
	}
	for text, wrong := range map[string]bool{
		"a.inner" + "HTML = b": true, "const text = a": false, strings.Repeat("x", 141): true, strings.Repeat("\n", 401): true,
		"<p on" + "click=\"a()\">": true, "<p class=\"a\">": false,
	} {
		if got := checkWeb("a.html", text); (len(got) > 0) != wrong {
			t.Errorf("%.30q: %q, want wrong = %v", text, got, wrong)
		}
	}
}
