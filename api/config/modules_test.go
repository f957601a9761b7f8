package config

import (
	"errors"
	"os"
	"slices"
	"testing"

	"quinto/plugins"
)

func TestAnyPluginDeclaresItsSettings(t *testing.T) {
	o := Options{Path: write(t, "[app:main]\nincludes = tally\nhttp_host = a.example\nhttp_scheme = https\ntally.size = 1\nquinto.tally_size = 2\n"),
		Modules: []plugins.Module{{Name: "tally",
			Settings: []plugins.Setting{{Name: "tally.size", PerNode: true}, {Name: "quinto.tally_*"}, {Name: "tally.rate", DefaultRate: "1/2"}},
			Exposure: func(s *plugins.Settings) plugins.Exposure {
				return plugins.Exposure{Warnings: []string{s.Name + " " + s.Text("tally.size", "")}}
			}}}}
	c := mustLoad(t, o)
	for _, want := range []Shown{
		{Name: "tally.size", Value: "1", Source: "file"},
		{Name: "quinto.tally_size", Value: "2", Source: "file", Shared: true},
		{Name: "tally.rate", Value: "1/2", Source: "default", Shared: true},
	} {
		if !slices.ContainsFunc(c.Shown(), func(s Shown) bool { s.Doc = ""; return s == want }) {
			t.Errorf("missing: %+v", want)
		}
	}
	if got := c.Exposure(); !slices.Equal(got, []string{"tally 1"}) || len(c.Unknown)+len(c.NoEffect) > 0 {
		t.Errorf("exposure %q, warnings %q", got, c.Warnings())
	}

	os.WriteFile(o.Path, []byte("[app:main]\ntally.rate = 3/4\n"), 0o600)
	if _, changes, err := c.Merge(mustLoad(t, o), true); err != nil || !slices.Equal(changes.Applied, []string{"tally.rate"}) {
		t.Errorf("%+v, %v", changes, err)
	}
	os.WriteFile(o.Path, []byte("[app:main]\ntally.rate = often\n"), 0o600)
	if _, err := c.Reread(); !errors.Is(err, ErrInvalid) {
		t.Errorf("a wrong rate: %v", err)
	}
}

func TestRightsThatNoPluginDeclaresExposeNothing(t *testing.T) {
	path := write(t, "[app:main]\nhttp_host = a.example\nhttp_scheme = https\nbucket_create_principals =\nnote_write_principals = system.Everyone\n")
	if got := mustLoad(t, Options{Path: path}).Exposure(); len(got) > 0 {
		t.Errorf("undeclared: %q", got)
	}
	notes := plugins.Module{Name: "notes", Settings: []plugins.Setting{{Name: "note_*_principals"}}}
	if got := mustLoad(t, Options{Path: path, Modules: []plugins.Module{notes}}).Exposure(); len(got) == 0 {
		t.Errorf("declared: %q", got)
	}
}
