package logging

import (
	"context"
	"fmt"
	"io"
	stdlog "log"
	"log/slog"
	"slices"

	"github.com/hashicorp/go-hclog"
)

// Harmless reports whether a line of a library is only worth the level debug. args are names and
// values in turn.
type Harmless func(level slog.Level, message string, args []any) bool

// ForRaft returns a logger for hashicorp/raft that passes its lines to log. harmless can be nil.
func ForRaft(log *slog.Logger, harmless Harmless) hclog.Logger {
	adapter := hclog.NewInterceptLogger(&hclog.LoggerOptions{Level: hclog.Off, Output: io.Discard})
	adapter.RegisterSink(&sink{log, harmless})
	return adapter
}

// ForMemberlist returns a logger for hashicorp/memberlist that passes its lines to log, all at the
// level debug.
func ForMemberlist(log *slog.Logger) *stdlog.Logger {
	return ForRaft(log, nil).StandardLogger(&hclog.StandardLoggerOptions{ForceLevel: hclog.Debug})
}

type sink struct {
	log      *slog.Logger
	harmless Harmless
}

// Accept implements hclog.SinkAdapter.
func (s *sink) Accept(_ string, from hclog.Level, message string, args ...any) {
	level := Level(from.String())
	if s.harmless != nil && s.harmless(level, message, args) {
		level = slog.LevelDebug
	}
	args = slices.Clone(args)
	for i, arg := range args {
		if f, ok := arg.(hclog.Format); ok {
			args[i] = fmt.Sprintf(fmt.Sprint(f[0]), f[1:]...)
		}
	}
	s.log.Log(context.Background(), level, message, args...)
}
