package importexport

import (
	"bytes"
	"context"
	"encoding/json"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"quinto/api/kinds"
	"quinto/fsm"
	"quinto/fsm/canon"
	"quinto/plugins/kit/reserved"
)

// state is a Reader with a few objects. A plan needs nothing else.
type state struct {
	fsm.Reader
	objects map[fsm.Path]fsm.Object
}

func (s state) Get(p fsm.Path) (fsm.Object, error) { return s.objects[p], nil }
func (s state) List(fsm.Path) (fsm.ListInfo, error) {
	return fsm.ListInfo{Timestamp: 50, Revision: 1}, nil
}

func (s state) ListsUnder(fsm.Path) ([]fsm.Path, error) { return nil, nil }

func planner() *Planner { return &Planner{Kinds: kinds.Core(), RecordBytes: 100} }

func TestPlan(t *testing.T) {
	here := state{objects: map[fsm.Path]fsm.Object{
		"/buckets/b": {Path: "/buckets/b", Revision: 1, LastModified: 10, Data: []byte(`{"a":1}`), ACL: fsm.NewACL(map[string][]string{"read": {"x"}}), Origin: fsm.Origin{Source: 1}},
		"/buckets/d": {Path: "/buckets/d", Revision: 2, LastModified: 20, Deleted: true},
	}}
	read := map[string][]string{"read": {"x"}}
	tests := []struct {
		name string
		item Item
		op   fsm.OpType // 0: none
		why  string     // part of a refusal
	}{
		{"the same", Item{Path: "/buckets/b", LastModified: 10, Data: []byte(`{ "id":"b", "a":1, "last_modified":10 }`), Permissions: read}, 0, ""},
		{"other data", Item{Path: "/buckets/b", LastModified: 10, Data: []byte(`{"a":2}`), Permissions: read}, fsm.OpPut, ""},
		{"other permissions", Item{Path: "/buckets/b", LastModified: 10, Data: []byte(`{"a":1}`)}, fsm.OpPut, ""},
		{"newer", Item{Path: "/buckets/b", LastModified: 11, Data: []byte(`{}`)}, fsm.OpPut, ""},
		{"an older export", Item{Path: "/buckets/b", LastModified: 9, Data: []byte(`{}`)}, 0, NewerHere},
		{"made again in Kinto, with an earlier time", Item{Path: "/buckets/b", LastModified: 9, Data: []byte(`{}`)}, fsm.OpPut, ""},
		{"older than a deletion here", Item{Path: "/buckets/d", LastModified: 9, Data: []byte(`{}`)}, 0, "newer here"},
		{"tombstone", Item{Path: "/buckets/b", LastModified: 12, Deleted: true}, fsm.OpDeleteTree, ""},
		{"tombstone of nothing", Item{Path: "/buckets/e", LastModified: 12, Deleted: true}, fsm.OpPutTombstone, ""},
		{"the same tombstone", Item{Path: "/buckets/d", LastModified: 20, Deleted: true}, 0, ""},
		{"record of nothing", Item{Path: "/buckets/b/collections/c/records/r", Data: []byte(`{}`)}, 0, "does not exist"},
		{"row of a table", Item{Path: "/names/all/reserved/0a", Data: []byte(`{"owners":[]}`)}, fsm.OpPutSystemRow, ""},
		{"row of a private table", Item{Path: "/people/all/erasures/0a", Data: []byte(`{}`)}, 0, "kinto.includes"},
		{"bad id", Item{Path: "/buckets/a b", Data: []byte(`{}`)}, 0, "cannot be the id"},
		{"no kind", Item{Path: "/things/a", Data: []byte(`{}`)}, 0, "kinto.includes"},
		{"no path", Item{Path: "/buckets", Data: []byte(`{}`)}, 0, "no path"},
		{"no object", Item{Path: "/buckets/x", Data: []byte(`[]`)}, 0, "not a JSON object"},
		{"bad JSON", Item{Path: "/buckets/x", Data: []byte(`{`)}, 0, "Invalid JSON"},
		{"too large", Item{Path: "/buckets/x", Data: []byte(`{"x":"` + strings.Repeat("x", 100) + `"}`)}, 0, "quinto.limit_record_bytes"},
		{"no such permission", Item{Path: "/buckets/x", Data: []byte(`{}`), Permissions: map[string][]string{"fly": {"x"}}}, 0, "no permission"},
		{"older list", Item{Path: "/buckets", List: true, LastModified: 40}, 0, ""},
		{"newer list", Item{Path: "/buckets", List: true, LastModified: 60}, fsm.OpSetListTimestamp, ""},
	}
	for _, test := range tests {
		p := planner()
		p.Source, p.Mode.Export = 1, test.why == NewerHere
		ops, done, err := p.Plan(here, []Item{test.item}, false)
		if test.op == fsm.OpPutTombstone || test.op == fsm.OpDeleteTree { // the name of the bucket may have rights
			if len(ops) != 2 || ops[0].Path.List() != reserved.Names.List() {
				t.Fatalf("%s: %v", test.name, ops)
			}
			ops = ops[1:]
		}
		switch {
		case err != nil:
			t.Errorf("%s: %v", test.name, err)
		case test.why != "":
			if len(ops) != 0 || len(done.Refused) != 1 || !strings.Contains(done.Refused[0].Reason, test.why) {
				t.Errorf("%s: %v %+v", test.name, ops, done)
			}
		case test.op == 0 && (len(ops) != 0 || done.Unchanged != 1), test.op != 0 && (len(ops) != 1 || ops[0].Type != test.op || done.Written != 1):
			t.Errorf("%s: %v %+v", test.name, ops, done)
		}
	}
	// The parent of an object may be in the same batch. The timestamp of a list without a
	// parent is ignored.
	_, done, err := planner().Plan(here, []Item{
		{Path: "/buckets/n", Data: []byte(`{}`)}, {Path: "/buckets/n/groups/g", Data: []byte(`{"members":["m"]}`)},
		{Path: "/buckets/gone/groups", List: true, LastModified: 70},
	}, false)
	if err != nil || done.Written != 2 || len(done.Ignored) != 1 || done.Ignored[0] != 2 {
		t.Errorf("%+v %v", done, err)
	}
}

