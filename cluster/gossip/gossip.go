// Package gossip detects which members are alive, and spreads sightings of VMs, with hashicorp/memberlist.
//
// Gossip is a hint: nothing that must be right depends on it. It is encrypted with a key that every member has. The package adds two things
// to memberlist: limits on what strangers can use up (port.go), and a keyring that follows the rotation of the key.
package gossip

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log" //nolint:depguard // memberlist wants one
	"log/slog"
	"net/netip"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/memberlist"

	"github.com/palisade/palisade/cluster/internal/hclogslog"
	"github.com/palisade/palisade/cluster/internal/throttle"
	"github.com/palisade/palisade/cluster/members"
	"github.com/palisade/palisade/internal/util/wan"
)

const (
	// directPeers is the largest number of peers to which a message is also sent directly, in addition to gossip.
	directPeers = 32
	// rejoinEvery is how often missing peers are called again. By itself memberlist does not reunite two halves of a fleet that took each
	// other for dead.
	rejoinEvery = 3 * time.Second
	// maxQueued limits the messages that wait to be gossiped.
	maxQueued = 1024
	// maxMessage is the size of the largest message, in bytes, so that it fits into one packet.
	maxMessage = 1200
	// logEvery is how often memberlist may log messages of one kind above the debug level.
	logEvery = 10 * time.Second
)

// Options configures a Gossip.
type Options struct {
	ID, Version string // of this node and its build
	Bind        string // ip:port to listen on, UDP and TCP
	Advertise   string // ip:port where the others reach it; if empty, its last known address, or else Bind

	Members *members.Directory
	Keys    *Keyring
	// Heard is called when a member has become alive or has answered a probe.
	Heard func(id string)
	// Gone is called when a member has left or counts as dead, and Measured with the round-trip time of each probe. Both may be nil.
	Gone     func(id string)
	Measured func(id string, roundTrip time.Duration)
	// Message is called with each message of a peer. It returns true for a new message, which is then gossiped on.
	Message func(msg []byte) (isNew bool)
	// Abrupt, as the cause of Run's context, makes Run end without telling the others.
	Abrupt error
	Logger *slog.Logger
}

// Gossip runs memberlist on this node. Its methods are safe for concurrent use.
type Gossip struct {
	opts Options

	queue *memberlist.TransmitLimitedQueue

	mu sync.Mutex
	ml *memberlist.Memberlist // nil before Run has begun
	up map[string]*memberlist.Node
}

// New makes a Gossip and starts nothing.
func New(o Options) *Gossip {
	return &Gossip{opts: o, up: map[string]*memberlist.Node{}, queue: &memberlist.TransmitLimitedQueue{
		RetransmitMult: memberlist.DefaultLANConfig().RetransmitMult, NumNodes: func() int { return len(o.Members.Now().Active) },
	}}
}

// config tunes memberlist so that a dead peer is noticed in three to five seconds, and the farthest one answers a probe in time.
func (g *Gossip) config() (*memberlist.Config, error) {
	bind, err := netip.ParseAddrPort(g.opts.Bind)
	if err != nil {
		return nil, err
	}
	conf := memberlist.DefaultLANConfig()
	conf.Name = g.opts.ID
	conf.BindAddr, conf.BindPort = bind.Addr().String(), int(bind.Port())
	conf.AdvertisePort = conf.BindPort
	p, _ := g.opts.Members.Peer(g.opts.ID)
	if at := cmp.Or(g.opts.Advertise, p.Gossip); at != "" { // the others may not know yet that this node has moved
		adv, err := netip.ParseAddrPort(at)
		if err != nil {
			return nil, err
		}
		conf.AdvertiseAddr, conf.AdvertisePort = adv.Addr().String(), int(adv.Port())
	}
	conf.Keyring = g.opts.Keys.ring
	conf.GossipVerifyIncoming, conf.GossipVerifyOutgoing = true, true
	conf.ProbeInterval, conf.ProbeTimeout = wan.MaxRoundTrip*7/4, wan.MaxRoundTrip*9/8
	conf.SuspicionMult = 3
	conf.TCPTimeout = 3 * time.Second
	conf.RequireNodeNames = true
	conf.DeadNodeReclaimTime = time.Second // a dead node may come back at another address; its certificate proves who it is
	conf.EnableCompression = false         // messages are small
	d := &delegate{g}
	conf.Delegate, conf.Events, conf.Alive, conf.Ping, conf.Conflict = d, d, d, d, d
	conf.LogOutput, conf.Logger = nil, g.logger()
	return conf, nil
}

