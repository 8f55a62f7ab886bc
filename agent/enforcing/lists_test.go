package enforcing

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"golang.org/x/sys/unix"

	"github.com/palisade/palisade/enforce"
	"github.com/palisade/palisade/enforce/nft"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/testutil/wait"
)

// fakeListKernel remembers the lists that it was given. It can fail, be slow, and be changed from outside.
type fakeListKernel struct {
	mu       sync.Mutex
	index    uint64
	brought  []nft.ListChange
	released [][]netip.Prefix
	fail     error
	tampered error
	gate     chan struct{} // if not nil, Bring waits until it is closed
	hits     []nft.Hit     // the next answer of Hits
	called   func()        // called by Bring, if not nil
	devices  []nft.Device
	due      bool
	loose    map[string]error
	exact    bool // the kernel already has the first lists that it is given
}

// SetDevices makes a call of Bring necessary. With the real kernel, only the first device does.
func (k *fakeListKernel) SetDevices(_ context.Context, list []nft.Device) error {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.fail == nil {
		k.devices, k.due = list, true
	}
	return k.fail
}

func (k *fakeListKernel) Leftover() bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	return !k.exact && !k.brought[len(k.brought)-1].Remove
}

func (k *fakeListKernel) Due() bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.due
}

func (k *fakeListKernel) Unenforced() map[string]error {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.loose
}

func (k *fakeListKernel) Hits(context.Context) ([]nft.Hit, error) {
	k.mu.Lock()
	defer k.mu.Unlock()
	hits := k.hits
	k.hits = nil
	return hits, nil
}

func (k *fakeListKernel) Index(context.Context) (uint64, error) { return k.index, nil }

func (k *fakeListKernel) Bring(_ context.Context, c nft.ListChange) error {
	k.mu.Lock()
	gate, called := k.gate, k.called
	k.mu.Unlock()
	if called != nil {
		called()
	}
	if gate != nil {
		<-gate
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.fail == nil {
		k.brought = append(k.brought, c)
		k.tampered, k.due = nil, false
	}
	return k.fail
}

func (k *fakeListKernel) Sweep(context.Context) error { return nil }

func (k *fakeListKernel) Release(_ context.Context, guards []netip.Prefix) error {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.released = append(k.released, guards)
	return nil
}

func (k *fakeListKernel) Check(context.Context) error {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.tampered
}

func (k *fakeListKernel) set(change func()) {
	k.mu.Lock()
	defer k.mu.Unlock()
	change()
}

func (k *fakeListKernel) calls() []nft.ListChange {
	k.mu.Lock()
	defer k.mu.Unlock()
	return slices.Clone(k.brought)
}

func (k *fakeListKernel) contains(s string) bool {
	all := k.calls()
	return len(all) > 0 && all[len(all)-1].Lists.Contains(enforce.ListElement{Direction: fsm.Both, Prefix: netip.MustParsePrefix(s)})
}

type listBench struct {
	*bench

	kernel *fakeListKernel
	lists  *Lists
}

func newListBench(t *testing.T, kernelIndex uint64) *listBench {
	t.Helper()
	b := &listBench{bench: newBench(t, 0), kernel: &fakeListKernel{index: kernelIndex}}
	b.lists = b.newLists("", false)
	b.lists.interval, b.lists.counting = 5*time.Millisecond, 5*time.Millisecond
	return b
}

func (b *listBench) newLists(dir string, intact bool) *Lists {
	return NewLists(ListsOptions{
		Store: b.store, CaughtUp: b.caughtUp, Kernel: b.kernel, TimesDir: dir, Intact: intact,
		Registry: prometheus.NewRegistry(), Logger: slog.New(slog.DiscardHandler),
	})
}

func (b *listBench) run() {
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan error, 1)
	go func() { done <- b.lists.Run(ctx) }()
	b.t.Cleanup(func() {
		cancel()
		if err := <-done; err != nil {
			b.t.Errorf("Run: %v", err)
		}
	})
}

func (b *listBench) protect(list ...string) {
	guards := []netip.Prefix{}
	for _, s := range list {
		guards = append(guards, netip.MustParsePrefix(s))
	}
	b.lists.SetLocal(enforce.Local{Guards: guards})
}