// Kinto leaves records behind when it deletes many.
func TestNothingIsWrittenBelowABucketThatTheBatchDeletes(t *testing.T) {
	const bucket, collection = "/buckets/b", "/buckets/b/collections/c"
	p, from := planner(), fsm.Origin{Source: 1}
	p.Source = from.Source
	here := state{objects: map[fsm.Path]fsm.Object{bucket: {Path: bucket, Revision: 1, Origin: from}, collection: {Path: collection, Revision: 2, Origin: from}}}
	_, done, err := p.Plan(here, []Item{{Path: bucket, LastModified: 5, Deleted: true},
		{Path: collection + "/records/r", Data: []byte(`{}`)}, {Path: collection + "/records", List: true, LastModified: 70}}, false)
	if err != nil || done.Written != 1 || len(done.Deleted) != 1 || len(done.Refused) != 1 || len(done.Ignored) != 1 {
		t.Errorf("%+v %v", done, err)
	}
}

// memory is a Target that stores in memory what it gets.
type memory struct {
	items map[fsm.Path]Item
	fail  int // calls until an error
	wrong bool
}

func (m *memory) Plurals(context.Context) ([]string, error) { return nil, nil }

func (m *memory) Take(_ context.Context, b Batch) (Done, error) {
	if m.fail--; m.fail == 0 {
		return Done{}, io.ErrUnexpectedEOF
	}
	for _, i := range b.Items {
		key := i.Path
		if i.List {
			key += "/"
		}
		if !b.Dry {
			m.items[key] = i
		}
	}
	return Done{Written: len(b.Items)}, nil
}

