package filters

import (
	"fmt"
	"log/slog"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/palisade/palisade/enforce"
	"github.com/palisade/palisade/enforce/nft"
	"github.com/palisade/palisade/enforce/restrict"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/apitest"
	"github.com/palisade/palisade/internal/node/links"
	"github.com/palisade/palisade/internal/state/objects/shared"
	"github.com/palisade/palisade/internal/testutil/featuretest"
	"github.com/palisade/palisade/internal/testutil/testnet"
)

// bed is a node whose kernel follows a state that the test writes. The VMs bridged and routed belong to ann, and innocent to bob.
type bed struct {
	*testnet.Net
	*enforcer
	options restrict.Options
	tables  *nft.Tables
	t       *testing.T
	fleet   *apitest.Fleet
	nics    map[string][]fsm.NIC
}

func newBed(t *testing.T) *bed {
	t.Helper()
	return newBedInFormat(t, fsm.Format)
}

func newBedInFormat(t *testing.T, format uint32) *bed {
	t.Helper()
	b := &bed{t: t, Net: testnet.New(t), fleet: apitest.NewUpgraded(t, format), nics: map[string][]fsm.NIC{}, enforcer: newEnforcer()}
	b.tables = nft.NewTables(nft.Options{NetNS: b.Host.NS.FD})
	t.Cleanup(func() { _ = b.tables.Close() })
	b.options = restrict.Options{Kernel: b.tables.Open("peers"), Dir: t.TempDir(), Links: links.New(slog.New(slog.DiscardHandler))}
	b.options.Links.Set(links.Link{Index: 1, Name: "up0", Kind: "veth", MAC: fsm.MAC{2}}, links.Link{Index: 2, Name: "br0", Kind: "bridge"},
		links.Link{Index: 3, Name: "vnet1", Kind: "veth", Master: 2, MasterKind: "bridge"},
		links.Link{Index: 4, Name: "vnet2", Kind: "veth", Master: 2, MasterKind: "bridge"})
	featuretest.Open(t, b.Enforcer, b.options)
	for _, network := range []string{"10.8.0.0/24", "fd08::/64"} { // routed addresses are unique here
		b.fleet.Apply(fsm.Network{Prefix: netip.MustParsePrefix(network), Shared: true}.Put())
	}
	b.run("bridged", "ann", nicOf(b.Blocked, 2, "vnet1", fsm.NetworkBridge))
	b.run("innocent", "bob", nicOf(b.Innocent, 3, "vnet2", fsm.NetworkBridge))
	b.run("routed", "ann", nicOf(b.Routed, 4, "rt0", fsm.NetworkRouted))
	return b
}

func nicOf(e *testnet.Endpoint, mac byte, tap, network string) fsm.NIC {
	return fsm.NIC{MAC: fsm.MAC{0x52, 0x54, 0, 0, 0, mac}, Tap: tap, Network: network, Addresses: []netip.Addr{e.V4, e.V6}}
}

func (b *bed) run(id, owner string, nic fsm.NIC) {
	b.nics[id] = []fsm.NIC{nic}
	b.fleet.Apply(fsm.ObserveVM{ID: id, NICs: b.nics[id], Node: "n1", Phase: fsm.PhaseRunning, Epoch: 1})
	b.fleet.Apply(fsm.DeclareVM{ID: id, Owner: owner})
}

func (b *bed) registerNode() {
	addresses := []netip.Addr{b.Host.V4, b.Host.V6, b.Routed.V4.Prev(), b.Routed.V6.Prev()}
	b.fleet.Apply(fsm.PutNode{Node: fsm.Node{ID: "n1", Format: fsm.Format, Addresses: addresses}})
}

// round makes one round of the restriction.
func (b *bed) round() {
	b.t.Helper()
	featuretest.Sync(b.t, b.Enforcer, featuretest.Current(b.fleet.View(), b.nics))
}

