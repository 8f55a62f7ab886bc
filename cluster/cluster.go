// Package cluster is how the nodes of a fleet agree. It holds one replicated log (hashicorp/raft), forwards proposals to the leader, proves
// reads, and decides which nodes belong to the fleet and which of them vote. DESIGN.md has the invariants and decisions.
package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/palisade/palisade/cluster/apply"
	"github.com/palisade/palisade/cluster/gossip"
	"github.com/palisade/palisade/cluster/logstore"
	"github.com/palisade/palisade/cluster/members"
	"github.com/palisade/palisade/cluster/peer"
	"github.com/palisade/palisade/cluster/stream"
	"github.com/palisade/palisade/cluster/transport"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/util/wan"
)

// Cluster is this node's part in the fleet. All methods are safe for concurrent use. Before Run has started raft, and after it has ended,
// they behave as if there were no leader.
type Cluster struct {
	id       string
	opts     Options
	identity *Identity // nil in tests without a network
	dir      *members.Directory
	keyring  *gossip.Keyring // nil without gossip, or without an identity
	timing   Timing
	store    *fsm.Store
	log      *slog.Logger

	load      func() (*logstore.Store, error) // opens the store, once
	metrics   *metrics
	heard     *members.Heard
	live      *liveness
	sightings *gossip.Sightings
	env       environment

	rpc    peer.Caller
	prober leaderProber
	gossip gossiper // nil without gossip

	forwardMu  sync.Mutex
	forwarders map[string]*forwarder // for each member that was the leader at some time

	started    time.Time
	ready      chan struct{}
	greeted    chan struct{}   // closed once all calls of greet have ended
	stopping   context.Context //nolint:containedctx // ends when the cluster begins to stop
	stop       context.CancelFunc
	ran        atomic.Bool
	diverged   atomic.Bool // see SetDiverged
	opened     atomic.Pointer[logstore.Store]
	running    atomic.Pointer[running]
	hint       atomic.Pointer[string] // the leader that another member has named
	aside      atomic.Pointer[[]fsm.SetAside]
	recalled   atomic.Pointer[time.Time] // when the state was last current before this node's present role began; nil if not known
	tail       atomic.Pointer[tail]
	contacts   *peer.Contacts // nil in tests without a network
	relocation relocation
	finished   context.Context //nolint:containedctx // ends, with the reason as its cause, when this node can take part no more
	finish     context.CancelCauseFunc
	batcher    *batcher
	applier    *apply.Applier
	members    *apply.Membership
	relay      relay
	leading    leadingSignal
	streams    *stream.Server                  // to the non-voters that this node serves
	nonVoter   atomic.Pointer[stream.NonVoter] // nil while raft runs
	calls      tally                           // of forwarders, and of beside
	callCtx    context.Context                 //nolint:containedctx // ends the calls that this node has under way
	endCalls   context.CancelFunc

	sealing   sync.Mutex    // held from the choice of a seal key until it is on the disk
	admitting sync.Mutex    // held by the leader while it admits a node
	raising   chan struct{} // a lock, held while this node raises the log to fsm.Floor
}

// gossiper is the part of gossip.Gossip that the cluster needs.
type gossiper interface {
	Run(ctx context.Context) error
	Alive(id string) bool
	Health() int
	Announce(msg []byte)
}

// running has the parts of a Cluster that exist only while raft runs.
type running struct {
	raft       *raft.Raft
	transport  *transport.Transport
	leadership *leadership
	notifier   *transport.Notifier
	disk       *logstore.Store
	logs       raft.LogStore // cached
	began      time.Time
	// inflight counts the calls to raft that must end before it is shut down.
	inflight tally
	// changing is a lock on raft's members: it is held while they are being changed, and while they must not change. See holdMembers.
	changing chan struct{}
	formats  *formats
	// transferred is set once this process has tried to hand over its leadership. Raft can get stuck when that is repeated.
	transferred atomic.Bool
	// noCommands is a log index. From the last applied entry to this index the log has no commands, so the state is complete up to there.
	noCommands atomic.Uint64
}

// errAbrupt as the cause of Run's context makes Run end as if the process were killed: it hands over nothing and tells no node. For tests.
var errAbrupt = errors.New("killed")

// New checks the options and wires a Cluster. It starts nothing and opens nothing.
func New(o Options) (*Cluster, error) {
	if err := o.validate(); err != nil {
		return nil, fmt.Errorf("cluster options: %w", err)
	}
	return newCluster(o, &realEnvironment{})
}

func newCluster(o Options, w environment) (*Cluster, error) {
	if o.KnownIndex == nil {
		o.KnownIndex = func() uint64 { return 0 }
	}
	if o.Clock == nil {
		o.Clock = func(context.Context) (time.Time, error) { return time.Now().UTC(), nil }
	}
	c := &Cluster{
		id: o.ID, opts: o, identity: o.Identity, timing: o.Timing.withDefaults(), store: o.Store, log: o.Logger.With("part", "cluster"), env: w,
		ready: make(chan struct{}), batcher: &batcher{max: maxRounds, large: largeRound, wait: gather},
		started: time.Now(), greeted: make(chan struct{}), forwarders: map[string]*forwarder{}, raising: make(chan struct{}, 1),
	}
	c.load = sync.OnceValues(c.openStore)
	c.prober.c = c
	c.members = apply.NewMembership()
	c.relocation.address, c.relocation.gossip = o.Advertise, cmp.Or(o.GossipAdvertise, o.GossipBind)
	c.applier = apply.New(o.Store, c.members)
	c.streams = stream.NewServer(o.ID, c.timing.Heartbeat/stream.HeartbeatsPerTimeout, c.mayServe)
	var err error
	if c.dir, err = o.directory(); err != nil {
		return nil, err
	}
	if c.identity != nil && o.GossipBind != "" {
		if c.keyring, err = gossip.LoadKeyring(c.identity.Dir()); err != nil {
			return nil, err
		}
	}
	c.heard = members.NewHeard(c.dir)
	c.live = &liveness{c: c, wake: make(chan struct{}, 1), peers: map[string]peerState{}}
	c.sightings = gossip.NewSightings(o.ID, o.OnSighting)
	c.callCtx, c.endCalls = context.WithCancel(context.Background())
	c.stopping, c.stop = context.WithCancel(context.Background())
	c.finished, c.finish = context.WithCancelCause(context.Background())
	c.metrics = newMetrics(c, o.Registry)
	if err := w.connect(c); err != nil {
		return nil, err
	}
	c.rpc = observedCaller{Caller: c.rpc, live: c.live}
	return c, nil
}

// Distance returns the source of timeouts for calls to other nodes.
func (c *Cluster) Distance() wan.Distance { return c.live.farthest }

// Ready is closed once this node has been up to date with a leader for the first time.
func (c *Cluster) Ready() <-chan struct{} { return c.ready }

// Announce sends a sighting to all members by gossip. It does not wait, and may reach none.
func (c *Cluster) Announce(s fsm.Sighting) {
	msg, err := c.sightings.Encode(s)
	if err != nil {
		c.log.Warn("the place of a VM can't be announced by gossip", "vm", s.VM, "err", err)
		return
	}
	if c.gossip != nil {
		c.gossip.Announce(msg)
	}
}

// fatal ends the process through Options.Fatal. The kernel keeps enforcing.
func (c *Cluster) fatal(err error) {
	// Logging may block on the same disk that hangs, and must not delay the end of the process.
	go c.log.Error("ending the process, the kernel keeps enforcing", "err", err)
	c.opts.Fatal(err)
}