func (b *listBench) put(name string, prefixes ...string) *fsm.List {
	b.t.Helper()
	var set fsm.PrefixSetBuilder
	for _, s := range prefixes {
		set.Add(netip.MustParsePrefix(s))
	}
	content, _ := set.Set()
	b.apply(fsm.BeginList{Upload: "u", Name: name})
	for part := range content.Packed(1 << 20) {
		b.apply(fsm.AddListChunk{Upload: "u", Prefixes: part})
	}
	return b.apply(fsm.CommitList{Upload: "u"}).List
}

func (b *listBench) blockList(name string) *fsm.Block {
	b.t.Helper()
	return b.apply(fsm.AddBlock{Target: fsm.Target{List: name}}).Block
}

func (b *listBench) enforced(index uint64) {
	b.t.Helper()
	ctx, cancel := context.WithTimeout(b.t.Context(), wait.Patience)
	defer cancel()
	if err := b.lists.WaitEnforced(ctx, index); err != nil {
		b.t.Fatalf("the lists of index %d are not enforced: %v", index, err)
	}
}

// TestAListThatWasStartedAloneStaysOverARestart is TestWhatWasStartedAloneStaysOverARestart for a list.
func TestAListThatWasStartedAloneStaysOverARestart(t *testing.T) {
	b := newListBench(t, 0)
	b.put("feed", "198.51.100.0/24")
	due := b.apply(fsm.AddBlock{Target: fsm.Target{List: "feed"}, StartsAt: time.Unix(1_000, 0)}).Block
	b.protect("192.0.2.1/32")
	close(b.caughtUp)
	b.run()
	b.enforced(b.index)
	b.apply(fsm.FireBlock{ID: due.ID, Revision: due.Revision, At: time.Unix(1_000, 0)})
	b.enforced(b.index)
	all := b.kernel.calls()
	for _, c := range all[:len(all)-1] {
		if c.Remove {
			t.Errorf("at log index %d, the lists that an earlier agent process left in the kernel were removed", c.Index)
		}
	}
	if last := all[len(all)-1]; !last.Remove || !b.kernel.contains("198.51.100.0/24") {
		t.Errorf("in the end: %+v", last)
	}
}

func TestABlockOnAListIsConfirmedWhenItsContentIsInTheKernel(t *testing.T) {
	b := newListBench(t, 0)
	b.enforcer.lists = b.lists
	b.bench.run()
	b.run()
	b.enforcer.SetLocal(func(l *enforce.Local) { l.Guards = []netip.Prefix{netip.MustParsePrefix("192.0.2.1/32")} })
	close(b.caughtUp)
	b.enforced(b.index)

	gate := make(chan struct{})
	b.kernel.set(func() { b.kernel.gate = gate })
	b.put("feed", "198.51.100.0/24", "192.0.2.0/24")
	block := b.blockList("feed")
	single := b.block("203.0.113.9/32")
	b.waitEnforced(b.index) // the single block is in force while the list is still being loaded
	if r, err := b.enforcer.receipt(t.Context(), single); err != nil || !r.Enforced {
		t.Errorf("the block beside the list is not in force: %+v, %v", r, err)
	}
	if r := b.lists.Receipt(b.store.View(), block); r.Enforced {
		t.Error("a list that is not loaded is reported in force")
	}
	close(gate)
	b.enforced(b.index)
	if r := b.lists.Receipt(b.store.View(), block); !r.Enforced || r.Index < block.Index || r.At.IsZero() {
		t.Errorf("receipt %+v", r)
	}
	if !b.kernel.contains("198.51.100.0/24") || b.kernel.contains("192.0.2.0/24") || !b.kernel.contains("192.0.2.128/26") {
		t.Error("want the whole list in the kernel, except this node's own address")
	}

	// After a change of the list, its block is only in force once the kernel has the new content.
	gate = make(chan struct{})
	b.kernel.set(func() { b.kernel.gate = gate })
	b.put("feed", "198.51.100.0/24")
	if r := b.lists.Receipt(b.store.View(), block); r.Enforced {
		t.Error("a changed list is reported in force")
	}
	close(gate)
	b.enforced(b.index)
	if r := b.lists.Receipt(b.store.View(), block); !r.Enforced {
		t.Errorf("receipt %+v", r)
	}
	lifted := b.apply(fsm.LiftBlock{ID: block.ID}).Block
	b.enforced(b.index)
	if r := b.lists.Receipt(b.store.View(), lifted); !r.Enforced || b.kernel.contains("198.51.100.0/24") {
		t.Errorf("lifted: receipt %+v", r)
	}
}

