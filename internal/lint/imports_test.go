package lint

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os/exec"
	"slices"
	"strings"
	"testing"
)

const module = "quinto"

// importRule says what a package may import from the project. With `/*`, the rule is for each
// package directly below a folder, and `*` in allowed stands for every package.
type importRule struct {
	from    string
	allowed []string
	why     string
}

// importRules say which package may import which. Every package may use fsm/canon. The
// first rule that matches a package counts, and a package without a rule is refused.
var importRules = []importRule{
	{"cmd/quinto", []string{"cmd/command", "plugins/*"}, "main only calls cmd/command, so a binary with other plugins needs only ten lines"},
	{"cmd/command", []string{"node", "api/attach/files", "fsm", "fsm/store", "cluster", "api", "plugins", "plugins/*", "internal/config", "internal/certs", "node/transfer", "node/transfer/sheet", "node/backup"}, "a command asks the running node, or uses the files of a stopped one"},
	{"node", []string{"internal/audit", "api/query/index", "api/attach/links", "api/attach/files", "fsm", "fsm/store", "cluster", "api", "api/*", "plugins", "plugins/*", "internal/config", "internal/certs", "node/transfer", "node/backup", "internal/trace", "internal/acme"}, "the node connects all parts, but does not depend on scripts and test tools"},
	{"node/nodetest", []string{"node", "internal/config", "internal/freeport", "plugins"}, "tests open a node in the same way as the program"},
	{"fsm/store", nil, "the store is below everything else: it only knows bytes"},
	{"fsm", []string{"fsm/store"}, "everything that decides or serves is above the state machine; otherwise it could make replicas differ"},
	{"cluster/raftlog", []string{"fsm"}, "the log on the disk only knows records and checksums"},
	{"cluster", []string{"cluster/raftlog", "fsm", "fsm/store", "internal/config", "internal/certs", "internal/trace"}, "cluster replicates commands, serves views, and passes the store's snapshots to Raft; it uses api only through interfaces that the caller declares"},
	{"api", []string{"internal/audit", "api/*", "plugins", "fsm", "internal/config", "plugins/kit/fairqueue", "internal/trace"}, "api uses cluster only through small interfaces of its own, so that it can be tested without a cluster"},
	{"api/attach", []string{"api/plan", "api/cors", "plugins", "fsm", "internal/config", "api/attach/files", "api/attach/links", "api/protocol", "plugins/kit/fairqueue"}, "files pass between a connection and the store; what is allowed is decided by a plan"},
	{"api/live", []string{"plugins/kit/basis", "api/watch", "api/cors", "api/protocol", "plugins", "fsm", "plugins/kit/fairqueue"}, "streams decide what is visible and send it; the HTTP port passes them connections"},
	{"api/resource", []string{"internal/audit", "api/attach/links", "api/watch", "api/search", "api/plan", "api/reply", "api/batch", "api/session", "api/ticket", "api/identity", "api/admission", "api/query", "api/cors", "api/protocol", "plugins", "fsm", "internal/config", "plugins/kit/fairqueue", "internal/trace"}, "what Kinto's requests mean is in one place, without HTTP and without the cluster"},
	{"api/watch", []string{"plugins/kit/basis", "api/query/index", "api/query/words", "api/plan", "api/reply", "api/kinds", "api/session", "api/ticket", "api/identity", "api/query", "api/protocol", "plugins", "fsm"}, "who may see a change follows from who may GET the object"},
	{"api/search", []string{"api/query/words", "api/plan", "api/identity", "api/admission", "api/query", "api/protocol", "fsm"}, "a search reads what a GET may, and finds it in texts"},
	{"api/plan", []string{"plugins/kit/reserved", "internal/audit", "plugins/kit/basis", "plugins/kit/profiles", "plugins/kit/rate", "api/query/words", "api/query/index", "api/attach/links", "api/reply", "api/batch", "api/kinds", "api/routes", "api/schema", "api/jsonpatch", "api/session", "api/ticket", "api/identity", "api/admission", "api/query", "api/openapi", "api/colander", "api/cors", "api/protocol", "plugins", "fsm", "internal/config", "api/schema/jsonschema"}, "what a request does is decided in one place, on one state, without effects"},
	{"api/reply", []string{"api/cors", "api/protocol", "api/wire", "fsm"}, "an answer in the log has to be complete without the request"},
	{"api/batch", []string{"api/colander", "api/cors", "api/protocol", "plugins"}, "a batch is several requests, and knows nothing about their meaning"},
	{"api/kinds", []string{"api/colander", "api/schema", "plugins", "fsm", "internal/config"}, "the kinds are a table: data that comes from a file has to fit it too"},
	{"api/schema", []string{"api/colander", "plugins", "fsm", "api/schema/jsonschema"}, "a schema checks data, whoever sends it"},
	{"api/jsonpatch", []string{"api/colander", "plugins"}, "a patch changes a document, whoever owns it"},
	{"api/colander", []string{"plugins"}, "Kinto's checks of JSON values are the same for every body"},
	{"api/routes", []string{"plugins"}, "a path leads to an endpoint, whoever asks for it"},
	{"api/ticket", []string{"plugins/kit/basis", "api/protocol", "api/session", "plugins", "fsm", "plugins/kit/fairqueue"}, "tickets are endpoints like those of plugins"},
	{"api/session", []string{"api/protocol", "plugins/kit/basis", "api/identity", "internal/config", "plugins", "fsm", "plugins/kit/fairqueue"}, "sessions are endpoints like those of plugins"},
	{"api/identity", []string{"plugins/kit/basis", "api/protocol", "plugins", "fsm"}, "who a user is depends on credentials and groups, not on the request"},
	{"api/admission", []string{"plugins", "fsm", "plugins/kit/fairqueue"}, "who goes next depends on the sender and the size, not on the meaning of a request"},
	{"api/cors", []string{"api/protocol", "internal/config"}, "browsers need the same headers for every endpoint"},
	{"api/protocol", []string{"api/wire", "fsm"}, "requests, answers and errors are plain values that everybody above can use"},
	{"api/wire", []string{"fsm"}, "an encoding knows fields, not their meaning"},
	{"api/openapi", nil, "the API description is made from rows that the caller passes"},
	{"api/auth", []string{"plugins", "fsm", "internal/config"}, "an authenticator needs credentials and views, but not routes"},
	{"api/query", []string{"api/query/fieldpath", "api/query/words", "fsm"}, "filters, sorting and pages are pure functions"},
	{"plugins", []string{"fsm", "internal/config"}, "a plugin's author must not need the server"},
	{"plugins/*", []string{"plugins/kit/reserved", "plugins/kit/basis", "plugins", "plugins/kit/rate", "fsm", "api", "api/query", "internal/config", "plugins/kit/accountmail", "plugins/kit/mailer", "plugins/kit/profiles", "plugins/kit/trusted", "plugins/kit/outbound", "plugins/kit/fairqueue"}, "a plugin is one folder, and uses neither other plugins nor the cluster"},
	{"api/attach/files", []string{"fsm"}, "files are bytes with names; the node says who the peers are, and which files the state names"},
	{"api/attach/links", []string{"fsm"}, "which record has which file is part of the state, wherever the bytes are"},
	{"api/query/index", []string{"api/query/fieldpath", "fsm", "api/query", "api/query/words"}, "an index is made from the state and proposes objects for a query; who may see them is decided above"},
	{"fsm/canon", nil, "every package may use canonical JSON, so it uses no other package"},
	{"api/query/fieldpath", nil, "indexes and queries must mean the same field by a name"},
	{"api/query/words", []string{"api/query/fieldpath"}, "indexes and queries must find the same words in a text"},
	{"api/schema/jsonschema", nil, "JSON Schema only needs values"},
	{"internal/config", nil, "settings are plain data, and do not depend on the parts that use them"},
	{"internal/certs", nil, "certificates and keys do not depend on the parts that use them"},
	{"internal/acme", []string{"internal/certs", "internal/config"}, "getting certificates does not depend on what the port serves"},
	{"internal/audit", nil, "the audit log keeps lines; what gets one is decided above"},
	{"internal/trace", nil, "every floor above the state machine adds steps to a trace"},
	{"plugins/kit/fairqueue", nil, "who goes next depends on earlier use, not on the request"},
	{"plugins/kit/accountmail", []string{"plugins/kit/mailer", "plugins/kit/profiles", "plugins/kit/trusted", "internal/config", "plugins", "plugins/kit/rate", "fsm"}, "accounts and invitations send their mails in the same way"},
	{"plugins/kit/mailer", []string{"plugins", "fsm"}, "a mail is sent in the same way, whichever plugin wrote it"},
	{"plugins/kit/mailer/mailtest", []string{"internal/freeport", "internal/servers"}, "the SMTP server of tests must not depend on the code that is tested"},
	{"plugins/kit/basis", []string{"fsm"}, "whether something still gives access depends on the state, not on who asks"},
	{"plugins/kit/profiles", []string{"plugins/kit/basis", "fsm"}, "what is known about a user is part of the state, whichever policy signs the user in"},
	{"plugins/kit/reserved", []string{"fsm"}, "which names carry rights is the same for accounts, groups and buckets, and for an import"},
	{"plugins/kit/rate", []string{"plugins", "internal/config"}, "a rate depends on settings and earlier requests"},
	{"plugins/kit/trusted", nil, "whether a URL matches a pattern does not depend on what it is for"},
	{"plugins/kit/outbound", nil, "a call to a receiver does not depend on who makes it"},
	{"node/transfer", []string{"plugins/kit/reserved", "plugins/kit/basis", "plugins/kit/profiles", "api/attach/files", "api/attach/links", "fsm", "api/kinds"}, "imported data must follow Kinto's rules about kinds and ids, and go through the log"},
	{"node/transfer/sheet", nil, "what a file means depends on its text and on a schema, not on the node"},
	{"node/backup", []string{"api/attach/files", "api/attach/links", "fsm", "fsm/store"}, "an archive is bytes from the store; what happens with it is decided above"},
	{"internal/testcluster", []string{"*"}, ""},
	{"internal/servers", []string{"internal/freeport"}, "starting other programs must not depend on the code that is tested"},
	{"internal/clients", []string{"internal/checker"}, "test clients know the protocol and the history; the caller says how to reach nodes"},
	{"internal/checker", nil, "the checker must not depend on the code that it checks"},
	{"internal/freeport", nil, "free ports for tests must not depend on what is tested"},
	{"internal/mutants", nil, "planted faults are texts, and only need the names of files"},
	{"internal/lint", nil, "the rules must not depend on the code that they check"},
	{"scripts/*", []string{"*"}, ""},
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
	{"time", []string{"fsm"}, false, "Apply must have the same result on every node and in every replay: take the time from the command (Txn.Now)"},
	{"math/rand", []string{"fsm", "fsm/store"}, false, "random numbers make replicas differ: the leader must make them and put them into the command"},
	{"crypto/rand", []string{"fsm", "fsm/store"}, false, "random numbers make replicas differ: the leader must make them and put them into the command"},
	{"github.com/google/uuid", []string{"fsm", "fsm/store"}, false, "new ids are random: the leader must make them and put them into the command"},
	{"net", []string{"fsm", "fsm/store"}, false, "the state machine must not use the network: what it needs is in the command"},
	{"github.com/gofiber", []string{"api", "plugins/*", "scripts/*"}, true, "Fiber reuses its buffers after the handler: copy the bytes in the handler, and pass no Fiber context on"},
}

