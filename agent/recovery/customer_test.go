package recovery

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/floor"
)

const kindForSale = "exceptions_for_sale"

func put(kind, id, data string) fsm.Op { return fsm.PutObject{Kind: kind, ID: id, Data: data} }

func deletion(kind, id string) fsm.Op { return fsm.DeleteObject{Kind: kind, ID: id} }

func exception(block, vm string) fsm.Op {
	return put(fsm.ObjectException, block+"-"+vm, fmt.Sprintf(`{"id":"%s-%s","block":%[1]q,"vm":%[2]q}`, block, vm))
}

func closePort(port uint16) fsm.AddBlock {
	return fsm.AddBlock{Target: fsm.Target{AllVMs: true}, Terms: fsm.Terms{Kind: fsm.Ports, Direction: fsm.Out,
		Ports: []fsm.PortRange{{Protocol: 6, First: port, Last: port}}}, Force: true}
}

// states returns two states with the VM vm1 and the block b1 on all VMs. The backup lacks the later ops.
func states(t *testing.T, both, later []fsm.Op) (now, backup *log) {
	return statesInFormat(t, fsm.Format, both, later)
}

// exceptionFormat is the last format in which exceptions are objects, and not exemptions.
const exceptionFormat = 12

func statesInFormat(t *testing.T, format uint32, both, later []fsm.Op) (now, backup *log) {
	both = append([]fsm.Op{formFleet(), owned("vm1", ""), closePort(25)}, both...)
	return newLogInFormat(t, format, slices.Concat(both, later)...), newLogInFormat(t, format, both...)
}

func formFleet() fsm.Op {
	key := []byte{1}
	return fsm.FormFleet{ID: "f1", CA: fsm.CA{ID: "ca", Certificate: key, SealedKey: key}, GossipKey: fsm.GossipKey{ID: "g", SealedKey: key},
		Node: fsm.Admission{ID: "n1", Address: "n1:7701", Gossip: "192.0.2.1:7702", KeyHash: [32]byte{1},
			Format: fsm.Format, NotAfter: time.Unix(9_000_000, 0)}}
}

func beginEpoch() fsm.Op {
	return fsm.BeginEpoch{Fleet: "f1", Epoch: 2, How: fsm.EpochRestored, Node: "n1"}
}

// restore changes the backup as restore --keep does, and returns the losses of the plan.
func restore(t *testing.T, now, backup *log) []Loss {
	t.Helper()
	losses := Losses(now.view(), backup.view())
	if err := Try(backup.view(), losses); err != nil {
		t.Fatal(err)
	}
	for _, op := range slices.Concat([]fsm.Op{beginEpoch()}, floor.Ops(backup.view()), Keep(losses)) {
		backup.do(op)
	}
	return losses
}

