package lint

import (
	"regexp"
	"strings"
	"testing"
)

var (
	// limitSetting finds the settings that limit something, in the table of
	// docs/reference/settings.md.
	limitSetting = regexp.MustCompile("(?m)^\\| `(quinto\\.[a-z_]*(?:limit|max|timeout_s)[a-z_]*|[a-z]+_max_(?:requests|fetch_size))` \\|")
	// limitName finds the names of limits in the code, which clients and metrics get.
	limitName = regexp.MustCompile(`(?:Limit: |Limit\s+= |NewLimiter\(|Overloaded\(|limitIs \+ )"([^".]+|[a-z]+\.[a-z_]+)\.?"`)
)

// A client that was refused looks up the name of the limit, and an operator looks up a setting.
// docs/reference/limits.md has both.
func TestLimitsAreDocumented(t *testing.T) {
	files := projectFiles(t)
	page, names := string(files["docs/reference/limits.md"]), limitSetting.FindAllSubmatch(files["docs/reference/settings.md"], -1)
	settings := len(names)
	for name, text := range files {
		if strings.HasSuffix(name, ".go") && !strings.HasSuffix(name, "_test.go") {
			names = append(names, limitName.FindAllSubmatch(text, -1)...)
		}
	}
	if settings < 15 || len(names) < settings+10 {
		t.Fatalf("%d names, %d of them settings: the patterns no longer find them", len(names), settings)
	}
	for _, name := range names {
		if !strings.Contains(page, "`"+string(name[1])) {
			t.Errorf("docs/reference/limits.md has no line for the limit `%s`", name[1])
		}
	}
}