func (b *bed) block(t fsm.Target, terms fsm.Terms) *fsm.Block {
	b.t.Helper()
	block := b.fleet.Apply(fsm.AddBlock{Target: t, Terms: terms}).Block
	b.round()
	return block
}

func (b *bed) putList(name string, add, remove []netip.Prefix) {
	pack := func(prefixes []netip.Prefix) []byte {
		var all fsm.PrefixSetBuilder
		for _, p := range prefixes {
			all.Add(p)
		}
		set, _ := all.Set()
		return set.Pack()
	}
	b.fleet.Apply(fsm.DescribeList{Name: name})
	b.fleet.Apply(fsm.PatchList{Name: name, Add: pack(add), Remove: pack(remove)})
}

// networksOf returns the networks of an endpoint that leave so many bits to hosts.
func networksOf(e *testnet.Endpoint, hostBits int) []netip.Prefix {
	return []netip.Prefix{netip.PrefixFrom(e.V4, 32-hostBits).Masked(), netip.PrefixFrom(e.V6, 128-hostBits).Masked()}
}

func sendersAt(e *testnet.Endpoint) *fsm.Senders { return &fsm.Senders{Prefixes: networksOf(e, 0)} }

func closedPort() []fsm.PortRange {
	return []fsm.PortRange{{Protocol: 17, First: testnet.Port, Last: testnet.Port}}
}

const packets = 10

// check sends packets on every path. None may arrive on the paths that are closed, and all on the others.
func (b *bed) check(what string, closed func(*testnet.Flow) bool) {
	b.t.Helper()
	flows := b.EveryPath()
	for _, f := range flows {
		f.Send(packets)
	}
	for _, f := range flows {
		if !closed(f) {
			f.Arrived(b.t, f.Sent)
		}
	}
	for _, f := range flows {
		if closed(f) && f.Lost() != f.Sent {
			b.t.Errorf("%s: %d packets of %v have arrived", what, f.Sent-f.Lost(), f)
		}
	}
}

// checkExplained is check, and also compares the explanation of each path.
func (b *bed) checkExplained(what string, closed func(*testnet.Flow) bool) {
	b.t.Helper()
	b.check(what, closed)
	for _, f := range b.EveryPath() {
		if e := b.explain(f); (e.Verdict == fsm.VerdictDrop) != closed(f) {
			b.t.Errorf("%s: %v is explained as %s: %s", what, f, e.Verdict, e.Why)
		}
	}
}

func (b *bed) explain(f *testnet.Flow) fsm.Explanation {
	p := fsm.Packet{Src: f.From.V4, Dst: f.To.V4, Protocol: 17, SrcPort: testnet.Port, DstPort: testnet.Port}
	if f.V6 {
		p.Src, p.Dst = f.From.V6, f.To.V6
	}
	if f.From == b.Host && f.To == b.Routed { // the node has another address there
		p.Src = p.Dst.Prev()
	}
	return enforce.Explain(b.fleet.View(), featuretest.Current(nil, b.nics).Local, p)
}

func (b *bed) fromOutsideTo(receivers ...*testnet.Endpoint) func(*testnet.Flow) bool {
	return func(f *testnet.Flow) bool { return f.From == b.Outside && slices.Contains(receivers, f.To) }
}

func (b *bed) receipt(block *fsm.Block) fsm.BlockReport {
	report := fsm.BlockReport{Enforced: true}
	b.Receipt(b.t.Context(), block, &report)
	return report
}

