// Package exec is the inventory driver for hypervisors that have no driver of their own. It reads the output of any program that lists the
// VMs, one JSON object in each line. See docs/reference/hypervisors.md for the format.
package exec

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/palisade/palisade/internal/inventory"
	"github.com/palisade/palisade/internal/inventory/output"
	"github.com/palisade/palisade/internal/inventory/poll"
	"github.com/palisade/palisade/internal/util/configtype"
	"github.com/palisade/palisade/internal/util/text"
)

// MaxLine is the maximum length of a line, in bytes.
const MaxLine = 64 << 10

// Config is the section [inventory.exec] of the config file.
type Config struct {
	Socket  string   `toml:"socket"`  // of a service that prints the list of VMs
	Command []string `toml:"command"` // prints the list; used instead of the service
	// Interval is the pause before a program that has ended runs again. Default 5 s.
	Interval configtype.Duration `toml:"interval"`
	// Timeout is how long a listing may take, from its first line to its end. For the first listing, the time begins with the start of the
	// program. After a complete listing, the program may be silent for ever. Default 30 s.
	Timeout configtype.Duration `toml:"timeout"`
}

// Open implements inventory.Section.
func (c *Config) Open(n inventory.Node) (inventory.Driver, error) {
	source := output.Source{Socket: c.Socket, Command: c.Command}
	if c.Socket == "" && len(c.Command) == 0 {
		source.Socket = "/run/palisade-inventory/exec.sock"
	}
	if err := source.Validate(); err != nil {
		return nil, fmt.Errorf("exec inventory: %w", err)
	}
	timeout := cmp.Or(c.Timeout.Duration, 30*time.Second)
	if timeout < 0 {
		return nil, fmt.Errorf("exec inventory: timeout is %v, want 0 for the default or more", timeout)
	}
	look := func(ctx context.Context, list func(poll.Listing) error) error {
		return follow(ctx, source, timeout, list)
	}
	return poll.New(poll.Options{Name: "exec", Look: look, Interval: c.Interval.Duration, Node: n})
}

// follow runs the program once. A listing is complete at its end marker. Without a marker, it is complete if the program has printed VMs
// and ends with status 0. If the program has printed none, nothing is reported, because its list command may have failed.
func follow(ctx context.Context, s output.Source, timeout time.Duration, list func(poll.Listing) error) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	errLate := fmt.Errorf("a listing was not complete within %v", timeout)
	timer := time.AfterFunc(timeout, func() { cancel(errLate) })
	defer timer.Stop()
	var open []inventory.Seen
	err := s.Follow(ctx, func(r io.Reader) error {
		var err error
		open, err = read(r, func() { timer.Reset(timeout) }, func(vms []inventory.Seen) error {
			timer.Stop()
			return list(poll.Listing{VMs: vms})
		})
		return err
	})
	switch {
	case errors.Is(context.Cause(ctx), errLate):
		return errors.Join(errLate, err)
	case err != nil:
		return err
	case len(open) > 0 && s.Socket != "":
		return errors.New("the listing has no end marker; it is required here, because the exit code of a program behind a socket is unknown")
	case len(open) > 0:
		return list(poll.Listing{VMs: open})
	}
	return nil
}

// read reads the listings of a program. It calls begun at the first line of each listing except the first one, and complete at each end
// marker. It returns the VMs after the last marker.
func read(r io.Reader, begun func(), complete func([]inventory.Seen) error) ([]inventory.Seen, error) {
	lines := bufio.NewScanner(text.NewLenientReader(r))
	lines.Buffer(make([]byte, 0, 4<<10), MaxLine)
	var open []inventory.Seen
	idle := false // between listings
	for n := 1; lines.Scan(); n++ {
		line := text.TrimBytes(lines.Bytes())
		if len(line) == 0 {
			continue
		}
		if idle {
			idle = false
			begun()
		}
		if isEnd(line) {
			if err := complete(open); err != nil {
				return nil, fmt.Errorf("the listing that ends in line %d: %w", n, err)
			}
			open, idle = nil, true
			continue
		}
		vm, err := inventory.Parse(line)
		if err != nil {
			return nil, fmt.Errorf("line %d: %w", n, err)
		}
		if len(open) == inventory.MaxVMs {
			return nil, fmt.Errorf("line %d: more than %d VMs", n, inventory.MaxVMs)
		}
		open = append(open, inventory.Seen{VM: vm})
	}
	return open, lines.Err()
}

// isEnd reports whether a line is the end marker, {"end": true}.
func isEnd(line []byte) bool {
	var mark struct {
		End bool `json:"end"`
	}
	dec := json.NewDecoder(bytes.NewReader(line))
	dec.DisallowUnknownFields()
	return dec.Decode(&mark) == nil && mark.End
}
