package plugins_test

import (
	"errors"
	"fmt"
	"testing"

	"quinto/fsm"
	"quinto/plugins"
)

type bookmark struct {
	URL string `json:"url"`
}

var bookmarks = plugins.NewTable[bookmark](plugins.TableOptions{Path: "/bookmarks/{user}/saved", Export: true})

// Put returns an operation, for RoutePlan.Ops or Change.Also. The row is deleted with its user.
func ExampleTable() {
	at := bookmarks.Of("account:alice").Child("home")
	op, err := bookmarks.Put(at, bookmark{URL: "https://example.com"})
	fmt.Println(op.Path.ID(), string(op.Data), err)
	// Output: home {"url":"https://example.com"} <nil>
}

var anything = plugins.NewTable[any](plugins.TableOptions{Path: "/anything/*/rows-*"})

func TestTableThatNoErasureWouldFindPanics(t *testing.T) {
	defer func() {
		if recover() == nil {
			t.Error("it was declared")
		}
	}()
	plugins.NewTable[struct{}](plugins.TableOptions{Path: "/notes/{user}/folder-*"})
}

func TestTableRefusesWhatIsNoRow(t *testing.T) {
	list := anything.List("*", "b")
	if list != "/anything/*/rows-b" || !anything.Has(list) || plugins.IsExported(list) || !plugins.IsExported(bookmarks.Of("x")) {
		t.Errorf("the list %s", list)
	}
	for _, at := range []fsm.Path{list, list.Child(""), list.Child("a/b/c"), list.Child("\x00"), "/buckets/b/groups/g"} {
		if _, err := anything.Put(at, struct{}{}); !errors.Is(err, fsm.ErrBadPath) {
			t.Errorf("put %q: %v", at, err)
		}
		if _, found, err := anything.Get(nil, at); found || err != nil {
			t.Errorf("get %q: %t, %v", at, found, err)
		}
	}
	for _, row := range []any{1, nil, map[string]int{"id": 1}, map[string]int{"last_modified": 1}, make(chan int)} {
		if _, err := anything.Put(list.Child("a"), row); err == nil {
			t.Errorf("%v is a row", row)
		}
	}
	if _, err := bookmarks.Decode(&fsm.Object{Data: []byte(`{"url":1}`)}); !errors.Is(err, fsm.ErrCorrupt) {
		t.Error(err)
	}
}

func TestWrongTablesPanic(t *testing.T) {
	for _, o := range []plugins.TableOptions{{Path: "/a"}, {Path: "/a/b/c/d/e"}, {Path: "/a/[/c"}, {Path: "/a/{id}/c"},
		{Path: "/a/b/{user}"}, {Path: "/a/b/c", Credentials: true}, {Path: "/bookmarks/*/saved"},
		{Path: "/bookmarks/all/saved"}, {Path: "/bookmarks/all/s*"}, {Path: "/anything/a/rows-a"}, {Path: "/*/b/c"}} {
		t.Run(string(o.Path), func(t *testing.T) {
			defer func() {
				if recover() == nil {
					t.Error("it was declared")
				}
			}()
			plugins.NewTable[struct{}](o)
		})
	}
}