func TestSendersAreKeptFromOneCustomer(t *testing.T) {
	b := newBed(t)
	block := b.block(fsm.Target{ToVM: "bridged"}, fsm.Terms{From: sendersAt(b.Outside)})
	b.checkExplained("one VM", b.fromOutsideTo(b.Blocked))
	if r := b.receipt(block); !r.Enforced || r.Packets != 2*packets {
		t.Errorf("the receipt is %+v", r)
	}
	if d, err := discarded(b.enforcer)(t.Context(), "bridged"); err != nil || len(d) != 1 || d[0].Packets != 2*packets {
		t.Errorf("the detector gets %+v, %v", d, err)
	}

	second := b.block(fsm.Target{ToAccount: "ann"}, fsm.Terms{From: &fsm.Senders{Prefixes: networksOf(b.Outside, 7)}})
	b.checkExplained("an account", b.fromOutsideTo(b.Blocked, b.Routed))
	b.Host.NS.ReloadRuleset()
	b.fleet.Apply(fsm.DeclareVM{ID: "bridged", Owner: "bob"})
	b.round()
	b.checkExplained("after a wrong owner", b.fromOutsideTo(b.Blocked, b.Routed))
	b.fleet.ApplyAsStaff(fsm.DeclareVM{ID: "bridged", Owner: "bob", NewCustomer: true})
	b.round()
	b.checkExplained("after a sale", b.fromOutsideTo(b.Routed))

	b.fleet.Apply(fsm.LiftBlock{ID: second.ID})
	b.round()
	if rules := b.Host.NS.Run("nft", "list", "ruleset"); rules != "" {
		t.Errorf("a fleet without such blocks has the rules\n%s", rules)
	}
}

func TestAPortIsOpenOnlyToNamedAndProtectedSenders(t *testing.T) {
	b := newBed(t)
	b.registerNode()
	b.block(fsm.Target{ToVM: "bridged"},
		fsm.Terms{Kind: fsm.Ports, Ports: closedPort(), ExceptFrom: &fsm.Senders{Prefixes: networksOf(b.Outside, 0)[:1]}})
	closed := func(f *testnet.Flow) bool {
		return f.To == b.Blocked && (f.From != b.Outside || f.V6)
	}
	b.checkExplained("only IPv4 is named", closed)
	b.fleet.Apply(fsm.PutProtected{VM: "routed"})
	b.round()
	b.checkExplained("a protected VM", func(f *testnet.Flow) bool { return closed(f) && f.From != b.Routed })
}

func TestALinkLocalSenderPassesOnlyTheBlocksThatNameIt(t *testing.T) {
	b := newBed(t)
	const source = "169.254.0.9"
	b.Innocent.NS.Run("ip", "addr", "add", source, "dev", "eth0")
	b.Innocent.NS.Run("ip", "route", "add", b.Blocked.V4.String(), "dev", "eth0", "src", source)
	b.putList("bogons", []netip.Prefix{netip.MustParsePrefix("169.254.0.0/16")}, nil)
	b.block(fsm.Target{AllVMs: true}, fsm.Terms{From: &fsm.Senders{List: "bogons"}})
	b.block(fsm.Target{ToVM: "bridged"}, fsm.Terms{From: &fsm.Senders{Prefixes: []netip.Prefix{netip.MustParsePrefix("169.0.0.0/8")}}})
	b.check("it is named", b.fromOutsideTo())
	open := slices.Concat(networksOf(b.Outside, 0), networksOf(b.Routed, 0), networksOf(b.Host, 0))
	b.block(fsm.Target{ToVM: "bridged"}, fsm.Terms{Kind: fsm.Ports, Ports: closedPort(), ExceptFrom: &fsm.Senders{Prefixes: open}})
	b.check("the port is open only to others", func(f *testnet.Flow) bool { return f.From == b.Innocent && f.To == b.Blocked })
}

