package kinds

import (
	"strings"
	"testing"

	"quinto/api/config"
	"quinto/plugins"
)

func TestRoutes(t *testing.T) {
	table, err := NewTable(Core(), &config.Config{})
	if err != nil {
		t.Fatal(err)
	}
	for path, want := range map[string]string{
		"/buckets": "bucket list /buckets", "/buckets/b": "bucket object /buckets", "/buckets/b/collections/c/records/r": "record object /buckets/b/collections/c/records",
		"/buckets/b/groups": "group list /buckets/b/groups",
		"":                  "", "/": "", "buckets": "", "/buckets/": "", "/buckets//groups": "", "/records": "", "/buckets/b/records": "", "/buckets" + strings.Repeat("/x", 20): "",
	} {
		got := ""
		if rt, ok := table.Route(path); ok {
			got = rt.Kind.Name + map[bool]string{true: " object ", false: " list "}[rt.Object] + string(rt.List)
		}
		if got != want {
			t.Errorf("%s: %q, want %q", path, got, want)
		}
	}
	if got := table.Path(table.Kinds[3]); got != "/buckets/{bucket_id}/collections/{collection_id}/records" {
		t.Error(got)
	}
}

func TestInvalidTables(t *testing.T) {
	plugin := func(name, plural, parent string) []*Kind {
		return append(Core(), FromPlugin(&plugins.Kind{Name: name, Plural: plural, Parent: parent}))
	}
	for name, all := range map[string][]*Kind{"no name": plugin("", "x", ""), "twice": plugin("bucket", "x", ""), "same URL": plugin("x", "buckets", ""), "no parent": plugin("x", "xs", "y")} {
		if Check(all) == nil {
			t.Errorf("%s: accepted", name)
		}
	}
	if err := Check(plugin("x", "xs", "bucket")); err != nil {
		t.Error(err)
	}
}

func TestIDs(t *testing.T) {
	for range 100 {
		if name, id := NewName(), NewUUID(); !ValidName(name) || !ValidName(id) || !ValidUUID(id) || !IsRandomUUID(id) || IsRandomUUID(name) {
			t.Errorf("%s, %s", name, id)
		}
	}
	for id, want := range map[string]bool{"472be9ec-26fe-461b-8282-9c4e4b207ab3": true, "472BE9EC-26fe-461b-8282-9c4e4b207ab3": false,
		"472be9ec-26fe-461b-8282-9c4e4b207ab": false, "472be9ec026fe-461b-8282-9c4e4b207ab3": false, "-72be9ec-26fe-461b-8282-9c4e4b207ab3": false, "": false} {
		if ValidUUID(id) != want {
			t.Errorf("%s: not %t", id, want)
		}
	}
	for _, id := range []string{"", "-a", "_", "a b", "a/b", "é", strings.Repeat("a", MaxIDBytes+1)} {
		if ValidName(id) {
			t.Errorf("%q is accepted", id)
		}
	}
}
