package command

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"quinto/node"
)

// readsAll lets an import over HTTP see the tombstones of buckets.
const readsAll = "kinto.bucket_read_principals = system.Authenticated"

// scripts/import/run does the same and more with Kinto and PostgreSQL.
func TestImportAgainAfterDeletions(t *testing.T) {
	t.Parallel()
	for _, way := range []string{"file", "HTTP"} {
		s, to, file := newSite(t, readsAll).start(), newSite(t).start(), filepath.Join(t.TempDir(), "export")
		each := func(at *site, method string, paths ...string) {
			t.Helper()
			for _, path := range paths {
				if status, body := send(t, method, at.url+"buckets/"+path, ""); status > 201 {
					t.Fatal(way, method, path, status, body)
				}
			}
		}
		move := func(want int, says ...string) {
			t.Helper()
			from := s.url
			if way == "file" {
				from = file
				s.do("", "export", "--to", file)
			}
			code, out, errs := run(t, "import", "--from", from, "--auth", "alice:secret", "--data", to.data)
			for _, text := range says {
				if code != want || !strings.Contains(out, text) {
					t.Fatalf("%s: exit %d, want %d and %q: %s%s", way, code, want, text, out, errs)
				}
			}
		}
		fill := func(bucket, record string) {
			each(s, "PUT", bucket, bucket+"/collections/c", bucket+"/collections/c/records/"+record)
		}
		for _, bucket := range []string{"deleted", "again", "used"} {
			fill(bucket, "old")
		}
		each(s, "PUT", "again/groups/g")
		each(to, "PUT", "own")
		move(ExitOK, " 0 differ")

		each(s, "DELETE", "deleted", "again")
		fill("again", "new")
		move(ExitOK, " 0 differ", "in the source: /buckets/deleted\n", "/buckets/again/groups/g\n", "1 of /buckets/again/collections/c/records\n")
		move(ExitOK, "\n0 written")

		each(to, "PUT", "used/collections/c/records/own")
		each(s, "PUT", "own")
		each(s, "DELETE", "used", "own")
		move(ExitFailure, "did not come from there: /buckets/used/collections/c/records/own;")
		move(ExitFailure, "did not come from there: /buckets/own;")
		out := good(t, "export", "--data", to.data)
		if strings.Contains(out, "/records/old") || strings.Contains(out, "/buckets/deleted/") || strings.Contains(out, "/groups/g") {
			t.Errorf("%s: %s", way, out)
		}
		each(to, "GET", "own", "used/collections/c/records/own", "again/collections/c/records/new")
	}
}

func TestImportOfAnOlderExportDeletesNothing(t *testing.T) {
	t.Parallel()
	s, to, dir := newSite(t).start(), newSite(t).start(), t.TempDir()
	older, newer := filepath.Join(dir, "older"), filepath.Join(dir, "newer")
	s.attach("a", "text")
	s.do("", "export", "--to", older)
	send(t, "PUT", s.url+records+"/b", "")
	send(t, "PUT", s.url+"buckets/later", "")
	s.do("", "export", "--to", newer)
	to.do(" 0 differ", "import", "--from", newer)
	if code, out, _ := run(t, "import", "--from", older, "--data", to.data); code != ExitFailure || !strings.Contains(out, "\n0 written") {
		t.Error(code, out)
	}
}

// lens shows a site to an import, and counts what is read. With edit it answers as Kinto would.
type lens struct {
	url             string
	requests, bytes atomic.Int64
	edit            atomic.Pointer[func(path, body string) string]
}

func newLens(s *site) *lens {
	l := &lens{}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		q, _ := http.NewRequest(r.Method, strings.TrimSuffix(s.url, "/v1/")+r.RequestURI, nil)
		q.Header.Set("Authorization", r.Header.Get("Authorization"))
		answer, err := http.DefaultClient.Do(q)
		if err != nil {
			w.WriteHeader(http.StatusBadGateway)
			return
		}
		defer answer.Body.Close()
		raw, _ := io.ReadAll(answer.Body)
		body := string(raw)
		if edit := l.edit.Load(); edit != nil {
			body = (*edit)(r.URL.Path, body)
		}
		l.requests.Add(1)
		l.bytes.Add(int64(len(body)))
		for _, name := range []string{"ETag", "Next-Page", "Total-Objects"} {
			w.Header().Set(name, answer.Header.Get(name))
		}
		w.WriteHeader(answer.StatusCode)
		_, _ = io.WriteString(w, body)
	}))
	s.t.Cleanup(server.Close)
	l.url = server.URL
	return l
}

