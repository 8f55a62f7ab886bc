package fsm

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/palisade/palisade/fsm/internal/table"
)

func (op DrainNode) apply(a *applier) Result {
	old, refused := a.member(op.ID)
	if refused != nil {
		return Result{Err: refused}
	}
	state, event := NodeDrained, EventNodeDrained
	if op.Undo {
		state, event = NodeActive, EventNodeUndrained
	}
	if old.State == state {
		return Result{Node: old}
	}
	if !op.Undo && !a.otherActive(op.ID) {
		return Result{Err: &Error{CodeConflict, "id", "no other node is left that could be a voter: node " + op.ID +
			" stays a voter until another node joins or is undrained"}}
	}
	node := *old
	node.State = state
	return Result{Node: a.changeNode(old, &node, event)}
}

// otherActive reports whether another node can vote.
func (s *state) otherActive(id string) bool {
	for n := range s.Members() {
		if n.ID != id && n.State == NodeActive && !n.Remote {
			return true
		}
	}
	return false
}

func (op RetireNode) apply(a *applier) Result {
	old, refused := a.member(op.ID)
	switch {
	case refused != nil:
		return Result{Err: refused}
	case !a.otherActive(op.ID):
		return Result{Err: &Error{CodeConflict, "id", "no other node is left that could be a voter: the fleet would end with node " + op.ID}}
	case old.State != NodeDrained && !op.Force:
		return Result{Err: &Error{CodeConflict, "id",
			fmt.Sprintf("node %s is in service; drain it first, or use force if it is gone for good", op.ID)}}
	}
	return Result{Node: a.retire(old)}
}

func (a *applier) retire(old *Node) *Node {
	node := *old
	node.State = NodeRetired
	node.RetiredAt = a.Time()
	a.changeNode(old, &node, EventNodeRetired)
	for _, vm := range slices.Collect(table.Under(&a.places, groupKey(node.ID))) {
		a.lose(vm, node.ID)
	}
	return &node
}

// lose updates a VM after its node was retired: the state of the VM is now unknown. If the VM was only migrating to that node, the
// migration is aborted instead. Blocks on the VM stay in force.
func (a *applier) lose(old *VM, node string) {
	if old.State == VMGone {
		return
	}
	vm := *old
	event := EventVMLost
	if vm.Node == node {
		vm.State, vm.Destination, vm.NICs = VMLost, "", a.withoutTaps(old.NICs)
	} else { // it was migrating to the node
		vm.State, vm.Destination, event = VMRunning, "", EventVMObserved
		if vm.Node == "" {
			vm.State = VMDeclared
		}
	}
	if m := old.Migration; m != nil && m.Phase.Open() {
		vm.Migration = m.in(MigrationAborted, a.Time())
		if event == EventVMObserved {
			vm.State = grounded(&vm)
		}
	}
	if !equalVMs(old, &vm) {
		a.changeVM(old, &vm, event)
	}
}

func (op BeginEpoch) apply(a *applier) Result {
	f, refused := a.changedFleet()
	if refused != nil {
		return Result{Err: refused}
	}
	if refused := a.checkEpoch(f, &op); refused != nil {
		return Result{Err: refused}
	}
	for t := range table.All(&a.joinTokens) {
		// Any of the tokens may have been used since this state was saved.
		a.setJoinToken(t, nil)
		a.emit(Event{Type: EventJoinTokenDeleted, JoinToken: t.public()})
	}
	if op.CA != nil {
		f.signBy(*op.CA, a.index)
	}
	if op.GossipKeys != nil {
		f.GossipKeys = slices.Clone(op.GossipKeys)
		for i := range f.GossipKeys {
			f.GossipKeys[i].Index = a.index
		}
	}
	f.Epoch = op.Epoch
	f.Since = Epoch{At: a.Time(), Node: op.Node, Index: a.index, How: op.How, Settled: f.Since.Settled}
	a.lastBlock += EpochBlockGap
	event := EventFleetRecovered
	if op.How == EpochRestored {
		event = EventFleetRestored
	}
	shown := a.putFleet(f, event)
	if op.Admit != nil {
		a.admit(op.Admit, a.index, false)
	}
	a.serve(&op)
	for _, id := range op.Retire {
		if n, refused := a.member(id); refused == nil && id != op.Node {
			a.retire(n)
		}
	}
	return Result{Fleet: shown}
}

func (a *applier) checkEpoch(f *Fleet, op *BeginEpoch) *Error {
	switch {
	case op.Fleet != f.ID:
		return &Error{CodeConflict, "fleet", "this is the fleet " + f.ID + ", not " + quote(op.Fleet)}
	case op.Epoch <= f.Epoch:
		return &Error{CodeConflict, "epoch", fmt.Sprintf("the fleet is at epoch %d already", f.Epoch)}
	case op.How != EpochRecovered && op.How != EpochRestored:
		return &Error{CodeInvalid, "how", quote(string(op.How)) + " is neither recover nor restore"}
	case len(op.GossipKeys) > maxGossipKeys:
		return &Error{CodeInvalid, "gossip_keys", "are too many"}
	}
	if op.CA != nil {
		if refused := checkCA("ca.", op.CA); refused != nil {
			return refused
		}
	}
	for i := range op.GossipKeys {
		if refused := checkGossipKey(fmt.Sprintf("gossip_keys[%d].", i), &op.GossipKeys[i]); refused != nil {
			return refused
		}
	}
	if refused := checkReported(&Membership{Address: op.Address, Gossip: op.Gossip, API: op.API}); refused != nil {
		return refused
	}
	if op.Admit == nil {
		_, refused := a.member(op.Node)
		return refused
	}
	if op.Admit.ID != op.Node {
		return &Error{CodeInvalid, "admit.id", "is not the node from which the fleet continues"}
	}
	return a.checkMember("admit.", op.Admit, op.Retire...)
}

// serve makes the node from which the fleet continues an active member with its present address.
func (a *applier) serve(op *BeginEpoch) {
	old, _ := table.Get(&a.nodes, []byte(op.Node))
	node := *old
	node.State, node.Remote = NodeActive, false // it is the only voter now
	node.Address, node.Gossip, node.API = cmp.Or(op.Address, old.Address), cmp.Or(op.Gossip, old.Gossip), cmp.Or(op.API, old.API)
	if !equalNodes(old, &node) {
		a.changeNode(old, &node, EventNodeChanged)
	}
}

func (op SettleEpoch) apply(a *applier) Result {
	f, refused := a.changedFleet()
	switch {
	case refused != nil:
		return Result{Err: refused}
	case op.Epoch != f.Epoch:
		return Result{Err: &Error{CodeConflict, "epoch", fmt.Sprintf("the fleet is at epoch %d, not %d", f.Epoch, op.Epoch)}}
	case f.Since.Settled >= f.Epoch:
		return Result{Fleet: f.public()}
	}
	f.Since.Settled = f.Epoch
	return Result{Fleet: a.putFleet(f, EventFleetSettled)}
}
