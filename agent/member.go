package agent

import (
	"context"
	"log/slog"
	"time"

	"github.com/palisade/palisade/agent/schedule"
	"github.com/palisade/palisade/cluster"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/login"
	"github.com/palisade/palisade/internal/pki"
	"github.com/palisade/palisade/internal/state/sealed"
	"github.com/palisade/palisade/internal/util/loop"
)

// member is this node as a member of its fleet.
type member struct {
	store     *fsm.Store
	cluster   *cluster.Cluster
	clock     *schedule.Clock
	secrets   *sealed.Secrets
	sightings *sightings    // the nodes on which VMs run, as reported by gossip
	caughtUp  chan struct{} // closed once the state was as new as the leader's
}

// callbacks has what the cluster needs from other parts of the node once it runs. The fields are set after the cluster was created, because
// those parts need the cluster.
type callbacks struct {
	adoptedIndex uint64 // log index that the kernel enforced at the start
	answer       func(context.Context, fsm.Query) (fsm.Report, error)
	screen       func(fsm.Op) (instead fsm.Op, refused *fsm.Error, err error)
}

func (w *wiring) newMember(id *cluster.Identity, hooks *callbacks, fatal func(error)) (_ *member, err error) {
	m := &member{store: fsm.NewStore(), sightings: newSightings(), caughtUp: make(chan struct{})}
	m.secrets = &sealed.Secrets{View: m.store.View, Keys: id.SealKeys}
	m.clock = schedule.NewClock(func() []fsm.Member { return m.cluster.Members() },
		func(ctx context.Context, node string, q fsm.Query) (fsm.Report, error) {
			return m.cluster.Ask(ctx, node, q)
		})
	peer, gossip := w.cfg.Cluster.advertised()
	m.cluster, err = cluster.New(cluster.Options{
		ID: w.cfg.Node.ID, Version: w.version, Dir: w.cfg.storeDir(),
		Bind: w.cfg.Cluster.Listen, Advertise: peer, GossipBind: w.cfg.Cluster.Gossip, GossipAdvertise: gossip,
		Identity: id, Lifetime: w.cfg.Cluster.CertificateLifetime.Duration,
		Store: m.store, KnownIndex: func() uint64 { return hooks.adoptedIndex }, Clock: m.clock.Stamp,
		Answer:     func(ctx context.Context, q fsm.Query) (fsm.Report, error) { return hooks.answer(ctx, q) },
		OnSighting: func(s fsm.Sighting) { m.sightings.put(m.store.View(), s) },
		Screen: func(op fsm.Op) (fsm.Op, *fsm.Error, error) {
			if refused := m.store.View().CheckClock(op, m.clock.Latest()); refused != nil {
				return nil, refused, nil
			}
			instead, refused, err := login.ScreenCodes(m.store.View(), m.secrets, time.Now(), op)
			if instead != nil || refused != nil || err != nil {
				return instead, refused, err
			}
			return hooks.screen(op)
		},
		Fatal: fatal, Logger: w.log.With("room", "cluster"), Registry: w.metrics,
	})
	if err != nil {
		return nil, err
	}
	w.plan.undo = append(w.plan.undo, m.cluster.Discard)
	w.plan.add(stageCluster, "cluster", m.cluster.Run)
	w.plan.add(stageFleet, "catch-up", func(ctx context.Context) error { return m.catchUp(ctx, w.log) })
	return m, nil
}

// catchUp closes caughtUp once this node's state has everything that was committed when the node started. From then on the enforcer may
// remove elements, and the observer may claim VMs.
func (m *member) catchUp(ctx context.Context, log *slog.Logger) error {
	const pause = 200 * time.Millisecond
	for {
		index, err := m.cluster.ReadIndex(ctx)
		if err == nil {
			log.Info("caught up with the fleet", "index", index)
			close(m.caughtUp)
			<-ctx.Done()
			return nil
		}
		if !loop.Sleep(ctx, pause) {
			return nil
		}
	}
}

// afterLoad returns a function that waits until the state has been read from the disk, and then runs a part.
func (m *member) afterLoad(run func(context.Context) error) func(context.Context) error {
	return func(ctx context.Context) error {
		if m.cluster.Load() != nil {
			<-ctx.Done()
			return nil //nolint:nilerr // the cluster returns the error, which ends the agent
		}
		return run(ctx)
	}
}

func (m *member) leads() bool {
	st := m.cluster.Status()
	return st.Quorum && st.Leader == st.Node
}

// now returns the time by the voters' clocks, or by this node's clock while the difference is not known.
func (m *member) now() time.Time {
	d, _ := m.clock.Offset()
	return time.Now().Add(-d)
}

// certificateLife returns when this node's present certificate was signed and when it ends. The state may have a newer certificate that has
// not reached this node.
func (m *member) certificateLife() (signed, ends time.Time) {
	c := m.cluster.Certificate()
	return c.NotBefore.Add(pki.Backdate), c.NotAfter
}
