package config_test

import (
	"flag"
	"os"
	"testing"

	_ "quinto/api/attach/links" // declares attachment.*
	"quinto/api/config"
	_ "quinto/api/plan/quotas" // declares quotas.*
	"quinto/plugins"
	_ "quinto/plugins/standard"
)

var update = flag.Bool("update", false, "write docs/reference/settings.md")

func TestDocs(t *testing.T) {
	const path = "../../docs/reference/settings.md"
	want := config.Markdown(plugins.Registered().Modules())
	if *update {
		if err := os.WriteFile(path, []byte(want), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if got, err := os.ReadFile(path); err != nil || string(got) != want {
		t.Errorf("docs/reference/settings.md is not up to date (%v): run make docs", err)
	}
}
