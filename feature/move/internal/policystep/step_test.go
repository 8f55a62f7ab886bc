package policystep

import (
	"context"
	"iter"
	"maps"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/feature/move/internal/migrate"
	"github.com/palisade/palisade/feature/move/internal/protocol"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/apitest"
	"github.com/palisade/palisade/internal/testutil/featuretest"
)

// oneGiB is a hypervisor whose VMs all have 1 GiB of memory.
type oneGiB struct{ feature.Hypervisor }

func (oneGiB) Memory(context.Context, string) (uint64, error) { return 1 << 30, nil }

// TestAPolicyProposesAMove: a policy proposes to move a VM to a node that has room, preferably in another network. It moves the VM itself
// only if the VM gets a second address there.
func TestAPolicyProposesAMove(t *testing.T) {
	f := apitest.New(t, "n1", "n2", "n3", "n4")
	free := map[string]protocol.Capacity{"n2": {Memory: 4 << 30, Uplink: 90}, "n3": {Memory: 4 << 30}, "n4": {Memory: 1 << 20}}
	for id, address := range map[string]string{"n1": "10.1.0.1", "n2": "10.9.0.2", "n3": "10.1.0.3", "n4": "10.9.0.4"} {
		f.Apply(fsm.PutNode{Node: fsm.Node{ID: id, Format: fsm.Format, Addresses: []netip.Addr{netip.MustParseAddr(address)}}})
		topic, room := protocol.AskCapacity.By(func(context.Context, struct{}) *protocol.Capacity { available := free[id]; return &available })
		f.Peers[id].Answers = map[string]fsm.Answerer{topic: room}
	}
	f.RunVM("vm-1", "web", "n1")
	guests := map[string][]fsm.NIC{}
	n := featuretest.Node(f, feature.Node{
		Extras: feature.Extras{feature.Migration{Hypervisor: oneGiB{}}}, Guests: func() iter.Seq2[string, []fsm.NIC] { return maps.All(guests) },
	})
	g := migrate.New(n, func() bool { return true })
	topic, can := migrate.AskMigrate.By(g.Can)
	f.Peers["n1"].Answers[topic] = can
	if err := New(n).Check("n9"); err == nil {
		t.Error("the step accepts a node that does not exist")
	}
	propose := func(want string) {
		t.Helper()
		if err := New(n).Take(t.Context(), "i1", "vm-1", ""); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v, want %q", err, want)
		}
	}
	propose("palisade vm move web n3")
	free["n2"] = protocol.Capacity{Memory: 4 << 30}
	propose("palisade vm move web n2") // in another network
	move := func(vm, from, to, state string, ended time.Time) {
		f.Apply(migrate.Moves.Put(vm, migrate.Move{VM: vm, From: from, To: to, State: state, Began: time.Now(), Ended: ended}, nil))
	}
	move("vm-2", "n2", "n5", migrate.Migrating, time.Time{})
	propose("palisade vm move web n3")
	move("vm-3", "n6", "n7", migrate.Migrating, time.Time{})
	propose("2 other VMs are being moved")
	move("vm-2", "n2", "n1", migrate.Migrating, time.Time{})
	propose("n1 is busy with the move of VM vm-2")
	move("vm-2", "n2", "n1", migrate.Done, time.Now())
	move("vm-1", "n1", "n2", migrate.Failed, time.Now()) // the VM has not been moved
	propose("palisade vm move web n2")
	move("vm-1", "n2", "n1", migrate.Done, time.Now().Add(-time.Minute))
	propose("stays there for an hour")

	f.Apply(migrate.Moves.Delete("vm-1", 0))
	f.Apply(migrate.Moves.Delete("vm-3", 0))
	free["n3"] = protocol.Capacity{Memory: 4 << 30, Second: 3}
	propose("palisade vm move web n2") // n3 can't translate the VM's address, which is not known
	f.RunVM("vm-1", "web", "n1", "192.0.2.7")
	guests["vm-1"] = []fsm.NIC{{}, {ManagedBy: "openstack"}}
	propose("openstack manages the VM's network")
	clear(guests)
	for range 2 { // a new leader repeats the step if the last one failed before it recorded the step
		if err := New(n).Take(t.Context(), "i1", "vm-1", ""); err != nil {
			t.Fatal(err)
		}
	}
	if move, _ := migrate.Moves.Get(f.View(), "vm-1"); move.To != "n3" || move.State != migrate.Asked ||
		move.Incident != "i1" {
		t.Errorf("the move to a node with a second address is %+v", move)
	}
	vm, _ := f.View().VM("vm-1")
	if _, _, err := (&moveStep{n}).choose(t.Context(), vm, nil, 0); err == nil || !strings.Contains(err.Error(), "no other node") {
		t.Errorf("without another node: %v", err)
	}
}
