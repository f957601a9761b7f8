package signer

import (
	"bytes"
	"encoding/json"
	"net/url"
	"os"
	"slices"
	"strings"
	"testing"

	"quinto/fsm"
	"quinto/fsm/canon"
)

// vector reads what was recorded from the original.
func vector(t *testing.T, name string) canon.Value {
	t.Helper()
	raw, _ := os.ReadFile("testdata/" + name + ".json")
	v, err := canon.Canonical(raw, canon.Limits{})
	if err != nil {
		t.Fatal(err)
	}
	return v
}

func payloadOf(records, timestamp canon.Value) []byte {
	var all []record
	for v := range records.Elements {
		if at, _ := member(v, "last_modified").Int(); canon.Falsy(member(v, "deleted")) {
			all = append(all, record{text(v, "id"), fsm.Timestamp(at), canon.Delete(canon.Delete(v, "id"), "last_modified")})
		}
	}
	slices.SortFunc(all, byID)
	at, _ := timestamp.Int()
	body, _ := payload(all, fsm.Timestamp(at), nil)
	return body
}

func TestPayloadsAreThoseOfTheOriginal(t *testing.T) {
	for c := range member(vector(t, "signature"), "cases").Elements {
		got := payloadOf(member(c, "records"), member(c, "timestamp"))
		if string(got) != text(c, "payload") || !verifies(t, got, member(c, "signature")) {
			t.Errorf("%s: %s", text(c, "name"), got)
		}
	}
	var e encoder
	if e.value(canon.Value(`[41.0,-0.0,1e-07,1.5e+300]`)); string(e.out) != `[4.1E1,-0E0,1E-7,1.5E300]` {
		t.Errorf("floats: %s", e.out)
	}
}

func FuzzCanonicalJSONKeepsTheValue(f *testing.F) {
	f.Add([]byte(`{"b":["\\u",",",{}],"é\u007f":{"z":[],"a":1.5}}`))
	f.Fuzz(func(t *testing.T, raw []byte) {
		v, err := canon.Canonical(raw, canon.Limits{})
		if err != nil {
			return
		}
		var e encoder
		e.value(v)
		if back, err := canon.Canonical(e.out, canon.Limits{}); err != nil || !canon.Equal(back, v) || bytes.ContainsFunc(e.out, func(r rune) bool { return r > '~' }) {
			t.Errorf("%s became %s", v, e.out)
		}
	})
}

func TestResourcesAreReadAsInTheOriginal(t *testing.T) {
	for c := range member(vector(t, "resources"), "cases").Elements {
		all, err := parseResources(text(c, "signer.resources"))
		if want := strings.ReplaceAll(text(c, "error"), "  ", " "); err != nil {
			if words, _, _ := strings.Cut(err.Error(), " /buckets"); !strings.Contains(want, words) {
				t.Errorf("%v, want %q", err, want)
			}
			continue
		}
		parsed := map[fsm.Path]map[string]any{}
		for _, r := range all {
			if parsed[r.source] = (map[string]any{"source": place(r.source), "destination": place(r.destination)}); r.preview != "" {
				parsed[r.source]["preview"] = place(r.preview)
			}
		}
		if got, _ := json.Marshal(parsed); !canon.Equal(got, member(c, "parsed")) {
			t.Errorf("%s: %s", c, got)
		}
	}
}

func TestAutographIsAskedAsByTheOriginal(t *testing.T) {
	v := vector(t, "autograph")
	request, credentials := member(v, "request"), member(v, "credentials")
	a := autograph{backendSettings: backendSettings{hawkID: text(credentials, "id"), hawkSecret: text(credentials, "key")}}
	a.endpoint, _ = url.Parse(text(request, "url"))
	seconds, _ := member(v, "timestamp").Int()
	if got := a.hawk([]byte(text(request, "body")), seconds, text(v, "nonce")); got != text(member(request, "headers"), "Authorization") {
		t.Error(got)
	}
	if kept, err := keptOf(member(member(v, "response"), "body")); canon.Value(kept).Len() != member(v, "kept").Len() {
		t.Errorf("%s, %v", kept, err)
	}
	for _, wrong := range []string{"", "[]", "{}", `[{"signature":"","x5u":""}]`, `[{"signature":null,"x5u":"","ref":""}]`} {
		if _, err := keptOf([]byte(wrong)); err == nil {
			t.Errorf("%s is taken", wrong)
		}
	}
}

// Other rows or digests would end the reviews that are open.
func TestGoldenRows(t *testing.T) {
	got, _ := json.Marshal([]any{request{differences{{new: record{id: "a", data: []byte("{}")}}}.digest()}, deletion{"x", 1, 2},
		receipt{"x", 1, 2, []string{"k"}, sumOf(newMessage([]byte("p")), "s")}, publication{"/c", 1, "r"},
		preparedAs(&fsm.Object{Members: []string{"m"}, ACL: fsm.OwnACL("w")})})
	if os.Getenv("UPDATE_GOLDEN") != "" {
		os.WriteFile("testdata/rows.golden", got, 0o644)
	}
	if want, _ := os.ReadFile("testdata/rows.golden"); !bytes.Equal(got, want) {
		t.Errorf("got %s, want %s", got, want)
	}
}
