package config_test

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"slices"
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

// These plugins used to declare prefixes, so that any name with one of them passed.
func TestMisspelledSettingsOfPluginsGetAWarning(t *testing.T) {
	for wrong, right := range map[string]string{
		"mail.hots":                      "mail.host",
		"statsd_uri":                     "statsd_url",
		"prometheus_prefx":               "prometheus_prefix",
		"account_validation.email_regex": "account_validation.email_regexp",
		"history.exclude_resource":       "history.exclude_resources",
	} {
		path := filepath.Join(t.TempDir(), "quinto.ini")
		if err := os.WriteFile(path, fmt.Appendf(nil, "[app:main]\n%s = x\n%s = x\n", wrong, right), 0o600); err != nil {
			t.Fatal(err)
		}
		c, err := config.Load(config.Options{Path: path, Modules: plugins.Registered().Modules()})
		if err != nil {
			t.Fatal(err)
		}
		if !slices.Contains(c.Warnings(), "unknown settings ignored: "+wrong) {
			t.Errorf("%s: %q", wrong, c.Warnings())
		}
	}
}

func TestSettingsOfTheEnvironmentAreCheckedLikeThoseOfTheFile(t *testing.T) {
	c, err := config.Load(config.Options{Modules: plugins.Registered().Modules(), Environ: []string{
		"KINTO_MAIL_HOTS=x", "KINTO_QUINTO_ADMIN_SECOND_FACTR=true", "KINTO_MAIL_HOST=x", "KINTO_QUINTO_NAME=n1", "KINTO_QUOTAS_BUCKET_MAX_ITEMS=1",
		"KINTO_INI=x", "KINTO_PORT=tcp://x", "KINTO_DB_PORT_5432_TCP_ADDR=x", "KINTO_SERVICE_HOST=x", "MAIL_HOTS=x"}})
	if err != nil {
		t.Fatal(err)
	}
	if !slices.Equal(c.Unknown, []string{"KINTO_MAIL_HOTS", "KINTO_QUINTO_ADMIN_SECOND_FACTR"}) {
		t.Errorf("unknown: %q", c.Unknown)
	}
	if c.Fingerprints(nil)["mail.host"] == nil {
		t.Error("nodes do not compare mail.host")
	}
}
