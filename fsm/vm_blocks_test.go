package fsm

import (
	"fmt"
	"net/netip"
	"slices"
	"testing"
	"time"

	"github.com/palisade/palisade/internal/testutil/cputime"
)

func idsOf(ids []*Block) (out []string) {
	for _, b := range ids {
		out = append(out, b.ID)
	}
	return out
}

// TestReasonsLiftOnlyThemselves is the promise to billing: a payment lifts blocks of ReasonUnpaid, and never those of ReasonAbuse.
func TestReasonsLiftOnlyThemselves(t *testing.T) {
	s := NewStore()
	log := newLog(s)
	log.ok(t, DeclareVM{ID: "v1", Owner: "acct-42"})
	for _, reason := range []string{ReasonUnpaid, ReasonAbuse, ReasonUnpaid} {
		log.ok(t, AddBlock{Target: Target{Account: "acct-42"}, Reason: reason})
	}
	log.ok(t, AddBlock{Target: Target{VM: "v1"}, Reason: ReasonUnpaid})
	got := log.ok(t, LiftReason{Target: Target{Account: "acct-42"}, Reason: ReasonUnpaid})
	if len(got.Items) != 2 || got.Items[0].Block.ID != "b1" || got.Items[1].Block.ID != "b3" {
		t.Errorf("lifted %+v", got.Items)
	}
	vm, _ := s.View().VM("v1")
	if ids := idsOf(s.View().ApplyingTo(vm)); !slices.Equal(ids, []string{"b2", "b4"}) {
		t.Errorf("v1 is blocked by %v, want b2 (on its account, for abuse) and b4 (on the VM itself)", ids)
	}
	log.refused(t, LiftReason{Target: Target{Account: "acct-42"}, Reason: ReasonUnpaid}, CodeNotFound, "reason")
}

// TestABlockOnAnAccountAppliesToItsVMs: a block on an account covers every VM that the account has, also if it gets the VM later, and no
// VM that it no longer has.
func TestABlockOnAnAccountAppliesToItsVMs(t *testing.T) {
	s := NewStore()
	log := newLog(s)
	log.ok(t, AddBlock{Target: Target{Account: "a"}})
	applies := func(id string) bool {
		vm, _ := s.View().VM(id)
		return len(s.View().ApplyingTo(vm)) > 0
	}
	log.ok(t, DeclareVM{ID: "v1", Owner: "a"})
	log.ok(t, DeclareVM{ID: "v2", Owner: "b"})
	if !applies("v1") || applies("v2") {
		t.Error("the block on account a covers the wrong VMs")
	}
	log.ok(t, DeclareVM{ID: "v1", Owner: "b"})
	log.ok(t, DeclareVM{ID: "v2", Owner: "a"})
	if applies("v1") || !applies("v2") {
		t.Error("after the VMs changed owners, the block on account a covers the wrong VMs")
	}
}

func TestDelayedBlockLivesItsLife(t *testing.T) {
	s := NewStore()
	log := newLog(s)
	start := log.time.Add(time.Hour)
	b := log.ok(t, AddBlock{Target: Target{Account: "a"}, StartsAt: start, Duration: 2 * time.Hour}).Block
	if b.State != BlockPending || !b.StartsAt.Equal(start) || !b.EndsAt.Equal(start.Add(2*time.Hour)) || s.View().CountActive() != 0 {
		t.Fatalf("got %+v", b)
	}
	fire := func(at time.Time, revision uint64) FireBlock { return FireBlock{ID: b.ID, Revision: revision, At: at} }
	log.refused(t, fire(start.Add(-time.Nanosecond), b.Revision), CodeConflict, "at")
	log.refused(t, fire(start, b.Revision+1), CodeRevision, "revision")
	started := log.ok(t, fire(start, b.Revision)).Block
	if started.State != BlockActive || !started.Since().Equal(start) || started.Index == b.Index {
		t.Fatalf("got %+v", started)
	}
	log.refused(t, fire(start, b.Revision), CodeRevision, "revision") // a due time takes effect once
	log.refused(t, fire(b.EndsAt.Add(-1), started.Revision), CodeConflict, "at")
	ended := log.ok(t, fire(b.EndsAt.Add(time.Minute), started.Revision)).Block
	if ended.State != BlockEnded || ended.LiftedBy != ByDueTime || s.View().CountActive() != 0 || s.View().CountDue() != 0 {
		t.Fatalf("got %+v", ended)
	}
	log.refusedSaying(t, LiftBlock{ID: b.ID}, CodeConflict, "id", "ended")
}