func (l *lens) shows(edit func(path, body string) string) { l.edit.Store(&edit) }

// imports runs an import as alice. It must end with code, and print all texts.
func (s *site) imports(code int, from string, flags []string, texts ...string) {
	s.t.Helper()
	got, out, errs := run(s.t, append([]string{"import", "--from", from, "--auth", "alice:secret", "--data", s.data}, flags...)...)
	for _, text := range append(texts, "") {
		if got != code || !strings.Contains(out+errs, text) {
			s.t.Fatalf("exit %d, want %d and %q: %s%s", got, code, text, out, errs)
		}
	}
}

// has checks whether the export of a site has a text.
func (s *site) has(text string, want bool) {
	s.t.Helper()
	if strings.Contains(good(s.t, "export", "--data", s.data), text) != want {
		s.t.Errorf("%s in the export: %v", text, !want)
	}
}

func (s *site) put(path, body string) {
	s.t.Helper()
	if status, answer := send(s.t, "PUT", s.url+path, body); status > 201 {
		s.t.Fatal(path, status, answer)
	}
}

func TestImportOverHTTPReadsTheEndOfALongListAndFindsErasures(t *testing.T) {
	t.Parallel()
	s, to := newSite(t, "kinto.batch_max_requests = 1000").start(), newSite(t).start()
	s.put("buckets/b", "")
	s.put("buckets/b/collections/c", `{"permissions":{"read":["ann"]}}`)
	s.put(records+"/first", `{"permissions":{"read":["ann","bob"]}}`)
	s.put("buckets/b/collections/d", `{"data":{"deleted":true,"why":"a field"}}`)
	parts := make([]string, 1000)
	for n := range parts {
		parts[n] = fmt.Sprintf(`{"method":"PUT","path":"/%s/r%d","body":{"data":{"text":%q}}}`, records, n, strings.Repeat("x", 200))
	}
	send(t, "POST", s.url+"batch", `{"requests":[`+strings.Join(parts, ",")+`]}`)
	l := newLens(s)
	to.imports(ExitOK, l.url, nil)
	to.has(`"why":"a field"`, true)

	s.put(records+"/r1", `{"data":{"text":"changed"}}`)
	send(t, "DELETE", s.url+records+"/r2", "")
	l.requests.Store(0)
	l.bytes.Store(0)
	to.imports(ExitOK, l.url, []string{"--bucket", "b"}, "\n2 written", "in 1 long lists")
	if requests, bytes := l.requests.Load(), l.bytes.Load(); requests > 30 || bytes > 120_000 {
		t.Errorf("%d requests, %d bytes", requests, bytes)
	}

	s.put(records+"/past", `{"data":{"last_modified":1000}}`)
	to.imports(ExitOK, l.url, nil, "\n1 written")

	// DELETE /__user_data__ of Kinto changes no last_modified.
	l.shows(func(_, body string) string { return strings.ReplaceAll(body, `,"bob"`, "") })
	to.imports(ExitOK, l.url, nil, "\n1 written")
	to.has(`"bob"`, false)
	l.shows(func(_, body string) string { return strings.NewReplacer(`,"bob"`, "", `"ann"`, "").Replace(body) })
	to.imports(ExitOK, l.url, nil, "\n2 written")
	to.has(`"ann"`, false)
}

func TestImportOverHTTPTakesNothingHiddenForAbsent(t *testing.T) {
	t.Parallel()
	s, to := newSite(t).start(), newSite(t).start()
	s.attach("a", "text")
	l := newLens(s)
	l.shows(func(path, body string) string {
		if strings.HasSuffix(path, "/records/a") {
			return regexp.MustCompile(`"permissions":\{[^}]*}`).ReplaceAllString(body, `"permissions":{}`)
		}
		return body
	})
	to.imports(ExitFailure, l.url, nil, "/records/a: the server shows its permissions only")
	to.imports(ExitOK, l.url, []string{"--allow-hidden-permissions"})

	to.imports(ExitOK, l.url, []string{"--auth", "alice:mistyped"}) // with basicauth that is another user
	l.shows(func(_, body string) string { return strings.Replace(body, `"user":`, `"nobody":`, 1) })
	to.imports(ExitFailure, l.url, nil, "the password is wrong")
	to.has(`/records/a"`, true)
}

