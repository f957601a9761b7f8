package lint

import (
	"fmt"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// A refused word has the term of the field beside it. Forms with -s and -ed are refused too.
var (
	// refusedWords are refused in all text: also in messages, comments and documents.
	refusedWords = map[string]string{
		"archivist": "archiver",
		"brake":     "throttle",
		"chore":     "task, or maintenance",
		"claimant":  "flow",
		"colander":  "Kinto's validation messages",
		"expert":    "RPC handler",
		"favoured":  "privileged",
		"flaw":      "field error",
		"founder":   "initial member",
		"lane":      "partition",
		"looker":    "enricher",
		"postman":   "sender",
		"rebirth":   "restore",
		"scout":     "scanner",
		"shelf":     "file archive",
		"veto":      "error, or refusal",
		"wound":     "Kinto's bug",
	}
	// refusedNames are plain English in a sentence. They are refused in identifiers, and in the
	// names of files, settings and metrics.
	refusedNames = map[string]string{
		"basis":    "security stamp",
		"figure":   "metric",
		"harm":     "fault",
		"judge":    "checker, or check",
		"life":     "epoch",
		"lives":    "epochs",
		"office":   "policy",
		"persons":  "profiles",
		"resident": "leader task",
		"wires":    "TLS, or transport",
	}
	// refusedTypes are good parts of a name, as in DeadLetter. They are refused as the whole name
	// of an exported type.
	refusedTypes = map[string]string{
		"later":    "Deferred",
		"letter":   "Message, or DeadLetter",
		"order":    "Command",
		"places":   "Limiter",
		"question": "RPC",
		"shares":   "Queue",
		"survivor": "RecoveryStatus",
		"who":      "Client, or Identity",
	}
)

var (
	// unchecked finds files that are generated, or have the words of others.
	unchecked = regexp.MustCompile(`(^|/)(testdata|dist|recorded|licenses)/|(go\.sum|requirements\.txt|-lock\.json|lint/words_test\.go)$`)
	// foreignName finds the terms of others that contain a refused word.
	foreignName = regexp.MustCompile(`ResidentKey|halfLife|</?figure`)
	// word splits sentences, camelCase and snake_case.
	word = regexp.MustCompile(`[A-Z]?[a-z]+|[A-Z]{2,}\b`)
	// prose finds the comments and strings of Go and JavaScript.
	prose = regexp.MustCompile(`//.*|(?s:/\*.*?\*/)|"(\\.|[^"\\\n])*"|'(\\.|[^'\\\n])*'|` + "`[^`]*`")
	// pythonProse finds those of Python.
	pythonProse = regexp.MustCompile(`#.*|(?s:""".*?""")|"(\\.|[^"\\\n])*"|'(\\.|[^'\\\n])*'`)
	// jsonTag finds the names that fields of Go have in JSON.
	jsonTag = regexp.MustCompile(`json:"\w+`)
	// nameInTable finds the settings and metrics in their references.
	nameInTable = regexp.MustCompile("(?m)^\\| `[^|]+")
	typeName    = regexp.MustCompile(`\b(?:type|class) ([A-Z][a-z]+)\b`)
)

// checkWords returns the refused words of a file, each once.
func checkWords(name, text string) (found []string) {
	find := func(refused map[string]string, parts ...string) {
		for _, w := range word.FindAllString(strings.ReplaceAll(strings.Join(parts, " "), "_", " "), -1) {
			w = strings.ToLower(w)
			if instead := max(refused[w], refused[strings.TrimSuffix(w, "s")], refused[strings.TrimSuffix(w, "d")], refused[strings.TrimSuffix(w, "ed")]); instead != "" {
				found = append(found, fmt.Sprintf("%s: %q is refused: say %s", name, w, instead))
			}
		}
	}
	find(refusedWords, name, text)
	find(refusedNames, name)
	switch path.Ext(name) {
	case ".go", ".js", ".jsx", ".mjs", ".ts":
		code := foreignName.ReplaceAllString(prose.ReplaceAllString(text, " "), " ")
		find(refusedNames, code)
		find(refusedNames, jsonTag.FindAllString(text, -1)...)
		find(refusedTypes, typeName.FindAllString(code, -1)...)
	case ".py":
		code := pythonProse.ReplaceAllString(text, " ")
		find(refusedNames, code)
		find(refusedTypes, typeName.FindAllString(code, -1)...)
	}
	if name == "docs/reference/settings.md" || name == "docs/reference/metrics.md" {
		find(refusedNames, nameInTable.FindAllString(text, -1)...)
	}
	slices.Sort(found)
	return slices.Compact(found)
}

// The project uses the words that somebody who knows etcd or Consul can look up.
func TestWords(t *testing.T) {
	t.Parallel()
	for name, text := range projectFiles(t) {
		if !unchecked.MatchString(name) {
			for _, problem := range checkWords(name, string(text)) {
				t.Error(problem)
			}
		}
	}
}

func TestWordRulesFindMistakes(t *testing.T) {
	for _, c := range []struct{ name, text, want string }{
		{"a/a.go", "var failingLanes int", "say partition"},
		{"a/a.js", "const LANE_COUNT = 1;", "say partition"},
		{"a/a.go", "// The write is vetoed.", "say error"},
		{"a/a.go", "// The plane is rewound.", ""},
		{"a/a.go", "func (n *Node) judgeClocks() {}", "say checker"},
		{"a/a.go", "// It does no harm.\nvar lifetime = `life`", ""},
		{"a/a.go", "type Letter struct{}", "say Message"},
		{"a/a.go", "type DeadLetter struct{}", ""},
		{"a/wires_test.go", "", "say TLS"},
		{"a/a.ts", "const OFFICE = 1;", "say policy"},
		{"a/a.go", "type A struct{ B int `json:\"first_life\"` }", "say epoch"},
		{"a/a.py", "def judge(x): pass", "say checker"},
		{"a/a.py", `x = "harm"  # no harm`, ""},
		{"a/a.yml", "expr: kinto_dispatch_lanes > 0", "say partition"},
		{"docs/a.md", "A hook can veto a write.", "say error"},
		{"docs/a.md", "These figures are from another machine.", ""},
		{"docs/reference/settings.md", "| `quinto.life_seconds` | 1 |", "say epoch"},
	} {
		got := strings.Join(checkWords(c.name, c.text), "; ")
		if c.want == "" && got != "" || !strings.Contains(got, c.want) {
			t.Errorf("%s with %q: got %q, want %q", c.name, c.text, got, c.want)
		}
	}
}
