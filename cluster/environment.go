package cluster

import (
	"context"

	"github.com/hashicorp/raft"

	"github.com/palisade/palisade/cluster/gossip"
	"github.com/palisade/palisade/cluster/internal/hclogslog"
	"github.com/palisade/palisade/cluster/logstore"
	"github.com/palisade/palisade/cluster/peer"
)

// environment is the disk and the network of a Cluster. Tests replace both by memory, so that the same code runs in virtual time.
type environment interface {
	// connect sets the fields of the Cluster that need the network, such as rpc and gossip. It starts nothing.
	connect(c *Cluster) error
	// open opens the store.
	open(c *Cluster) (*logstore.Store, error)
	// serve begins to answer peers, in goroutines that end when stop is called.
	serve(c *Cluster, spawn func(func(context.Context) error)) error
	// transport returns raft's transport, which uses the listener that serve has started. Raft closes the transport.
	transport(c *Cluster) (raft.Transport, error)
	// closeStale closes connections to nodes that are no longer members or have a new address.
	closeStale()
	// cutRaft closes raft's connections, while everything else goes on.
	cutRaft()
	// stop ends what serve started and closes all connections. With grace, answers that are being sent still get through. It can be called
	// more than once.
	stop(grace bool)
}

// realEnvironment uses TCP, TLS and a directory on the disk.
type realEnvironment struct{ port *peer.Port }

func (w *realEnvironment) connect(c *Cluster) error {
	w.port = peer.New(peer.Options{
		Identity: c.opts.Identity, Members: c.dir, Version: c.opts.Version, Listen: c.opts.Listen,
		Handshake: c.timing.Handshake, Logger: c.log.With("part", "port"),
		Heard: c.heard.Note, Handlers: c.handlers(), Follow: c.onFollow, Join: c.answerJoin, MayRaft: c.mayRaft,
		Starts: c.generation, Ask: c.incarnationOf, Explain: c.explainRefusal, End: c.finish, Spawn: c.beside,
		Measured: c.live.noteRoundTrip, Distance: c.Distance(),
	})
	c.contacts = w.port.Contacts
	c.relocation.whoIsAt = w.port.WhoIsAt
	c.identity.SetWasOff(c.wasOff)
	c.rpc, c.prober.caller = w.port.Caller(), w.port.FreshCaller()
	if c.opts.GossipBind != "" {
		c.gossip = gossip.New(gossip.Options{
			ID: c.id, Version: c.opts.Version, Bind: c.opts.GossipBind, Advertise: c.opts.GossipAdvertise,
			Members: c.dir, Keys: c.keyring, Heard: c.heard.Note, Gone: c.live.noteGone, Measured: c.live.noteRoundTrip, Message: c.sightings.Take,
			Abrupt: errAbrupt, Logger: c.opts.Logger.With("part", "gossip"),
		})
	}
	return nil
}

func (w *realEnvironment) open(c *Cluster) (*logstore.Store, error) {
	s, err := openEpoch(logstore.Options{
		Dir: c.opts.Dir, Node: c.id, Epoch: c.identity.Epoch(),
		Stuck: c.timing.StuckIO, Fatal: c.fatal, Appended: c.metrics.appended, Logger: c.log.With("part", "store"),
	}, c.identity)
	aside := logstore.ListAside(c.opts.Dir)
	c.aside.Store(&aside)
	return s, err
}

func (w *realEnvironment) serve(c *Cluster, spawn func(func(context.Context) error)) error {
	if err := w.port.Listen(c.opts.Bind); err != nil {
		return err
	}
	spawn(func(context.Context) error { return w.port.Accept() }) //nolint:contextcheck // ends when stop is called, later than the context
	spawn(func(context.Context) error { return w.port.Serve() })
	return nil
}

func (w *realEnvironment) transport(c *Cluster) (raft.Transport, error) {
	return raft.NewNetworkTransportWithConfig(&raft.NetworkTransportConfig{
		Logger:  hclogslog.New(c.log.With("part", "raft"), raftLevel),
		Stream:  w.port.OpenRaft(),
		MaxPool: 6, // for a distant follower: overlapping heartbeats, a commit notice, and entries that are sent ahead
		Timeout: c.timing.Call,
	}), nil
}

func (w *realEnvironment) closeStale() { w.port.Tidy() }

func (w *realEnvironment) cutRaft() { w.port.CloseRaft() }

func (w *realEnvironment) stop(grace bool) { w.port.Close(grace) }

// handlers returns the functions that answer calls of other nodes, by verb.
func (c *Cluster) handlers() map[string]peer.Handler {
	return map[string]peer.Handler{
		string(peer.Hello):     peer.Handle(c.onHello),
		string(peer.Who):       peer.Handle(c.onWho),
		string(peer.Propose):   peer.Handle(c.onPropose),
		string(peer.ReadIndex): peer.Handle(c.onReadIndex),
		string(peer.Ask):       peer.Handle(c.onAsk),
		string(peer.Admit):     peer.Handle(c.onAdmit),
		string(peer.Renew):     peer.Handle(c.onRenew),
		string(peer.Serving):   peer.Handle(c.onServing),
		string(peer.Secrets):   peer.Handle(c.onSecrets),
		string(peer.Entrust):   peer.Handle(c.onEntrust),
		string(peer.Rotate):    peer.Handle(c.onRotate),
	}
}
