package command

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"os"
	"strings"
	"sync/atomic"

	"quinto/internal/logging"
	"quinto/node"
)

// console takes the lines that the program prints at any log level, such as "quinto: node n1 is
// ready". With quinto.log_format = json it writes them as JSON too, so that every line can be parsed.
type console struct {
	stderr io.Writer
	json   atomic.Bool
}

type consoleKey struct{}

// consoleOf returns the console that Main has put into ctx, or a new one.
func consoleOf(ctx context.Context, stderr io.Writer) *console {
	if c, ok := ctx.Value(consoleKey{}).(*console); ok {
		return c
	}
	return &console{stderr: stderr}
}

// logger returns a logger with the format of the console.
func (c *console) logger(level slog.Leveler) *slog.Logger {
	return logging.New(c.stderr, logging.Options{Name: "quinto", Level: level, JSON: c.json.Load()})
}

// Write implements io.Writer. It gets one line.
func (c *console) Write(p []byte) (int, error) {
	if !c.json.Load() {
		return c.stderr.Write(p)
	}
	level := slog.LevelInfo
	text, warning := strings.CutPrefix(strings.TrimPrefix(string(p), "quinto: "), "warning: ")
	if warning {
		level = slog.LevelWarn
	}
	c.logger(level).Log(context.Background(), level, strings.TrimSpace(text))
	return len(p), nil
}

// fail prints why the program ends.
func (c *console) fail(why string) {
	if c.json.Load() {
		c.logger(slog.LevelError).Error(why)
		return
	}
	fmt.Fprintln(c.stderr, "quinto:", why)
}

// exit prints why the program ends, and ends it without closing anything. It is for a store or a
// Raft log that cannot go on: that holds its locks, so closing would hang.
func (c *console) exit(why error) {
	c.fail(node.OneLine(why))
	os.Exit(ExitFailure)
}
