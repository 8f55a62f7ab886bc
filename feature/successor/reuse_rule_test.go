package successor

import (
	"strconv"
	"testing"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/retention"
	"github.com/palisade/palisade/internal/state/syncstate"
	"github.com/palisade/palisade/internal/testutil/fsmtest"
)

// withReusedID returns a state in which a VM without an owner has just got the id of an earlier one.
func withReusedID(t *testing.T, blocked bool) (*fsmtest.State, *fsm.VM) {
	state := fsmtest.New(t)
	observe := fsm.ObserveVM{ID: "pve-100", Name: "web", Node: "n1", Phase: fsm.PhaseRunning, Epoch: 1}
	earlier := state.Apply(observe).VM
	if blocked {
		state.Apply(fsm.AddBlock{Target: fsm.Target{VM: earlier.ID}, Reason: fsm.ReasonAbuse})
	}
	observe.Reuse = &fsm.Reuse{Revision: earlier.Revision, InUse: true}
	return state, state.Apply(observe).VM
}

func storeService(state *fsmtest.State, s syncstate.Service) {
	state.Apply(syncstate.Read(state.View(), "token:billing", fsm.ReasonUnpaid).PutService(s))
}

func TestBillingServicesAnswerTheQuestionAboutAReusedID(t *testing.T) {
	const open, active, ended = "", syncstate.Active, syncstate.Ended
	type service func(vm *fsm.VM) syncstate.Service
	ofEarlierVM := func(state string) service {
		return func(vm *fsm.VM) syncstate.Service {
			return syncstate.Service{Client: "ann", State: state, Name: vm.ID, VM: vm.ID, Life: vm.Life}
		}
	}
	ofNewVM := func(client, state, name string) service {
		return func(vm *fsm.VM) syncstate.Service {
			return syncstate.Service{Client: client, State: state, Name: name, VM: vm.ID, Life: vm.Life, Appeared: vm.Predecessor.Since}
		}
	}
	order := func(name string) service { // of a client who had the id in a still earlier life
		return func(vm *fsm.VM) syncstate.Service {
			return syncstate.Service{Client: "bob", State: active, Name: name, LostAt: vm.Predecessor.Since, PreviousVM: vm.ID}
		}
	}
	movedAway := func(vm *fsm.VM) syncstate.Service { // VMs that one log entry reports have the same Life and Appeared
		s := ofNewVM("ann", active, "pve-101")(vm)
		s.VM, s.PreviousVM, s.PreviousLife = "pve-101", vm.ID, vm.Life
		return s
	}
	paid, byID, byName := ofEarlierVM(active), ofNewVM("bob", active, "pve-100"), ofNewVM("bob", active, "web")
	for rule, c := range map[string]struct {
		services []service
		blocked  bool
		want     string
	}{
		"the same client keeps the VM":                     {[]service{paid, ofNewVM("ann", active, "web")}, true, stateFollows},
		"another client is another customer":               {[]service{paid, byName}, false, stateDeclined},
		"a name ends no block":                             {[]service{paid, byName}, true, open},
		"an id ends a block":                               {[]service{paid, byID}, true, stateDeclined},
		"one service with the id is enough, first":         {[]service{paid, byID, byName}, true, stateDeclined},
		"one service with the id is enough, last":          {[]service{paid, byName, byID}, true, stateDeclined},
		"an ended service claims nothing":                  {[]service{paid, ofNewVM("bob", ended, "pve-100")}, false, open},
		"an order claims the VM that it names":             {[]service{paid, order("pve-100")}, false, stateDeclined},
		"an order for another VM claims nothing":           {[]service{paid, order("pve-101")}, false, open},
		"an active service may still follow":               {[]service{paid}, false, open},
		"after an ended service, it is another customer":   {[]service{ofEarlierVM(ended)}, false, stateDeclined},
		"a service that has another VM does not follow":    {[]service{movedAway}, false, stateDeclined},
		"without owner or service, it is a reinstallation": {nil, false, stateFollows},
	} {
		state, vm := withReusedID(t, c.blocked)
		for i, of := range c.services {
			s := of(vm)
			s.ID = strconv.Itoa(i)
			storeService(state, s)
		}
		if got := answerReuse(state.View(), vm, vm.Predecessor.Since.Add(retention.ClaimTime)); got != c.want {
			t.Errorf("%s: the answer is %q, want %q", rule, got, c.want)
		}
	}
}

func TestAnIDThatWasFreeForAnHourGoesToAnotherCustomerUnlessItsServiceIsActive(t *testing.T) {
	for status, want := range map[string]string{syncstate.Active: "", syncstate.Suspended: stateDeclined} {
		state, vm := withReusedID(t, false)
		storeService(state, syncstate.Service{ID: "1", Client: "ann", State: status, Name: vm.ID, VM: vm.ID, Life: vm.Life})
		late := *vm
		late.Predecessor = new(*vm.Predecessor)
		late.Predecessor.GoneAt = vm.Predecessor.Since.Add(-time.Hour)
		if got := answerReuse(state.View(), &late, vm.Predecessor.Since.Add(retention.ClaimTime)); got != want {
			t.Errorf("the earlier VM's service is %s: the answer is %q, want %q", status, got, want)
		}
	}
}
