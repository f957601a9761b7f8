package integration_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"reflect"
	"strings"
	"testing"
	"time"

	_ "quinto/plugins/changes"
)

// get sends a GET request and returns the status, the headers and the decoded body.
func get(t *testing.T, url, user string, header ...string) (int, http.Header, map[string]any) {
	t.Helper()
	r, err := http.NewRequestWithContext(t.Context(), http.MethodGet, url, nil)
	if err != nil {
		t.Fatal(err)
	}
	if user != "" {
		r.Header.Set("Authorization", as(user))
	}
	for i := 0; i < len(header); i += 2 {
		r.Header.Set(header[i], header[i+1])
	}
	client := &http.Client{CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }}
	res, err := client.Do(r)
	if err != nil {
		t.Fatal(err)
	}
	defer res.Body.Close()
	var body map[string]any
	_ = json.NewDecoder(res.Body).Decode(&body) // a redirect has an HTML page
	return res.StatusCode, res.Header, body
}

// The recorded answers of Mozilla's remote-settings to its clients (kinto_remote_settings.changes,
// commit 493d7f59).
func TestChangesAsRemoteSettings(t *testing.T) {
	recorded, err := os.ReadFile("testdata/changes.jsonl")
	if err != nil {
		t.Fatal(err)
	}
	// The recorded second is replaced by one that is later than the first timestamps of the lists.
	second := time.Now().Add(time.Hour)
	now := func(text string) string {
		return strings.NewReplacer("1797608648", fmt.Sprint(second.Unix()), "Fri, 18 Dec 2026 15:44:08 GMT", second.UTC().Format(http.TimeFormat)).Replace(text)
	}
	url, _, _ := liveNode(t, `kinto.includes = kinto_changes
kinto.http_host = settings.example.com
kinto.changes.resources = /buckets/main /buckets/main-preview
kinto.monitor.changes.record_cache_expires_seconds = 60
kinto.monitor.changes.record_cache_minimum_expires_seconds = 5
kinto.monitor.changes.record_cache_maximum_expires_seconds = 3600
kinto.main.record_cache_expires_seconds = 360
`)
	do(t, 201, "adm", "PUT", url+"buckets/main", "")
	do(t, 201, "adm", "PUT", url+"buckets/main-preview", "")
	const signed = `"signature":{"x5u":"","mode":"p384ecdsa","signature":"abc"}`
	do(t, 201, "adm", "PUT", url+"buckets/main/collections/c", now(`{"data":{`+signed+`,"signatures":[{"x5u":"","mode":"p384ecdsa","signature":"abc"}],"last_modified":1797608648810},"permissions":{"read":["system.Everyone"]}}`))
	do(t, 201, "adm", "PUT", url+"buckets/main/collections/c/records/a", now(`{"data":{"i":1,"last_modified":1797608648743}}`))
	do(t, 201, "adm", "PUT", url+"buckets/main-preview/collections/c", "")
	do(t, 201, "adm", "PUT", url+"buckets/main-preview/collections/c/records/a", now(`{"data":{"i":1,"last_modified":1797608648365}}`))
	client := &http.Client{CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }}
	for line := range strings.Lines(string(recorded)) {
		var want struct {
			Method, Path, User string
			Status             int
			Header, Sent       map[string]string
			Body               any
		}
		if err := json.Unmarshal([]byte(now(line)), &want); err != nil {
			t.Fatal(err)
		}
		r, err := http.NewRequestWithContext(t.Context(), want.Method, strings.TrimSuffix(url, "/")+want.Path, nil)
		if err != nil {
			t.Fatal(err)
		}
		for name, value := range want.Sent {
			r.Header.Set(name, value)
		}
		if want.User != "" {
			r.Header.Set("Authorization", as(want.User))
		}
		res, err := client.Do(r)
		if err != nil {
			t.Fatal(err)
		}
		var body any
		if err := json.NewDecoder(res.Body).Decode(&body); err != nil && want.Body != nil {
			t.Errorf("%s: %v", want.Path, err)
		}
		_ = res.Body.Close()
		if res.StatusCode != want.Status || want.Body != nil && !reflect.DeepEqual(body, want.Body) {
			t.Errorf("%s %s: %d %v\nwant %d %v", want.Method, want.Path, res.StatusCode, body, want.Status, want.Body)
		}
		// Unlike the original, quinto lets no cache guess a time, and no shared one keep a user's answer.
		if control := want.Header["Cache-Control"]; control == "" && want.Method != http.MethodPost && want.Status != http.StatusNotModified {
			want.Header["Cache-Control"] = "no-cache, no-store"
		} else if want.User != "" && strings.HasPrefix(control, "max-age") {
			want.Header["Cache-Control"] = "private, " + control
		}
		for _, name := range []string{"ETag", "Last-Modified", "Cache-Control", "Location", "Next-Page"} {
			if got, _, _ := strings.Cut(res.Header.Get(name), "&_token="); got != want.Header[name] {
				t.Errorf("%s %s: %s is %q, want %q", want.Method, want.Path, name, got, want.Header[name])
			}
		}
	}
}

