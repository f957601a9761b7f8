package command

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"
)

func TestImportAndExportOfOneCollection(t *testing.T) {
	dir := t.TempDir()
	ini, data := filepath.Join(dir, "k.ini"), filepath.Join(dir, "data")
	plainINI(t, ini)
	t.Setenv("KINTO_EXPERIMENTAL_COLLECTION_SCHEMA_VALIDATION", "true")
	t.Setenv("KINTO_BATCH_MAX_REQUESTS", "2")
	t.Setenv("KINTO_INCLUDES", "kinto.plugins.history") // its entries lie between the records of a batch
	p := startProgram(t, "--ini", ini, "--data", data, "--port", "0")
	send(t, "PUT", p.url+"buckets/b", "")
	send(t, "PUT", p.url+"buckets/b/collections/c", "")
	send(t, "PUT", p.url+"buckets/b/collections/copy", "")
	send(t, "PUT", p.url+"buckets/b/collections/strict", `{"data":{"schema":{"properties":{"n":{"type":"number"}}}}}`)
	do := func(want int, says string, args ...string) string {
		t.Helper()
		code, out, stderr := run(t, append(args, "--ini", ini, "--data", data)...)
		if code != want || !strings.Contains(out+stderr, says) {
			t.Fatalf("%q: exit %d: %s %s, want %d and %q", args, code, out, stderr, want, says)
		}
		return out
	}
	take := func(want int, says, collection, name, content string, flags ...string) {
		t.Helper()
		if err := os.WriteFile(filepath.Join(dir, name), []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
		do(want, says, append([]string{"import", "--collection", collection, "--from", filepath.Join(dir, name)}, flags...)...)
	}
	records := func(collection string) string {
		t.Helper()
		return regexp.MustCompile(`,?"last_modified":\d+`).ReplaceAllString(do(0, "", "export", "--collection", collection), "")
	}

	excel := "id;city;price\r\na;K\xf6ln;1,5\r\nb;Oslo;2\r\nc;Rome;3\r\n"
	take(1, "line 2 is not utf-8", "b/c", "a.csv", excel)
	take(1, "there is no collection", "b/none", "a.csv", "id\na")
	take(1, "line 3: it has 2 cells", "b/c", "a.csv", "id\na\nb,1", "--separator=,")
	take(1, `line 3: 400 Invalid parameters: n: 'many' is not of type`, "b/strict", "a.csv", "n\n1\nmany")
	take(1, "has no records", "b/c", "a.csv", "id,city\n")
	take(0, "3 to write", "b/c", "a.csv", excel, "--encoding=windows-1252", "--dry-run")
	if got := records("b/c") + records("b/strict"); got != "" {
		t.Fatalf("written in spite of a refusal: %s", got)
	}
	take(0, "3 written", "b/c", "a.csv", excel, "--encoding=windows-1252")
	take(0, "0 written, 3 the same", "b/c", "a.csv", excel, "--encoding=windows-1252")
	odd := `{"id":"a","example.com":"10001","deleted":true,"schema":"=1+1","":null,"big":18446744073709551615}`
	take(0, "1 kept", "b/c", "a.jsonl", odd)
	take(0, "1 written", "b/c", "a.jsonl", odd, "--existing=merge")
	want := records("b/c")
	for _, part := range []string{`"city":"K\u00F6ln","price":1.5`, odd[len(`{"id":"a",`) : len(odd)-1]} {
		if !strings.Contains(want, part) {
			t.Errorf("%s lacks %s", want, part)
		}
	}
	take(0, "3 written", "b/copy", "a.csv", do(0, "1,5", "export", "--collection", "b/c", "--format", "csv", "--separator", ";"))
	if got := records("b/copy"); got != want {
		t.Errorf("%s, want %s", got, want)
	}
	take(0, "1 written", "b/strict", "a.csv", "id,N\nx,1")
	take(0, "1 the same", "b/strict", "a.jsonl", do(0, `"schema":`, "export", "--collection", "b/strict"), "--existing=replace")
	p.end(t)
	take(1, "start the node first", "b/c", "a.csv", "id\nnew")
	if got := records("b/c"); got != want {
		t.Errorf("a stopped node exports %s, want %s", got, want)
	}
	do(2, "--format needs --collection", "export", "--format", "csv")
	do(2, "BUCKET/COLLECTION", "export", "--collection", "c")
}

// rowsIn writes a file with the records r2, r3 and so on, each in the line of its number.
func rowsIn(t *testing.T, count int, note string) string {
	t.Helper()
	file, text := filepath.Join(t.TempDir(), "rows.csv"), []byte("id,note\n")
	for i := range count {
		text = fmt.Appendf(text, "r%d,%s\n", i+2, note)
	}
	if err := os.WriteFile(file, text, 0o600); err != nil {
		t.Fatal(err)
	}
	return file
}

// stops imports a file into b/c, which must fail, say something, and leave so many records.
func (s *site) stops(file string, left int, says ...string) {
	s.t.Helper()
	code, out, stderr := run(s.t, "import", "--data", s.data, "--collection", "b/c", "--from", file)
	for _, part := range says {
		if code != ExitFailure || !strings.Contains(out+stderr, part) {
			s.t.Errorf("exit %d: %.600s %s, want %q", code, out, stderr, part)
		}
	}
	if got := strings.Count(good(s.t, "export", "--data", s.data, "--collection", "b/c"), "\n"); got != left {
		s.t.Errorf("%d records, want %d", got, left)
	}
}

func withCollection(t *testing.T, settings ...string) *site {
	t.Helper()
	s := newSite(t, settings...).start()
	send(t, "PUT", s.url+"buckets/b", "")
	send(t, "PUT", s.url+"buckets/b/collections/c", "")
	return s
}

func TestAnImportBeyondAQuotaWritesNothing(t *testing.T) {
	t.Parallel()
	s := withCollection(t, "quinto.quota_bucket_bytes = 1550000")
	defer s.end(t)
	note := strings.Repeat("x", 20_000) // neither one batch nor one call is beyond it
	s.stops(rowsIn(t, 80, note), 0, "line 81: 507", "nothing was written")
	s.do("60 written", "import", "--collection", "b/c", "--from", rowsIn(t, 60, note))
}

func TestAnImportAsksTheGatekeeperFirstAndSaysWhereItStopped(t *testing.T) {
	t.Parallel()
	var line, allowed, status atomic.Int32 // how often it still allows this line, and what it answers then
	line.Store(30)
	gate := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if question, _ := io.ReadAll(r.Body); strings.Contains(string(question), fmt.Sprintf(`"r%d"`, line.Load())) && allowed.Add(-1) < 0 {
			http.Error(w, `{"message":"not this one"}`, int(status.Load()))
		}
	}))
	defer gate.Close()
	s := withCollection(t, "event_listeners = gate", "event_listeners.gate.use = quinto.gatekeeper", "event_listeners.gate.url = "+gate.URL,
		"event_listeners.gate.secret = whsec_"+strings.Repeat("A", 32))
	defer s.end(t)
	file := rowsIn(t, 60, "x")
	status.Store(http.StatusForbidden)
	s.stops(file, 0, "line 30: 403 Forbidden: not this one", "1 refused", "nothing was written")
	status.Store(http.StatusBadGateway)
	s.stops(file, 0, "nothing was written: 503")
	allowed.Store(1)
	s.stops(file, 25, "25 written", "the rows before line 27 are written, lines 27 to 51 may be, and no others")
	allowed.Store(1)
	status.Store(http.StatusForbidden)
	line.Store(55)
	s.stops(file, 50, "line 55: 403", "25 written, 25 the same", "1 refused", "the rows before line 52 are written, and no others")
}