func TestLossesOfCustomers(t *testing.T) {
	type ops = []fsm.Op
	quota := func(more string) fsm.Op { return put("quota", "vm:vm1", `{"bytes":20`+more+`}`) }
	token, app := put("customer-token", "abcd", `{"id":"ab","account":"acme"}`), put("app", "shop", `{"account":"acme","version":1}`)
	for name, c := range map[string]struct {
		both, later      ops
		lost             string // a part of the only loss; empty if there is none
		unkept, unblocks bool
		format           uint32 // 0 for the current one
	}{
		"new quota": {later: ops{put("quota", "account:0f", `{"bytes":5,"account":"acme"}`)}, lost: "quota of account acme was added"},
		"new terms": {both: ops{quota("")}, later: ops{quota(`,"future":1`)}, lost: "new terms with 20 bytes"},
		"bought traffic": {both: ops{quota(`,"additions":[{"bytes":1}]`)},
			later: ops{quota(`,"additions":[{"bytes":1},{"bytes":7,"reference":"order 4"}]`)},
			lost:  "the traffic quota of VM vm1 was changed after the backup was made: 7 bytes of bought traffic (order 4)"},
		"reset":         {both: ops{quota("")}, later: ops{quota(`,"resets":["2030-01-02T00:00:00Z"]`)}, lost: ": a reset at 2030-01-02"},
		"removed quota": {both: ops{quota("")}, later: ops{deletion("quota", "vm:vm1")}, lost: "quota of VM vm1 was removed"},
		"another epoch": {both: ops{quota("")}, later: ops{beginEpoch(), deletion("quota", "vm:vm1")}, lost: "was removed", unkept: true},
		"forgotten VM":  {both: ops{quota("")}, later: ops{fsm.ForgetVM{ID: "vm1"}, deletion("quota", "vm:vm1")}},
		"new exception": {format: exceptionFormat,
			later: ops{exception("b1", "vm1")}, lost: "the exception of VM vm1 from block b1 was added"},
		"withdrawn exception": {format: exceptionFormat,
			both: ops{exception("b1", "vm1")}, later: ops{deletion("exception", "b1-vm1")},
			lost: "the exception of VM vm1 from block b1 was removed", unblocks: true},
		"changed exception": {format: exceptionFormat, both: ops{exception("b1", "vm1")},
			later: ops{put("exception", "b1-vm1", `{"id":"b1-vm1","block":"b1","vm":"vm1","ends_at":"2000-01-01T00:00:00Z"}`)},
			lost:  "the exception of VM vm1 from block b1 was changed"},
		"expired exception": {format: exceptionFormat,
			both:  ops{put("exception", "e", `{"block":"b1","vm":"vm1","ends_at":"1970-01-01T00:00:05Z"}`)},
			later: ops{deletion("exception", "e")}},
		"lifted block": {format: exceptionFormat,
			both: ops{exception("b1", "vm1")}, later: ops{fsm.LiftBlock{ID: "b1"}, deletion("exception", "b1-vm1")}},
		"sold VM":       {both: ops{owned("vm1", "ann")}, later: ops{owned("vm1", "bob")}, lost: "VM vm1 (vm1) belongs to account bob"},
		"new VM":        {later: ops{owned("vm2", "bob")}, lost: "but in the restored state to no account"},
		"ceilings":      {later: ops{put("ceilings", "account:acme", `{"mail":5}`)}, lost: "thresholds of account acme"},
		"new token":     {later: ops{token}, lost: "token ab of account acme was added", unkept: true},
		"revoked token": {both: ops{token}, later: ops{deletion("customer-token", "abcd")}}, // see TestRevokedObjectsStayRevoked
		"app":           {later: ops{app}, lost: "app shop of account acme was added", unkept: true},
		"volume":        {both: ops{app}, later: ops{put("app_volume", "shop", `{}`)}, lost: "app shop of account acme", unkept: true},
		"invalid data":  {later: ops{put("quota", "vm:vm1", "null"), put("app", "shop", "{")}},
		"bookkeeping": {both: ops{quota(""), app, put("app_quota", "acme", `{"apps":1}`)}, later: ops{
			quota(`,"vms":["vm1"],"reached":{"bytes":19}`), put("app", "shop", `{"account":"acme","version":1,"number":3}`),
			put("app_quota", "acme", `{"apps":1,"replaces":6}`), put("incident", "i1", `{"vm":"vm1"}`), put("ceilings", "fleet", `{}`)}},
	} {
		t.Run(name, func(t *testing.T) {
			now, backup := statesInFormat(t, c.format, c.both, c.later)
			if got := Losses(backup.view(), now.view()); len(got) != 0 {
				t.Errorf("losses of a state that is older than the backup: %q", got)
			}
			losses := restore(t, now, backup)
			if len(losses) != min(1, len(c.lost)) {
				t.Fatalf("losses %q, want %q", losses, c.lost)
			}
			for _, l := range losses {
				if !strings.Contains(l.String(), c.lost) || (l.Unkept != "") != c.unkept || l.Agreed == c.unblocks {
					t.Errorf("%q: agreed %v, unkept %q", l, l.Agreed, l.Unkept)
				}
			}
			now.index = backup.index // only a newer state is compared
			now.do(put("incident", "i2", `{}`))
			if left := Losses(now.view(), backup.view()); (len(left) > 0) != c.unkept {
				t.Errorf("losses after the restore: %q", left)
			}
		})
	}
}

