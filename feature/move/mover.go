package move

import (
	"net"
	"path/filepath"
	"sync"
	"time"

	"github.com/vishvananda/netlink"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/feature/move/internal/linkrules"
	"github.com/palisade/palisade/feature/move/internal/netdev"
	"github.com/palisade/palisade/feature/move/internal/protocol"
	"github.com/palisade/palisade/feature/move/internal/retry"
	"github.com/palisade/palisade/feature/move/internal/state"
	"github.com/palisade/palisade/feature/move/internal/wireguard"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/util/loop"
)

// mover makes links for guests that arrive at this node, and keeps the node's interfaces equal to the links in the replicated state.
type mover struct {
	node     feature.Node
	cfg      *Config
	kernel   netdev.Kernel
	resolver net.Resolver
	wake     chan struct{} // wakes Run
	tasks    *retry.Tasks  // for the links that connect VMs
	extras   *retry.Tasks  // for second addresses and DNS updates
	table    feature.Table
	rules    string // key of the links that table has rules for, to detect changes
	ways     string // key of the routes that are set for VMs elsewhere
	second   feature.Table
	seconds  string // key of the rules in the table second

	wireGuard  wireguard.Device
	sharedPort feature.Table   // has the rules of linkrules.SharePort
	peers      string          // key of what wireGuard is configured for
	encrypting map[string]bool // by interface of a link: whether it was last made to encrypt
	started    time.Time

	verifyAt    time.Time // when verify is due
	repairErr   error     // the last result of verify
	ports       portCache
	plugs       plugs
	unplugged   netdev.Unplugged
	fragmenting map[int]bool // by index of a tunnel: whether it has the filter that allows fragments
	noFragments string       // the last error about that filter, which is logged only once

	mu        sync.Mutex                   // guards the fields below
	outcomes  map[string]outcome           // of guests that arrive or run here
	testing   map[uint32]bool              // links whose firewall test runs
	busy      map[string]bool              // guests that are being connected, see alone
	free      *sync.Cond                   // signals that busy has changed
	working   map[uint32]bool              // links through which frames have passed in both directions
	lastPorts map[nic]homePort             // where the NICs of VMs are or were on this node
	routes    map[fsm.MAC]protocol.Segment // segments of VMs' interfaces that this node routes or has routed; noted when another node asks
	rooms     map[uint32]linkrules.Room    // of links whose home is here
	announced map[fsm.MAC]uint32           // by interface of a VM, the link that was last announced to the interface's home segment
	broken    map[state.Home]outage        // paths that carry no packets, see watchPaths
	firewall  string                       // what watchFirewall has found
	delays    map[string]time.Duration     // of home nodes: how long a packet takes there and back
	noKey     error                        // why this node can't encrypt
	needsKey  bool                         // noKey is a problem, see cannotEncrypt
	reviews   map[string]review            // by the node at the far end of links, see watchClearText
	trials    map[string]trial             // by the other node
	unproved  error                        // why trials fail, see proveEncryption
}

func newMover(n feature.Node, cfg *Config) *mover {
	m := &mover{
		node: n, cfg: cfg, kernel: netdev.Kernel{Handle: &netlink.Handle{}}, wake: make(chan struct{}, 1),
		tasks:   retry.New(n.Log, "a VM is not connected as it should be"),
		extras:  retry.New(n.Log, "clients can't use the second address of a VM as they should"),
		working: map[uint32]bool{}, lastPorts: map[nic]homePort{}, announced: map[fsm.MAC]uint32{},
		rooms: map[uint32]linkrules.Room{}, delays: map[string]time.Duration{}, table: n.Tables.Open("move"),
		second: n.Tables.Open("second"), seconds: "not known",
		wireGuard: wireguard.Device{KeyFile: filepath.Join(n.DataDir, keyFile)}, sharedPort: n.Tables.Open("wireguard"),
		reviews: map[string]review{}, trials: map[string]trial{}, started: time.Now(),
		outcomes: map[string]outcome{}, testing: map[uint32]bool{}, busy: map[string]bool{}, routes: map[fsm.MAC]protocol.Segment{},
	}
	m.free = sync.NewCond(&m.mu)
	return m
}

// caughtUp reports whether the state is at least as new as what this node has done. Before that, nothing may be removed.
func (m *mover) caughtUp() bool {
	select {
	case <-m.node.CaughtUp:
		return true
	default:
		return false
	}
}

func (m *mover) setWorks(number uint32, works bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.working[number] = works
	loop.Wake(m.wake)
}

func (m *mover) works(number uint32) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.working[number]
}

func (m *mover) setDelay(home string, d time.Duration) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.delays[home] = d
}

// delay returns how long a packet takes to a home node and back, 0 if that is not known.
func (m *mover) delay(home string) time.Duration {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.delays[home]
}

func (m *mover) setOutcome(vm string, o outcome) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.outcomes[vm] = o
	loop.Wake(m.wake)
}

func (m *mover) outcome(vm string) (o outcome, known bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	o, known = m.outcomes[vm]
	return o, known
}

// alone makes sure that one goroutine at a time connects a guest. It locks the guest, and returns the function that unlocks it.
func (m *mover) alone(vm string) (end func()) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for m.busy[vm] {
		m.free.Wait()
	}
	m.busy[vm] = true
	return func() {
		m.mu.Lock()
		defer m.mu.Unlock()
		delete(m.busy, vm)
		m.free.Broadcast()
	}
}

// actor is the name under which this node changes the state.
func (m *mover) actor() string { return "node:" + m.node.ID }
