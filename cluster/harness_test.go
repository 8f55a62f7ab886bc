package cluster

import (
	"context"
	"crypto/ecdsa"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/palisade/palisade/cluster/gossip"
	"github.com/palisade/palisade/cluster/identity"
	"github.com/palisade/palisade/cluster/logstore"
	"github.com/palisade/palisade/cluster/members"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/pki"
	"github.com/palisade/palisade/internal/testutil/testenv"
	"github.com/palisade/palisade/internal/testutil/wait"
	"github.com/palisade/palisade/internal/util/files"
)

// node is a node of a fleet under test. It can be stopped and started again.
type node struct {
	t    testing.TB
	id   string
	opts func(n *node) (Options, environment)

	store     *fsm.Store
	c         *Cluster
	ctx       context.Context
	kill      context.CancelCauseFunc
	ended     chan error
	mu        sync.Mutex // guards c and store if clients run at the same time
	fatal     chan error
	sightings chan fsm.Sighting
}

func newNode(t testing.TB, id string, opts func(n *node) (Options, environment)) *node {
	return &node{t: t, id: id, opts: opts, fatal: make(chan error, 16), sightings: make(chan fsm.Sighting, 100)}
}

// start starts the node with an empty fsm.Store.
func (n *node) start() *node {
	n.t.Helper()
	n.create()
	go func(ctx context.Context, c *Cluster, ended chan error) { ended <- c.Run(ctx) }(n.ctx, n.c, n.ended)
	return n
}

// create makes a Cluster that does not run yet.
func (n *node) create() {
	n.t.Helper()
	store := fsm.NewStore()
	n.mu.Lock()
	n.store = store
	n.mu.Unlock()
	o, w := n.opts(n)
	o.ID = n.id
	o.Store = store
	o.Fatal = func(err error) { n.fatal <- err }
	o.OnSighting = func(s fsm.Sighting) { n.sightings <- s }
	if o.Answer == nil {
		o.Answer = func(context.Context, fsm.Query) (fsm.Report, error) {
			return fsm.Report{Node: n.id, Applied: store.View().Index(), Hash: store.View().Hash()}, nil
		}
	}
	c, err := newCluster(o, w)
	if err != nil {
		n.t.Fatal(err)
	}
	created := time.Now()
	c.applier.CPUTime = func() time.Duration { return time.Since(created) } // in virtual time, snapshots don't depend on the machine
	ctx, cancel := context.WithCancelCause(context.Background())
	n.mu.Lock()
	n.c, n.ctx, n.kill, n.ended = c, ctx, cancel, make(chan error, 1)
	n.mu.Unlock()
}

// stop ends the node in an orderly way, as a signal to its process does.
func (n *node) stop() { n.end(nil) }

// crash ends the node without any message to the others.
func (n *node) crash() { n.end(errAbrupt) }

func (n *node) end(cause error) {
	n.t.Helper()
	if n.c == nil {
		return
	}
	n.kill(cause)
	if err := <-n.ended; err != nil {
		n.t.Errorf("Run of %s: %v", n.id, err)
	}
	n.mu.Lock()
	n.c = nil
	n.mu.Unlock()
}

// now returns what a client would find at the node at this moment; c is nil if the node is down.
func (n *node) now() (c *Cluster, store *fsm.Store) {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.c, n.store
}

// status returns the node's status. A node that is down counts as up to date, so that no test waits for it.
func (n *node) status() fsm.Status {
	if !n.alive() {
		return fsm.Status{Quorum: true, CaughtUp: true}
	}
	return n.c.Status()
}

func (n *node) alive() bool { return n.c != nil }

type fleet struct {
	t      testing.TB
	nodes  []*node
	voters int // planned number of voters
	born   *born
}

func (f *fleet) start() *fleet {
	for _, n := range f.nodes {
		n.start()
	}
	return f
}

func (f *fleet) stop() {
	var wg sync.WaitGroup
	for _, n := range f.nodes {
		wg.Go(n.stop)
	}
	wg.Wait()
}

// leader waits for a node that leads and accepts writes.
func (f *fleet) leader() *node {
	f.t.Helper()
	var l *node
	f.await("a leader", func() bool {
		for _, n := range f.nodes {
			if n.alive() && n.leads() {
				l = n
				return true
			}
		}
		return false
	})
	return l
}

// votes reports whether the node takes part in elections.
func (n *node) votes() bool {
	r := n.c.running.Load()
	return r != nil && !r.transport.Gated.Load()
}

