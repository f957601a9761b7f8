package main

import (
	"os"
	"testing"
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

func TestFasterRulesKeepThresholds(t *testing.T) {
	got := string(fasterRules([]byte(`rate(a{status=~"50[0-4]"}[2m]) > 5 for: 5m`)))
	if want := `rate(a{status=~"50[0-4]"}[6000ms]) > 5 for: 15000ms`; got != want {
		t.Errorf("%s, want %s", got, want)
	}
}
