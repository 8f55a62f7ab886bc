package fleet

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"
)

const (
	stateName  = "fleet.json"
	lockName   = ".lock"
	socketName = "palisade.sock"
)

// Errors of Up and Load.
var (
	ErrUp    = errors.New("the fleet is up already")
	ErrNotUp = errors.New("no fleet is up")
	// ErrHalf means that an earlier Up did not finish. Only Down can help.
	ErrHalf = errors.New("a fleet is half built")
)

// Node is one virtualization node of the fleet.
type Node struct {
	Name      string   `json:"name"` // also its id: "node-1"
	Netns     string   `json:"netns"`
	Segment   int      `json:"segment,omitempty"` // number of its segment, from 0
	Addresses []string `json:"addresses"`
	API       string   `json:"api"`              // URL, on the machine's own loopback
	Token     string   `json:"token"`            // for the whole fleet, with scope admin; printed by palisade init
	Socket    string   `json:"socket"`           // the agent's Unix socket; the machine and the node see it at the same path
	Dir       string   `json:"dir"`              // config, log, data and inventory of the node
	Binary    string   `json:"binary,omitempty"` // for the next start of the agent; empty: that of the fleet
	Holder    Process  `json:"holder"`           // process that keeps the node's namespaces alive
	Agent     Process  `json:"agent"`
	Libvirtd  Process  `json:"libvirtd"`
}

// Guest is one VM of the fleet.
type Guest struct {
	VM        string   `json:"vm"` // its id
	Name      string   `json:"name"`
	Node      string   `json:"node"`  // where it runs
	Netns     string   `json:"netns"` // of a light guest, else empty
	Tap       string   `json:"tap"`   // of a light guest, else empty
	MAC       string   `json:"mac"`
	Addresses []string `json:"addresses"`
	Routed    bool     `json:"routed,omitempty"`
	Home      string   `json:"home,omitempty"`    // the node that routes it, if it is routed
	Segment   int      `json:"segment,omitempty"` // number of the segment to which its addresses belong; a migration does not change it

	// The following fields are set with the option Hoster.
	Owner       string       `json:"owner,omitempty"`
	Declared    []string     `json:"declared,omitempty"` // addresses and networks that the hypervisor does not know
	PrivateNICs []PrivateNIC `json:"cards,omitempty"`
	Bridge      string       `json:"bridge,omitempty"` // of its first NIC, if that is behind the NAT of its node
	DHCP        bool         `json:"dhcp,omitempty"`
}

// state is the content of fleet.json. It is written before the things in it are made, so that Down finds everything even if Up was killed.
type state struct {
	Boot       string   `json:"boot"` // id of the machine's boot: after a reboot only files are left
	Prefix     string   `json:"prefix"`
	Subnet     subnet   `json:"subnet"` // of the first segment
	Segments   int      `json:"segments,omitempty"`
	Guests     string   `json:"guests_kind"`
	Binary     string   `json:"binary"`
	AgentEnv   []string `json:"agent_env,omitempty"`
	Config     string   `json:"config,omitempty"`
	LogLevel   string   `json:"log_level"`
	Ready      bool     `json:"ready"` // Up has finished
	Unmanaged  bool     `json:"unmanaged,omitempty"`
	Moves      bool     `json:"moves,omitempty"`
	ClearText  bool     `json:"clear_text,omitempty"` // the nodes allow tunnels that are not encrypted
	Database   Process  `json:"database,omitzero"`
	Namespaces []string `json:"namespaces"`
	Nodes      []Node   `json:"nodes"`
	VMs        []Guest  `json:"guests"`
	Lent       []Lent   `json:"lent,omitempty"`
	Site       *Site    `json:"site,omitempty"`

	Relays map[string]Process `json:"relays,omitempty"` // by machine
}

// Fleet is a fleet that Up has built. Its methods may be called concurrently, also from several processes.
type Fleet struct {
	dir      string
	progress func(string)

	mu    sync.Mutex
	state state
	// children are the processes that this process has started and must reap.
	children map[int]chan struct{}
}

// Load opens the fleet that Up has built in dir. It returns ErrNotUp if there is none, or if the machine was rebooted since, and ErrHalf if
// Up did not finish.
func Load(dir string) (*Fleet, error) {
	f, err := load(dir)
	if err != nil {
		return nil, err
	}
	if f.state.Boot != bootID() {
		return nil, fmt.Errorf("%w in %s: the machine was rebooted since", ErrNotUp, f.dir)
	}
	if !f.state.Ready {
		return nil, fmt.Errorf("%w in %s: take it down first", ErrHalf, f.dir)
	}
	if f.state.Moves {
		return f, f.update((*state).locateGuests)
	}
	return f, nil
}

