// Package hclogslog lets libraries that log through hclog, or through the standard log package with
// "[LEVEL] component: message" lines, log to slog.
package hclogslog

import (
	"context"
	"fmt"
	"io"
	"log" //nolint:depguard // for libraries that want a *log.Logger
	"log/slog"
	"strings"

	"github.com/hashicorp/go-hclog"
)

// Level decides at which level a library's message is logged, given the level the library chose. It
// is called for every message and must be safe for concurrent use.
type Level func(msg string, level slog.Level) slog.Level

// New returns an hclog.Logger that logs to logger. A nil level keeps the library's levels. Trace maps
// to four below slog.LevelDebug.
func New(logger *slog.Logger, level Level) hclog.Logger {
	return newLogger(&sink{logger: logger, level: level})
}

// NewStandard returns a standard logger whose lines of the form "[WARN] memberlist: text" go to
// logger at their level, the component cut off. Lines without a level are logged at Info.
func NewStandard(logger *slog.Logger, level Level) *log.Logger {
	return newLogger(&sink{logger, level, true}).StandardLogger(&hclog.StandardLoggerOptions{InferLevels: true})
}

func newLogger(s *sink) hclog.Logger {
	l := hclog.NewInterceptLogger(&hclog.LoggerOptions{Level: hclog.Off, Output: io.Discard}) // only the sink writes
	l.RegisterSink(s)
	return l
}

type sink struct {
	logger *slog.Logger
	level  Level
	cut    bool // remove the component at the beginning of messages
}

// Accept implements hclog.SinkAdapter.
func (s *sink) Accept(_ string, from hclog.Level, msg string, args ...any) {
	if component, text, ok := strings.Cut(msg, ": "); s.cut && ok && !strings.Contains(component, " ") {
		msg = text
	}
	// The levels of both packages are in the same order, and those of slog are four apart.
	level := slog.LevelInfo + 4*slog.Level(from-hclog.Info)
	if s.level != nil {
		level = s.level(msg, level)
	}
	ctx := context.Background()
	if !s.logger.Enabled(ctx, level) {
		return
	}
	attrs := make([]any, 0, len(args))
	for i, v := range args {
		// hclog.Fmt("%+v", x) arrives as a slice of the format and its operands.
		if f, ok := v.(hclog.Format); ok && len(f) > 0 {
			v = fmt.Sprintf(fmt.Sprint(f[0]), f[1:]...)
		} else if value, ok := v.(fmt.Stringer); ok && i%2 == 1 { // keys and values alternate
			v = value.String()
		}
		attrs = append(attrs, v)
	}
	s.logger.Log(ctx, level, msg, attrs...)
}
