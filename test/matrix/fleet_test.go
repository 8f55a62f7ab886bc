package matrix_test

import (
	"context"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/palisade/palisade/enforce"
	"github.com/palisade/palisade/enforce/nft"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/testutil/fsmtest"
)

// fleet has the replicated state, and the nodes that enforce it in their kernels.
type fleet struct {
	t     testing.TB
	store *fsm.Store
	index uint64
	nodes []*enforcer
}

// enforcer is the part of an agent that writes the rules of its node.
type enforcer struct {
	local    enforce.Local
	compiler *enforce.Compiler
	kernel   *nft.Kernel
	lists    *nft.Lists
}

func newFleet(t testing.TB, b *bed) *fleet {
	t.Helper()
	f := &fleet{t: t, store: fsm.NewStore()}
	var ops []fsm.Op
	for i, ns := range []netNS{b.n1, b.n2} {
		o := nft.Options{NetNS: ns.fd, ExactSize: 1024, MaskedSize: 64, TapSize: 64}
		k, err := nft.Open(o)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = k.Close() })
		lists, err := nft.OpenLists(o)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = lists.Close() })
		id := []string{"n1", "n2"}[i]
		n := &enforcer{local: enforce.Local{Node: id, PagePort: 8081, Bridges: enforce.MapOf(bridgePorts(t, ns))},
			compiler: enforce.NewCompiler(), kernel: k, lists: lists}
		registered := fsm.Node{ID: id}
		for _, p := range b.topologies {
			vms := map[string]*end{"blocked": p.blocked, "free": p.free, "near": p.others[near]}
			if i == 1 {
				vms = map[string]*end{"far": p.others[far]}
			}
			for role, e := range vms {
				vm, nics := vmID(p, role), []fsm.NIC{p.nic(e)}
				n.local.NICs = n.local.NICs.With(vm, nics)
				ops = append(ops, fsm.DeclareVM{ID: vm, Owner: "acct-" + vm},
					fsm.ObserveVM{ID: vm, Name: vm, Kind: "netns", Node: id, Phase: fsm.PhaseRunning, Epoch: 1, NICs: nics})
			}
			for _, host := range p.nodeAt {
				if i == 0 {
					registered.Addresses = append(registered.Addresses, host.v4, host.v6)
					registered.MACs = append(registered.MACs, fsm.MAC(host.mac))
				}
			}
		}
		ops = append([]fsm.Op{fsm.PutNode{Node: registered}}, ops...)
		f.nodes = append(f.nodes, n)
		if _, err := k.Adopt(t.Context()); err != nil {
			t.Fatal(err)
		}
		for _, at := range []interface {
			SetDevices(ctx context.Context, list []nft.Device) error
		}{k, lists} {
			if err := at.SetDevices(t.Context(), b.devices(ns)); err != nil {
				t.Fatal(err)
			}
		}
	}
	f.commit(f.nodes, ops...)
	return f
}

// whole returns the prefix that has only this address.
func whole(a netip.Addr) netip.Prefix { return netip.PrefixFrom(a, a.BitLen()) }

func vmID(p *topology, role string) string {
	return strings.NewReplacer(" ", "-", ",", "").Replace(p.name) + ":" + role
}

// commit applies ops as one log entry, and writes the new state to the kernels of some nodes. It returns the added blocks.
func (f *fleet) commit(on []*enforcer, ops ...fsm.Op) []*fsm.Block {
	f.t.Helper()
	f.index++
	data, err := fsmtest.Marshal(fsm.Command{Time: time.Unix(int64(f.index), 0), Actor: "test", Op: fsm.Batch{Ops: ops}})
	if err != nil {
		f.t.Fatal(err)
	}
	results, err := f.store.ApplyBatch([]fsm.Entry{{Index: f.index, Data: data}})
	if err != nil {
		f.t.Fatal(err)
	}
	var blocks []*fsm.Block
	for _, r := range results[0].Items {
		if r.Err != nil {
			f.t.Fatal(r.Err)
		}
		if r.Block != nil {
			blocks = append(blocks, r.Block)
		}
	}
	f.bring(on)
	return blocks
}

func (f *fleet) bring(on []*enforcer) {
	f.t.Helper()
	for _, n := range on {
		view := f.store.View()
		if err := n.kernel.Apply(f.t.Context(), n.compiler.Reset(view, n.local)); err != nil {
			f.t.Fatal(err)
		}
		if err := n.lists.Bring(f.t.Context(), nft.ListChange{Lists: enforce.CompileLists(view, n.local), Index: f.index,
			Remove: true}); err != nil {
			f.t.Fatal(err)
		}
	}
}

// block blocks one guest of each topology.
func (f *fleet) block(h block, topologies []*topology, on []*enforcer) []*fsm.Block {
	f.t.Helper()
	var ops []fsm.Op
	var listed []netip.Prefix
	add := func(target fsm.Target) {
		ops = append(ops, fsm.AddBlock{Target: target, Terms: fsm.Terms{Kind: h.kind, Direction: h.direction, NewOnly: h.newOnly}, Force: true})
	}
	for _, p := range topologies {
		around := func(bits4, bits6 int) []netip.Prefix {
			p4, _ := p.blocked.v4.Prefix(bits4)
			p6, _ := p.blocked.v6.Prefix(bits6)
			return []netip.Prefix{p4, p6}
		}
		switch h.by {
		case byNothing:
		case byVM:
			add(fsm.Target{VM: vmID(p, "blocked")})
		case byAddress:
			for _, a := range around(32, 128) {
				add(fsm.Target{Prefix: a})
			}
		case byPrefix:
			for _, a := range around(31, 127) {
				add(fsm.Target{Prefix: a})
			}
		case byList:
			listed = append(listed, around(32, 128)...)
		case byListPrefix:
			listed = append(listed, around(31, 127)...)
		}
	}
	if len(listed) > 0 {
		f.list("blocked", listed)
		add(fsm.Target{List: "blocked"})
	}
	return f.commit(on, ops...)
}

func (f *fleet) lift(blocks []*fsm.Block) {
	f.t.Helper()
	var ops []fsm.Op
	for _, b := range blocks {
		ops = append(ops, fsm.LiftBlock{ID: b.ID})
	}
	f.commit(f.nodes, ops...)
}

func (f *fleet) list(name string, prefixes []netip.Prefix) {
	f.t.Helper()
	var b fsm.PrefixSetBuilder
	for _, p := range prefixes {
		b.Add(p)
	}
	set, _ := b.Set()
	ops := []fsm.Op{fsm.BeginList{Upload: "upload", Name: name}}
	seq := uint32(0)
	for part := range set.Packed(1 << 20) {
		ops = append(ops, fsm.AddListChunk{Upload: "upload", Sequence: seq, Prefixes: part})
		seq++
	}
	f.commit(nil, append(ops, fsm.CommitList{Upload: "upload", Force: true})...)
}