// load is like Load, but also opens a fleet that Up did not finish, or that a reboot has ended.
func load(dir string) (*Fleet, error) {
	dir, err := cleanDir(dir)
	if err != nil {
		return nil, err
	}
	f := &Fleet{dir: dir, progress: func(string) {}, children: map[int]chan struct{}{}}
	if err := f.read(); errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("%w in %s", ErrNotUp, dir)
	} else if err != nil {
		return nil, err
	}
	return f, nil
}

func (f *Fleet) read() error {
	path := filepath.Join(f.dir, stateName)
	b, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	var s state
	if err := json.Unmarshal(b, &s); err != nil {
		return fmt.Errorf("%s: %w", path, err)
	}
	f.state = s
	return nil
}

// update changes the state and writes it. No other process can change it in between.
func (f *Fleet) update(change func(*state)) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	unlock, err := lock(f.dir)
	if err != nil {
		return err
	}
	defer unlock()
	if err := f.read(); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	change(&f.state)
	b, err := json.MarshalIndent(f.state, "", "  ")
	if err != nil {
		return err
	}
	return writeFile(filepath.Join(f.dir, stateName), b)
}

// snapshot returns a copy of the state that this process last read or wrote.
func (f *Fleet) snapshot() state {
	f.mu.Lock()
	defer f.mu.Unlock()
	s := f.state
	s.Nodes, s.VMs = slices.Clone(s.Nodes), slices.Clone(s.VMs)
	return s
}

// lock makes changes of fleet.json wait for each other.
func lock(dir string) (func(), error) {
	l, err := os.OpenFile(filepath.Join(dir, lockName), os.O_CREATE|os.O_RDWR, 0o600)
	if err != nil {
		return nil, err
	}
	if err := syscall.Flock(int(l.Fd()), syscall.LOCK_EX); err != nil {
		_ = l.Close()
		return nil, fmt.Errorf("lock %s: %w", l.Name(), err)
	}
	return func() { _ = l.Close() }, nil
}

// writeFile replaces a file atomically. Only root can read it.
func writeFile(path string, b []byte) error {
	tmp, err := os.CreateTemp(filepath.Dir(path), "."+filepath.Base(path)+"-*.tmp") // mode 0600
	if err != nil {
		return err
	}
	_, err = tmp.Write(b)
	if err = errors.Join(err, tmp.Close()); err == nil {
		err = os.Rename(tmp.Name(), path)
	}
	if err != nil {
		_ = os.Remove(tmp.Name())
	}
	return err
}

func bootID() string {
	b, _ := os.ReadFile("/proc/sys/kernel/random/boot_id")
	return strings.TrimSpace(string(b))
}

// Dir returns the directory of the fleet's files.
func (f *Fleet) Dir() string { return f.dir }

// Nodes returns the nodes in order.
func (f *Fleet) Nodes() []Node { return f.snapshot().Nodes }

// Guests returns the guests, each with the node on which it runs.
func (f *Fleet) Guests() []Guest { return f.snapshot().VMs }

// Node returns a node by name.
func (f *Fleet) Node(name string) (Node, error) {
	s := f.snapshot()
	for _, n := range s.Nodes {
		if n.Name == name {
			return n, nil
		}
	}
	return Node{}, fmt.Errorf("no node %q in this fleet (it has %s to %s)", name, nodeName(1), nodeName(len(s.Nodes)))
}

// Binary returns the path of the palisade binary of a node's agent.
func (f *Fleet) Binary(node string) string {
	s := f.snapshot()
	if b := s.node(node).Binary; b != "" {
		return b
	}
	return s.Binary
}

// UseBinary sets another binary for the next start of a node's agent. It must not be below /run.
func (f *Fleet) UseBinary(node, binary string) error {
	if _, err := f.Node(node); err != nil {
		return err
	}
	return f.update(func(s *state) { s.node(node).Binary = binary })
}

// Guest returns a guest by id or name.
func (f *Fleet) Guest(ref string) (Guest, error) {
	for _, g := range f.snapshot().VMs {
		if g.VM == ref || g.Name == ref {
			return g, nil
		}
	}
	return Guest{}, fmt.Errorf("no VM %q in this fleet", ref)
}

func nodeName(i int) string { return fmt.Sprintf("node-%d", i) }

// Until calls f at intervals of step until it returns nil. It gives up when the limit has passed, f returns a permanent error, or ctx ends.
// The error has the last failure of f. After the end of ctx it wraps only the context's error, because an interrupted command must not exit
// with the exit code of that failure.
func Until(ctx context.Context, limit, step time.Duration, f func() error) error {
	limit, step = pace(limit, step)
	deadline := time.Now().Add(limit)
	for {
		err := f()
		var p permanent
		switch {
		case err == nil:
			return nil
		case errors.As(err, &p):
			return p.error
		case time.Now().After(deadline):
			return fmt.Errorf("%w (waited %v)", err, limit)
		}
		select {
		case <-ctx.Done():
			return fmt.Errorf("%w (last failure: %s)", ctx.Err(), err.Error())
		case <-time.After(step):
		}
	}
}

// permanent is an error for which waiting does not help.
type permanent struct{ error }