func TestTimesCanChangeWhilePending(t *testing.T) {
	s := NewStore()
	log := newLog(s)
	start := log.time.Add(time.Hour)
	b := log.ok(t, AddBlock{Target: Target{Account: "a"}, StartsAt: start, EndsAt: start.Add(time.Hour), ConfirmWithin: time.Minute}).Block
	later := start.Add(30 * time.Minute)
	b = log.ok(t, PatchBlock{ID: b.ID, IfRevision: b.Revision, StartsAt: &later}).Block
	if !b.StartsAt.Equal(later) || !b.ConfirmBy.Equal(later.Add(time.Minute)) || !b.Due().Equal(later) {
		t.Errorf("got %+v", b)
	}
	log.refused(t, PatchBlock{ID: b.ID, IfRevision: b.Revision - 1}, CodeRevision, "if_revision")
	log.refused(t, PatchBlock{ID: b.ID, EndsAt: &later}, CodeInvalid, "ends_at")
	b = log.ok(t, PatchBlock{ID: b.ID, StartsAt: new(time.Time), EndsAt: new(time.Time)}).Block
	if b.State != BlockActive || !b.EndsAt.IsZero() || b.ConfirmBy.Sub(b.StartedAt) != time.Minute {
		t.Errorf("got %+v", b)
	}
	log.refused(t, PatchBlock{ID: b.ID, StartsAt: &later}, CodeConflict, "starts_at")
	if b = log.ok(t, PatchBlock{ID: b.ID, Confirm: true}).Block; !b.ConfirmBy.IsZero() || !b.Due().IsZero() {
		t.Errorf("got %+v", b)
	}
	// The state time may come from a single wrong clock. So an end that is before the state time does not end the block; FireBlock does.
	past := log.time.Add(-time.Second)
	if b = log.ok(t, PatchBlock{ID: b.ID, EndsAt: &past}).Block; b.State != BlockActive || !b.Due().Equal(past) {
		t.Errorf("an end that has passed: %+v", b)
	}
	log.refused(t, FireBlock{ID: b.ID, Revision: b.Revision, At: past.Add(-time.Minute)}, CodeConflict, "at")
	if b = log.ok(t, FireBlock{ID: b.ID, Revision: b.Revision, At: past}).Block; b.State != BlockEnded {
		t.Errorf("fired at its end: %+v", b)
	}
	b = log.ok(t, AddBlock{Target: Target{Account: "a"}, StartsAt: start}).Block
	log.refused(t, PatchBlock{ID: b.ID, StartsAt: new(time.Time), EndsAt: &past}, CodeInvalid, "ends_at")
}

func TestUnconfirmedBlockEnds(t *testing.T) {
	log := newLog(NewStore())
	b := log.ok(t, AddBlock{Target: Target{Account: "a"}, ConfirmWithin: time.Minute}).Block
	ended := log.ok(t, FireBlock{ID: b.ID, Revision: b.Revision, At: b.ConfirmBy}).Block
	if ended.State != BlockEnded || ended.LiftedBy != ByNoConfirmation {
		t.Errorf("got %+v", ended)
	}
}

