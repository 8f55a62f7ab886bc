package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"time"

	"github.com/hashicorp/raft"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/palisade/palisade/cluster/members"
	"github.com/palisade/palisade/fsm"
)

// Options configures a Cluster.
type Options struct {
	ID      string // of this node
	Version string // of this build, shown to peers
	Dir     string // of the store; created if missing. Must not be on a tmpfs.

	// Listen is the listener of the peer port. The Cluster closes it. If it is nil, Run listens on Bind (host:port).
	Listen net.Listener
	Bind   string
	// Advertise is the host:port at which the others reach the peer port. If the fleet knows this node by another address, the node
	// announces Advertise.
	Advertise string
	// GossipBind is the ip:port on which gossip listens (UDP and TCP). If it is empty, there is no gossip: sightings are not sent, and a
	// peer counts as alive while raft hears from it.
	GossipBind string
	// GossipAdvertise is the ip:port at which the others reach this node's gossip. If it is empty, the last known address is used, or else
	// GossipBind.
	GossipAdvertise string

	// Identity proves to peers that this node belongs to the fleet, and checks theirs. The last known addresses of the others are saved in
	// the same directory.
	Identity *Identity
	// Lifetime of the certificates that this node issues as the leader; zero is pki.LeafLifetime.
	Lifetime time.Duration

	Store *fsm.Store
	// KnownIndex returns the log index of the rules that the kernel holds since an earlier start; nil stands for 0. Run calls it. If the
	// store in Dir ends before that index, it was rolled back or wiped. Then the node does not vote until the leader has sent it the
	// missing entries.
	KnownIndex func() uint64

	// Clock returns the time with which this node, as the leader, stamps a command; nil is this node's own clock. It is called
	// concurrently, before the command is appended. After an error, nothing is appended.
	Clock func(ctx context.Context) (time.Time, error)

	// Screen is called on the leader with each op before it is appended to the log; nil accepts all. It returns the op to append instead,
	// or nil to keep the given one. An *fsm.Error refuses the op. After any other error nothing is appended. It is called concurrently.
	Screen func(op fsm.Op) (instead fsm.Op, refused *fsm.Error, err error)

	// Answer returns this node's own report. It may block until ctx ends (Query.WaitIndex) and is called concurrently.
	Answer func(ctx context.Context, q fsm.Query) (fsm.Report, error)
	// OnSighting is called with every new sighting of another node, one at a time. It should return soon: while it blocks, further
	// sightings are queued and then dropped.
	OnSighting func(fsm.Sighting)
	// Fatal is called when continuing would endanger the log: the store failed or hangs, or this node leads without being able to commit.
	// It must end the process and not return. In tests it may return; the Cluster then accepts nothing more.
	Fatal func(error)

	Logger   *slog.Logger
	Registry prometheus.Registerer // nil registers nothing

	Timing Timing

	seams seams
}

// seams are values that tests replace.
type seams struct {
	raft       func(*raft.Config)
	roster     members.Roster // replaces the saved one beside the Identity
	voters     int            // wanted number of voters; 0: as the settings say
	noNotices  bool
	takeKeys   func()        // called before this node takes new gossip keys
	leaderless time.Duration // replaces the constant leaderless
	fanOut     int           // replaces stream.FanOut
}

// Timing has the cluster's timeouts. A zero field means the default.
type Timing struct {
	Heartbeat time.Duration // a follower that does not hear the leader for this long stands for election; 1.25 s
	Election  time.Duration // a candidate that has not won by then tries again; 1.25 s
	// a leader that hears from no majority for this long steps down; 1 s, so that a pause of a busy host costs no election
	Lease     time.Duration
	Propose   time.Duration // deadline of a proposal whose context has none; 10 s
	NoLeader  time.Duration // how long a proposal waits for a leader before ErrUnavailable; 5 s, as an election may take 4
	StuckIO   time.Duration // a store call that takes longer ends the process; 5 s
	StuckLead time.Duration // a leader that commits nothing for this long ends the process; 10 s
	Handshake time.Duration // of a TLS connection; 5 s
	Call      time.Duration // how long a raft call to a peer may make no progress; 3 s
}

func (t Timing) withDefaults() Timing {
	return Timing{
		Heartbeat: cmp.Or(t.Heartbeat, 1250*time.Millisecond),
		Election:  cmp.Or(t.Election, 1250*time.Millisecond),
		Lease:     cmp.Or(t.Lease, time.Second),
		Propose:   cmp.Or(t.Propose, 10*time.Second),
		NoLeader:  cmp.Or(t.NoLeader, 5*time.Second),
		StuckIO:   cmp.Or(t.StuckIO, 5*time.Second),
		StuckLead: cmp.Or(t.StuckLead, 10*time.Second),
		Handshake: cmp.Or(t.Handshake, 5*time.Second),
		Call:      cmp.Or(t.Call, 3*time.Second),
	}
}

func (o *Options) validate() error {
	var errs []error
	bad := func(format string, args ...any) { errs = append(errs, fmt.Errorf(format, args...)) }
	for _, needed := range []struct {
		name string
		set  bool
	}{
		{"ID", o.ID != ""},
		{"Dir", o.Dir != ""},
		{"Identity", o.Identity != nil},
		{"Store", o.Store != nil},
		{"Answer", o.Answer != nil},
		{"Fatal", o.Fatal != nil},
		{"Logger", o.Logger != nil},
	} {
		if !needed.set {
			bad("%s is missing", needed.name)
		}
	}
	if o.Identity != nil && o.Identity.Node() != o.ID {
		bad("the identity belongs to node %q, this is node %q", o.Identity.Node(), o.ID)
	}
	if o.Listen == nil && o.Bind == "" {
		bad("one of Listen and Bind is needed")
	}
	if o.GossipBind != "" {
		if _, err := netip.ParseAddrPort(o.GossipBind); err != nil {
			bad("GossipBind %q is not ip:port", o.GossipBind)
		}
	}
	t := o.Timing.withDefaults()
	if t.Lease > t.Heartbeat || t.Election < t.Heartbeat {
		bad("Timing: want Lease <= Heartbeat <= Election")
	}
	return errors.Join(errs...)
}

// directory loads the last known members.
func (o *Options) directory() (*members.Directory, error) {
	if o.Identity == nil {
		return members.New(o.ID, "", o.seams.roster)
	}
	r, err := members.Load(o.Identity.Dir())
	if err != nil {
		return nil, err
	}
	return members.New(o.ID, o.Identity.Dir(), r)
}