func TestImportTakesAwayAFileThatTheSourceHasRemoved(t *testing.T) {
	t.Parallel()
	s, to := newSite(t).start(), newSite(t).start()
	removed, stays := s.attach("a", "passport"), s.attach("b", "text")
	to.imports(ExitOK, s.url, []string{"--attachments"})
	send(t, "DELETE", s.url+records+"/a/attachment", "")
	send(t, "PATCH", s.url+records+"/b", `{"data":{"n":1}}`)
	to.imports(ExitOK, s.url, nil)
	to.serves(removed, noFile, stays, "text")
}

func TestImportWithOverwriteUndoesATrial(t *testing.T) {
	t.Parallel()
	s, to := newSite(t).start(), newSite(t)
	replaced(t, filepath.Join(to.data, node.SettingsFile), "= kinto_attachment", "= kinto_attachment kinto.plugins.history")
	to.start()
	s.attach("a", "text")
	to.imports(ExitOK, s.url, nil)
	send(t, "DELETE", to.url+"buckets/b/collections/c", "")
	to.imports(ExitFailure, s.url, nil, "--overwrite replaces it")
	to.imports(ExitOK, s.url, []string{"--overwrite"})
	to.put(records+"/trial", "")
	to.imports(ExitFailure, s.url, nil, "and stay: trial")
	send(t, "DELETE", to.url+records+"/trial", "")
	to.imports(ExitOK, s.url, nil, "\n0 written")
	to.imports(ExitOK, s.url, []string{"--full"}, "\n0 written")
	to.has(`/records/a"`, true)
}

func TestImportGivesNothingOfThisClusterToANewOwner(t *testing.T) {
	t.Parallel()
	s, to := newSite(t).start(), newSite(t).start()
	s.put("buckets/b", "")
	l := newLens(s)
	to.imports(ExitOK, l.url, nil)
	to.put("buckets/b/collections/c", "")
	send(t, "DELETE", s.url+"buckets/b", "")
	s.put("buckets/b", "")
	l.shows(func(_, body string) string { return strings.ReplaceAll(body, `["basicauth:`, `["eve:`) })
	to.imports(ExitFailure, l.url, nil, "none of its old writers", "/buckets/b/collections/c")
	l.shows(func(_, body string) string { return strings.ReplaceAll(body, `["basicauth:`, `["eve:","basicauth:`) })
	to.put("buckets/b", `{"data":{"changed":"here"}}`)
	time.Sleep(2 * time.Millisecond) // so that the source is later
	s.put("buckets/b", "")
	to.imports(ExitFailure, l.url, nil, "refused /buckets/b: its new permissions", "/buckets/b/collections/c")
	to.has(`"eve:`, false)
}

func TestImportGivesNoOldRightsToAGroupOfANewBucket(t *testing.T) {
	t.Parallel()
	s, to := newSite(t, readsAll).start(), newSite(t).start()
	s.put("buckets/team", "")
	to.imports(ExitOK, s.url, nil)
	to.put("buckets/own", `{"permissions":{"read":["/buckets/team/groups/g"]}}`)
	send(t, "DELETE", s.url+"buckets/team", "")
	to.imports(ExitOK, s.url, nil)
	s.put("buckets/team", "")
	s.put("buckets/team/groups/g", `{"data":{"members":["eve"]}}`)
	to.imports(ExitFailure, s.url, nil, "would get the old rights on /buckets/own;")
}

// Between two imports no tombstone is seen. Only the writers tell that it is another group.
func TestImportGivesNoOldRightsToAGroupOfANewOwner(t *testing.T) {
	t.Parallel()
	s, to := newSite(t).start(), newSite(t).start()
	s.put("buckets/team", "")
	s.put("buckets/team/groups/g", "")
	l := newLens(s)
	to.imports(ExitOK, l.url, nil)
	to.put("buckets/own", `{"permissions":{"read":["/buckets/team/groups/g"]}}`)
	s.put("buckets/team/groups/g", `{"data":{"members":["bob"]}}`)
	to.imports(ExitOK, l.url, nil)
	to.has(`"bob"`, true)
	send(t, "DELETE", s.url+"buckets/team/groups/g", "")
	s.put("buckets/team/groups/g", `{"data":{"members":["eve"]}}`)
	l.shows(func(path, body string) string {
		if strings.HasSuffix(path, "/groups/g") {
			return strings.ReplaceAll(body, `["basicauth:`, `["eve:`)
		}
		return body
	})
	to.imports(ExitFailure, l.url, nil, "would get the old rights on /buckets/own;")
	to.has(`"eve"`, false)
}