func (n *node) leads() bool {
	r := n.c.running.Load()
	return r != nil && r.leadership.current() != nil
}

func (f *fleet) follower() *node {
	f.t.Helper()
	l := f.leader()
	for _, n := range f.nodes {
		if n.alive() && n != l {
			return n
		}
	}
	f.t.Fatal("no follower is alive")
	return nil
}

// await waits for a condition.
func (f *fleet) await(what string, ok func() bool) {
	f.t.Helper()
	wait.Until(f.t, what, ok)
}

// ready waits until the fleet has its voters and all running nodes are up to date.
func (f *fleet) ready() *fleet {
	f.t.Helper()
	f.await("all voters", func() bool {
		for _, n := range f.nodes {
			if n.alive() && n.leads() && len(n.c.voters()) == f.voters {
				return true
			}
		}
		return false
	})
	f.await("every node to be up to date", func() bool {
		for _, n := range f.nodes {
			if s := n.status(); !s.CaughtUp || !s.Quorum {
				return false
			}
		}
		return true
	})
	return f
}

// awaitApplied waits until all running nodes have applied an index, except for the given ones.
func (f *fleet) awaitApplied(index uint64, except ...*node) {
	f.t.Helper()
	wait.Succeeds(f.t, fmt.Sprintf("all nodes apply index %d", index), func() error {
		for _, n := range f.nodes {
			if n.alive() && !slices.Contains(except, n) && n.store.View().Index() < index {
				return fmt.Errorf("%s is at %d", n.id, n.store.View().Index())
			}
		}
		return nil
	})
}

// agree waits until all running nodes have applied an index, and compares their state hashes there.
func (f *fleet) agree(index uint64) {
	f.t.Helper()
	f.awaitApplied(index)
	hashes := map[uint64]string{}
	for _, n := range f.nodes {
		if !n.alive() {
			continue
		}
		v := n.store.View()
		if h, ok := hashes[v.Index()]; ok && h != v.Hash() {
			f.t.Errorf("state of %s at index %d differs", n.id, v.Index())
		}
		hashes[v.Index()] = v.Hash()
	}
}

func logger(t testing.TB) *slog.Logger {
	w := io.Discard
	if os.Getenv("CLUSTER_TEST_LOG") != "" {
		w = os.Stderr
	}
	return slog.New(slog.NewTextHandler(w, &slog.HandlerOptions{Level: slog.LevelDebug})).With("test", t.Name())
}

// born has the authority of a new fleet, and the log with which its first node begins.
type born struct {
	*newFleet
	t         testing.TB
	fleet     string
	authority *pki.Authority
	roster    members.Roster
	keys      gossip.Keys
	commands  [][]byte
	index     uint64
	format    uint32 // of the commands
	state     *fsm.Store
	creds     map[string]*identity.Credentials
}

// bear forms a fleet of these nodes. All but the first were admitted with a token each.
func bear(t testing.TB, peers []members.Peer) *born { return bearIn(t, fsm.Format, peers) }

// bearIn is like bear, for a log with another format.
func bearIn(t testing.TB, format uint32, peers []members.Peer) *born {
	t.Helper()
	first := peers[0]
	nb, err := makeFleet(FormOptions{Node: first.ID, Address: first.Address, Gossip: first.Gossip}, time.Now())
	if err != nil {
		t.Fatal(err)
	}
	b := &born{newFleet: nb, t: t, fleet: nb.op.ID, index: 1, format: format, state: fsm.NewStore(),
		creds: map[string]*identity.Credentials{first.ID: nb.cred}}
	b.apply(nb.op)
	key, err := pki.Open(nb.seal, pki.AuthorityPurpose(b.fleet, nb.op.CA.ID), nb.op.CA.SealedKey)
	if err != nil {
		t.Fatal(err)
	}
	if b.authority, err = pki.OpenAuthority(nb.op.CA.Certificate, nil, key); err != nil {
		t.Fatal(err)
	}
	for _, p := range peers[1:] {
		b.admit(p)
	}
	b.roster, _ = members.FromView(b.state.View())
	f, _ := b.state.View().Fleet()
	if b.keys, err = gossip.OpenKeys(f, nb.seal); err != nil {
		t.Fatal(err)
	}
	return b
}