func TestAFilterForAllVMsFollowsTheExemptionsOfASender(t *testing.T) {
	b := newBed(t)
	list, visitor := &fsm.Senders{List: "cn"}, networksOf(b.Outside, 0)
	b.putList(list.List, networksOf(b.Outside, 5), nil)
	country := b.block(fsm.Target{AllVMs: true}, fsm.Terms{From: list})
	b.block(fsm.Target{ToVM: "bridged"}, fsm.Terms{From: list})
	all, own := b.fromOutsideTo(b.Blocked, b.Innocent, b.Routed), b.fromOutsideTo(b.Blocked)
	ownOrIPv6 := func(f *testnet.Flow) bool { return own(f) || all(f) && f.V6 }
	step := func(what string, op fsm.Op, closed func(*testnet.Flow) bool) {
		t.Helper()
		b.fleet.Apply(op)
		b.round()
		b.checkExplained(what, closed)
	}
	exempt := func(p netip.Prefix) fsm.Op {
		return fsm.GrantExemption{Subject: fsm.Target{Prefix: p}, From: fsm.Cause{On: fsm.Target{List: list.List}}}
	}
	step("its neighbour is exempt", exempt(netip.PrefixFrom(b.Outside.V4.Next(), 32)), all)
	step("its IPv4 address is exempt", exempt(visitor[0]), ownOrIPv6)
	unblock := fsm.Unblock{ID: country.ID, Only: []fsm.Target{{Prefix: visitor[1]}}, Duration: time.Hour}
	step("both are", unblock, own)
	step("after an undo", fsm.UndoUnblock{ID: country.ID}, ownOrIPv6)
	step("both again", unblock, own)
	country, _ = b.fleet.View().Block(country.ID)
	step("after its end", fsm.FireBlock{ID: country.ID, Revision: country.Revision, At: country.Due()}, ownOrIPv6)
}

func TestNeighbourDiscoveryAndTooBigPass(t *testing.T) {
	b := newBed(t)
	b.block(fsm.Target{ToVM: "bridged"}, fsm.Terms{Kind: fsm.Ports, Ports: []fsm.PortRange{{Protocol: 1}}, ExceptFrom: sendersAt(b.Routed)})
	b.CheckTooBigOver(t, "ICMP is closed", b.Blocked, b.Blocked.V4)
	b.block(fsm.Target{ToVM: "bridged"}, fsm.Terms{From: &fsm.Senders{Prefixes: networksOf(b.Host, 8)}})
	for _, e := range []*testnet.Endpoint{b.Blocked, b.Host} {
		e.NS.Run("ip", "neigh", "flush", "nud", "all")
	}
	f := b.Flow(b.Outside, b.Blocked, true)
	f.Send(1)
	f.Arrived(t, 1)
}

func TestBlocksHoldBeforeTheInterfacesAreKnown(t *testing.T) {
	b := newBed(t)
	b.putList("cn", networksOf(b.Outside, 5), nil)
	b.block(fsm.Target{ToAccount: "ann"}, fsm.Terms{From: &fsm.Senders{List: "cn"}})
	b.Host.NS.Run("nft", "flush", "ruleset")
	if _, err := newEnforcer().Boot(t.Context(), b.tables.Open("peers"), b.options.Dir); err != nil {
		t.Fatal(err)
	}
	b.check("after a boot", b.fromOutsideTo(b.Blocked, b.Routed))

	for _, id := range []string{"bridged", "routed"} {
		b.fleet.Apply(fsm.ObserveVM{ID: id, NICs: b.nics[id], Node: "n2", Phase: fsm.PhaseRunning, Epoch: 2})
		delete(b.nics, id)
	}
	b.round()
	b.check("after they have arrived unannounced", b.fromOutsideTo(b.Blocked, b.Routed))
}

func TestANeighbourWithTheSamePrivateAddressLosesNothing(t *testing.T) {
	b := newBed(t)
	b.run("bridged", "ann", nicOf(b.Innocent, 2, "vnet1", fsm.NetworkBridge))
	b.fleet.Apply(fsm.ObserveVM{ID: "twin", NICs: []fsm.NIC{nicOf(b.Routed, 9, "rt0", fsm.NetworkRouted)},
		Node: "n2", Phase: fsm.PhaseRunning, Epoch: 1})
	b.fleet.Apply(fsm.Network{Prefix: netip.MustParsePrefix("10.8.0.0/24")}.Put())
	b.fleet.Apply(fsm.Network{Prefix: netip.MustParsePrefix("fd08::/64")}.Put())
	for _, vm := range []string{"bridged", "twin"} {
		b.block(fsm.Target{ToVM: vm}, fsm.Terms{From: sendersAt(b.Outside)})
	}
	b.check("twins on this node and on another", b.fromOutsideTo(b.Blocked))
}

