// Package apitest has a Backend for tests of the API and of its clients. Writes go to one real state machine, and the fleet's members
// answer as a script says.
package apitest

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"maps"
	"net"
	"net/netip"
	"slices"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/pki"
)

// Fleet is a Backend that applies each write at once to one real state machine. Its members exist only in the script.
type Fleet struct {
	t     testing.TB
	store *fsm.Store

	mu       sync.Mutex // also the single writer of the store
	index    uint64
	proposed []fsm.Command
	entries  []fsm.Entry   // every entry that was applied
	later    time.Duration // how far the leader's clock is ahead
	format   uint32        // of entries; 0 for the one that a leader would choose

	authority *pki.Authority // of the fleet, once it is formed

	// The script. While the fleet is in use, these fields may only be changed within Set.

	Screen     func(fsm.Op) (fsm.Op, *fsm.Error, error) // like the leader's, see cluster.Options; nil accepts all
	FailWith   func(fsm.Command) error                  // called before a command is applied; Propose returns its error
	FailAfter  error                                    // returned by Propose after the command was applied, as if the answer was lost
	Peers      map[string]*Member                       // by id; "n1" is the node itself
	Sightings  map[string]fsm.Sighting                  // by VM
	Standing   fsm.Status
	Barriers   uint64                                // number of empty entries at the end of the log, as an idle leader commits them
	StrongRead func(context.Context) (uint64, error) // replaces ReadIndex if not nil
}

// Member is one scripted peer.
type Member struct {
	fsm.Member
	Down     bool                    // refuses connections
	Hangs    bool                    // never answers
	Slow     time.Duration           // delay before each answer
	Fails    error                   // returned by every call
	Stuck    uint64                  // if not 0, its kernel never enforces anything after this log index
	Packets  map[string]uint64       // dropped packets by block id
	Problem  string                  // of its kernel
	Problems []fsm.Problem           // that it reports
	Ahead    *time.Duration          // how far its clock is ahead; nil if unknown
	Explains *fsm.Explanation        // its answer for any packet
	Dropped  *fsm.Drops              // its recent drops
	Open     string                  // why no block is in force here
	FailOnce error                   // returned by the next call
	Answers  map[string]fsm.Answerer // to questions of features, by topic
	Asked    int                     // calls so far
	LastAsk  fsm.Query
	OnAsk    func(fsm.Query) // if not nil, it gets every query, one at a time
}

// Tokens returns the secrets of the tokens that every Fleet has, by name. Its first log entry creates them.
func Tokens() map[string]string {
	return map[string]string{
		"root": "admin-secret-0123456789", "staff": "operator-secret-0123456789", "look": "viewer-secret-0123456789",
		"prom": "metrics-secret-0123456789",
	}
}

func tokens() (all fsm.Batch) {
	for name, scope := range map[string]fsm.Scope{"root": fsm.ScopeAdmin, "staff": fsm.ScopeOperator, "look": fsm.ScopeViewer,
		"prom": fsm.ScopeMetrics} {
		all.Ops = append(all.Ops, fsm.CreateToken{Name: name, Scope: scope, Hash: sha256.Sum256([]byte(Tokens()[name]))})
	}
	slices.SortFunc(all.Ops, func(a, b fsm.Op) int { return cmp.Compare(a.(fsm.CreateToken).Name, b.(fsm.CreateToken).Name) })
	for _, op := range all.Ops {
		all.Ops = append(all.Ops, fsm.TouchToken{Name: op.(fsm.CreateToken).Name}) // or the token's first request would propose it
	}
	return all
}

// New returns a fleet of the leader n1 and the other members named, all alive.
func New(t testing.TB, others ...string) *Fleet {
	f := empty(t, others)
	f.Apply(tokens())
	f.proposed = nil
	return f
}

// NewUpgraded returns a fleet whose log has an older format. Its only node has this build, and the upgrade is not finished. Unlike
// a cluster, it does not raise its log to fsm.Floor, so that a test can store data as that format did.
func NewUpgraded(t testing.TB, format uint32) *Fleet {
	f := empty(t, nil)
	f.format = format
	f.Apply(fsm.PutNode{Node: fsm.Node{ID: "n1"}})
	f.format = 0
	made := tokens().Ops
	f.Apply(fsm.Batch{Ops: made[:len(made)/2]}) // only created: the second half would mark them as used
	f.Form()
	f.proposed = nil
	return f
}

