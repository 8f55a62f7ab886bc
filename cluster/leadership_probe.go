package cluster

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"github.com/palisade/palisade/cluster/internal/peerpb"
	"github.com/palisade/palisade/cluster/peer"
	"github.com/palisade/palisade/internal/util/loop"
	"github.com/palisade/palisade/internal/util/wan"
)

const (
	probeInterval = 5 * time.Second
	probeRetry    = time.Second // the interval after a failure
	probeTimeout  = wan.CallTimeout
	// unreachableAfter is how long all probes must have failed. It takes at least two, and outlasts the restart of a firewall.
	unreachableAfter = 2 * probeTimeout
	// probeBytes fills a jumbo frame, so that a probe can't pass an MTU black hole.
	probeBytes = 9216
)

// leaderProber finds a leader that can't be reached, and has it replaced. Raft does not notice such a leader: its heartbeats are small, and
// use connections that it has opened itself, so they pass an inbound firewall and an MTU black hole. Forwarded writes do not.
//
// Each voter probes the leader. If a majority of the voters can't reach it but can reach each other, they refuse its raft messages, and so
// elect one of themselves. A voter with a bad link of its own never finds that majority.
type leaderProber struct {
	c      *Cluster
	caller peer.Caller

	// requested is set when a forwarded write has failed. Only then does a non-voter probe, so an idle leader's work does not grow with the
	// fleet.
	requested   atomic.Bool
	unreachable atomic.Pointer[string]

	// These belong to the goroutine of run.
	suspect      string // the leader whose last probe has failed
	failingSince time.Time
	deposing     bool
}

// run probes until ctx ends.
func (p *leaderProber) run(ctx context.Context) {
	for pause := probeInterval; loop.Sleep(ctx, pause); {
		p.check(ctx)
		pause = probeInterval
		if p.suspect != "" {
			pause = probeRetry
		}
	}
}

func (p *leaderProber) check(ctx context.Context) {
	leader := cmp.Or(p.c.leader(), p.suspect) // a refused leader is no longer heard, and must not win the election
	if leader != p.suspect {
		p.reset()
	}
	due := p.requested.Swap(false) || p.suspect != "" || p.c.running.Load() != nil
	if !due || leader == "" || leader == p.c.id {
		return
	}
	began := time.Now()
	_, err := p.probe(ctx, leader)
	switch {
	case err == nil:
		p.reset()
	case p.suspect == "":
		p.suspect, p.failingSince = leader, began
	case time.Since(p.failingSince) >= unreachableAfter:
		if p.unreachable.Swap(&leader) == nil {
			p.c.log.Warn("can't connect to the leader", "leader", leader, "err", err)
		}
		p.setDeposing(p.majorityAgrees(ctx))
	}
}

func (p *leaderProber) reset() {
	p.suspect = ""
	p.unreachable.Store(nil)
	p.setDeposing(false)
}

func (p *leaderProber) setDeposing(deposing bool) {
	if deposing && !p.deposing {
		p.c.log.Warn("a majority of the voters can't connect to the leader, and elects another", "leader", p.suspect)
	}
	p.deposing = deposing
	refused := ""
	if deposing {
		refused = p.suspect
	}
	if r := p.c.running.Load(); r != nil {
		r.transport.Refuse(refused)
	}
}

// probe exchanges full-sized packets with a node, over a new connection.
func (p *leaderProber) probe(ctx context.Context, id string) (*peerpb.HelloResponse, error) {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	return peer.Hello.Call(ctx, p.caller, id, &peerpb.HelloRequest{Node: p.c.id, Padding: make([]byte, probeBytes)})
}

// majorityAgrees reports whether enough voters to elect another leader answer a probe, and can't reach the suspect either.
func (p *leaderProber) majorityAgrees(ctx context.Context) bool {
	r, voters := p.c.running.Load(), p.c.voters()
	if r == nil || r.transport.Gated.Load() || !voters[p.c.id] {
		return false
	}
	needed := len(voters) / 2 // besides this node
	others := slices.DeleteFunc(slices.Collect(maps.Keys(voters)), func(id string) bool { return id == p.c.id || id == p.suspect })
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var count atomic.Int32
	agreeing := reached(others, func(id string) bool {
		resp, err := p.probe(ctx, id)
		agrees := err == nil && !resp.GetGated() && !resp.GetFollows() && resp.GetUnreachableLeader() == p.suspect
		if agrees && int(count.Add(1)) == needed {
			cancel() // do not wait for dead voters
		}
		return agrees
	})
	return len(agreeing) >= needed
}

// unreachableLeader returns the present or last leader if this node can't connect to it, otherwise "".
func (p *leaderProber) unreachableLeader() string {
	if id := p.unreachable.Load(); id != nil {
		return *id
	}
	return ""
}