func TestAListIsBlockedForAllVMsButTheExemptOnes(t *testing.T) {
	b := newBed(t)
	b.putList("cn", networksOf(b.Outside, 5), nil)
	b.block(fsm.Target{AllVMs: true}, fsm.Terms{From: &fsm.Senders{List: "cn"}})
	b.checkExplained("all VMs", b.fromOutsideTo(b.Blocked, b.Innocent, b.Routed))
	b.fleet.Apply(fsm.GrantExemption{Subject: fsm.Target{Account: "ann"}, From: fsm.Cause{On: fsm.Target{List: "cn"}}})
	b.block(fsm.Target{ToVM: "routed"}, fsm.Terms{From: &fsm.Senders{List: "cn"}})
	b.checkExplained("an exempt account, and a VM that wants the block", b.fromOutsideTo(b.Innocent, b.Routed))
	if n := strings.Count(b.Host.NS.Run("nft", "list", "table", "bridge", "palisade_peers"), "10.9.0.128"); n != 1 {
		t.Errorf("the table has the list %d times", n)
	}
	b.putList("cn", nil, networksOf(b.Outside, 5))
	b.round()
	b.checkExplained("new content", b.fromOutsideTo())
}

// manyPrefixes returns more prefixes than one round loads.
func manyPrefixes(first byte) (all []netip.Prefix) {
	for i := range 25_000 {
		all = append(all, netip.PrefixFrom(netip.AddrFrom4([4]byte{first, byte(i >> 8), byte(i), 0}), 24))
	}
	return all
}

func TestAnUrgentBlockDoesNotWaitForAList(t *testing.T) {
	b := newBed(t)
	b.putList("offices", append(manyPrefixes(11), networksOf(b.Outside, 0)...), nil)
	listed := b.block(fsm.Target{ToVM: "routed"}, fsm.Terms{Kind: fsm.Ports, Ports: closedPort(), ExceptFrom: &fsm.Senders{List: "offices"}})
	urgent := b.block(fsm.Target{ToVM: "bridged"}, fsm.Terms{From: sendersAt(b.Outside)})
	if r := b.receipt(listed); r.Enforced || !b.receipt(urgent).Enforced || !b.Status().Delayed {
		t.Fatalf("while the list is being loaded, its receipt is %+v, and that of the urgent block %+v", r, b.receipt(urgent))
	}
	stranger, control := b.Flow(b.Innocent, b.Routed, false), b.Flow(b.Innocent, b.Outside, false)
	stranger.Send(packets)
	control.Send(packets)
	if control.Arrived(t, packets); stranger.Lost() != packets {
		t.Errorf("while the list is being loaded, %d packets of a stranger have arrived", packets-stranger.Lost())
	}
	for b.Status().Delayed {
		b.round()
	}
	closed := func(f *testnet.Flow) bool {
		return b.fromOutsideTo(b.Blocked)(f) || f.To == b.Routed && f.From != b.Outside
	}
	b.check("once it is loaded", closed)

	// The office moves to a set that is loaded after the many others.
	b.putList("offices", append(manyPrefixes(12), networksOf(b.Outside, 3)...), nil)
	for b.round(); b.Status().Delayed; b.round() {
		b.check("while new content is loaded", closed)
	}
	b.check("with the new content", closed)
	if r := b.receipt(listed); !r.Enforced {
		t.Errorf("at the end, the receipt is %+v", r)
	}
}

func TestAKeptBlockKeepsItsList(t *testing.T) {
	b := newBed(t)
	backup := b.fleet.View()
	b.putList("cn", networksOf(b.Outside, 5), nil)
	b.block(fsm.Target{ToVM: "bridged"}, fsm.Terms{From: &fsm.Senders{List: "cn"}})
	featuretest.Sync(t, b.Enforcer, featuretest.Current(backup, b.nics))
	b.check("in a fleet that was set back", b.fromOutsideTo(b.Blocked))
}