func TestUnpaidWaits(t *testing.T) {
	s := NewStore()
	log := newLog(s)
	until := log.time.Add(24 * time.Hour)
	log.ok(t, DeclareVM{ID: "v1", Owner: "a"})
	pending := log.ok(t, AddBlock{Target: Target{VM: "v1"}, Reason: ReasonUnpaid, StartsAt: log.time.Add(time.Hour),
		Duration: time.Hour}).Block
	log.ok(t, PutAccount{ID: "a", DoNotBlockUntil: until})
	if b, _ := s.View().Block(pending.ID); !b.StartsAt.Equal(until) || b.EndsAt.Sub(b.StartsAt) != time.Hour {
		t.Errorf("the pending block was not put off: %+v", b)
	}
	log.ok(t, DeclareVM{ID: "v1", Owner: "a", Addresses: []netip.Prefix{prefix("192.0.2.7/32")}})
	for _, target := range []Target{{VM: "v1"}, {Account: "a"}, {Prefix: prefix("192.0.2.7/32")}, {Prefix: prefix("192.0.2.0/24")}} {
		log.refusedSaying(t, AddBlock{Target: target, Reason: ReasonUnpaid}, CodeNotYet, "reason", "account a")
		log.ok(t, AddBlock{Target: target, Reason: ReasonAbuse})
		log.ok(t, AddBlock{Target: target, Reason: ReasonUnpaid, StartsAt: until})
	}
}

func TestWideBlocksNeedConsent(t *testing.T) {
	log := newLog(NewStore())
	for _, id := range []string{"v1", "v2", "v3"} {
		log.ok(t, DeclareVM{ID: id, Owner: "a", Addresses: []netip.Prefix{prefix("10.1.2." + id[1:] + "/32")}})
	}
	settings := DefaultSettings()
	settings.MaxVMs, settings.MaxAddresses = 2, 256
	log.ok(t, PutSettings{Settings: settings})
	for _, target := range []Target{{Account: "a"}, {Prefix: prefix("10.1.2.0/24")}, {Prefix: prefix("10.2.0.0/23")}} {
		log.refused(t, AddBlock{Target: target}, CodeTooMany, "target")
		log.ok(t, AddBlock{Target: target, Force: true})
		log.ok(t, AddBlock{Target: target, ConfirmWithin: time.Minute})
	}
	log.ok(t, PutProtected{VM: "v3"})
	log.ok(t, AddBlock{Target: Target{Account: "a"}}) // v3 is protected, so only two of three VMs count
	// A block on a VM drops its declared addresses on every node, so they count as well.
	log.ok(t, DeclareVM{ID: "v9", Addresses: []netip.Prefix{prefix("10.4.0.0/23")}})
	log.refused(t, AddBlock{Target: Target{VM: "v9"}}, CodeTooMany, "target")
	log.ok(t, DeclareVM{ID: "v9", Owner: "b", Addresses: []netip.Prefix{prefix("10.4.0.0/24")}})
	block := log.ok(t, AddBlock{Target: Target{VM: "v9"}}).Block
	log.refusedSaying(t, DeclareVM{ID: "v9", Owner: "b", Addresses: []netip.Prefix{prefix("10.4.0.0/23")}}, CodeConflict,
		"addresses", block.ID)
	log.ok(t, LiftBlock{ID: block.ID})
	log.ok(t, DeclareVM{ID: "v9", Owner: "b", Addresses: []netip.Prefix{prefix("10.4.0.0/23")}})
	log.refused(t, AddBlock{Target: Target{Account: "b"}}, CodeTooMany, "target")
	// The limit on addresses applies to each VM alone, and there to IPv4 and IPv6 separately. An address that is declared twice counts once.
	log.ok(t, DeclareVM{ID: "v8", Owner: "c", Addresses: []netip.Prefix{prefix("2001:db8::/56"), prefix("2001:db8::7/128"),
		prefix("10.5.0.0/24")}})
	log.ok(t, DeclareVM{ID: "v7", Owner: "c", Addresses: []netip.Prefix{prefix("2001:db8:1::/56")}})
	log.ok(t, AddBlock{Target: Target{VM: "v8"}})
	log.ok(t, AddBlock{Target: Target{Account: "c"}})
	// A block that was made with force does not prevent other changes of the VM.
	log.ok(t, AddBlock{Target: Target{VM: "v9"}, Force: true})
	log.ok(t, DeclareVM{ID: "v9", Name: "n", Addresses: []netip.Prefix{prefix("10.4.0.0/23")}})
}