func empty(t testing.TB, others []string) *Fleet {
	f := &Fleet{t: t, store: fsm.NewStore(), Peers: map[string]*Member{}, Sightings: map[string]fsm.Sighting{}}
	f.Standing = fsm.Status{Node: "n1", Leader: "n1", Quorum: true, Term: 3, CaughtUp: true}
	f.Peers["n1"] = &Member{Member: fsm.Member{ID: "n1", Name: "one", Voter: true, Leader: true, Alive: true, Self: true}}
	for _, id := range others {
		f.Peers[id] = &Member{Member: fsm.Member{ID: id, Name: id, Voter: true, Alive: true, LastHeard: time.Now()}}
	}
	return f
}

// View returns the state.
func (f *Fleet) View() *fsm.View { return f.store.View() }

// Watch watches the state.
func (f *Fleet) Watch(from uint64) *fsm.Watcher { return f.store.Watch(from) }

// Propose applies the command at once, unless the script says otherwise.
func (f *Fleet) Propose(ctx context.Context, c fsm.Command) (fsm.Result, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.proposed = append(f.proposed, c)
	if f.FailWith != nil {
		if err := f.FailWith(c); err != nil {
			return fsm.Result{}, err
		}
	}
	if f.Screen != nil {
		instead, refused, err := f.screen(c.Op)
		if err != nil || refused != nil {
			return fsm.Result{Err: refused}, err
		}
		if instead != nil {
			c.Op = instead
		}
	}
	if f.View().WaitsBelowFloor() {
		c.Op = f.View().InLogFormat(c.Op)
	}
	if refused := f.View().ReadableFormat(c.Op, fsm.FormatOf(c.Op)); refused != nil {
		return fsm.Result{Err: refused}, nil
	}
	c.Time, c.Format = time.Now().Add(f.later), cmp.Or(f.format, f.store.View().Writes())
	data, err := fsm.MarshalCommand(c)
	if err == nil && len(data) > 4<<20 { // peer.MaxCommandBytes, as in a real cluster
		err = &fsm.Error{Code: fsm.CodeInvalid, Detail: "the command is too large"}
	}
	if err != nil {
		return fsm.Result{}, err
	}
	f.index++
	f.entries = append(f.entries, fsm.Entry{Index: f.index, Data: data})
	res, err := f.store.ApplyBatch(f.entries[len(f.entries)-1:])
	if err != nil {
		return fsm.Result{}, err
	}
	if f.FailAfter != nil {
		return fsm.Result{}, f.FailAfter
	}
	return res[0], nil
}

// Ask answers for a member as its script says.
func (f *Fleet) Ask(ctx context.Context, node string, q fsm.Query) (fsm.Report, error) {
	for {
		f.mu.Lock()
		m, ok := f.Peers[node]
		if !ok {
			f.mu.Unlock()
			return fsm.Report{}, fmt.Errorf("no member %s", node)
		}
		m.Asked++
		m.LastAsk = q
		if m.OnAsk != nil {
			m.OnAsk(q)
		}
		r, ready, err := f.answer(ctx, m, q)
		slow := m.Slow
		f.mu.Unlock()
		time.Sleep(slow)
		if err != nil || ready {
			return r, err
		}
		select {
		case <-time.After(time.Millisecond):
		case <-ctx.Done():
			return fsm.Report{}, ctx.Err()
		}
	}
}