func (b *born) apply(op fsm.Op) fsm.Result {
	b.t.Helper()
	data, err := fsm.MarshalCommand(fsm.Command{Time: time.Now(), Actor: "test", Op: op, Format: b.format})
	if err != nil {
		b.t.Fatal(err)
	}
	b.index++
	res, err := b.state.ApplyBatch([]fsm.Entry{{Index: b.index, Data: data}})
	if err != nil || res[0].Err != nil {
		b.t.Fatalf("%T: %v, %v", op, err, res[0].Err)
	}
	b.commands = append(b.commands, data)
	return res[0]
}

func (b *born) admit(p members.Peer) {
	b.t.Helper()
	key, err := pki.NewKey()
	if err != nil {
		b.t.Fatal(err)
	}
	request, err := pki.Request(key)
	if err != nil {
		b.t.Fatal(err)
	}
	hash, err := pki.RequestKey(request)
	if err != nil {
		b.t.Fatal(err)
	}
	b.apply(fsm.CreateJoinToken{ID: "token-" + p.ID, Hash: hash, TTL: time.Hour})
	res := b.apply(fsm.AdmitNode{Token: "token-" + p.ID, Hash: hash, Node: fsm.Admission{
		ID: p.ID, Name: p.ID, Address: p.Address, Gossip: p.Gossip, KeyHash: hash, NotAfter: time.Now().Add(time.Hour), Format: fsm.Format,
	}})
	b.creds[p.ID] = b.issue(key, p.ID, res.Node.Serial, 0)
}

// issue signs a certificate.
func (b *born) issue(key *ecdsa.PrivateKey, node string, serial uint64, lifetime time.Duration) *identity.Credentials {
	b.t.Helper()
	return issueBy(b.t, b.authority, b.fleet, key, node, serial, lifetime)
}

func issueBy(t testing.TB, a *pki.Authority, fleet string, key *ecdsa.PrivateKey, node string, serial uint64,
	lifetime time.Duration) *identity.Credentials {
	t.Helper()
	request, err := pki.Request(key)
	if err != nil {
		t.Fatal(err)
	}
	leaf, err := a.IssueNode(request, pki.NodeTerms{Fleet: fleet, Node: node, Serial: serial, Lifetime: lifetime}, time.Now())
	if err != nil {
		t.Fatal(err)
	}
	c, err := identity.NewCredentials(key, a.Chain(leaf))
	if err != nil {
		t.Fatal(err)
	}
	return c
}

// settle puts a node's identity into its data directory, and for the first node also the store.
func (b *born) settle(id, dataDir string) {
	b.t.Helper()
	dir := filepath.Join(dataDir, identity.DirName)
	if err := os.MkdirAll(dir, 0o700); err != nil {
		b.t.Fatal(err)
	}
	if _, err := saveIdentity(dir, b.creds[id], b.roster, b.keys, identity.About{}); err != nil {
		b.t.Fatal(err)
	}
	if id != b.op.Node.ID {
		return
	}
	store := filepath.Join(dataDir, storeDir)
	if err := errors.Join(logstore.Create(store, id, b.commands, logger(b.t)),
		files.ReplaceBytes(filepath.Join(dataDir, identity.SealName), b.seal)); err != nil {
		b.t.Fatal(err)
	}
}

// realFleet returns nodes on loopback TCP with stores on a real disk. They do not run yet.
func realFleet(t testing.TB, n int, tune ...func(id string, o *Options)) *fleet {
	t.Helper()
	base := diskDir(t)
	f := &fleet{t: t, voters: odd(min(n, fsm.DefaultVoters))}
	var list []members.Peer
	for i := range n {
		list = append(list, members.Peer{ID: fmt.Sprintf("n%d", i+1), Address: freePort(t), Gossip: freePort(t)})
	}
	f.born = bear(t, list)
	for _, p := range list {
		f.born.settle(p.ID, filepath.Join(base, p.ID))
		f.add(p, base, tune...)
	}
	t.Cleanup(f.stop)
	return f
}

// add adds a node whose identity is on the disk to a real fleet.
func (f *fleet) add(p members.Peer, base string, tune ...func(id string, o *Options)) *node {
	n := newNode(f.t, p.ID, func(*node) (Options, environment) {
		id, err := LoadIdentity(filepath.Join(base, p.ID))
		if err != nil {
			f.t.Fatal(err)
		}
		o := Options{
			ID: p.ID, Version: "test", Dir: filepath.Join(base, p.ID, storeDir), Bind: p.Address, GossipBind: p.Gossip,
			Identity: id, Logger: logger(f.t).With("node", p.ID),
		}
		for _, change := range tune {
			change(p.ID, &o)
		}
		return o, &realEnvironment{}
	})
	f.nodes = append(f.nodes, n)
	return n
}