func TestAKeptQuotaMatchesTheRestoredBlocksAndVMs(t *testing.T) {
	now, backup := states(t, []fsm.Op{put("quota", "vm:vm1", `{"bytes":1,"reached":{"bytes":2}}`)}, []fsm.Op{
		put("quota", "vm:vm1", `{"bytes":999999999999999999,"future":true}`),
		guest("vm2", 2, "203.0.113.2"), put("quota", "vm:vm2", `{"bytes":1,"reached":{"bytes":2}}`)})
	restore(t, now, backup)
	for vm, want := range map[string]string{"vm1": `{"bytes":999999999999999999,"future":true,"reached":{"bytes":2}}`, "vm2": `{"bytes":1}`} {
		_, known := backup.view().VM(vm)
		if o, kept := backup.view().Object("quota", "vm:"+vm); !known || !kept || o.Data != want {
			t.Errorf("%s: known %v, quota %+v, want %s", vm, known, o, want)
		}
	}
}

// The backup refuses b2, which shifts the new ids. b3 equals b1, but must not lend it its exception.
func TestExceptionsFollowTheirBlockToItsNewID(t *testing.T) {
	office := prefix("192.0.2.9/32")
	now, backup := statesInFormat(t, exceptionFormat,
		[]fsm.Op{fsm.PutProtected{Prefix: office.Prefix}}, []fsm.Op{
			fsm.DeleteProtected{Prefix: office.Prefix}, drop(office), closePort(25), exception("b3", "vm1"), put(kindForSale, "b3", `{}`)})
	restore(t, now, backup)
	kept := backup.view().Exceptions()
	if len(kept) != 1 || kept[0].ID != "b3-vm1" {
		t.Fatalf("exceptions %+v", kept)
	}
	if b, known := backup.view().Block(kept[0].Block); !known || b.Note != "carried over from b3" {
		t.Errorf("the exception is from %s: %+v", kept[0].Block, b)
	}
	if _, known := backup.view().Object(kindForSale, kept[0].Block); !known {
		t.Error("billing may no longer make exceptions")
	}
}

func TestAnExceptionIsLostWithARefusedBlock(t *testing.T) {
	now, backup := statesInFormat(t, exceptionFormat,
		slices.Repeat([]fsm.Op{closePort(26)}, 15), // no more blocks on all VMs are allowed
		[]fsm.Op{fsm.LiftBlock{ID: "b1"}, closePort(27), exception("b17", "vm1")})
	if losses := restore(t, now, backup); len(losses) != 2 || losses[1].Unkept == "" || len(Keep(losses)) != 0 {
		t.Errorf("losses %q, ops %+v", losses, Keep(losses))
	}
}

func TestARestoreKeepsTheLivesOfAnIDApart(t *testing.T) {
	for _, format := range []uint32{8, fsm.Format} { // of the backup; 8 has neither lives nor an archive
		keepsLivesApart(t, format)
	}
}

func keepsLivesApart(t *testing.T, format uint32) {
	block, quota := fsm.AddBlock{Target: fsm.Target{VM: "vm1"}}, put("quota", "vm:vm1", `{"bytes":20}`)
	next := fsm.ReplaceVM{ID: "vm1", Settings: []fsm.ObjectRef{{Kind: "quota", ID: "vm:vm1"}}}
	now, backup := statesInFormat(t, format, []fsm.Op{owned("vm1", "ann"), block, quota},
		[]fsm.Op{fsm.FinishUpgrade{Format: fsm.Format}, next, owned("vm1", "bob"), block, next, owned("vm1", "eve"), quota})
	losses := restore(t, now, backup)
	view := backup.view()
	vm, _ := view.VM("vm1")
	if _, hasQuota := view.Object("quota", "vm:vm1"); vm.Owner != "eve" || !hasQuota || len(slices.Collect(view.OpenOn(block.Target))) > 0 {
		t.Errorf("the VM is %+v, with a quota: %t; losses: %v", vm, hasQuota, losses)
	}
	if view.CountArchived() != 2 || view.CountActive() != now.view().CountActive() {
		t.Errorf("%d VMs are archived and %d blocks active; losses: %v", view.CountArchived(), view.CountActive(), losses)
	}
}