func (g *Gossip) logger() *log.Logger {
	often := throttle.Log{Every: logEvery}
	return hclogslog.NewStandard(g.opts.Logger, func(msg string, l slog.Level) slog.Level {
		if l = level(msg, l); l < slog.LevelInfo {
			return l
		}
		if _, ok := often.Allow(msg[:min(len(msg), 24)]); !ok { // messages of one kind begin alike
			return slog.LevelDebug
		}
		return l
	})
}

// level lowers the level of messages about peers that are away or slow, because the cluster logs those once. A peer with another gossip key
// is worth a warning.
func level(msg string, l slog.Level) slog.Level {
	switch {
	case strings.Contains(strings.ToLower(msg), "decrypt"):
		return slog.LevelWarn
	case l == slog.LevelError:
		return slog.LevelDebug
	default:
		return min(l, slog.LevelInfo)
	}
}

// Run gossips until ctx ends. It waits for the first key.
func (g *Gossip) Run(ctx context.Context) error {
	if !g.opts.Keys.await(ctx) {
		return nil
	}
	conf, err := g.config()
	if err != nil {
		return fmt.Errorf("gossip: %w", err)
	}
	port, err := openPort(conf, g.opts.Members)
	if err != nil {
		return fmt.Errorf("gossip on %s: %w", g.opts.Bind, err)
	}
	conf.Transport = port
	ml, err := memberlist.Create(conf)
	if err != nil {
		return errors.Join(fmt.Errorf("gossip on %s: %w", g.opts.Bind, err), port.Shutdown())
	}
	g.mu.Lock()
	g.ml = ml
	g.mu.Unlock()
	defer func() {
		if err := ml.Shutdown(); err != nil {
			g.opts.Logger.Debug("gossip shutdown", "err", err)
		}
	}()
	tick := time.NewTicker(rejoinEvery)
	defer tick.Stop()
	for {
		list := g.opts.Members.Now()
		g.rejoin(ctx, ml, list)
		select {
		case <-tick.C:
		case <-list.Superseded:
		case <-ctx.Done():
			if !errors.Is(context.Cause(ctx), g.opts.Abrupt) {
				_ = ml.Leave(200 * time.Millisecond) // it fails if no other node is left
			}
			return nil
		}
	}
}

// rejoin calls the members that are not seen alive.
func (g *Gossip) rejoin(ctx context.Context, ml *memberlist.Memberlist, list *members.Listing) {
	for _, id := range list.Others(g.opts.ID) {
		if ctx.Err() != nil {
			return
		}
		if p := list.All[id]; p.Gossip != "" && !g.Alive(id) {
			_, _ = ml.Join([]string{id + "/" + p.Gossip}) // a failed call is repeated soon
		}
	}
}

// Alive reports whether a node is seen alive.
func (g *Gossip) Alive(id string) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	_, up := g.up[id]
	return up
}

// Health is memberlist's measure of how late this node answers: 0 is good, 8 is the worst.
func (g *Gossip) Health() int {
	g.mu.Lock()
	ml := g.ml
	g.mu.Unlock()
	if ml == nil {
		return 0
	}
	return ml.GetHealthScore()
}

// Announce sends a message to all members. It does not wait, and may reach none.
func (g *Gossip) Announce(msg []byte) {
	g.mu.Lock()
	ml := g.ml
	nodes := make([]*memberlist.Node, 0, len(g.up))
	for id, n := range g.up {
		if _, member := g.opts.Members.Peer(id); member && id != g.opts.ID {
			nodes = append(nodes, n)
		}
	}
	g.mu.Unlock()
	if ml == nil {
		return
	}
	g.enqueue(msg)
	if len(nodes) > directPeers {
		return
	}
	for _, n := range nodes {
		_ = ml.SendBestEffort(n, msg) // the queue sends it, too
	}
}

// enqueue queues a message to be gossiped. The queue empties slowly, so when it is full, the oldest message is dropped.
func (g *Gossip) enqueue(msg []byte) {
	g.queue.QueueBroadcast(broadcast(msg))
	g.queue.Prune(maxQueued)
}

type broadcast []byte

func (broadcast) Invalidates(memberlist.Broadcast) bool { return false }
func (b broadcast) Message() []byte                     { return b }
func (broadcast) Finished()                             {}
