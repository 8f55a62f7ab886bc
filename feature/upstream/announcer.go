package upstream

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/agent/kit/reconcile"
	"github.com/palisade/palisade/feature/upstream/speaker"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/objects/shared"
	"github.com/palisade/palisade/internal/util/supervise"
)

const (
	// patience is how long a node announces routes while its state may be old or wrong. Without a leader nobody can lift a block, and a route
	// that stays keeps the victim off the network. A new leader is there within seconds.
	patience = time.Minute
	// lookEvery is how often the node looks whether its state can be trusted.
	lookEvery = time.Second
	// tidyEvery is how often the leader deletes the marks of blocks that are over.
	tidyEvery = time.Minute
)

// announcer makes the router of this node discard the packets that the state asks it to discard.
type announcer struct {
	node feature.Node
	cfg  *Config

	mu      sync.Mutex
	speaker *speaker.Speaker           // nil if this node has no router
	by      map[speaker.Route][]string // ids of the blocks and incidents that need each route
	surplus int                        // routes beyond the limit
	doubt   string                     // why no route is announced
}

// Router is what a node says about its router.
type Router struct {
	Peer   string        `json:"peer" doc:"Address of the router"`
	PeerAS uint32        `json:"peer_as"`
	Since  time.Time     `json:"since,omitzero" doc:"Since when there is a session; absent if there is none"`
	Why    string        `json:"why,omitempty" doc:"Why there is no session, or why the node announces nothing"`
	Routes []RouterRoute `json:"routes" nullable:"false"`
}

// RouterRoute is a route that the router is to have, or still has.
type RouterRoute struct {
	Route string    `json:"route" doc:"The address, and the protocol and ports if only their packets are discarded" example:"203.0.113.7/32 udp/53"`
	By    []string  `json:"by" nullable:"false" doc:"Ids of the blocks and incidents for which it is announced"`
	At    time.Time `json:"at,omitzero" doc:"Since when the router has the route; absent if it is not known to have it"`
	Why   string    `json:"why,omitempty" doc:"Why the router does not have it"`
}

const askState fsm.Question[struct{}, Router] = "upstream"

// run speaks to the router until ctx ends.
func (k *announcer) run(ctx context.Context) error {
	if k.cfg.Peer == "" {
		<-ctx.Done() // a loop that returns earlier counts as a failure
		return nil
	}
	s := k.newSpeaker()
	k.mu.Lock()
	k.speaker, k.doubt = s, "the agent has just started"
	k.mu.Unlock()
	done := make(chan struct{})
	go func() {
		defer supervise.Recover(ctx)
		defer close(done)
		_ = s.Run(ctx)
	}()
	k.follow(ctx, s)
	<-done
	return nil
}

func (k *announcer) newSpeaker() *speaker.Speaker {
	peer, _ := k.cfg.peer() // Validate has checked all of this
	communities, large, _ := k.cfg.communities()
	return speaker.New(speaker.Options{
		Peer: peer, PeerAS: k.cfg.PeerAS, LocalAS: k.cfg.LocalAS, Password: k.cfg.password,
		NextHop4: optional(k.cfg.NextHop), NextHop6: optional(k.cfg.NextHop6), Communities: communities, Log: k.node.Log,
		LargeCommunities: large, Source: optional(k.cfg.Source),
	})
}

// follow announces what the state asks for until ctx ends.
func (k *announcer) follow(ctx context.Context, s *speaker.Speaker) {
	type basis struct { // everything from which the announced routes follow
		index uint64
		doubt string // "" if the state is trusted
	}
	var last *basis
	var sure time.Time // when the state was last without doubt
	round := func(context.Context) (time.Duration, error) {
		view := k.node.View()
		now := basis{view.Index(), k.node.Doubt()}
		if now.doubt == "" {
			sure = time.Now()
		}
		if time.Since(sure) < patience {
			now.doubt = ""
		}
		if view.WatchOnly() {
			now.doubt = "the fleet only watches"
		}
		if last == nil || *last != now {
			k.announce(s, view, now.doubt)
			last = &now
		}
		return lookEvery, nil // other changes can wait that long
	}
	_ = reconcile.Loop{Node: &k.node, Events: concerns, Reconcile: round}.Run(ctx)
}

