// Package logs writes the log of a process as text, as JSON, or to the journal with priorities. It removes secrets from all lines, and
// keeps the newest lines for a debug bundle.
package logs

import (
	"bytes"
	"cmp"
	"context"
	"io"
	"iter"
	"log/slog"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"
)

// Options of a Log. Writer is required.
type Options struct {
	Writer io.Writer
	Level  slog.Level
	JSON   bool
	// Journal is true if the output goes to systemd's journal. Then each line begins with its priority, see sd-daemon(3), and has no time of
	// its own.
	Journal bool
	// KeepBytes is how many bytes of the newest lines are kept in memory. Default 1 MiB.
	KeepBytes int
	// Queued keeps a stalled Writer from stalling those who log. The program must then call Flush before it ends.
	Queued bool
}

// Log is the output of a process's log. It is safe for concurrent use.
type Log struct {
	logger *slog.Logger
	out    io.Writer
	mark   bool // begin each line with its priority
	scrub  *Scrubber

	mu       sync.Mutex
	priority int
	at       time.Time // time of the record whose line comes next
	kept     []line
	size     int
	maxBytes int
}

type line struct {
	at   time.Time
	text []byte
}

// New returns a log. It needs no Close.
func New(o Options) *Log {
	l := &Log{out: o.Writer, mark: o.Journal, scrub: NewScrubber(), maxBytes: cmp.Or(o.KeepBytes, 1<<20)}
	if o.Queued {
		l.out = newQueue(o.Writer, func(lines int) { l.logger.Warn("the log's output was stalled, and lines were dropped", "lines", lines) })
	}
	opts := &slog.HandlerOptions{Level: o.Level}
	if o.Journal {
		opts.ReplaceAttr = func(groups []string, a slog.Attr) slog.Attr {
			if len(groups) == 0 && a.Key == slog.TimeKey {
				return slog.Attr{} // the journal adds the time itself
			}
			return a
		}
	}
	var h slog.Handler = slog.NewTextHandler((*sink)(l), opts)
	if o.JSON {
		h = slog.NewJSONHandler((*sink)(l), opts)
	}
	l.logger = slog.New(&handler{h, l})
	return l
}

// Flush waits until queued lines are written, for at most two seconds.
func (l *Log) Flush() {
	if q, queued := l.out.(*queue); queued {
		q.flush(2 * time.Second)
	}
}

// Logger writes to the log.
func (l *Log) Logger() *slog.Logger { return l.logger }

// Recent returns the newest lines, oldest first.
func (l *Log) Recent() []byte {
	l.mu.Lock()
	defer l.mu.Unlock()
	out := make([]byte, 0, l.size)
	for _, line := range l.kept {
		out = append(out, line.text...)
	}
	return out
}

// Since returns the lines in memory that were written at or after begin, oldest first.
func (l *Log) Since(begin time.Time) iter.Seq2[time.Time, string] {
	l.mu.Lock()
	defer l.mu.Unlock()
	first := len(l.kept)
	for first > 0 && !l.kept[first-1].at.Before(begin) {
		first--
	}
	found := slices.Clone(l.kept[first:])
	return func(yield func(time.Time, string) bool) {
		for _, line := range found {
			if !yield(line.at, string(bytes.TrimSuffix(line.text, []byte("\n")))) {
				return
			}
		}
	}
}

// handler tells the sink the level and the time of the record that is written next.
type handler struct {
	slog.Handler
	log *Log
}

// Handle implements slog.Handler.
func (h *handler) Handle(ctx context.Context, r slog.Record) error {
	h.log.mu.Lock()
	defer h.log.mu.Unlock()
	h.log.priority, h.log.at = priority(r.Level), r.Time
	return h.Handler.Handle(ctx, r)
}

// WithAttrs implements slog.Handler.
func (h *handler) WithAttrs(attrs []slog.Attr) slog.Handler {
	return &handler{h.Handler.WithAttrs(attrs), h.log}
}

// WithGroup implements slog.Handler.
func (h *handler) WithGroup(name string) slog.Handler {
	return &handler{h.Handler.WithGroup(name), h.log}
}

// priority returns the priority for a level, as in syslog(3).
func priority(l slog.Level) int {
	switch {
	case l >= slog.LevelError:
		return 3
	case l >= slog.LevelWarn:
		return 4
	case l >= slog.LevelInfo:
		return 6
	}
	return 7
}

// sink receives one line for each record. The caller holds the log's mu.
type sink Log

// Write implements io.Writer.
func (s *sink) Write(line []byte) (int, error) {
	clean := s.scrub.Scrub(line)
	s.keep(clean)
	out := clean
	if s.mark {
		out = append([]byte("<"+strconv.Itoa(s.priority)+">"), clean...)
	}
	if _, err := s.out.Write(out); err != nil {
		return 0, err
	}
	return len(line), nil
}

func (s *sink) keep(text []byte) {
	if len(text) > s.maxBytes {
		return
	}
	s.kept = append(s.kept, line{s.at, bytes.Clone(text)})
	s.size += len(text)
	for s.size > s.maxBytes {
		s.size -= len(s.kept[0].text)
		s.kept = s.kept[1:]
	}
}

// ToJournal reports whether a file leads to the journal. systemd sets the environment variable JOURNAL_STREAM to the device and inode of
// the stream that it has connected to the journal.
func ToJournal(f *os.File, stream string) bool {
	dev, ino, ok := strings.Cut(stream, ":")
	if !ok {
		return false
	}
	st, err := f.Stat()
	if err != nil {
		return false
	}
	sys, ok := st.Sys().(*syscall.Stat_t)
	return ok && dev == strconv.FormatUint(sys.Dev, 10) && ino == strconv.FormatUint(sys.Ino, 10)
}