// steady gives a fleet longer times, so that it keeps its leader while this process stalls. That happens on a busy machine, and when one
// node is attacked, because all nodes live in this process.
func steady(_ string, o *Options) {
	const stall = 5 * time.Second
	o.Timing.Lease, o.Timing.Heartbeat, o.Timing.Election = stall, stall, stall
	o.Timing.StuckIO, o.Timing.StuckLead = 2*time.Minute, 2*time.Minute
}

// diskDir returns a directory on a real disk.
func diskDir(t testing.TB) string {
	t.Helper()
	base, err := os.MkdirTemp("/var/tmp", "palisade-cluster-") //nolint:usetesting // /tmp may be a tmpfs
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := os.RemoveAll(base); err != nil {
			t.Error(err)
		}
	})
	return base
}

// wipe removes the store of a stopped node.
func (n *node) wipe() {
	o, _ := n.opts(n)
	if err := os.RemoveAll(o.Dir); err != nil {
		n.t.Fatal(err)
	}
}

func (n *node) dir() string {
	o, _ := n.opts(n)
	return o.Dir
}

func freePort(t testing.TB) string {
	t.Helper()
	return testenv.FreeAddress(t).String()
}

func declare(id, owner string) fsm.Command {
	return fsm.Command{Actor: "token:test", Op: fsm.DeclareVM{ID: id, Name: id, Owner: owner}}
}

// proposals numbers the idempotency keys of propose.
var proposals atomic.Uint64

// propose changes the state like a client that waits for the fleet: on a busy machine, a leader can be lost at any time. With an
// idempotency key, Propose resolves an unknown outcome by itself. If a proposal was certainly not written, propose repeats it until
// wait.Patience is over.
func (n *node) propose(cmd fsm.Command) fsm.Result {
	n.t.Helper()
	if cmd.Key == "" {
		cmd.Key = fmt.Sprintf("proposal-%d", proposals.Add(1))
	}
	ctx, cancel := context.WithTimeout(context.Background(), wait.Patience)
	defer cancel()
	res, err := n.c.Propose(ctx, cmd)
	for errors.Is(err, fsm.ErrUnavailable) && ctx.Err() == nil {
		res, err = n.c.Propose(ctx, cmd)
	}
	if err != nil {
		n.t.Fatalf("Propose on %s: %v", n.id, err)
	}
	if res.Err != nil {
		n.t.Fatalf("Propose on %s was refused: %v", n.id, res.Err)
	}
	return res
}

func owner(s *fsm.Store, vm string) string {
	v, ok := s.View().VM(vm)
	if !ok {
		return ""
	}
	return v.Owner
}

// odd returns the largest odd number up to n.
func odd(n int) int { return n - (n+1)%2 }

// served returns how many nodes receive the log from a node.
func (f *fleet) served(n *node) (count int) {
	for _, m := range f.nodes {
		if p := m.path(); len(p) > 0 && p[len(p)-1] == n.id {
			count++
		}
	}
	return count
}

func threePeers() []members.Peer { return []members.Peer{memPeer(1), memPeer(2), memPeer(3)} }

func mustKey(t testing.TB) *ecdsa.PrivateKey {
	t.Helper()
	key, err := pki.NewKey()
	if err != nil {
		t.Fatal(err)
	}
	return key
}

func mustRequest(t testing.TB, key *ecdsa.PrivateKey) []byte {
	t.Helper()
	request, err := pki.Request(key)
	if err != nil {
		t.Fatal(err)
	}
	return request
}

// identity returns a copy of a node's identity, with or without the seal key.
func (b *born) identity(id string, sealed bool) *Identity {
	b.t.Helper()
	base := b.t.TempDir()
	b.settle(id, base)
	seal := filepath.Join(base, identity.SealName)
	err := os.Remove(seal)
	if sealed {
		err = os.WriteFile(seal, b.seal, 0o600)
	}
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		b.t.Fatal(err)
	}
	i, err := LoadIdentity(base)
	if err != nil {
		b.t.Fatal(err)
	}
	return i
}

// certificate returns credentials in the form that TLS needs.
func certificate(c *identity.Credentials) *tls.Certificate {
	return &tls.Certificate{Certificate: c.Chain, PrivateKey: c.Key}
}