func concerns(e *fsm.Event) bool {
	if e.Object != nil {
		return slices.Contains([]string{kindMark.Name(), kindLimit.Name(), shared.ResponseName, fsm.ObjectPassive}, e.Object.Kind)
	}
	return e.Block != nil && (e.Block.State.Over() || e.Block.Override != nil)
}

// announce gives the speaker the routes of a state, or none if there is a doubt about the state.
func (k *announcer) announce(s *speaker.Speaker, view *fsm.View, doubt string) {
	k.mu.Lock()
	defer k.mu.Unlock()
	by := map[speaker.Route][]string{}
	if k.doubt, k.surplus = "", 0; doubt == "" {
		by, k.surplus = wanted(view)
	} else {
		k.doubt = "the node announces nothing, because " + doubt
		if len(k.by) > 0 {
			k.node.Log.Warn("routes are withdrawn", "why", doubt)
		}
	}
	s.Announce(slices.Collect(maps.Keys(by)))
	for _, r := range s.Receipts() { // for routes that the router still has, keep the ids that needed them
		if by[r.Route] == nil {
			by[r.Route] = k.by[r.Route]
		}
	}
	k.by = by
}

// answer answers askState. If this node has no router, the answer has no peer.
func (k *announcer) answer(context.Context, struct{}) *Router {
	if s := k.state(); s != nil {
		return s
	}
	return &Router{Routes: []RouterRoute{}}
}

// state returns the state of this node's router, nil if it has none.
func (k *announcer) state() *Router {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.speaker == nil {
		return nil
	}
	out := &Router{Peer: k.speaker.Peer.Addr().String(), PeerAS: k.speaker.PeerAS, Routes: []RouterRoute{}}
	if out.Since, out.Why = k.speaker.Session(); out.Why == "" {
		out.Why = k.doubt
	}
	for _, r := range k.speaker.Receipts() {
		out.Routes = append(out.Routes, RouterRoute{Route: r.Route.String(), By: append([]string{}, k.by[r.Route]...), At: r.At, Why: r.Why})
	}
	return out
}

// problem says what keeps routes from the router, or returns "".
func (k *announcer) problem(time.Time) string {
	s := k.state()
	if s == nil {
		return ""
	}
	if s.Why != "" {
		return fmt.Sprintf("router %s discards nothing for the fleet: %s", s.Peer, s.Why)
	}
	for _, r := range s.Routes {
		if r.Why != "" {
			return fmt.Sprintf("router %s does not discard %s: %s", s.Peer, r.Route, r.Why)
		}
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.surplus > 0 {
		return fmt.Sprintf("%d routes are not announced to router %s, because the limit is reached", k.surplus, s.Peer)
	}
	return ""
}

// tidy deletes marks of blocks that are over and can no longer be put back by an undo. It runs on the leader.
func (k *announcer) tidy(ctx context.Context) error {
	return reconcile.Loop{Node: &k.node, Every: tidyEvery, While: reconcile.HasObjects(kindMark.Name()), Reconcile: k.deleteOldMarks}.Run(ctx)
}

func (k *announcer) deleteOldMarks(ctx context.Context) (time.Duration, error) {
	view := k.node.View()
	var ops []fsm.Op
	for o := range kindMark.Objects(view) {
		if b, known := view.Block(o.ID); !known || b.State.Over() && k.node.Now().Sub(b.LiftedAt) > fsm.UndoWindow {
			ops = append(ops, kindMark.Delete(o.ID, o.Revision))
		}
	}
	if len(ops) == 0 {
		return reconcile.Idle, nil
	}
	_, err := k.node.Commit(ctx, "node:"+k.node.ID, ops[:min(len(ops), fsm.MaxBatchOps)]...)
	return reconcile.Idle, err
}