// TestListsAreNotConfirmedForGuestsThatTheyMiss: a block on a list is not confirmed while it has no effect on a guest here, for
// example because the guest's network can't be enforced, or because the kernel has no chains for its device yet.
func TestListsAreNotConfirmedForGuestsThatTheyMiss(t *testing.T) {
	b := newListBench(t, 0)
	here := func(networks ...string) {
		var nics []fsm.NIC
		for i, network := range networks {
			nics = append(nics, fsm.NIC{MAC: fsm.MAC{2, byte(i)}, Tap: fmt.Sprint("tap", i), Network: network})
		}
		l := enforce.Local{Guards: []netip.Prefix{}}
		l.NICs = l.NICs.With("v1", nics).With("v2", []fsm.NIC{{MAC: fsm.MAC{4}, Network: fsm.NetworkBridge}})
		b.lists.SetLocal(l)
	}
	here(fsm.NetworkMacvtap)
	b.run()
	close(b.caughtUp)
	b.enforced(b.index)
	if why := b.lists.open(); why != "" {
		t.Errorf("no list is blocked, but open returned %q", why)
	}
	b.put("feed", "198.51.100.0/24")
	block := b.blockList("feed")
	b.enforced(b.index)
	type guests struct {
		networks []string
		why      string
	}
	confirms := func(list ...guests) {
		t.Helper()
		for _, c := range list {
			here(c.networks...)
			r := b.lists.Receipt(b.store.View(), block)
			if r.Enforced != (c.why == "") || r.Open != c.why || b.lists.open() != c.why {
				t.Errorf("guest on %q: receipt %+v, problem %q", c.networks, r, b.lists.open())
			}
		}
	}
	always := []guests{
		{[]string{fsm.NetworkHostdev}, "VM v1: lists can't be enforced on its network (hostdev)"},
		{[]string{"", fsm.NetworkBridge, fsm.NetworkRouted}, ""},
	}
	confirms(append(always, []guests{
		{[]string{fsm.NetworkMacvtap}, "VM v1: lists can't be enforced on its network (macvtap)"},
		{[]string{fsm.NetworkBridge, fsm.NetworkOpenVSwitch}, "VM v1: lists can't be enforced on its network (openvswitch)"},
		{[]string{fsm.NetworkUserspace}, "VM v1: lists can't be enforced on its network (openvswitch-userspace)"},
	}...)...)
	before := len(b.kernel.calls())
	if err := b.lists.SetDevices(t.Context(), []nft.Device{{Name: "tap0", Index: 7, Path: nft.Macvtap}}); err != nil {
		t.Fatal(err)
	}
	waitUntil(t, func() bool { return len(b.kernel.calls()) > before })
	confirms(append(always, guests{[]string{fsm.NetworkMacvtap}, ""}, guests{[]string{fsm.NetworkBridge, fsm.NetworkOpenVSwitch}, ""},
		guests{[]string{fsm.NetworkUserspace}, ""})...)
	b.kernel.set(func() { b.kernel.loose = map[string]error{"tap0": errors.New("refused")} })
	confirms(guests{[]string{fsm.NetworkMacvtap}, "VM v1: interface tap0: refused"})
	b.kernel.set(func() { b.kernel.loose = map[string]error{"up0": errors.New("refused")} })
	confirms(guests{[]string{fsm.NetworkUserspace}, "interface up0: refused"}) // up0 is the uplink of the switch
	lifted := b.apply(fsm.LiftBlock{ID: block.ID}).Block
	b.enforced(b.index)
	if r := b.lists.Receipt(b.store.View(), lifted); !r.Enforced || r.Open != "" || b.lists.open() != "" {
		t.Errorf("lifted: receipt %+v, problem %q", r, b.lists.open())
	}
}

