package command

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

func TestImportAndExportOfOneCollection(t *testing.T) {
	dir := t.TempDir()
	ini, data := filepath.Join(dir, "k.ini"), filepath.Join(dir, "data")
	plainINI(t, ini)
	t.Setenv("KINTO_EXPERIMENTAL_COLLECTION_SCHEMA_VALIDATION", "true")
	t.Setenv("KINTO_BATCH_MAX_REQUESTS", "2")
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
	take(1, `line 3: "n": 'many' is not of type`, "b/strict", "a.csv", "n\n1\nmany")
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