func TestAnImportWaitsAtARateLimit(t *testing.T) {
	t.Parallel()
	s := withCollection(t, "quinto.rate_user = 2/1")
	defer s.end(t)
	s.do("60 written", "import", "--collection", "b/c", "--from", rowsIn(t, 60, "x"))
}

func TestAnImportRefusesAFileThatIsTooLarge(t *testing.T) {
	file := rowsIn(t, 1, "x")
	if err := os.Truncate(file, maxImportBytes+1); err != nil {
		t.Fatal(err)
	}
	if _, err := new(recordsFlags).text(nil, file); err == nil || !strings.Contains(err.Error(), "more than 100 MiB") {
		t.Error(err)
	}
}

func TestAnImportFollowsTheSchemaOfTheBucket(t *testing.T) {
	t.Parallel()
	s := withCollection(t, "kinto.experimental_collection_schema_validation = true")
	defer s.end(t)
	send(t, "PUT", s.url+"buckets/b", `{"data":{"record:schema":{"properties":{"note":{"type":"string","minLength":5}}}}}`)
	s.stops(rowsIn(t, 1, "7"), 0, "line 2: 400", "too short")
	s.do("1 written", "import", "--collection", "b/c", "--from", rowsIn(t, 1, "10001"))
}

func TestAFurtherSheetKeepsTheNamesAndTextsOfStoredRecords(t *testing.T) {
	t.Parallel()
	s, file := withCollection(t), filepath.Join(t.TempDir(), "a.csv")
	defer s.end(t)
	send(t, "PUT", s.url+"buckets/b/collections/c/records/a", `{"data":{"zip":"01234","Sepal.Length":5,"n":1}}`)
	if err := os.WriteFile(file, []byte("id,zip,Sepal.Length,n\nb,10002,6,2"), 0o600); err != nil {
		t.Fatal(err)
	}
	s.do(`"zip" has texts, as in the stored records`, "import", "--collection", "b/c", "--from", file)
	s.do(`"zip":"10002","Sepal.Length":6,"n":2`, "export", "--collection", "b/c")
}

func TestASchemaCannotSteerTheTerminalOfAnImport(t *testing.T) {
	t.Parallel()
	s := withCollection(t, "kinto.experimental_collection_schema_validation = true")
	defer s.end(t)
	send(t, "PUT", s.url+"buckets/b/collections/c", `{"data":{"schema":{"required":["\u001b[2J"]}}}`)
	s.stops(rowsIn(t, 1, "x"), 0, `line 2: "400`)
}