func TestListsOnlyGrowBeforeCatchingUp(t *testing.T) {
	b := newListBench(t, 6)
	b.put("feed", "198.51.100.0/24") // takes 3 log entries
	b.run()
	b.blockList("feed")
	b.protect("192.0.2.1/32")
	b.eventually("guards are looked for in what an earlier life left", func() bool {
		b.kernel.mu.Lock()
		defer b.kernel.mu.Unlock()
		return len(b.kernel.released) > 0
	})
	if calls := b.kernel.calls(); len(calls) > 0 {
		t.Fatalf("a state older than the kernel changed it: %+v", calls)
	}
	b.put("feed", "203.0.113.0/24")
	b.eventually("the state is as new as the kernel", func() bool { return b.kernel.contains("203.0.113.0/24") })
	for _, c := range b.kernel.calls() {
		if c.Remove || c.Index < 6 {
			t.Errorf("before catching up: removals %t, index %d", c.Remove, c.Index)
		}
	}
	if index, _ := b.lists.Standing(); index != 0 {
		t.Errorf("log index %d is reported as enforced before the node has caught up", index)
	}
	close(b.caughtUp)
	b.enforced(b.index)
	if calls := b.kernel.calls(); !calls[len(calls)-1].Remove {
		t.Error("after catching up nothing is removed")
	}
}

// recovered returns a node whose kernel enforces index 900 with the list "feed". Its fleet has lost the log up to that index, and has begun
// a new epoch.
func recovered(t *testing.T) (*listBench, *fsm.Block) {
	t.Helper()
	b := newListBench(t, 900)
	b.formed()
	b.put("feed", "198.51.100.0/24")
	block := b.blockList("feed")
	b.index = 1_000_000
	b.apply(fsm.BeginEpoch{Fleet: "f1", Epoch: 2, How: fsm.EpochRecovered, Node: "n1"})
	b.protect("192.0.2.1/32")
	close(b.caughtUp)
	return b, block
}

// TestARecoveredFleetKeepsLists: until the epoch is settled, the kernel keeps its lists, so no lift is confirmed. Protected prefixes are
// unblocked all the same.
func TestARecoveredFleetKeepsLists(t *testing.T) {
	b, block := recovered(t)
	b.run()
	b.enforced(b.index)
	lifted := b.apply(fsm.LiftBlock{ID: block.ID}).Block
	b.enforced(b.index)
	if r := b.lists.Receipt(b.store.View(), lifted); r.Enforced || !strings.Contains(r.Open, "palisade settle") {
		t.Errorf("the kernel must keep the list, but the lift of its block is confirmed: %+v", r)
	}
	b.apply(fsm.DeclareVM{ID: "v1", Addresses: []netip.Prefix{netip.MustParsePrefix("198.51.100.9/32")}})
	b.apply(fsm.PutProtected{Prefix: netip.MustParsePrefix("198.51.100.7/32")})
	b.apply(fsm.PutProtected{VM: "v1"})
	b.enforced(b.index)
	b.kernel.mu.Lock()
	released := b.kernel.released[len(b.kernel.released)-1]
	b.kernel.mu.Unlock()
	for _, g := range []string{"192.0.2.1/32", "198.51.100.7/32", "198.51.100.9/32"} {
		if !slices.Contains(released, netip.MustParsePrefix(g)) {
			t.Errorf("the protected prefix %s was not removed from the lists in the kernel, only %v", g, released)
		}
	}
	for _, c := range b.kernel.calls() {
		if c.Remove || c.Index != 900 {
			t.Errorf("before the epoch is settled: removals %t, index %d", c.Remove, c.Index)
		}
	}
	b.apply(fsm.SettleEpoch{Epoch: 2})
	b.enforced(b.index)
	all := b.kernel.calls()
	if r := b.lists.Receipt(b.store.View(), lifted); !r.Enforced || r.Open != "" || !all[len(all)-1].Remove {
		t.Errorf("after the epoch was settled: receipt %+v, last change of the kernel %+v", r, all[len(all)-1])
	}
}