func matches(pattern, path string) bool {
	if folder, ok := strings.CutSuffix(pattern, "/*"); ok {
		rest, below := strings.CutPrefix(path, folder+"/")
		return below && !strings.Contains(rest, "/")
	}
	return pattern == "*" || pattern == path
}

func matchesAny(patterns []string, path string) bool {
	return slices.ContainsFunc(patterns, func(pattern string) bool { return matches(pattern, path) })
}

// checkImports returns what is wrong with the imports of the package at path, which is relative
// to the module.
func checkImports(path string, imports []string) []string {
	var found []string
	row := slices.IndexFunc(importRules, func(a importRule) bool { return matches(a.from, path) })
	if row < 0 {
		return []string{fmt.Sprintf("%s is not in the table of internal/lint: add what it may import, and why", path)}
	}
	for _, imported := range imports {
		if own, ok := strings.CutPrefix(imported, module+"/"); ok {
			if own != "fsm/canon" && !matchesAny(importRules[row].allowed, own) {
				found = append(found, fmt.Sprintf("%s must not import %s: %s", path, own, importRules[row].why))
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

type listedPackage struct {
	ImportPath string
	Imports    []string
}

func listPackages(t *testing.T) []listedPackage {
	t.Helper()
	command := exec.Command("go", "list", "-e", "-json=ImportPath,Imports", "./...")
	command.Dir = root
	var complaint bytes.Buffer
	command.Stderr = &complaint
	out, err := command.Output()
	if err != nil {
		t.Fatalf("go list: %v\n%s", err, complaint.String())
	}
	var all []listedPackage
	for decoder := json.NewDecoder(bytes.NewReader(out)); ; {
		var p listedPackage
		if err := decoder.Decode(&p); errors.Is(err, io.EOF) {
			return all
		} else if err != nil {
			t.Fatal(err)
		}
		all = append(all, p)
	}
}

// Packages only import what the table allows. The error says why.
func TestImports(t *testing.T) {
	for _, p := range listPackages(t) {
		for _, problem := range checkImports(strings.TrimPrefix(p.ImportPath, module+"/"), p.Imports) {
			t.Error(problem)
		}
	}
}

func TestImportRulesFindMistakes(t *testing.T) {
	cases := []struct {
		from, imported string
		refused        bool
	}{
		{"fsm", "time", true},
		{"fsm/store", "time", false},
		{"fsm", "math/rand/v2", true},
		{"fsm/store", "crypto/rand", true},
		{"fsm", "net/http", true},
		{"fsm", "quinto/fsm/store", false},
		{"fsm/store", "quinto/fsm", true},
		{"fsm", "quinto/fsm/canon", false},
		{"fsm", "quinto/internal/config", true},
		{"cluster", "quinto/fsm", false},
		{"cluster", "quinto/api", true},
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
		{"plugins/webhook", "quinto/cluster", true},
		{"plugins", "quinto/api", true},
		{"internal/config", "quinto/fsm", true},
		{"internal/testcluster", "quinto/cluster", false},
		{"cmd/command", "quinto/internal/testcluster", true},
		{"scripts/conformance", "quinto/fsm/canon", false},
		{"elsewhere", "fmt", true},
	}
	for _, c := range cases {
		if got := checkImports(c.from, []string{c.imported}); (len(got) > 0) != c.refused {
			t.Errorf("%s imports %s: %q, want refused = %v", c.from, c.imported, got, c.refused)
		}
	}
}