// TestProtectedVM: a protected VM can't be blocked, neither by its id nor by its addresses.
func TestProtectedVM(t *testing.T) {
	log := newLog(NewStore())
	log.ok(t, DeclareVM{ID: "v1", Name: "billing", Addresses: []netip.Prefix{prefix("198.51.100.7/32")}})
	b := log.ok(t, onVM("v1")).Block
	log.refusedSaying(t, PutProtected{VM: "billing"}, CodeConflict, "vm", "is blocked by block "+b.ID)
	log.ok(t, LiftBlock{ID: b.ID})
	log.ok(t, PutProtected{VM: "billing"})
	log.refused(t, onVM("v1"), CodeGuardConflict, "target.vm")
	log.refused(t, onPrefix("198.51.100.0/24"), CodeGuardConflict, "target.prefix")
	log.ok(t, DeclareVM{ID: "v1", Addresses: []netip.Prefix{prefix("198.51.100.8/32")}}) // allowed, although v1 is protected
	block := log.ok(t, onPrefix("198.51.100.7/32")).Block
	log.refused(t, onPrefix("198.51.100.8/32"), CodeGuardConflict, "target.prefix")
	// A blocked address can't be declared for the VM, because the protection of the VM would end the block.
	for _, more := range []string{"198.51.100.7/32", "198.51.100.0/24"} {
		log.refusedSaying(t, DeclareVM{ID: "v1", Addresses: []netip.Prefix{prefix("198.51.100.8/32"), prefix(more)}},
			CodeGuardConflict, "addresses", block.ID)
	}
	if protected := log.stores[0].View().ProtectedPrefixes(); slices.ContainsFunc(protected,
		func(g ProtectedPrefix) bool { return g.Prefix.Overlaps(block.Target.Prefix) }) {
		t.Error("a refused declaration has protected an address that is blocked")
	}
	log.ok(t, DeleteProtected{VM: "v1"})
	log.ok(t, onVM("v1"))
}

func TestKindsNeedTheirParameters(t *testing.T) {
	log := newLog(NewStore())
	on := Target{Account: "a"}
	for field, ops := range map[string][]AddBlock{
		"rate": {
			{Terms: Terms{Kind: Limit}}, {Terms: Terms{Kind: Limit, Rate: Rate{Bits: 1e6, Packets: 5}}},
			{Terms: Terms{Kind: Limit, Rate: Rate{Bits: 10}}},
			{Terms: Terms{Kind: Limit, Rate: Rate{Bits: MaxRateBits + 1}}}, {Terms: Terms{Kind: Limit, Rate: Rate{Packets: MaxRatePackets + 1}}},
			{Terms: Terms{Kind: Drop, Rate: Rate{Bits: 1e6}}}, {Terms: Terms{Kind: Gate, Rate: Rate{Bits: 1e6}}},
			{Terms: Terms{Kind: Gate, Rate: Rate{Packets: MaxGateRate + 1}}},
		},
		"ports": {{Terms: Terms{Kind: Ports}}, {Terms: Terms{Kind: Reject, Ports: []PortRange{{6, 25, 25}}}},
			{Terms: Terms{Kind: Gate, Ports: []PortRange{{6, 25, 25}}}}},
		"ports[0]": {{Terms: Terms{Kind: Ports, Ports: []PortRange{{6, 26, 25}}}}, {Terms: Terms{Kind: Ports, Ports: []PortRange{{1, 1, 2}}}},
			{Terms: Terms{Kind: Ports, Ports: []PortRange{{}}}}},
		"redirect_to": {{Terms: Terms{RedirectTo: netip.MustParseAddrPort("192.0.2.1:80")}},
			{Terms: Terms{Kind: Redirect, RedirectTo: netip.MustParseAddrPort("192.0.2.1:0")}}},
		"direction": {{Terms: Terms{Kind: Redirect, Direction: Out}}, {Terms: Terms{Kind: Gate, Direction: In}}},
	} {
		if field == "redirect_to" { // addresses that only the node itself reaches, and others that no server can have
			for _, to := range []string{"127.0.0.1:80", "[::1]:80", "[::ffff:127.0.0.1]:80", "169.254.169.254:80", "[fe80::1]:80",
				"224.0.0.1:80", "0.0.0.0:80"} {
				ops = append(ops, AddBlock{Terms: Terms{Kind: Redirect, RedirectTo: netip.MustParseAddrPort(to)}})
			}
		}
		for _, op := range ops {
			op.Target = on
			log.refused(t, op, CodeInvalid, field)
		}
	}
	for _, op := range []AddBlock{
		{Terms: Terms{Kind: Limit, Rate: Rate{Packets: 1}}},
		{Terms: Terms{Kind: Ports, Ports: []PortRange{{6, 25, 25}, {58, 0, 0}}, Direction: Out}},
		{Terms: Terms{Kind: Gate}}, {Terms: Terms{Kind: Gate, Rate: Rate{Packets: 200}}}, {Terms: Terms{Kind: Reject}},
		{Terms: Terms{Kind: Limit, Rate: Rate{Bits: MinRateBits}}}, {Terms: Terms{Kind: Limit, Rate: Rate{Bits: MaxRateBits}}},
		{Terms: Terms{Kind: Redirect, RedirectTo: netip.MustParseAddrPort("192.0.2.1:80")}},
	} {
		op.Target = on
		log.ok(t, op)
	}
}

