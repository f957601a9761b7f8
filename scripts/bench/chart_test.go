package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestAChartShowsItsTable(t *testing.T) {
	var p part
	p.table("workload", "connections", "one", "other")
	p.row("`_since`", 1, "**1.50 (1.00..2.00)**", "-")
	p.row("read", 64, "3 /s", 0.5)
	p.chart("times", 2, 2, 3)
	if c := p.charts[0]; c.labels[0] != "_since, 1" || c.values[0][0] != 1.5 || c.values[0][1] != 3 || c.values[1][0] != 0 {
		t.Errorf("%+v", c)
	}
	if strings.Contains(p.text.String(), "\x00") {
		t.Errorf("grep would take a log with this text for binary: %q", p.text.String())
	}
	dir := t.TempDir()
	if err := p.drawCharts(dir, "name"); err != nil {
		t.Fatal(err)
	}
	picture, err := os.ReadFile(filepath.Join(dir, "charts/name-1.svg"))
	if err != nil || !strings.Contains(string(picture), "read, 64") || !strings.Contains(p.markdown("name", ""), "(charts/name-1.svg)") {
		t.Errorf("%v: %s", err, p.markdown("name", ""))
	}
}
