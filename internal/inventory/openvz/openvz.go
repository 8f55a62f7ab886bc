// Package openvz is the inventory of OpenVZ and Virtuozzo nodes. It reads what their own tools list: prlctl (containers and VMs, since
// version 7) or vzlist (containers).
package openvz

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"regexp"
	"time"

	"github.com/palisade/palisade/internal/inventory"
	"github.com/palisade/palisade/internal/inventory/output"
	"github.com/palisade/palisade/internal/inventory/poll"
	"github.com/palisade/palisade/internal/util/configtype"
)

// Defaults of Config.
const (
	DefaultConfDir = "/etc/vz/conf"
	DefaultPrefix  = "ct-"
)

// Config is the section [inventory.openvz] of the config file.
type Config struct {
	// Socket belongs to a service that prints the list: "prlctl list -a -i -j" or "vzlist -a -j -o ctid,name,configured_ip,status". The driver
	// recognizes the format.
	Socket string `toml:"socket"`
	// Events is the socket of a service that prints changes as they happen: "prlctl monitor".
	Events  string   `toml:"events"`
	Command []string `toml:"command"` // prints the list; used instead of the service
	// ConfDir has the containers' config files. They list veth interfaces, which vzlist does not. Default DefaultConfDir.
	ConfDir string `toml:"conf_dir"`
	// Prefix precedes a numeric container id in the VM's id. Default DefaultPrefix.
	Prefix   string              `toml:"prefix"`
	Interval configtype.Duration `toml:"interval"` // pause between looks; default 5 s
	Timeout  configtype.Duration `toml:"timeout"`  // for the list to be printed; default 30 s
}

var prefixForm = regexp.MustCompile(`^[A-Za-z0-9._:-]{0,64}$`)

// Open implements inventory.Section.
func (c *Config) Open(n inventory.Node) (inventory.Driver, error) {
	source, changes := output.Source{Socket: c.Socket, Command: c.Command}, output.Source{Socket: c.Events}
	if c.Socket == "" && len(c.Command) == 0 {
		source.Socket = "/run/palisade-inventory/openvz.sock"
		changes.Socket = cmp.Or(c.Events, "/run/palisade-inventory/openvz-events.sock")
	}
	if err := source.Validate(); err != nil {
		return nil, fmt.Errorf("openvz inventory: %w", err)
	}
	dir, prefix, timeout := cmp.Or(c.ConfDir, DefaultConfDir), cmp.Or(c.Prefix, DefaultPrefix), cmp.Or(c.Timeout.Duration, 30*time.Second)
	switch {
	case !filepath.IsAbs(dir):
		return nil, fmt.Errorf("openvz inventory: conf dir: %q is not an absolute path", dir)
	case !prefixForm.MatchString(prefix):
		return nil, errors.New("openvz inventory: prefix: want at most 64 of A-Z a-z 0-9 . _ : -")
	case timeout < 0:
		return nil, fmt.Errorf("openvz inventory: timeout is %v, want 0 for the default or more", timeout)
	}
	look := func(ctx context.Context, list func(poll.Listing) error) error {
		data, err := source.All(ctx, timeout)
		if err != nil {
			return err
		}
		l, err := parse(data, prefix, confDir(dir).read)
		if err != nil {
			return err
		}
		return list(l)
	}
	var follow func(context.Context, func()) error
	if changes.Socket != "" {
		if err := changes.Validate(); err != nil {
			return nil, fmt.Errorf("openvz inventory: events: %w", err)
		}
		follow = func(ctx context.Context, hint func()) error {
			return changes.Follow(ctx, func(r io.Reader) error { return events(r, hint) })
		}
	}
	return poll.New(poll.Options{Name: "openvz", Look: look, Follow: follow, Interval: c.Interval.Duration, Watch: []string{dir}, Node: n})
}

// parse reads the list of either tool. conf returns the config file of a container, nil if it has none. If an element can't be identified,
// the list is incomplete, and parse returns an error. If an address or an interface of a VM can't be read, it is described as odd, and the
// rest of the VM is used.
func parse(data []byte, prefix string, conf func(ctid string) ([]byte, error)) (poll.Listing, error) {
	var elements []json.RawMessage
	if len(bytes.TrimSpace(data)) == 0 {
		return poll.Listing{}, errors.New("nothing was printed")
	}
	if err := json.Unmarshal(withoutControlCharacters(data), &elements); err != nil {
		return poll.Listing{}, fmt.Errorf("not the JSON of vzlist -j or prlctl -j: %w", err)
	}
	if len(elements) > inventory.MaxVMs {
		return poll.Listing{}, fmt.Errorf("more than %d VMs", inventory.MaxVMs)
	}
	var l poll.Listing
	for i, e := range elements {
		var which struct {
			CTID *json.RawMessage `json:"ctid"`
			ID   *string          `json:"ID"`
		}
		if err := json.Unmarshal(e, &which); err != nil {
			return poll.Listing{}, fmt.Errorf("element %d: %w", i, err)
		}
		var seen inventory.Seen
		var odd []string
		var err error
		switch {
		case which.CTID != nil:
			seen, odd, err = container(e, prefix, conf)
		case which.ID != nil:
			seen, odd, err = environment(e)
		default:
			err = errors.New("it has neither the ctid of vzlist nor the ID of prlctl -i")
		}
		if err != nil {
			return poll.Listing{}, fmt.Errorf("element %d: %w", i, err)
		}
		l.VMs, l.Odd = append(l.VMs, seen), append(l.Odd, odd...)
	}
	releaseShared(l.VMs)
	return l, nil
}

// withoutControlCharacters replaces them by spaces. prlctl escapes only five of them, so another one in a description would make the whole
// list invalid JSON.
func withoutControlCharacters(data []byte) []byte {
	clean := make([]byte, len(data))
	for i, c := range data {
		clean[i] = max(c, ' ')
	}
	return clean
}

// releaseShared removes from stopped VMs the interface names that other VMs have as well. Otherwise a block of the stopped VM would cut off
// the others. This is rare: the tools derive the names from MAC addresses, but an operator may give one name to several containers. A name
// that nobody shares stays, so that a block is in force as soon as the container starts or arrives.
func releaseShared(vms []inventory.Seen) {
	users := make(map[string]int)
	for _, v := range vms {
		for _, n := range v.NICs {
			users[n.Tap]++
		}
	}
	for _, v := range vms {
		for i := range v.NICs {
			if !v.Here() && users[v.NICs[i].Tap] > 1 {
				v.NICs[i].Tap = ""
			}
		}
	}
}
