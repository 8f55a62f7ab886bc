package antispoof

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"net/netip"
	"slices"
	"testing"
	"time"

	"github.com/palisade/palisade/enforce"
	"github.com/palisade/palisade/enforce/table"
	"github.com/palisade/palisade/feature"
	"github.com/palisade/palisade/fsm"
)

// fakeTables stands for the kernel. It holds the declared sets.
type fakeTables struct {
	feature.Table
	sets           map[string]table.Elements
	fail, tampered error
	applied        int
	dropped        map[string]enforce.Counter
}

func (k *fakeTables) Supports(context.Context, ...table.Table) error { return nil }

func (k *fakeTables) Elements(context.Context) (map[string]table.Elements, error) { return k.sets, nil }

func (k *fakeTables) Apply(_ context.Context, tables ...table.Table) error {
	if k.fail != nil {
		return k.fail
	}
	k.applied++
	k.sets = map[string]table.Elements{}
	for _, t := range tables {
		for _, s := range t.Sets {
			k.sets[s.Name] = s.Elements
		}
	}
	k.tampered = nil
	return nil
}

// holds returns the elements that restrict VMs, without the log index and the counters.
func (k *fakeTables) holds() map[element]struct{} {
	_, elements := parseRestrictions(k.sets)
	return elements
}

func (k *fakeTables) Check(context.Context) error { return k.tampered }

func (k *fakeTables) Counters(context.Context, string) (map[string]enforce.Counter, error) {
	return maps.Clone(k.dropped), nil
}

// bed is a guard over fake tables, which a test calls as the agent does.
type bed struct {
	*guard
	t       *testing.T
	kernel  *fakeTables
	store   *fsm.Store
	watcher *fsm.Watcher
	state   feature.State
	index   uint64
}

// newBed returns a guard whose kernel still has the restrictions of an earlier process. held has the restricted VMs, each with its host
// interface.
func newBed(t *testing.T, held map[string]string) *bed {
	t.Helper()
	b := &bed{t: t, store: fsm.NewStore(), kernel: &fakeTables{}}
	for id, tap := range held {
		b.restricted(element{Tap: tap}, element{Tap: tap, MAC: mac(id)})
	}
	b.guard = newGuard(feature.Node{Log: slog.New(slog.DiscardHandler),
		Tables: feature.Tables{New: func(string) feature.Table { return b.kernel }}})
	b.watcher = b.store.Watch(0)
	b.state = feature.State{View: b.store.View(), Reset: true, CaughtUp: true}
	return b
}

// restricted adds elements to those that an earlier process has left in the kernel, at log index 50.
func (b *bed) restricted(list ...element) {
	b.t.Helper()
	held, _ := parseRestrictions(b.kernel.sets)
	held.index = 50
	for _, e := range list {
		held.put(e, true)
	}
	if err := b.kernel.Apply(b.t.Context(), held.tables(true)...); err != nil {
		b.t.Fatal(err)
	}
}

func mac(id string) fsm.MAC { return fsm.MAC{2, 0, 0, 0, 0, id[len(id)-1]} }

func (b *bed) apply(op fsm.Op) {
	b.t.Helper()
	data, err := fsm.MarshalCommand(fsm.Command{Time: time.Unix(1, 0), Actor: "test", Op: op})
	if err != nil {
		b.t.Fatal(err)
	}
	b.index++
	res, err := b.store.ApplyBatch([]fsm.Entry{{Index: b.index, Data: data}})
	if err != nil || res[0].Err != nil {
		b.t.Fatal(err, res[0].Err)
	}
	view, events, err := b.watcher.Next(b.t.Context())
	if err != nil {
		b.t.Fatal(err)
	}
	b.state.View, b.state.Events = view, append(b.state.Events, events...)
}

// forAll turns the source guard on or off for the fleet.
func (b *bed) forAll(on bool) {
	b.t.Helper()
	settings := fsm.DefaultSettings()
	settings.SourceGuard = on
	b.apply(fsm.PutSettings{Settings: settings})
}

// run sets which VMs run here, each with its host interface, and whether the hypervisor has reported all of them.
func (b *bed) run(vms map[string]string, reported bool) {
	nics := map[string][]fsm.NIC{}
	for id, tap := range vms {
		nics[id] = []fsm.NIC{{MAC: mac(id), Tap: tap}}
	}
	b.state.Local = enforce.Local{NICs: enforce.MapOf(nics), Reported: reported}
}

func (b *bed) reconcile() error {
	err := b.Reconcile(b.t.Context(), b.state)
	b.state.Events, b.state.Reset = nil, false
	return err
}

// restricts reconciles, and fails unless the kernel restricts exactly these host interfaces.
func (b *bed) restricts(taps ...string) {
	b.t.Helper()
	if err := b.reconcile(); err != nil {
		b.t.Fatal(err)
	}
	got := map[string]bool{}
	for e := range b.kernel.holds() {
		got[e.Tap] = true
	}
	if names := slices.Sorted(maps.Keys(got)); !slices.Equal(names, taps) {
		b.t.Fatalf("restricted are %v, want %v", names, taps)
	}
}