func TestARestoreKeepsTheKindOfAChangeOfOwner(t *testing.T) {
	for _, change := range []fsm.DeclareVM{{}, {SameCustomer: true}, {ByBilling: true}, {ByBilling: true, SameService: true}} {
		change.ID, change.Owner = "vm1", "bob"
		now, backup := states(t, []fsm.Op{owned("vm1", "ann")}, []fsm.Op{change})
		restore(t, now, backup)
		describe := func(l *log) string {
			vm, _ := l.view().VM("vm1")
			return fmt.Sprintf("%s: sold %t, by staff %t, moved %t", vm.Owner, vm.Sale != nil, !vm.SoldAt.IsZero(), vm.ServiceMove != nil)
		}
		if got, want := describe(backup), describe(now); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

// Each part of the history may be newer than the backup.
func TestARestoreKeepsWhatAVMHasKeptOfFormerOwners(t *testing.T) {
	address := netip.MustParsePrefix("192.0.2.9/32")
	filter := func(target fsm.Target) fsm.Op {
		from := &fsm.Senders{Prefixes: []netip.Prefix{netip.MustParsePrefix("203.0.113.7/32")}}
		return fsm.AddBlock{Target: target, Terms: fsm.Terms{From: from}}
	}
	order := func(client string) fsm.Op {
		return fsm.DeclareVM{ID: "vm2", Owner: client, OwnerOnly: true, ByBilling: true}
	}
	history := []fsm.Op{
		fsm.DeclareVM{ID: "vm2", Owner: "ann", Addresses: []netip.Prefix{address}}, filter(fsm.Target{ToVM: "vm2"}),
		filter(fsm.Target{ToAccount: "ann"}), fsm.AddBlock{Target: fsm.Target{Prefix: address}, WhileHeld: true}, order("bob"),
		filter(fsm.Target{ToAccount: "bob"}), order("cy"),
	}
	describe := func(l *log) (all []string) {
		vm, _ := l.view().VM("vm2")
		for _, b := range l.view().KeptBlocks(vm) {
			all = append(all, fmt.Sprintf("%s of %s, now with %s", b.Target, vm.FormerOwnerOf(b), vm.Owner))
		}
		return all
	}
	for saved := range history {
		for _, format := range []uint32{fsm.Format, fsm.FormatOf(fsm.RestoreFormerOwners{}) - 1} {
			if format < fsm.Format && saved > 4 { // it has recorded no former owner
				continue
			}
			now, _ := states(t, history, nil)
			_, backup := statesInFormat(t, format, history[:saved], nil)
			restore(t, now, backup)
			if got, want := describe(backup), describe(now); !slices.Equal(got, want) || len(want) != 4 {
				t.Errorf("with %d ops in a backup of format %d: %q, want %q", saved, format, got, want)
			}
		}
	}
}

func TestARestoreOfAnOlderFormatKeepsTheFilterOfAVMWhoseNewOwnerIsBlocked(t *testing.T) {
	from := &fsm.Senders{Prefixes: []netip.Prefix{netip.MustParsePrefix("203.0.113.7/32")}}
	history := []fsm.Op{
		fsm.DeclareVM{ID: "vm2", Owner: "ann"}, fsm.AddBlock{Target: fsm.Target{ToVM: "vm2"}, Terms: fsm.Terms{From: from}},
		fsm.AddBlock{Target: fsm.Target{Account: "bob"}}, fsm.DeclareVM{ID: "vm2", Owner: "bob", OwnerOnly: true, ByBilling: true},
	}
	now, _ := states(t, history, nil)
	_, backup := statesInFormat(t, fsm.FormatOf(fsm.RestoreFormerOwners{})-1, history[:3], nil)
	restore(t, now, backup)
	if vm, _ := backup.view().VM("vm2"); vm.Owner != "bob" || len(backup.view().KeptBlocks(vm)) != 1 {
		t.Errorf("the VM belongs to %s, and has the filters %v", vm.Owner, backup.view().FiltersOf(vm))
	}
}