// TestARecoveredFleetWithTheSameListsKeepsNothing: if the state has all lists of the kernel, lifts are confirmed before the epoch is
// settled.
func TestARecoveredFleetWithTheSameListsKeepsNothing(t *testing.T) {
	b, block := recovered(t)
	b.kernel.exact = true
	b.run()
	b.enforced(b.index)
	lifted := b.apply(fsm.LiftBlock{ID: block.ID}).Block
	b.enforced(b.index)
	all := b.kernel.calls()
	if last := all[len(all)-1]; !last.Remove || last.Index != b.index {
		t.Errorf("the kernel was brought to %+v", last)
	}
	_, problem := b.lists.Standing()
	if r := b.lists.Receipt(b.store.View(), lifted); !r.Enforced || problem != "" {
		t.Errorf("receipt %+v, problem %q", r, problem)
	}
}

// TestListsOfALaterLogIndex: lists in the kernel that are newer than the state are reported, even if the state has none. They are removed
// once the state has reached a later log index.
func TestListsOfALaterLogIndex(t *testing.T) {
	b := newListBench(t, 500)
	b.block("203.0.113.9/32")
	b.run()
	b.protect("192.0.2.1/32")
	close(b.caughtUp)
	b.enforced(b.index)
	if _, problem := b.lists.Standing(); !strings.Contains(problem, "log index 500") {
		t.Errorf("problem %q", problem)
	}
	b.index = 500
	b.block("203.0.113.10/32")
	b.enforced(b.index)
	all := b.kernel.calls()
	if _, problem := b.lists.Standing(); problem != "" || !all[len(all)-1].Remove {
		t.Errorf("problem %q, the kernel was brought to %+v", problem, all[len(all)-1])
	}
}

// TestANoteDoesNotChangeSinceWhenAListIsInForce: a new end of the block does not change it either.
func TestANoteDoesNotChangeSinceWhenAListIsInForce(t *testing.T) {
	b := newListBench(t, 0)
	b.run()
	b.protect("192.0.2.1/32")
	close(b.caughtUp)
	b.put("feed", "198.51.100.0/24")
	block := b.blockList("feed")
	b.enforced(b.index)
	receipt := b.lists.Receipt(b.store.View(), block)
	note, end := "told the owner", time.Unix(1_000_000, 0)
	changed := b.apply(fsm.PatchBlock{ID: block.ID, Note: &note, EndsAt: &end}).Block
	b.enforced(b.index)
	if r := b.lists.Receipt(b.store.View(), changed); !r.Enforced || !r.At.Equal(receipt.At) {
		t.Errorf("in force since %v, then since %v", receipt.At, r.At)
	}
	lifted := b.apply(fsm.LiftBlock{ID: block.ID}).Block
	b.enforced(b.index)
	if r := b.lists.Receipt(b.store.View(), lifted); !r.At.After(receipt.At) {
		t.Errorf("lifted at %v, in force since %v", r.At, receipt.At)
	}
}

func TestListsStayUntilTheNodeKnowsItself(t *testing.T) {
	b := newListBench(t, 0)
	b.put("feed", "198.51.100.0/24")
	b.blockList("feed")
	b.lists.SetLocal(enforce.Local{Node: "n1"})
	if err := b.lists.step(t.Context(), &listWork{view: b.store.View(), dirty: true, caughtUp: true}); err != nil {
		t.Fatal(err)
	}
	if calls := b.kernel.calls(); len(calls) > 0 {
		t.Error("lists were brought before the node knew its own addresses")
	}
	close(b.caughtUp)
	b.run()
	b.protect()
	b.enforced(b.index)
}