func (f *Fleet) answer(ctx context.Context, m *Member, q fsm.Query) (r fsm.Report, ready bool, err error) {
	v := f.store.View()
	switch {
	case m.Down:
		return r, false, fmt.Errorf("ask %s: %w", m.ID, &net.OpError{Op: "dial", Err: syscall.ECONNREFUSED})
	case m.FailOnce != nil:
		err, m.FailOnce = m.FailOnce, nil
		return r, false, err
	case m.Fails != nil:
		return r, false, m.Fails
	case m.Hangs:
		return r, false, nil
	}
	r = fsm.Report{Node: m.ID, At: time.Now(), Applied: v.Index(), Enforced: v.Index(), Hash: v.Hash(), Version: "test", Problem: m.Problem,
		Blocks: map[string]fsm.BlockReport{}}
	r.Problems = m.Problems
	if m.Ahead != nil {
		r.ClockOffset, r.ClockKnown = *m.Ahead, true
	}
	if m.Stuck != 0 {
		r.Enforced = min(r.Enforced, m.Stuck)
	}
	r.EnforcedBlocks = r.Enforced
	r.Answers = m.answers(ctx, q.Questions)
	if r.Enforced < q.WaitIndex {
		return r, false, nil
	}
	for _, id := range q.Blocks {
		if b, ok := v.Block(id); ok {
			r.Blocks[id] = fsm.BlockReport{Enforced: r.Enforced >= b.Index && m.Open == "", Open: m.Open, Index: r.Enforced, At: time.Now(),
				Packets: m.Packets[id], Bytes: 100 * m.Packets[id]}
		}
	}
	return r, true, nil
}

// answers returns the scripted answers to the given questions.
func (m *Member) answers(ctx context.Context, questions map[string][]byte) map[string][]byte {
	out := map[string][]byte{}
	add := func(topic string, answer fsm.Answerer) {
		if body, asked := questions[topic]; asked {
			if a, err := answer(ctx, body); err == nil && a != nil {
				out[topic] = a
			}
		}
	}
	add(fsm.AskExplain.By(func(context.Context, fsm.Packet) *fsm.Explanation { return m.Explains }))
	add(fsm.AskDrops.By(func(context.Context, fsm.DropsQuery) *fsm.Drops { return m.Dropped }))
	for topic, answer := range m.Answers {
		add(topic, answer)
	}
	return out
}

// Asked returns the body of a question in a query, or nil if the query does not have the question.
func Asked[Q, A any](of fsm.Question[Q, A], q fsm.Query) *Q {
	body, asked := q.Questions[string(of)]
	if !asked {
		return nil
	}
	out := new(Q)
	if json.Unmarshal(body, out) != nil {
		return nil
	}
	return out
}

// Members lists the members by id.
func (f *Fleet) Members() []fsm.Member {
	f.mu.Lock()
	defer f.mu.Unlock()
	var out []fsm.Member
	for _, id := range slices.Sorted(maps.Keys(f.Peers)) {
		m := f.Peers[id].Member
		m.Refused = f.Peers[id].Down
		out = append(out, m)
	}
	return out
}

// Status returns Standing with the present indexes.
func (f *Fleet) Status() fsm.Status {
	f.mu.Lock()
	defer f.mu.Unlock()
	st := f.Standing
	st.Applied, st.CommitIndex = f.index, f.index+f.Barriers
	if st.LastContact.IsZero() && st.Quorum {
		st.LastContact = time.Now()
	}
	return st
}

// ReadIndex calls StrongRead if it is set. Otherwise it returns the present index.
func (f *Fleet) ReadIndex(ctx context.Context) (uint64, error) {
	if f.StrongRead != nil {
		return f.StrongRead(ctx)
	}
	return f.View().Index(), nil
}

// Sighting returns the scripted sighting of a VM.
func (f *Fleet) Sighting(vm string) (fsm.Sighting, bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	s, ok := f.Sightings[vm]
	return s, ok
}

// Set changes the script.
func (f *Fleet) Set(change func()) {
	f.mu.Lock()
	defer f.mu.Unlock()
	change()
}

// Later puts the leader's clock ahead.
func (f *Fleet) Later(d time.Duration) { f.Set(func() { f.later += d }) }

// Proposals returns every command proposed so far.
func (f *Fleet) Proposals() []fsm.Command {
	f.mu.Lock()
	defer f.mu.Unlock()
	return slices.Clone(f.proposed)
}

// Apply proposes an op as the node n1, without the API. It ends the test if the op fails.
func (f *Fleet) Apply(op fsm.Op) fsm.Result {
	f.t.Helper()
	return f.applyAs("node:n1", op)
}

// ApplyAsStaff is Apply for an op that a person proposes, such as a sale.
func (f *Fleet) ApplyAsStaff(op fsm.Op) fsm.Result {
	f.t.Helper()
	return f.applyAs("user:staff", op)
}

