package lint

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"unicode"
	"unicode/utf8"
)

var (
	markdownLink = regexp.MustCompile(`\]\(([^)\s]+)\)`)
	codeBlock    = regexp.MustCompile("(?ms)^ *```.*?^ *```")
	codeSpan     = regexp.MustCompile("`[^`\n]*`")
)

// anchorOf returns the anchor that GitHub gives a heading.
func anchorOf(heading string) string {
	heading = markdownLink.ReplaceAllString(heading, "]")
	return strings.Map(func(r rune) rune {
		switch {
		case r == ' ':
			return '-'
		case r == '-' || r == '_' || unicode.IsLetter(r) || unicode.IsDigit(r):
			return unicode.ToLower(r)
		}
		return -1
	}, strings.TrimSpace(heading))
}

func anchorsOf(text string) map[string]bool {
	all := map[string]bool{}
	for line := range strings.Lines(codeBlock.ReplaceAllString(text, "")) {
		if heading := strings.TrimLeft(line, "#"); heading != line {
			all[anchorOf(heading)] = true
		}
	}
	return all
}

// deadLinks returns the links of a page that lead to a missing file, or to a missing heading.
func deadLinks(page, text string) (dead []string) {
	text = codeSpan.ReplaceAllString(codeBlock.ReplaceAllString(text, ""), "")
	for _, m := range markdownLink.FindAllStringSubmatch(text, -1) {
		if strings.Contains(m[1], ":") {
			continue // outside the project
		}
		path, anchor, _ := strings.Cut(m[1], "#")
		to := page
		if path != "" {
			to = filepath.Join(filepath.Dir(page), path)
		}
		if anchor == "" {
			if _, err := os.Stat(to); err != nil {
				dead = append(dead, m[1])
			}
			continue
		}
		if target, err := os.ReadFile(to); err != nil || !anchorsOf(string(target))[anchor] {
			dead = append(dead, m[1])
		}
	}
	return dead
}

// maxTextColumns is where lines of text are wrapped. Tables, code, comments and links may be longer.
const maxTextColumns = 100

// generated are the pages that programs write.
var generated = []string{"/docs/results/"}

// longLines returns the numbers of lines of text that are not wrapped.
func longLines(text string) (long []int) {
	code, number := false, 0
	for line := range strings.Lines(text) {
		number++
		line = strings.TrimRight(line, "\n")
		trimmed := strings.TrimSpace(line)
		if strings.HasPrefix(trimmed, "```") {
			code = !code
		}
		if code || utf8.RuneCountInString(line) <= maxTextColumns || strings.HasPrefix(trimmed, "|") || strings.HasPrefix(trimmed, "#") || strings.HasPrefix(trimmed, "<!--") || strings.Count(trimmed, " ") < 4 {
			continue
		}
		long = append(long, number)
	}
	return long
}

// Every link between pages leads to an existing page and heading, and text is wrapped.
func TestPages(t *testing.T) {
	pages := 0
	for _, pattern := range []string{"*.md", "docs/*.md", "docs/*/*.md", "examples/*.md"} {
		files, err := filepath.Glob(filepath.Join(root, pattern))
		if err != nil {
			t.Fatal(err)
		}
		for _, page := range files {
			text, err := os.ReadFile(page)
			if err != nil {
				t.Fatal(err)
			}
			pages++
			name := strings.TrimPrefix(page, root)
			if !slices.ContainsFunc(generated, func(prefix string) bool { return strings.HasPrefix(name, prefix) }) {
				if long := longLines(string(text)); len(long) > 0 {
					t.Errorf("%s: lines %v are longer than %d columns", name, long, maxTextColumns)
				}
			}
			for _, link := range deadLinks(page, string(text)) {
				t.Errorf("%s: dead link %s", strings.TrimPrefix(page, root), link)
			}
		}
	}
	if pages < 20 {
		t.Errorf("%d pages", pages)
	}
	if dead := deadLinks(filepath.Join(root, "README.md"), "[a](none.md) [b](README.md#none) [c](README.md)"); len(dead) != 2 {
		t.Errorf("planted dead links: found %q", dead)
	}
}