// TestAGateIsForVMs: a gate needs the interface of a VM, so a prefix can't have one. A command that adds a gate needs format 6, so the
// leader does not write it while a node can't read that format.
func TestAGateIsForVMs(t *testing.T) {
	log := newLog(NewStore())
	gate := AddBlock{Target: Target{Prefix: prefix("198.51.100.1/32")}, Terms: Terms{Kind: Gate}}
	log.refused(t, gate, CodeInvalid, "kind")
	if f := FormatOf(gate); f != 6 {
		t.Errorf("a gate has format %d", f)
	}
}

func TestOnlyPortsAndRatesAreRestrictedForAllVMs(t *testing.T) {
	log, all := newLog(NewStore()), Target{AllVMs: true}
	for _, kind := range []Kind{Drop, Reject, Redirect, Gate} {
		log.refused(t, AddBlock{Target: all, Terms: Terms{Kind: kind}}, CodeInvalid, "kind")
	}
	for _, ports := range [][]PortRange{{{6, 0, 0}}, {{58, 0, 0}}, {{17, 1, 65535}}, {{6, 1, 6000}, {6, 7000, 12000}}} {
		log.refused(t, AddBlock{Target: all, Terms: Terms{Kind: Ports, Ports: ports}}, CodeInvalid, "ports")
	}
	for port := range uint16(maxBlocksOnAllVMs) {
		log.ok(t, AddBlock{Target: all, Terms: Terms{Kind: Ports, Ports: []PortRange{{6, 25 + port, 25 + port}}}})
	}
	log.refused(t, AddBlock{Target: all, Terms: Terms{Kind: Limit, Rate: Rate{Bits: 1e9}}}, CodeConflict, "target")
}

// TestAtomicBatch: if an op is refused, nothing of the batch takes effect, and only the result of that op has the reason.
func TestAtomicBatch(t *testing.T) {
	s := NewStore()
	log := newLog(s)
	log.ok(t, onPrefix("198.51.100.1/32"))
	before := s.View()
	r := log.do(t, Batch{Atomic: true, Ops: []Op{
		onPrefix("198.51.100.2/32"), LiftBlock{ID: "b1"}, onVM("nobody"), onPrefix("198.51.100.3/32"),
	}})
	for i, want := range []Code{CodeAborted, CodeAborted, CodeNotFound, CodeAborted} {
		if r.Items[i].Err == nil || r.Items[i].Err.Code != want || r.Items[i].Block != nil {
			t.Errorf("element %d: %+v, want %s", i, r.Items[i], want)
		}
	}
	v := s.View()
	if b, _ := v.Block("b1"); v.CountBlocks() != 1 || b.State != BlockActive || len(v.events) != len(before.events) {
		t.Errorf("something is left of the batch: %d blocks, %d events", v.CountBlocks(), len(v.events))
	}
	if next := log.ok(t, onPrefix("198.51.100.2/32")).Block; next.ID != "b2" {
		t.Errorf("the next block is %s", next.ID)
	}
}

