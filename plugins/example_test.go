package plugins_test

import (
	"context"
	"fmt"
	"log"
	"os"
	"path/filepath"
	"strings"

	"quinto/fsm"
	"quinto/fsm/canon"
	"quinto/plugins"
)

func init() {
	plugins.Register(plugins.Module{Name: "example.shout", New: func() any { return new(Shout) }})
}

// Shout refuses records without a title, writes titles in capitals, and appends
// every change of a record to a file.
type Shout struct {
	name, path string
}

// Provision takes the settings event_listeners.<name>.*.
func (s *Shout) Provision(_ context.Context, c plugins.Settings) error {
	s.name, s.path = c.Name, c.Params["path"]
	if s.path == "" {
		return fmt.Errorf("path is needed")
	}
	return nil
}

// BeforeCommit runs on the leader while a write is decided, maybe twice.
func (s *Shout) BeforeCommit(_ context.Context, c *plugins.Change) error {
	if c.Kind != "record" || c.New == nil {
		return nil
	}
	value, _ := canon.Value(c.New.Data).Get("title")
	title, _ := value.String()
	if title == "" {
		return &plugins.Error{Status: 400, Message: "a record needs a title"}
	}
	c.New.Data = canon.Set(c.New.Data, "title", canon.AppendString(nil, strings.ToUpper(title)))
	return nil
}

// Name is where the progress is stored: the listener's name.
func (s *Shout) Name() string { return s.name }

// FilterHash changes with Match.
func (s *Shout) FilterHash() []byte { return []byte("records") }

// Match chooses the changes.
func (s *Shout) Match(e *fsm.Event) bool { return plugins.KindName(e.Path) == "record" }

// Partition keeps the order within a collection.
func (s *Shout) Partition(e *fsm.Event) string { return plugins.CollectionPartition(e) }

// Deliver may see the same d.ID again after a failover.
func (s *Shout) Deliver(_ context.Context, d plugins.Delivery) error {
	f, err := os.OpenFile(s.path, os.O_APPEND|os.O_CREATE|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	_, err = fmt.Fprintln(f, d.ID, d.Event.Action, d.Event.Path)
	if closed := f.Close(); err == nil {
		err = closed
	}
	return err
}

var (
	_ plugins.Provisioner  = (*Shout)(nil)
	_ plugins.BeforeCommit = (*Shout)(nil)
	_ plugins.Notifier     = (*Shout)(nil)
)

// A node calls the plugin like this, for a write and after its commit.
func Example() {
	dir, err := os.MkdirTemp("", "shout")
	if err != nil {
		log.Fatal(err)
	}
	defer os.RemoveAll(dir)
	ctx, path := context.Background(), filepath.Join(dir, "out")
	settings := plugins.Settings{Name: "shout", Use: "example.shout"}
	_, err = plugins.Registered().Load(ctx, settings)
	fmt.Println(err)
	settings.Params = map[string]string{"path": path}
	set, err := plugins.Registered().Open(ctx, []plugins.Settings{settings})
	if err != nil {
		fmt.Println(err)
		return
	}

	for _, data := range []string{`{"title":"hello","n":9007199254740993}`, `{}`} {
		change := &plugins.Change{Kind: "record", New: &fsm.Object{Data: []byte(data)}}
		err := plugins.RunBefore(ctx, set.BeforeCommit, change)
		fmt.Println(string(change.New.Data), err)
	}

	e := &fsm.Event{Revision: 1, Action: fsm.ActionCreate, Path: "/buckets/b/collections/c/records/r"}
	fmt.Println(set.Notifiers[0].Deliver(ctx, plugins.Delivery{ID: "msg_1", Event: e}), set.Close())
	written, _ := os.ReadFile(path)
	fmt.Print(string(written))
	// Output:
	// path is needed (plugin "shout")
	// {"title":"HELLO","n":9007199254740993} <nil>
	// {} refused with 400: a record needs a title
	// <nil> <nil>
	// msg_1 create /buckets/b/collections/c/records/r
}