func (m *memory) Survey(context.Context, Survey) (map[fsm.Path]*Held, error) {
	return map[fsm.Path]*Held{}, nil
}

func (m *memory) Export(_ context.Context, _ []fsm.Path, read func(io.Reader) error) error {
	var b bytes.Buffer
	e := json.NewEncoder(&b)
	_ = e.Encode(exportHead{Format: FormatVersion})
	var n int64
	for _, i := range m.items {
		if m.wrong && strings.HasSuffix(string(i.Path), "/r7") {
			i.LastModified++
		}
		_ = e.Encode(i)
		n++
	}
	_ = e.Encode(exportEnd{true, n})
	return read(&b)
}

// writeFile writes an export with n records.
func writeFile(t *testing.T, n int) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "export.ndjson")
	var b bytes.Buffer
	e := json.NewEncoder(&b)
	_ = e.Encode(exportHead{Format: FormatVersion, Cluster: "c", Revision: 1})
	add := func(i Item) { _ = e.Encode(i) }
	add(Item{Path: "/buckets/b", LastModified: 1, Data: []byte(`{}`)})
	add(Item{Path: "/buckets", List: true, LastModified: 1})
	add(Item{Path: "/buckets/b/collections/c", LastModified: 1, Data: []byte(`{}`)})
	add(Item{Path: "/buckets/b/collections", List: true, LastModified: 1})
	for i := range n {
		add(Item{Path: fsm.Path("/buckets/b/collections/c/records").Child("r" + string(rune('0'+i%10)) + strings.Repeat("x", i/10)), LastModified: fsm.Timestamp(100 + i), Deleted: i%3 == 0, Data: data(i)})
	}
	add(Item{Path: "/buckets/b/collections/c/records", List: true, LastModified: 10000})
	_ = e.Encode(exportEnd{true, int64(n + 5)})
	if err := os.WriteFile(path, b.Bytes(), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

func data(i int) json.RawMessage {
	if i%3 == 0 {
		return nil
	}
	return []byte(`{"n":1}`)
}

func TestRunCanBeRepeatedAndCompares(t *testing.T) {
	ctx := context.Background()
	file := writeFile(t, 3*batchItems)
	const other = "/buckets/other" // was there before, and is no difference
	target := &memory{items: map[fsm.Path]Item{other: {Path: other, LastModified: 5, Data: []byte(`{}`)}}, fail: 3}
	run := func() (*Report, error) {
		source, err := Open(ctx, From{Address: file})
		if err != nil {
			t.Fatal(err)
		}
		return Run(ctx, Options{Source: source, Target: target})
	}
	if _, err := run(); err == nil {
		t.Fatal("the target's error is lost")
	}
	r, err := run()
	if err != nil || !r.Whole() || r.Equal != 3 {
		t.Fatalf("%+v %v", r, err)
	}
	if c := r.Kinds["records"]; c.Objects+c.Tombstones != 3*batchItems {
		t.Errorf("%+v", c)
	}
	target.wrong = true
	if r, err = run(); err != nil || r.Whole() || len(r.Differ) != 1 || r.Differ[0].List != "/buckets/b/collections/c/records" {
		t.Errorf("a changed record is not found: %+v %v", r, err)
	}
	var out bytes.Buffer
	if err := r.Print(&out); err != nil || !strings.Contains(out.String(), "differs: /buckets/b/collections/c/records") {
		t.Errorf("%s %v", out.String(), err)
	}
}

func TestFilesThatAreNotExports(t *testing.T) {
	for name, text := range map[string]string{
		"empty": "", "no export": "{}\n", "another version": `{"quinto_export":99}` + "\n",
		"cut off":   `{"quinto_export":1}` + "\n" + `{"path":"/buckets/b"}` + "\n",
		"wrong sum": `{"quinto_export":1}` + "\n" + `{"end":true,"items":3}` + "\n",
		"garbage":   `{"quinto_export":1}` + "\nx\n",
	} {
		if err := readExport(strings.NewReader(text), new(exportHead), func(*Item) error { return nil }); err == nil {
			t.Errorf("%s: no error", name)
		}
	}
	if _, err := Open(context.Background(), From{Address: "ftp://x"}); err == nil {
		t.Error("ftp is a source")
	}
}

func TestDigestDoesNotDependOnTheOrder(t *testing.T) {
	a, b := Item{Path: "/buckets/a", LastModified: 1, Data: []byte(`{"x": 1}`)}, Item{Path: "/buckets/b", LastModified: 2, Deleted: true}
	var one, two, other Digest
	for _, i := range []*Item{&a, &b} {
		one.addItem(i, canon.Limits{})
	}
	for _, i := range []*Item{&b, &a} {
		two.addItem(i, canon.Limits{})
	}
	a.Permissions = map[string][]string{"read": {"x"}}
	for _, i := range []*Item{&a, &b} {
		other.addItem(i, canon.Limits{})
	}
	if one != two || one == other {
		t.Errorf("%v %v %v", one, two, other)
	}
}

func TestSelection(t *testing.T) {
	s := Selection{"b"}
	for path, want := range map[fsm.Path]bool{"/buckets/b": true, "/buckets/b/groups/g": true, "/buckets/bb": false, "/buckets": false, "/accounts/b": false} {
		if s.Wants(path) != want {
			t.Errorf("%s: %v", path, !want)
		}
	}
}

// scripts/import/run does it with Kinto's DELETE /__user_data__.
func TestAnErasedMemberGetsNoRightsBack(t *testing.T) {
	p := &postgresSource{}
	group := &Item{Path: "/buckets/b/groups/g", Data: []byte(`{"members": ["erased", "bob"], "n": 1.0}`),
		Permissions: map[string][]string{"write": {"ann"}, membership: {"zoe", "bob"}}}
	p.dropFormerMembers(group)
	if string(group.Data) != `{"members":["bob"],"n":1.0}` || len(group.Permissions) != 1 || len(p.leftOut) != 1 {
		t.Errorf("%s %v %v", group.Data, group.Permissions, p.leftOut)
	}
}

// An erased user can have got a permission again before an import was cut off.
func TestALaterObjectConfirmsNoEarlierPermission(t *testing.T) {
	at := func(r fsm.Revision) *Item {
		return &Item{Revision: r, Permissions: map[string][]string{"read": {"ann"}}}
	}
	var c confirmations
	c.note(at(5), at(0))
	if c.cover(at(4)) || !c.cover(at(5)) || !c.cover(at(6)) {
		t.Error(c.since)
	}
}

func TestAddressesAreShownWithoutPasswords(t *testing.T) {
	if got := redact("postgresql://kinto:secret@host/db?password=secret&sslpassword=secret&sslmode=require"); strings.Contains(got, "secret") {
		t.Error(got)
	}
}

func TestAListThatAReadOnlyKintoHasNeverShownIsEmpty(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		http.Error(w, `{"code":503,"errno":201,"error":"Service Unavailable","message":"Resource timestamp cannot be written. `+
			`Plural endpoint must be hit at least once from a writable instance."}`, http.StatusServiceUnavailable)
	}))
	defer server.Close()
	var got []Item
	k := &kintoSource{base: server.URL}
	err := k.list(t.Context(), "/buckets/b/groups", &inventory{}, func(i *Item) error { got = append(got, *i); return nil })
	if err != nil || len(got) != 1 || !got[0].List {
		t.Error(got, err)
	}
}

func TestAPageThatIsTooLargeIsAskedForInSmallerOnes(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("ETag", `"5"`)
		if r.FormValue("_limit") == "500" {
			_, _ = w.Write(make([]byte, maxAnswer))
		}
		_, _ = io.WriteString(w, `{"data":[]}`)
	}))
	defer server.Close()
	k := &kintoSource{base: server.URL}
	if stamp, err := k.since(t.Context(), "/buckets", 0, nil, nil); stamp != 5 || err != nil {
		t.Error(stamp, err)
	}
}