func TestImpact(t *testing.T) {
	s := NewStore()
	log := newLog(s)
	log.ok(t, running("v1", "n1", 1, "203.0.113.5"))
	log.ok(t, running("v2", "n2", 1, "203.0.113.9"))
	log.ok(t, running("v3", "n3", 1, "198.51.100.1"))
	log.ok(t, onVM("v2"))
	got, refused := s.View().Impact(Target{Prefix: prefix("203.0.113.0/24")})
	if refused != nil || got.CountVMs != 2 || !slices.Equal(got.VMs, []string{"v1", "v2"}) || !slices.Equal(got.Nodes, []string{"n1", "n2"}) ||
		got.Addresses != 256 || len(got.Guards) != 0 || !slices.Equal(idsOf(got.Overlaps), []string{"b1"}) {
		t.Errorf("got %+v, %v", got, refused)
	}
	log.ok(t, PutProtected{Prefix: prefix("203.0.113.128/25"), Note: "office"})
	if got, _ = s.View().Impact(Target{Prefix: prefix("203.0.113.0/24")}); len(got.Guards) != 1 || got.Guards[0].Why != "guard: office" {
		t.Errorf("protected prefixes are %+v", got.Guards)
	}
	log.ok(t, DeclareVM{ID: "v3", Owner: "a", Addresses: []netip.Prefix{prefix("198.51.100.2/32")}})
	log.ok(t, DeclareVM{ID: "v4", Owner: "a", Addresses: []netip.Prefix{prefix("198.51.100.4/32")}})
	log.ok(t, PutProtected{Prefix: prefix("198.51.100.2/32"), Note: "its name server"})
	log.ok(t, PutProtected{VM: "v4"})
	if got, _ = s.View().Impact(Target{VM: "v3"}); len(got.Guards) != 1 || got.Guards[0].Why != "guard: its name server" {
		t.Errorf("protected prefixes of a VM are %+v", got.Guards)
	}
	if got, _ = s.View().Impact(Target{Account: "a"}); len(got.Guards) != 2 || got.Guards[1].Why != "address of guarded VM v4" ||
		got.CountVMs != 1 {
		t.Errorf("an account's VMs are %v, its protected prefixes %+v", got.VMs, got.Guards)
	}
}

// TestProtectedAddressesAreNotBlocked: a VM does not count as blocked because of an address that is protected.
func TestProtectedAddressesAreNotBlocked(t *testing.T) {
	s := NewStore()
	log := newLog(s)
	log.ok(t, running("v1", "n1", 1, "203.0.113.5", "198.51.100.5"))
	log.upload(t, "feed", "203.0.113.0/24")
	log.ok(t, AddBlock{Target: Target{List: "feed"}}) // b1
	log.ok(t, onPrefix("198.51.100.0/24"))            // b2
	log.ok(t, onVM("v1"))                             // b3
	v1, _ := s.View().VM("v1")
	for _, c := range []struct {
		guard string
		want  []string
	}{{"", []string{"b1", "b2", "b3"}}, {"203.0.113.5/32", []string{"b2", "b3"}}} {
		if c.guard != "" {
			log.ok(t, PutProtected{Prefix: prefix(c.guard)})
		}
		v := s.View()
		if got := idsOf(v.ApplyingTo(v1)); !slices.Equal(got, c.want) || v.BlockCounts()["v1"] != len(c.want) {
			t.Errorf("with the protected prefix %q it is held by %v, %d in all; want %v", c.guard, got, v.BlockCounts()["v1"], c.want)
		}
	}
}

