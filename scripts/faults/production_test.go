package main

import (
	"encoding/base64"
	"errors"
	"os"
	"strings"
	"testing"

	"quinto/api/config"
	"quinto/internal/servers"
	"quinto/plugins"
	_ "quinto/plugins/standard"
)

func TestProductionPageHasItsFiles(t *testing.T) {
	page, err := os.ReadFile("../../" + productionPage)
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"quinto.ini", "haproxy.cfg", "prometheus.yml"} {
		if _, err := fileOfPage(page, name); err != nil {
			t.Error(err)
		}
	}
}

// The page once had a setting twice, so that no node started with it.
func TestProductionSettingsLoad(t *testing.T) {
	page, err := os.ReadFile("../../" + productionPage)
	text, failed := fileOfPage(page, "quinto.ini")
	dir := t.TempDir()
	text = strings.NewReplacer("/etc/quinto", dir, "$(openssl rand -hex 32)", servers.Secret).Replace(text)
	if err := errors.Join(err, failed, os.WriteFile(dir+"/quinto.ini", []byte(text), 0o600),
		os.WriteFile(dir+"/gossip.key", []byte(base64.StdEncoding.EncodeToString(make([]byte, 32))), 0o600)); err != nil {
		t.Fatal(err)
	}
	c, err := config.Load(config.Options{Path: dir + "/quinto.ini", Modules: plugins.Registered().Modules(), Beside: true})
	if err != nil {
		t.Fatal(err)
	}
	if len(c.Unknown)+len(c.NoEffect) > 0 {
		t.Error(c.Warnings())
	}
}

func TestFasterRulesKeepThresholds(t *testing.T) {
	got := string(fasterRules([]byte(`rate(a{status=~"50[0-4]"}[2m]) > 5 for: 5m`)))
	if want := `rate(a{status=~"50[0-4]"}[6000ms]) > 5 for: 15000ms`; got != want {
		t.Errorf("%s, want %s", got, want)
	}
}