func TestImportWarnsOfSchemasThatCannotBeUsed(t *testing.T) {
	t.Parallel()
	s, to := newSite(t).start(), newSite(t, "kinto.experimental_collection_schema_validation = true").start()
	s.put("buckets/b", "")
	s.put("buckets/b/collections/c", `{"data":{"schema":{"properties":{"a":{"pattern":"^(?!x)"}}}}}`)
	to.imports(ExitOK, s.url, []string{"--dry-run"}, `warning: /buckets/b/collections/c: each write that its "schema" checks`)
}

func TestImportOfSomeBucketsReservesADeletedNameAndRefusesAnUnknownOne(t *testing.T) {
	t.Parallel()
	s, to, file := newSite(t).start(), newSite(t).start(), filepath.Join(t.TempDir(), "export")
	s.put("buckets/b", "")
	s.do("", "export", "--to", file)
	to.imports(ExitFailure, file, []string{"--bucket", "b,typo"}, "refused /buckets/typo: the source has no such bucket")
	send(t, "DELETE", s.url+"buckets/b", "")
	s.do("", "export", "--to", file)
	to.imports(ExitOK, file, []string{"--bucket", "b"})
	to.has(`"/names/all/reserved/`, true)
	to.put("buckets/b", "") // its owner can have it again
}

func TestImportOverHTTPIsNotMisledByNamesOfFields(t *testing.T) {
	t.Parallel()
	s, to := newSite(t).start(), newSite(t).start()
	s.put("buckets/b", "")
	s.put("buckets/b/collections/c", `{"data":{"deleted":true}}`)
	for n, data := range []string{`"Deleted":true`, `"deleted":0`, `"ID":7`, `"Last_Modified":"x"`, `"password":1234`} {
		s.put(fmt.Sprint(records, "/r", n), `{"data":{`+data+`}}`)
	}
	to.imports(ExitOK, s.url, nil)
	to.imports(ExitOK, s.url, nil, "\n0 written")
	if _, list := send(t, "GET", to.url+records, ""); strings.Count(list, `"id"`) != 5 {
		t.Error(list)
	}
}

func TestImportOverHTTPGoesOnAfterAClosedList(t *testing.T) {
	t.Parallel()
	s, to := newSite(t).start(), newSite(t).start()
	r, _ := http.NewRequest(http.MethodPut, s.url+"buckets/a", strings.NewReader(`{"permissions":{"collection:create":["system.Authenticated"]}}`))
	r.SetBasicAuth("eve", "secret")
	r.Header.Set("Content-Type", "application/json")
	answerTo(t, r)
	s.attach("a", "text")
	to.imports(ExitFailure, s.url, nil, "refused /buckets/a/groups: the server answered 403")
	to.has(`/records/a"`, true)
}

func TestImportOverHTTPKeepsABucketThatMayOnlyBeHidden(t *testing.T) {
	t.Parallel()
	s, to := newSite(t).start(), newSite(t).start()
	s.put("buckets/b", "")
	to.imports(ExitOK, s.url, nil)
	send(t, "DELETE", s.url+"buckets/b", "") // to alice that looks the same
	to.imports(ExitFailure, s.url, nil, "no longer sees it")
	to.has(`"deleted":true`, false)
	to.imports(ExitOK, s.url, []string{"--overwrite"}, "deleted, as in the source: /buckets/b\n")
}

func TestImportFromAnEmptiedSourceDeletesNothing(t *testing.T) {
	t.Parallel()
	s, to := newSite(t, readsAll).start(), newSite(t).start()
	s.put("buckets/b", "")
	l := newLens(s)
	to.imports(ExitOK, l.url, nil)
	send(t, "DELETE", s.url+"buckets/b", "")
	l.shows(func(path, body string) string {
		if path == "/v1/buckets" {
			return `{"data":[]}`
		}
		return body
	})
	to.imports(ExitFailure, l.url, nil, "no buckets at all")
	to.imports(ExitOK, l.url, []string{"--overwrite"}, "deleted, as in the source: /buckets/b\n")
}
