package importexport

import (
	"errors"
	"testing"

	"quinto/api/kinds"
	"quinto/fsm"
	"quinto/plugins"
	"quinto/plugins/kit/reserved"
)

func TestNothingIsImportedBelowAStrangersObject(t *testing.T) {
	type acl = map[string][]string
	const bucket, collection = "/buckets/b", "/buckets/b/collections/c"
	own, shared, open := acl{"write": {"ann"}}, acl{"write": {"ann", "eve"}}, acl{"write": {"ann"}, "collection:create": {"eve"}}
	for name, c := range map[string]struct {
		creator            string
		bucket, collection acl
		item               fsm.Path
		overwrite, taken   bool
	}{
		"a stranger's bucket":                {"eve", shared, own, bucket, false, true},
		"one that he only reads":             {"eve", acl{"write": {"ann"}, "read": {"system.Everyone"}}, own, bucket, false, true},
		"one that is replaced":               {"eve", shared, own, bucket, true, false},
		"her bucket, shared since":           {"ann", shared, own, bucket, false, false},
		"her collection, shared since":       {"ann", own, shared, collection, false, false},
		"a collection that others can take":  {"ann", open, shared, collection, false, true},
		"one that a stranger has left":       {"", own, shared, collection, false, true},
		"the same, with the old permissions": {"ann", open, own, collection, false, false},
	} {
		here := state{objects: map[fsm.Path]fsm.Object{
			bucket:     {Path: bucket, Revision: 1, LastModified: 20, Data: []byte(`{}`), ACL: fsm.NewACL(c.bucket)},
			collection: {Path: collection, Revision: 2, LastModified: 20, Data: []byte(`{}`), ACL: fsm.NewACL(c.collection)},
		}}
		p := planner()
		p.Mode.Overwrite, p.Creator = c.overwrite, func(fsm.Path) (string, bool, error) { return c.creator, false, nil }
		for _, at := range []fsm.Timestamp{10, 30} { // a stranger chooses the time of his bucket
			_, _, err := p.Plan(here, []Item{{Path: c.item, LastModified: at, Data: []byte(`{}`), Permissions: own}}, false)
			if errors.Is(err, ErrTaken) != (c.taken && (at == 10 || c.item == bucket)) {
				t.Errorf("%s, at %d: %v", name, at, err)
			}
		}
	}
}

func TestImportWarnsOfNamesInTheSettings(t *testing.T) {
	p := &Planner{Privileged: []string{"account:admin", "/buckets/b/groups/g"},
		Kinds: []*kinds.Kind{{Kind: plugins.Kind{Plural: "accounts", User: func(id string) string { return "account:" + id }}}}}
	for path, want := range map[fsm.Path]int{"/accounts/admin": 1, "/buckets/b/groups/g": 1, "/accounts/ann": 0, "/buckets/admin": 0} {
		if got := p.privileged([]fsm.Op{{Type: fsm.OpPut, Path: path}}); len(got) != want {
			t.Errorf("%s: %q", path, got)
		}
	}
}

// After a purge, only the row says that a name is reserved.
func TestReservedNamesTravel(t *testing.T) {
	if !exported(reserved.Names.List(), kinds.Core()) {
		t.Error("an export leaves them out")
	}
	row := reserved.Reserve("/buckets/b", []string{"ann"})
	p := planner()
	p.Mode.Export = true // so the tombstone adds no row, and the next export is the same
	ops, _, err := p.Plan(state{}, []Item{{Path: "/buckets/plain", LastModified: 5, Deleted: true}, {Path: row.Path, LastModified: 10, Data: row.Data}}, false)
	if err != nil || len(ops) != 2 || ops[1].Path != row.Path {
		t.Errorf("%v %v", ops, err)
	}
}

// granting is a state in which each object names each principal.
type granting struct{ state }

func (g granting) Granted(_ []string, f func(fsm.Path, []string) bool) error {
	for path := range g.objects {
		f(path, nil)
	}
	return nil
}

func TestAnAccountThatIsMadeAgainGetsNoRightsFromHere(t *testing.T) {
	account := &kinds.Kind{Kind: plugins.Kind{User: func(id string) string { return "account:" + id }}}
	p, deleted := &Planner{Source: 1}, &fsm.Object{Revision: 1, Deleted: true, Origin: fsm.Origin{Source: 1}}
	for source, refused := range map[uint64]bool{0: true, 1: false} {
		here := granting{state{objects: map[fsm.Path]fsm.Object{"/buckets/b": {Revision: 1, Origin: fsm.Origin{Source: source}}}}}
		if err := p.checkHeir(here, account, deleted, &Item{Path: "/accounts/ann"}); (err != nil) != refused {
			t.Errorf("a bucket from source %d: %v", source, err)
		}
	}
}