// TestImpactNamesWhatElseApplies: the impact on an address that no VM has names the other blocks that cover it, on wider prefixes and on
// lists, also those that have not started yet.
func TestImpactNamesWhatElseApplies(t *testing.T) {
	s := NewStore()
	log := newLog(s)
	log.upload(t, "feed", "192.0.2.0/25")
	log.ok(t, AddBlock{Target: Target{List: "feed"}})                                                      // b1
	log.ok(t, onPrefix("192.0.2.0/24"))                                                                    // b2
	log.ok(t, AddBlock{Target: Target{Prefix: prefix("192.0.2.0/26")}, StartsAt: log.time.Add(time.Hour)}) // b3
	log.ok(t, AddBlock{Target: Target{Prefix: prefix("192.0.2.7/32")}, StartsAt: log.time.Add(time.Hour)}) // b4
	log.ok(t, onPrefix("192.0.2.200/32"))                                                                  // b5
	if got, _ := s.View().Impact(Target{Prefix: prefix("192.0.2.7/32")}); !slices.Equal(idsOf(got.Overlaps),
		[]string{"b1", "b2", "b3", "b4"}) {
		t.Errorf("an address overlaps with %v", idsOf(got.Overlaps))
	}
	log.ok(t, PutProtected{Prefix: prefix("192.0.2.100/32"), Note: "office"})
	got, _ := s.View().Impact(Target{List: "feed"})
	if !slices.Equal(idsOf(got.Overlaps), []string{"b1", "b2", "b3", "b4"}) || len(got.Guards) != 1 || got.Guards[0].Why != "guard: office" {
		t.Errorf("a list overlaps with %v, its protected prefixes are %v", idsOf(got.Overlaps), got.Guards)
	}
}

// TestManyBlocksOnAList: the VMs on a list are counted once for all blocks of a batch. They are counted again after an op of the batch that
// can change their number or the limits.
//
//test:norace it would take too long with the race detector
func TestManyBlocksOnAList(t *testing.T) {
	s := NewStore()
	log := newLog(s)
	var vms []Op
	for i := range MaxBatchOps {
		vms = append(vms, DeclareVM{ID: fmt.Sprintf("v%d", i),
			Addresses: []netip.Prefix{netip.PrefixFrom(netip.AddrFrom4([4]byte{10, 0, byte(i >> 8), byte(i)}), 32)}})
	}
	log.ok(t, Batch{Ops: vms})
	settings := DefaultSettings()
	settings.MaxVMs = 1
	log.ok(t, PutSettings{Settings: settings})
	log.upload(t, "feed", "10.0.0.1/32", "192.0.2.0/24")
	on := AddBlock{Target: Target{List: "feed"}}
	begin := cputime.Used()
	log.ok(t, on)
	one := cputime.Used() - begin
	many := make([]Op, 2000)
	for i := range many {
		many[i] = on
	}
	begin = cputime.Used()
	log.ok(t, Batch{Ops: many})
	if took := cputime.Used() - begin; took > 200*one && took > time.Second {
		t.Errorf("2000 blocks on a list took %s, one took %s", took, one)
	}
	refused := func(changes ...Op) {
		t.Helper()
		got := log.ok(t, Batch{Ops: append(append([]Op{on}, changes...), on)})
		if last := got.Items[len(got.Items)-1]; got.Items[0].Err != nil || last.Err == nil || last.Err.Code != CodeTooMany {
			t.Errorf("%v: the first gave %v, the last %v", changes, got.Items[0].Err, last.Err)
		}
	}
	second := DeclareVM{ID: "v2", Addresses: []netip.Prefix{prefix("192.0.2.2/32")}}
	refused(second)
	log.ok(t, DeclareVM{ID: "v2"})
	refused(PatchList{Name: "feed", Add: packed("10.0.0.3/32"), Force: true})
	log.ok(t, PatchList{Name: "feed", Remove: packed("10.0.0.3/32")})
	settings.MaxVMs = 0
	refused(PutSettings{Settings: settings})
	settings.MaxVMs = 1
	log.ok(t, PutSettings{Settings: settings})
	log.ok(t, DeclareVM{ID: "v2", Addresses: second.Addresses})
	log.ok(t, PutProtected{VM: "v2"})
	refused(DeleteProtected{VM: "v2"})
}
