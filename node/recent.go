package node

import (
	"context"
	"log/slog"
	"strings"
	"sync"
	"time"

	"quinto/internal/logging"
)

// What a node keeps of its log for GET /__log__.
const (
	keptLines     = 1000
	keptLineBytes = 1024
)

// LogLine is one line of a node's log.
type LogLine struct {
	// Time is in microseconds since 1970. It rises from each line of a node to the next.
	Time int64 `json:"time"`
	// Level is "debug", "info", "warn" or "error".
	Level string `json:"level"`
	Text  string `json:"text"`
}

// recentLog keeps the newest lines of the log in memory.
type recentLog struct {
	printed *slog.Logger

	mu    sync.Mutex
	lines []LogLine // the oldest first
}

// keepLog returns a logger that passes everything to printed, and where its lines are kept.
func keepLog(printed *slog.Logger) (*slog.Logger, *recentLog) {
	r := &recentLog{printed: printed}
	kept := logging.New(r, logging.Options{Level: r, NoTime: true})
	return slog.New(slog.NewMultiHandler(kept.Handler(), printed.Handler())), r
}

// Level implements slog.Leveler. Lines are kept from the level "info" on, even if they are not
// printed.
func (r *recentLog) Level() slog.Level {
	if r.printed.Enabled(context.Background(), slog.LevelDebug) {
		return slog.LevelDebug
	}
	return slog.LevelInfo
}

// Write implements io.Writer. It gets one line, such as "[WARN]  raft: text".
func (r *recentLog) Write(p []byte) (int, error) {
	level, text, _ := strings.Cut(string(p[:min(len(p), keptLineBytes)]), "]")
	if len(p) > keptLineBytes { // at a space, because half of a secret would not be recognized
		text = text[:strings.LastIndexByte(text, ' ')+1] + "…"
	}
	line := LogLine{Time: time.Now().UnixMicro(), Level: strings.ToLower(strings.TrimPrefix(level, "[")), Text: strings.TrimSpace(text)}
	r.mu.Lock()
	defer r.mu.Unlock()
	if n := len(r.lines); n > 0 {
		line.Time = max(line.Time, r.lines[n-1].Time+1)
	}
	r.lines = append(r.lines[max(0, len(r.lines)+1-keptLines):], line)
	return len(p), nil
}

// after returns the lines after a LogLine.Time that have at least this level.
func (r *recentLog) after(since int64, least slog.Level) (lines []LogLine) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, line := range r.lines {
		if line.Time > since && logging.Level(line.Level) >= least {
			lines = append(lines, line)
		}
	}
	return lines
}
