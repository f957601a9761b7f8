package node

import (
	"log/slog"
	"strings"
	"testing"

	"quinto/internal/logging"
)

func TestTheKeptLogIsBoundedAndPrintsNoMore(t *testing.T) {
	var printed strings.Builder
	log, recent := keepLog(logging.New(&printed, logging.Options{Name: "quinto", Level: slog.LevelWarn, NoTime: true}))
	for range 2 * keptLines {
		log.Info("long", "text", strings.Repeat("x", 2*keptLineBytes))
	}
	logging.Named(log, "raft").With("a", 1).Warn("last", "b", 2)
	log.Debug("dropped")
	lines := recent.after(0, slog.LevelDebug)
	if len(lines) != keptLines || lines[0].Text != "long: …" || lines[keptLines-1].Text != "raft: last: a=1 b=2" {
		t.Errorf("%d lines, from %v to %v", len(lines), lines[0], lines[len(lines)-1])
	}
	if a, b := len(recent.after(0, slog.LevelWarn)), len(recent.after(lines[9].Time, slog.LevelInfo)); a != 1 || b != keptLines-10 {
		t.Errorf("%d warnings, %d lines after the tenth", a, b)
	}
	if got := printed.String(); got != "[WARN]  quinto.raft: last: a=1 b=2\n" {
		t.Errorf("printed: %q", got)
	}
}
