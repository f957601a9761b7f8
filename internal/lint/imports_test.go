package lint

import (
	"bytes"
	"fmt"
	"go/parser"
	"go/token"
	"path"
	"slices"
	"strings"
	"testing"
)

const module = "quinto"

// floors are the top folders. A package may import those of its own folder and of lower floors.
// docs/explanation/architecture.md has the picture.
var floors = map[string]int{"internal": 1, "fsm": 2, "plugins": 3, "api": 4, "cluster": 4, "node": 5, "cmd": 6, "scripts": 7, "examples": 7}

// rule forbids imports that the floors would allow. A pattern that ends with /... is a folder and all
// below it. With /*/... it is only what is below it.
type rule struct {
	from, to []string
	except   []string // these may be imported all the same
	why      string
}

var (
	everything = []string{"..."}
	program    = []string{"cmd/...", "node/...", "api/...", "cluster/...", "plugins/...", "fsm/..."}
	stable     = []string{"cmd/command", "node", "plugins", "plugins/standard", "plugins/kit/...", "fsm", "fsm/canon"}
	forTests   = []string{"api/internal/apitest", "node/nodetest", "plugins/kit/mailer/mailtest"}
)

var rules = []rule{
	{[]string{"fsm/store", "fsm/canon"}, everything, nil, "it only knows bytes"},
	{[]string{"fsm/..."}, []string{"internal/..."}, nil, "settings and the like could make replicas differ"},
	{[]string{"api/...", "plugins/..."}, []string{"fsm/store/..."}, nil, "read through a view"},
	{[]string{"cluster/..."}, []string{"plugins/..."}, nil, "the cluster replicates transactions, whoever has made them"},
	{[]string{"api/plan/...", "api/query/..."}, []string{"api/resource/...", "api/live/...", "api/attach", "api/attach/files"}, nil, "a plan has no effects"},
	{[]string{"api/..."}, []string{"api"}, nil, "only the port knows HTTP"},
	{[]string{"plugins/..."}, []string{"plugins/..."}, []string{"plugins", "plugins/kit/..."}, "a plugin uses no other plugin"},
	{[]string{"cmd/...", "node/...", "api/..."}, []string{"plugins/..."}, []string{"plugins", "plugins/kit/...", "plugins/dispatch"}, "only plugins/standard imports a plugin, and only main imports that"},
	{[]string{"plugins/*/..."}, []string{"internal/..."}, nil, "a plugin imports only what a stranger can: offer it through package plugins"},
	{[]string{"examples/..."}, everything, stable, "an example uses only what is stable"},
	{program, []string{"api/internal/apitest", "internal/servers", "internal/freeport", "internal/mutants", "node/nodetest", "plugins/kit/mailer/mailtest"}, nil, "that is for tests"},
	{[]string{"scripts/internal/checker", "scripts/internal/clients", "internal/servers"}, program, nil, "a checker must not depend on the code that it checks"},
}

// ban forbids a package from outside the project, and all packages below it.
type ban struct {
	path string
	// from are the packages that must not use it. With except, they are the only ones that may.
	from   []string
	except bool
	why    string
}

var bans = []ban{
	{"time", []string{"fsm", "fsm/canon"}, false, "Apply must have the same result on every node and in every replay: take the time from the command (Txn.Now)"},
	{"math/rand", []string{"fsm/..."}, false, "random numbers make replicas differ: the leader must make them and put them into the command"},
	{"crypto/rand", []string{"fsm/..."}, false, "random numbers make replicas differ: the leader must make them and put them into the command"},
	{"hash/maphash", []string{"fsm/..."}, false, "its seeds are random, so replicas would differ"},
	{"os", []string{"fsm", "fsm/canon"}, false, "files and the environment differ between nodes: what Apply needs is in the command"},
	{"uuid", []string{"fsm/..."}, false, "new ids are random: the leader must make them and put them into the command"},
	{"net", []string{"fsm/..."}, false, "the state machine must not use the network: what it needs is in the command"},
	{"os/signal", []string{"cmd/...", "scripts/...", "examples/..."}, true, "signals belong to the program that embeds a node"},
	{"github.com/hashicorp/go-hclog", []string{"internal/logging"}, true, "log with log/slog"},
	{"go.uber.org/zap", []string{"node/acme", "scripts/..."}, true, "log with log/slog: only certmagic and etcd's client want zap"},
	{"go.opentelemetry.io", []string{"internal/trace"}, true, "use internal/trace, which costs nothing while traces are off"},
	{"github.com/gofiber", []string{"api", "plugins/...", "scripts/..."}, true, "Fiber reuses its buffers after the handler: copy the bytes in the handler, and pass no Fiber context on"},
}

func matches(pattern, path string) bool {
	if folder, below := strings.CutSuffix(pattern, "*/..."); below {
		return strings.HasPrefix(path, folder)
	}
	folder, all := strings.CutSuffix(pattern, "...")
	return pattern == path || all && strings.HasPrefix(path+"/", folder)
}

func matchesAny(patterns []string, path string) bool {
	return slices.ContainsFunc(patterns, func(pattern string) bool { return matches(pattern, path) })
}

// refusal says why a package of the project must not import another; "": it may.
func refusal(from, to string) string {
	top, _, _ := strings.Cut(from, "/")
	other, _, _ := strings.Cut(to, "/")
	if top != other && floors[top] <= floors[other] {
		return fmt.Sprintf("%s is not on a floor beneath %s", other, top)
	}
	if from == "plugins/standard" && other == "plugins" || from == "cmd/quinto" && to == "plugins/standard" {
		return ""
	}
	if matches("plugins/accounts/...", from) && matches("plugins/accounts/...", to) {
		return "" // the plugins about users have one home
	}
	for _, r := range rules {
		if matchesAny(r.from, from) && matchesAny(r.to, to) && !matchesAny(r.except, to) && !slices.Contains(forTests, from) {
			return r.why
		}
	}
	return ""
}

