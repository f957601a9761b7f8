// Package logging prints the lines of log/slog, which is the program's only logger.
//
// Lines have the text and JSON formats of Consul and Vault, so their library, hclog, prints them.
// Raft wants a logger of that library too. No other package imports it.
package logging

import (
	"cmp"
	"context"
	"io"
	"log/slog"
	"math"

	"github.com/hashicorp/go-hclog"
)

// moduleKey is the attribute that names the part of the program that a line is from.
const moduleKey = "module"

// Options are the options of New.
type Options struct {
	// Name comes before the module in each line, as in "quinto.raft". It can be empty.
	Name string
	// Level is the lowest level that is printed. It is asked for each line. nil: info.
	Level slog.Leveler
	// JSON makes each line an object with @timestamp, @level, @module and @message.
	JSON bool
	// TimeFormat is a layout of package time. Empty: date and time, with the zone.
	TimeFormat string
	// NoTime leaves the time out.
	NoTime bool
}

// New returns a logger that writes each line to w with one call, and one line at a time.
func New(w io.Writer, o Options) *slog.Logger {
	printer := hclog.New(&hclog.LoggerOptions{
		Name: o.Name, Level: hclog.Debug, Output: w,
		JSONFormat: o.JSON, TimeFormat: o.TimeFormat, DisableTime: o.NoTime,
	})
	return slog.New(handler{printer: printer, level: cmp.Or[slog.Leveler](o.Level, slog.LevelInfo)})
}

// Named returns a logger for one part of the program. A logger that is not from New shows the name
// as the attribute "module".
func Named(log *slog.Logger, module string) *slog.Logger { return log.With(moduleKey, module) }

// Level returns the level with the name "error", "warn" or "info", and for any other name debug.
func Level(name string) slog.Level {
	var level slog.Level
	if level.UnmarshalText([]byte(name)) != nil {
		return slog.LevelDebug
	}
	return level
}

type handler struct {
	printer hclog.Logger
	level   slog.Leveler
	group   string // comes before each key
}

// Enabled implements slog.Handler.
func (h handler) Enabled(_ context.Context, level slog.Level) bool { return level >= h.level.Level() }

// Handle implements slog.Handler.
func (h handler) Handle(_ context.Context, r slog.Record) error {
	var args []any
	for a := range r.Attrs {
		args = appendAttr(args, h.group, a)
	}
	switch {
	case r.Level >= slog.LevelError:
		h.printer.Error(r.Message, args...)
	case r.Level >= slog.LevelWarn:
		h.printer.Warn(r.Message, args...)
	case r.Level >= slog.LevelInfo:
		h.printer.Info(r.Message, args...)
	default:
		h.printer.Debug(r.Message, args...)
	}
	return nil
}

// appendAttr appends the key and the value of an attribute, or those of all members of a group.
func appendAttr(args []any, prefix string, a slog.Attr) []any {
	switch v := a.Value.Resolve(); {
	case v.Kind() == slog.KindGroup:
		if a.Key != "" {
			prefix += a.Key + "."
		}
		for _, member := range v.Group() {
			args = appendAttr(args, prefix, member)
		}
		return args
	case a.Key == "" && v.Any() == nil:
		return args
	case v.Kind() == slog.KindFloat64 && (math.IsNaN(v.Float64()) || math.IsInf(v.Float64(), 0)):
		return append(args, prefix+a.Key, v.String()) // hclog would drop the line, as JSON has no such number
	default:
		return append(args, prefix+a.Key, v.Any())
	}
}

// WithAttrs implements slog.Handler.
func (h handler) WithAttrs(attrs []slog.Attr) slog.Handler {
	for _, a := range attrs {
		if h.group+a.Key == moduleKey {
			h.printer = h.printer.Named(a.Value.String())
		} else {
			h.printer = h.printer.With(appendAttr(nil, h.group, a)...)
		}
	}
	return h
}

// WithGroup implements slog.Handler.
func (h handler) WithGroup(name string) slog.Handler {
	h.group += name + "."
	return h
}
