package sense

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"iter"
	"net"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"time"
)

// LogLine is a line of a log from the time of an incident.
type LogLine struct {
	At   time.Time `json:"at"`
	Node string    `json:"node"`
	From string    `json:"from" enum:"kernel,agent" doc:"Whose log it is in"`
	Text string    `json:"text"`
}

const (
	fromKernel = "kernel"
	fromAgent  = "agent"
	// maxLogBytes limits the size of all log lines of an incident as JSON, because they are stored in the replicated state.
	maxLogBytes = 6 << 10
	// maxLineBytes limits one line.
	maxLineBytes = 400
	// logMargin is how much earlier than an incident lines may be: an incident begins when its first second has been measured.
	logMargin = 2 * time.Second
	// kernelLog prints the kernel's log. The journal has the time at which each line came; the times that dmesg prints can be off by minutes
	// if the machine has run for weeks.
	kernelLog = "journalctl --dmesg --lines=2000 --output=short-unix --quiet --no-pager 2>/dev/null | grep -a . || exec dmesg --time-format=iso"
	// kernelLogSocket is where systemd runs the same command for an agent that may not read the kernel's log.
	kernelLogSocket = "/run/palisade-kernel-log/read.sock"
	// kernelLogTime is how long reading the kernel's log may take.
	kernelLogTime = 2 * time.Second
	// kernelLogAge is how long a reading is used again, so that many incidents at once need only one.
	kernelLogAge = 2 * time.Second
	// kernelLogRest is the pause after a failed reading, because incidents wait for each attempt.
	kernelLogRest = time.Minute
)

// logReader reads the logs of this node. It never changes them.
type logReader struct {
	node   string
	agent  func(since time.Time) iter.Seq2[time.Time, string]
	kernel func(ctx context.Context) ([]byte, error) // what kernelLog prints

	at    time.Time // of the last reading of the kernel's log
	lines []LogLine
	err   error
}

// Between returns the lines of the kernel's and the agent's log between two times. If the kernel's log can't be read, it also returns the
// reason.
func (r *logReader) Between(ctx context.Context, begin, end time.Time) ([]LogLine, string) {
	age := kernelLogAge
	if r.err != nil {
		age = kernelLogRest
	}
	if now := time.Now(); now.Sub(r.at) > age || now.Before(r.at) {
		text, err := r.kernel(ctx)
		r.at, r.lines, r.err = now, r.parse(text), err
	}
	out := slices.Clone(r.lines)
	for at, text := range r.agent(begin) {
		out = append(out, LogLine{At: at.UTC(), Node: r.node, From: fromAgent, Text: text})
	}
	out = slices.DeleteFunc(out, func(l LogLine) bool { return l.At.Before(begin) || l.At.After(end) })
	why := ""
	if r.err != nil {
		why = fmt.Sprintf("the kernel's log of %s can't be read: %v", r.node, r.err)
	}
	return out, why
}

// parse reads what kernelLog prints. Further lines of a message have no time and are left out.
func (r *logReader) parse(text []byte) (out []LogLine) {
	for lines := bufio.NewScanner(bytes.NewReader(text)); lines.Scan(); {
		stamp, message, _ := strings.Cut(lines.Text(), " ")
		at, err := time.Parse("2006-01-02T15:04:05,000000-07:00", stamp) // of dmesg
		if seconds, micros, ok := strings.Cut(stamp, "."); ok {
			_, message, _ = strings.Cut(message, "kernel: ") // after the name of the machine
			at, err = unixTime(seconds, micros)
		}
		if err == nil {
			out = append(out, LogLine{At: at.UTC(), Node: r.node, From: fromKernel, Text: message})
		}
	}
	return out
}

func unixTime(seconds, micros string) (time.Time, error) {
	s, err := strconv.ParseInt(seconds, 10, 64)
	m, err2 := strconv.ParseInt(micros, 10, 64)
	return time.Unix(s, m*int64(time.Microsecond)), errors.Join(err, err2)
}

// readKernelLog returns what kernelLog prints. systemd runs the command if there is a socket for that, or else the agent does.
func readKernelLog(ctx context.Context) ([]byte, error) {
	const maxBytes = 4 << 20
	ctx, cancel := context.WithTimeout(ctx, kernelLogTime)
	defer cancel()
	conn, err := (&net.Dialer{}).DialContext(ctx, "unix", kernelLogSocket)
	if errors.Is(err, fs.ErrNotExist) {
		cmd := exec.CommandContext(ctx, "sh", "-c", kernelLog)
		cmd.WaitDelay = time.Second // programs that the shell has started can keep the output open after its end
		out, err := cmd.Output()
		if failed, ok := errors.AsType[*exec.ExitError](err); ok {
			err = fmt.Errorf("%w: %s", err, bytes.TrimSpace(failed.Stderr))
		}
		return out, err
	}
	if err != nil {
		return nil, err
	}
	defer func() { _ = conn.Close() }()
	defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
	out, err := io.ReadAll(io.LimitReader(conn, maxBytes))
	if err == nil && len(out) == 0 {
		err = errors.New("nothing was printed: see journalctl -u 'palisade-kernel-log@*'")
	}
	return out, err
}

// same reports whether two readings of a log gave the same line. dmesg computes the time anew each time.
func (l LogLine) same(o LogLine) bool {
	return l.Text == o.Text && l.From == o.From && l.Node == o.Node && l.At.Sub(o.At).Abs() < 10*time.Millisecond
}

// addLog merges lines into those that an incident has, and leaves out some in the middle if they are too long together.
func (d *Details) addLog(more []LogLine, problem string) {
	d.LogProblem = problem
	for _, l := range more {
		if len(l.Text) > maxLineBytes {
			l.Text = strings.ToValidUTF8(l.Text[:maxLineBytes], "") + "…"
		}
		if !slices.ContainsFunc(d.Log, l.same) {
			d.Log = append(d.Log, l)
		}
	}
	slices.SortStableFunc(d.Log, func(a, b LogLine) int { return cmp.Or(a.At.Compare(b.At), cmp.Compare(a.From, b.From)) })
	size, sizes := 0, make([]int, len(d.Log))
	for i, l := range d.Log {
		text, _ := json.Marshal(l) // never fails for plain data
		sizes[i] = len(text) + 1
		size += sizes[i]
	}
	for size > maxLogBytes {
		middle := len(d.Log) / 2
		size -= sizes[middle]
		d.Log, sizes, d.LogCut = slices.Delete(d.Log, middle, middle+1), slices.Delete(sizes, middle, middle+1), true
	}
}