func TestListsAreTriedAgainAndRepaired(t *testing.T) {
	b := newListBench(t, 0)
	b.kernel.fail = errors.New("no memory")
	close(b.caughtUp)
	b.run()
	b.protect()
	b.put("feed", "198.51.100.0/24")
	b.blockList("feed")
	b.eventually("the failure is reported", func() bool { _, p := b.lists.Standing(); return p == "no memory" })
	b.kernel.set(func() { b.kernel.fail = nil })
	b.enforced(b.index)
	if _, p := b.lists.Standing(); p != "" {
		t.Errorf("still reported: %s", p)
	}

	// A change that has nothing to do with lists does not write them to the kernel again. The change of the node's addresses above does, so
	// the test first waits until the loop has received it.
	b.eventually("that word is taken", func() bool { return len(b.lists.localCh) == 0 })
	b.block("203.0.113.8/32")
	b.enforced(b.index)
	n := len(b.kernel.calls())
	b.block("203.0.113.9/32")
	b.enforced(b.index)
	if len(b.kernel.calls()) != n {
		t.Error("a block on an address brought the lists again")
	}
	b.kernel.set(func() { b.kernel.tampered = errors.New("flushed") })
	b.eventually("the lists are brought back", func() bool { return len(b.kernel.calls()) > n })

	b.kernel.set(func() { b.kernel.tampered, b.kernel.fail = errors.New("flushed"), errors.New("no memory") })
	b.eventually("that they can't be brought back is told",
		func() bool { return strings.Contains(b.lists.drift.Pending(), "can't be restored: no memory") })
	b.kernel.set(func() { b.kernel.fail = nil })
	b.eventually("they are, in the end", func() bool { return b.lists.drift.Pending() == "" })
}

// TestWhatListsDropIsCounted: a dropped packet counts for each block whose list has the address and whose direction matches, even if the
// block is lifted just afterwards.
func TestWhatListsDropIsCounted(t *testing.T) {
	b := newListBench(t, 0)
	close(b.caughtUp)
	b.lists.interval, b.lists.counting = time.Hour, time.Hour
	b.run()
	b.protect()
	b.put("one", "192.0.2.0/24")
	b.put("two", "192.0.2.7/32", "2001:db8::/32")
	out := b.apply(fsm.AddBlock{Target: fsm.Target{List: "one"}, Terms: fsm.Terms{Direction: fsm.Out}}).Block
	both := b.apply(fsm.AddBlock{Target: fsm.Target{List: "two"}, Force: true}).Block
	b.enforced(b.index)
	hit := func(a string, source bool, packets uint64) nft.Hit {
		return nft.Hit{Address: netip.MustParseAddr(a), Source: source, Packets: packets, Bytes: 100 * packets}
	}
	b.kernel.set(func() {
		b.kernel.hits = []nft.Hit{
			hit("192.0.2.7", true, 1), hit("192.0.2.7", false, 10), hit("192.0.2.8", true, 100), hit("2001:db8::1", true, 1000),
			hit("198.51.100.1", true, 1e6),
		}
	})
	b.apply(fsm.LiftBlock{ID: out.ID})
	b.enforced(b.index)
	for _, want := range []struct {
		b       *fsm.Block
		packets uint64
	}{{out, 101}, {both, 1011}} {
		if got := b.lists.Receipt(b.store.View(), want.b); got.Packets != want.packets || got.Bytes != 100*want.packets {
			t.Errorf("block %s dropped %d packets of %d bytes, want %d", want.b.ID, got.Packets, got.Bytes, want.packets)
		}
	}
}

// TestListsYieldToOthers: the thread that writes lists to the kernel has a lower priority than the rest of the process.
func TestListsYieldToOthers(t *testing.T) {
	niceness := func() int {
		n, err := unix.Getpriority(unix.PRIO_PROCESS, 0) // of the calling thread
		if err != nil {
			t.Error(err)
		}
		return 20 - n // the system call returns 20 minus the niceness
	}
	own := niceness()
	b := newListBench(t, 0)
	b.kernel.called = func() {
		if got := niceness(); got != own+listNiceness {
			t.Errorf("lists are loaded with niceness %d, the process has %d", got, own)
		}
	}
	close(b.caughtUp)
	b.run()
	b.protect()
	b.put("drop", "192.0.2.0/24")
	b.blockList("drop")
	b.enforced(b.index)
	if got := niceness(); got != own {
		t.Errorf("another thread has niceness %d, before it had %d", got, own)
	}
}