// The expectations of the tests in kinto-changes 4.1.2 (tests/test_changes.py, test_changeset.py),
// except for what has changed since.
func TestKintoChanges(t *testing.T) {
	url, records, _ := liveNode(t, `kinto.includes = kinto_changes
kinto.changes.resources = /buckets/b /buckets/none/collections/none
kinto.http_host = www.kinto-storage.org
kinto.monitor.changes.record_cache_expires_seconds = 60
kinto.monitor.changes.record_cache_maximum_expires_seconds = 1234
`)
	api := url[:strings.Index(url, "/v1/")] + "/v1/"
	do(t, 201, "alice", "PUT", records+"/a", `{"data":{"dev-edition":true}}`)
	_, header, _ := get(t, records, "alice")
	etag := header.Get("ETag")
	list := api + "buckets/monitor/collections/changes/records"
	status, header, body := get(t, list, "")
	data, _ := body["data"].([]any)
	if status != 200 || len(data) != 1 || header.Get("ETag") != etag || header.Get("Cache-Control") != "max-age=60" {
		t.Fatalf("%d %v %v, want ETag %s", status, header, body, etag)
	}
	entry, _ := data[0].(map[string]any)
	// The id is the one from kinto_changes.utils.changes_object.
	want := map[string]any{"id": "6ba47f48-76b6-6157-46b6-39cb24d2838a", "bucket": "b", "collection": "c", "host": "www.kinto-storage.org"}
	for name, value := range want {
		if entry[name] != value {
			t.Errorf("%s is %v, want %v", name, entry[name], value)
		}
	}
	for query, count := range map[string]int{"?bucket=b": 1, "?bucket=x": 0, "?_since=" + etag: 0, "?collection=c&_expected=1": 1, "?_limit=1": 1} {
		if status, _, body := get(t, list+query, ""); status != 200 || len(body["data"].([]any)) != count {
			t.Errorf("%s: %d %v, want %d", query, status, body, count)
		}
	}
	if status, header, _ := get(t, list+"?_expected=1", ""); status != 200 || header.Get("Cache-Control") != "max-age=1234" {
		t.Errorf("%d %v", status, header)
	}
	if status, _, body := get(t, list, "", "If-None-Match", "W/"+etag); status != 200 || len(body["data"].([]any)) != 0 {
		t.Errorf("If-None-Match: %d %v", status, body)
	}
	if status, _, all := get(t, list+"?_since=null", ""); status != 200 || len(all["data"].([]any)) != 1 { // as on any list
		t.Errorf("_since=null: %d %v", status, all)
	}
	if status, _, _ := get(t, list, "", "If-None-Match", "*"); status != 412 {
		t.Errorf("If-None-Match: *: %d", status)
	}
	if status, header, _ := get(t, list+`?_since="42"&_expected=99`, ""); status != 307 || header.Get("Location") != "https://www.kinto-storage.org/v1/buckets/monitor/collections/changes/records?_expected=99" ||
		header.Get("Cache-Control") != "max-age=86400" {
		t.Errorf("an old _since: %d %v", status, header)
	}
	if status, _, _ := get(t, list+"?unknown=3", ""); status != 400 {
		t.Errorf("an unknown filter: %d", status)
	}
	set := api + "buckets/b/collections/c/changeset"
	if status, _, body := get(t, set+"?_expected=42", "alice"); status != 200 || len(body["changes"].([]any)) != 1 ||
		body["metadata"].(map[string]any)["id"] != "c" || etag != `"`+jsonNumber(body["timestamp"])+`"` {
		t.Errorf("%d %v", status, body)
	}
	do(t, 200, "alice", "DELETE", records+"/a", "")
	do(t, 201, "alice", "PUT", records+"/b", "")
	if _, _, body := get(t, set+"?_expected=42&_since="+etag, "alice"); len(body["changes"].([]any)) != 2 {
		t.Errorf("since: %v", body)
	}
	if _, _, body := get(t, set+"?_expected=42&_limit=1", "alice"); len(body["changes"].([]any)) != 1 {
		t.Errorf("limit: %v", body)
	}
	for query, want := range map[string]int{"": 400, "?_expected=1&_since=abc": 400, "?_expected=1&_since=42": 200, "?_expected=1&_limit=-1": 400, `?_expected=1&_since="42"&_extra=x`: 400} {
		if status, _, body := get(t, set+query, "alice"); status != want {
			t.Errorf("%s: %d %v, want %d", query, status, body, want)
		}
	}
	for user, want := range map[string]int{"": 401, "bob": 403} {
		if status, _, _ := get(t, set+"?_expected=1", user); status != want {
			t.Errorf("%q: %d, want %d", user, status, want)
		}
	}
	if status, _, _ := get(t, api+"buckets/b/collections/none/changeset?_expected=1", "alice"); status != 404 {
		t.Errorf("an unknown collection: %d", status)
	}
	monitor := api + "buckets/monitor/collections/changes/changeset?_expected=1"
	if status, _, body := get(t, monitor, ""); status != 200 || len(body["changes"].([]any)) != 1 || body["metadata"].(map[string]any)["bucket"] != "monitor" {
		t.Errorf("%d %v", status, body)
	}
	if status, _, body := get(t, monitor+"&bucket=x", ""); status != 200 || len(body["changes"].([]any)) != 0 {
		t.Errorf("%d %v", status, body)
	}
}

func jsonNumber(v any) string {
	b, err := json.Marshal(v)
	if err != nil {
		return err.Error()
	}
	var n json.Number
	_ = json.Unmarshal(b, &n) // a number always decodes
	return n.String()
}