func (f *Fleet) applyAs(actor string, op fsm.Op) fsm.Result {
	f.t.Helper()
	r, err := f.Propose(context.Background(), fsm.Command{Actor: actor, Op: op})
	if err != nil || r.Err != nil {
		f.t.Fatalf("apply %T: %v, %v", op, err, r.Err)
	}
	return r
}

// RunVM creates a VM that runs on a node.
func (f *Fleet) RunVM(id, name, node string, addrs ...string) {
	f.t.Helper()
	var as []netip.Addr
	for _, a := range addrs {
		as = append(as, netip.MustParseAddr(a))
	}
	f.Apply(fsm.ObserveVM{ID: id, Name: name, Kind: "netns", Node: node, Phase: fsm.PhaseRunning, Epoch: 1,
		NICs: []fsm.NIC{{MAC: MAC(id), Tap: "tap0", Addresses: as}}})
}

// MAC is the hardware address that RunVM gives to a VM.
func MAC(id string) fsm.MAC {
	return fsm.MAC{0x52, 0x54, 0, 1, 2, sha256.Sum256([]byte(id))[0]}
}

// Form forms a fleet with the node n1 and a real certificate authority. In place of the sealed keys there is only a dummy text.
func (f *Fleet) Form() *pki.Authority {
	a, err := pki.NewAuthority(FleetID, time.Now())
	if err != nil {
		f.t.Fatal(err)
	}
	f.Apply(fsm.FormFleet{
		ID: FleetID, CA: f.sealed(a), GossipKey: fsm.GossipKey{ID: "g1", SealedKey: []byte("sealed")},
		Node: fsm.Admission{
			ID: "n1", Name: "one", Zone: "z1", Address: "192.0.2.1:7420", Gossip: "192.0.2.1:7421", API: "192.0.2.1:8440",
			KeyHash: [32]byte{1}, NotAfter: time.Now().Add(pki.LeafLifetime), Format: fsm.Format,
		},
	})
	f.mu.Lock()
	defer f.mu.Unlock()
	f.authority = a
	return a
}

// Authority returns the fleet's certificate authority, or nil if the fleet is not formed.
func (f *Fleet) Authority() *pki.Authority {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.authority
}

// Admit makes a node a member of the fleet that Form formed.
func (f *Fleet) Admit(id string) {
	f.Apply(fsm.CreateJoinToken{ID: "of-" + id, Hash: [32]byte{1}, TTL: time.Minute})
	var key [32]byte
	copy(key[:], "key of "+id)
	host := "192.0.2.1" + id[len(id)-1:]
	f.Apply(fsm.AdmitNode{Token: "of-" + id, Hash: [32]byte{1}, Node: fsm.Admission{
		ID: id, Name: id, Address: host + ":7420", Gossip: host + ":7421", KeyHash: key,
		NotAfter: time.Now().Add(pki.LeafLifetime), Format: fsm.Format,
	}})
	f.Apply(fsm.DeleteJoinToken{ID: "of-" + id})
}

// FleetID is the id of the fleet that Form forms.
const FleetID = "0123456789abcdef"

func (f *Fleet) sealed(a *pki.Authority) fsm.CA {
	return fsm.CA{ID: a.ID(), Certificate: a.Certificate(), Cross: a.Cross(), SealedKey: []byte("sealed")}
}

// RotateCA begins a rotation with a real authority.
func (f *Fleet) RotateCA(ctx context.Context, actor, from string) error {
	f.mu.Lock()
	a := f.authority
	f.mu.Unlock()
	if a == nil {
		return &fsm.Error{Code: fsm.CodeConflict, Detail: "there is no fleet yet"}
	}
	next, err := a.Next(FleetID, time.Now())
	if err != nil {
		return err
	}
	return f.refused(ctx, actor, from, fsm.StartCA{CA: f.sealed(next)})
}

// RotateGossipKey begins a rotation.
func (f *Fleet) RotateGossipKey(ctx context.Context, actor, from string) error {
	return f.refused(ctx, actor, from, fsm.AddGossipKey{Key: fsm.GossipKey{ID: "g2", SealedKey: []byte("sealed")}})
}

func (f *Fleet) refused(ctx context.Context, actor, from string, op fsm.Op) error {
	res, err := f.Propose(ctx, fsm.Command{Actor: actor, From: from, Op: op})
	if err == nil && res.Err != nil {
		err = res.Err
	}
	return err
}