// checkImports returns what is wrong with the imports of the package at path, which is relative
// to the module.
func checkImports(path string, imports []string) []string {
	var found []string
	if top, _, _ := strings.Cut(path, "/"); floors[top] == 0 {
		return []string{path + " is on no floor: see docs/explanation/architecture.md"}
	}
	for _, imported := range imports {
		if own, ok := strings.CutPrefix(imported, module+"/"); ok {
			if why := refusal(path, own); why != "" {
				found = append(found, fmt.Sprintf("%s must not import %s: %s", path, own, why))
			}
			continue
		}
		for _, b := range bans {
			under := imported == b.path || strings.HasPrefix(imported, b.path+"/")
			if under && matchesAny(b.from, path) != b.except {
				found = append(found, fmt.Sprintf("%s must not import %s: %s", path, imported, b.why))
			}
		}
	}
	return found
}

// Packages only import what the floors and the rules allow. The error says why. It reads the files
// itself, because `go list` leaves out those of other systems, build tags and modules.
func TestImports(t *testing.T) {
	for name, text := range projectFiles(t) {
		if !strings.HasSuffix(name, ".go") || strings.HasSuffix(name, "_test.go") {
			continue
		}
		file, err := parser.ParseFile(token.NewFileSet(), name, text, parser.ImportsOnly)
		if err != nil {
			t.Fatal(err)
		}
		var imports []string
		for _, spec := range file.Imports {
			imports = append(imports, strings.Trim(spec.Path.Value, "\"`"))
		}
		for _, problem := range checkImports(path.Dir(name), imports) {
			t.Errorf("%s: %s", name, problem)
		}
	}
}

// gRPC is large, and the program has no use for it. One import of OpenTelemetry's exporters, or of
// the messages of its collector, would bring it back.
func TestProgramNeedsNoGRPC(t *testing.T) {
	if bytes.Contains(projectFiles(t)["go.mod"], []byte("google.golang.org/grpc ")) {
		t.Error("go.mod has gRPC: `go mod why -m google.golang.org/grpc` shows who imports it")
	}
}

func TestImportRulesFindMistakes(t *testing.T) {
	cases := []struct {
		from, imported string
		refused        bool
	}{
		{"fsm", "time", true},
		{"fsm/store", "time", false},
		{"fsm/canon", "time", true},
		{"fsm/new", "math/rand", true},
		{"fsm", "os", true},
		{"examples/plugin", "quinto/api/config", true},
		{"examples/plugin", "quinto/node", false},
		{"fsm", "math/rand/v2", true},
		{"fsm/store", "crypto/rand", true},
		{"fsm", "net/http", true},
		{"fsm", "quinto/fsm/store", false},
		{"fsm/store", "quinto/fsm", true},
		{"fsm", "quinto/fsm/canon", false},
		{"fsm", "quinto/internal/setting", true},
		{"cluster", "quinto/fsm", false},
		{"cluster", "quinto/api", true},
		{"cluster", "github.com/hashicorp/go-hclog", true},
		{"node", "go.uber.org/zap/zapcore", true},
		{"cluster", "quinto/fsm/store", false},
		{"api", "quinto/fsm/store", true},
		{"api", "quinto/cluster", true},
		{"api", "github.com/gofiber/fiber/v2", false},
		{"api/resource", "github.com/gofiber/fiber/v2", true},
		{"api/resource", "quinto/api", true},
		{"api/plan", "quinto/api/resource", true},
		{"cluster", "github.com/gofiber/fiber/v2", true},
		{"plugins/webhook", "quinto/plugins", false},
		{"plugins/webhook", "quinto/plugins/history", true},
		{"plugins/mail", "quinto/plugins/accounts/accountmail", true},
		{"plugins/accounts/people", "quinto/plugins/kit/profiles", false},
		{"plugins/webhook", "quinto/cluster", true},
		{"plugins/webhook", "quinto/plugins/standard", true},
		{"plugins/standard", "quinto/plugins/webhook", false},
		{"cmd/quinto", "quinto/plugins/standard", false},
		{"cmd/quinto", "quinto/plugins/webhook", true},
		{"cmd/command", "quinto/plugins/standard", true},
		{"cmd/command", "quinto/plugins/accounts", true},
		{"node", "quinto/plugins/prometheus", true},
		{"node", "quinto/plugins/dispatch", false},
		{"api/plan", "quinto/plugins/history", true},
		{"scripts/faults", "quinto/plugins/webhook", false},
		{"plugins/accounts", "quinto/api/config", true},
		{"plugins/kit/rate", "quinto/internal/setting", true},
		{"plugins/changes", "quinto/api/query", true},
		{"plugins/changes", "quinto/node", true},
		{"plugins/changes", "quinto/fsm/canon", false},
		{"plugins/kit/mailer/mailtest", "quinto/internal/servers", false},
		{"plugins", "quinto/internal/setting", false},
		{"plugins", "quinto/api", true},
		{"internal/setting", "quinto/fsm", true},
		{"internal/trace", "quinto/fsm/canon", true},
		{"internal/trace", "quinto/api/config", true},
		{"node", "quinto/cmd/command", true},
		{"cmd/command", "quinto/internal/servers", true},
		{"scripts/conformance", "quinto/fsm/canon", false},
		{"elsewhere", "fmt", true},
	}
	for _, c := range cases {
		if got := checkImports(c.from, []string{c.imported}); (len(got) > 0) != c.refused {
			t.Errorf("%s imports %s: %q, want refused = %v", c.from, c.imported, got, c.refused)
		}
	}
}