func TestVMsAreRestrictedAsTheStateSays(t *testing.T) {
	b := newBed(t, nil)
	b.forAll(true)
	b.apply(fsm.DeclareVM{ID: "vm-b", SourceGuard: fsm.SourceOff})
	b.run(map[string]string{"vm-a": "tap0", "vm-b": "tap1", "vm-c": "tap2"}, true)
	b.restricts("tap0", "tap2")
	b.kernel.fail = errors.New("no memory")
	b.apply(fsm.DeclareVM{ID: "vm-b", SourceGuard: fsm.SourceOn})
	if err := b.reconcile(); !errors.Is(err, b.kernel.fail) {
		t.Fatalf("Reconcile returned %v", err)
	}
	b.kernel.fail = nil
	b.restricts("tap0", "tap1", "tap2")

	b.run(map[string]string{"vm-a": "tap0", "vm-c": "tap0"}, true)
	b.restricts() // an interface that two VMs have is not restricted
	if r := b.Report(t.Context(), "vm-a"); r == nil || r.MACs || r.Why == "" {
		t.Errorf("the report of a VM that shares its interface is %+v", r)
	}
	b.run(map[string]string{"vm-a": "tap0"}, true)
	b.restricts("tap0")
	b.forAll(false)
	b.restricts()
}

func TestTablesThatAnotherProgramChangedAreRestored(t *testing.T) {
	b := newBed(t, nil)
	b.forAll(true)
	b.run(map[string]string{"vm-a": "tap0"}, true)
	b.restricts("tap0")
	before := b.kernel.applied
	b.restricts("tap0")
	if b.kernel.applied != before {
		t.Error("the kernel was changed without need")
	}
	b.kernel.tampered = errors.New("gone")
	if err := b.Check(t.Context()); err == nil {
		t.Fatal("Check found nothing")
	}
	b.restricts("tap0")
	if b.kernel.applied == before {
		t.Error("the tables were not restored")
	}
}

func TestDroppedPacketsCountFromTheStart(t *testing.T) {
	b := newBed(t, nil)
	b.forAll(true)
	b.run(map[string]string{"vm-a": "tap0"}, true)
	b.restricts("tap0")
	for _, c := range []struct{ kernel, want uint64 }{
		{100, 0}, // counted before this process started
		{105, 5},
		{3, 8}, // the tables were written anew
	} {
		b.kernel.dropped = map[string]enforce.Counter{"tap0": {Packets: c.kernel, Bytes: 10 * c.kernel}}
		b.Count(t.Context())
		if r := b.Report(t.Context(), "vm-a"); r.Packets != c.want || r.Bytes != 10*c.want {
			t.Errorf("after a reading of %d the report is %+v, want %d packets", c.kernel, r, c.want)
		}
	}
}

// Before the hypervisor has reported, the addresses of VMs may be incomplete. So the elements that an earlier process has left in the
// kernel stay.
func TestRestrictionsStayUntilTheHypervisorReports(t *testing.T) {
	address := element{Tap: "tap0", Prefix: netip.MustParsePrefix("192.0.2.7/32")}
	b := newBed(t, map[string]string{"vm-a": "tap0"})
	b.restricted(address)
	b.forAll(true)
	b.apply(fsm.DeclareVM{ID: "vm-a", Addresses: []netip.Prefix{netip.MustParsePrefix("198.51.100.0/24")}})
	b.run(map[string]string{"vm-a": "tap0", "vm-b": "tap1"}, false)
	b.restricts("tap0")
	if _, stays := b.kernel.holds()[address]; !stays || len(b.kernel.holds()) != 3 {
		t.Errorf("before the report the kernel holds %v", b.kernel.holds())
	}
	b.state.Local = enforce.Local{Reported: true, NICs: enforce.MapOf(map[string][]fsm.NIC{
		"vm-a": {{MAC: mac("vm-a"), Tap: "tap0", Addresses: []netip.Addr{address.Prefix.Addr()}}},
	})}
	b.restricts("tap0")
	if len(b.kernel.holds()) != 5 { // the interface, its hardware address, the link-local, the declared and the reported address
		t.Errorf("after the report the kernel holds %v", b.kernel.holds())
	}
}

// After a restart the state may be older than what the kernel holds. Until the state has caught up, only interfaces that now belong to
// other VMs are released.
func TestAnOlderStateRemovesNothing(t *testing.T) {
	b := newBed(t, map[string]string{"vm-a": "tap0", "vm-z": "tap9"})
	b.state.CaughtUp = false
	b.apply(fsm.DeclareVM{ID: "vm-a"})
	b.run(map[string]string{"vm-a": "tap0", "vm-b": "tap9"}, true)
	b.restricts("tap0")
	b.state.CaughtUp = true
	b.restricts()
}

func TestVMsThatAreNotReportedYetStayRestricted(t *testing.T) {
	b := newBed(t, map[string]string{"vm-a": "tap0", "vm-b": "tap1", "vm-z": "tap9"})
	b.run(map[string]string{"vm-a": "tap0", "vm-c": "tap9"}, false)
	b.restricts("tap0", "tap1")
}

// The last VM has gone while the agent was down. Its interface must not stay restricted, because the next VM may get it.
func TestANodeWithoutVMsRestrictsNothing(t *testing.T) {
	b := newBed(t, map[string]string{"vm-a": "tap0"})
	b.apply(fsm.DeclareVM{ID: "vm-a"})
	b.run(nil, true)
	b.restricts()
}

// Until the hypervisor has reported which VMs run here, the guard ignores events. After that, it computes everything from the state.
func TestEventsBeforeTheFirstReport(t *testing.T) {
	b := newBed(t, nil)
	b.forAll(true)
	if err := b.reconcile(); err != nil {
		t.Fatal(err)
	}
	b.apply(fsm.DeclareVM{ID: "vm-b", SourceGuard: fsm.SourceOff})
	if err := b.reconcile(); err != nil {
		t.Fatal(err)
	}
	b.run(map[string]string{"vm-a": "tap0", "vm-b": "tap1"}, true)
	b.restricts("tap0")
}