func TestSourcesOfAResponseFromBeforeFormat18AreDropped(t *testing.T) {
	b, old := newBed(t), newOldSources()
	featuretest.Open(t, old, restrict.Options{Kernel: b.tables.Open("attackers")})
	b.fleet.Apply(fsm.PutObject{Kind: shared.ResponseName, ID: "i1", Data: fmt.Sprintf(
		`{"vm":"routed","in_force":[{"kind":"sources","parameter":"%v"},{"kind":"sources","parameter":"fd09::/64"}]}`, b.Outside.V4)})
	featuretest.Sync(t, old, featuretest.Current(b.fleet.View(), b.nics))
	b.check("a stored response", b.fromOutsideTo(b.Routed))
	if d, err := discarded(b.enforcer, old)(t.Context(), "routed"); err != nil || len(d) != 1 || d[0].Packets != 2*packets {
		t.Errorf("the detector gets %+v, %v", d, err)
	}
}

func TestANodeNamesTheVMsWhoseSendersPass(t *testing.T) {
	b := newBed(t)
	b.run("direct", "ann", fsm.NIC{MAC: fsm.MAC{2, 9}, Network: fsm.NetworkHostdev})
	block := b.block(fsm.Target{ToAccount: "ann"}, fsm.Terms{From: sendersAt(b.Outside)})
	if problem := b.problem(time.Now()); !strings.HasPrefix(problem, "VM direct: ") || b.receipt(block).Enforced {
		t.Errorf("the problem is %q, and the receipt %+v", problem, b.receipt(block))
	}

	b.fleet.Apply(fsm.LiftBlock{ID: block.ID})
	b.putList("cn", networksOf(b.Outside, 5), nil)
	b.block(fsm.Target{AllVMs: true}, fsm.Terms{From: &fsm.Senders{List: "cn"}})
	if problem := b.problem(time.Now()); !strings.HasPrefix(problem, "VM direct: ") {
		t.Errorf("with a block on all VMs, the problem is %q", problem)
	}

	b.fleet.Apply(fsm.GrantExemption{Subject: fsm.Target{VM: "direct"}, From: fsm.Cause{On: fsm.Target{List: "cn"}}})
	b.fleet.Apply(fsm.AddBlock{Target: fsm.Target{ToVM: "routed"}, Terms: fsm.Terms{From: sendersAt(b.Outside)}})
	state := featuretest.Current(b.fleet.View(), b.nics)
	state.Local.Devices = state.Local.Devices.With("routed", []fsm.Device{{Name: "ssh", Type: "proxy", Listen: "tcp:192.0.2.1:22"}})
	featuretest.Sync(t, b.Enforcer, state)
	if problem := b.problem(time.Now()); !strings.HasPrefix(problem, "VM routed: ") {
		t.Errorf("with a proxy, the problem is %q", problem)
	}
}

func TestTheEntryChainDoesNotGrowWithBlocks(t *testing.T) {
	p := &plan{Guests: map[string]restrict.Guest{}}
	for i := range 200 {
		vm := fmt.Sprint("vm", i)
		p.Measures = append(p.Measures, measure{VM: vm, Block: fmt.Sprint("b", i+1), Terms: &terms{List: "cn", NewOnly: true}})
		p.Members = append(p.Members, &restrict.Member{VM: vm})
		p.Guests[vm] = restrict.Guest{
			Matches: []restrict.NICMatch{{Key: restrict.ByInterface, Element: vm}},
			AtBoot:  []restrict.NICMatch{{Key: restrict.ByMAC, Element: fsm.MAC{2, byte(i)}.String()}},
		}
	}
	var lookups int
	for _, c := range (&renderer{}).render(p).Tables[0].Chains {
		if c.Hook != "" || c.Name == byAddress {
			lookups += strings.Count(strings.Join(c.Rules, " "), "@")
		}
	}
	if lookups != 2 {
		t.Errorf("a packet to another VM takes %d lookups", lookups)
	}
}
