package successor

import (
	"slices"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/causes"
	"github.com/palisade/palisade/internal/state/retention"
	"github.com/palisade/palisade/internal/state/syncstate"
)

// answerTime is how long a question without blocks is left to the leader and the billing system, before people are asked.
const answerTime = 3 * retention.ClaimTime

// claims is what billing systems say about a reused id.
type claims struct {
	earlier, current []string // the clients of the earlier VM's services and of the new VM's, each once
	billed           bool     // the earlier VM had a service
	continues        bool     // such a service has not ended, so its next reports may follow the new VM
	paid             bool     // such a service is active
	followed         bool     // such a service has followed it
	served           bool     // one of the two VMs has a service, or had one when billing last reported before the new VM came
	identified       bool     // a new service names the VM by its id or public address, which no customer can choose
}

func claimsOn(view *fsm.View, vm *fsm.VM) (c claims) {
	note := func(clients []string, client string) []string {
		if client == "" || slices.Contains(clients, client) {
			return clients
		}
		return append(clients, client)
	}
	for o, s := range syncstate.ServicesOf(view, vm.ID) {
		hadEarlier := s.HadPredecessorOf(vm)
		if hadEarlier {
			c.earlier, c.billed = note(c.earlier, s.Client), true
			c.continues = c.continues || s.VM == vm.ID && s.State != syncstate.Ended
			c.paid = c.paid || s.VM == vm.ID && s.State == syncstate.Active
			c.served = c.served || s.State != syncstate.Ended || !syncstate.RunOf(view, o).ReceivedAt.After(vm.Predecessor.Since)
		}
		bound := s.VM == vm.ID && s.WasBoundTo(vm) && s.State != syncstate.Ended
		ordered := s.Name == vm.ID && s.AwaitsVM(vm.Predecessor.Since) // the order was reported before the hypervisor listed its VM
		if bound || ordered {
			run := syncstate.RunOf(view, o)
			if other, merged := run.AccountConflict(view, s.Client); other != "" && !merged { // the same number, but another customer
				s.Client += " of " + run.Actor
			}
			c.current, c.followed = note(c.current, s.Client), c.followed || hadEarlier
			c.served, c.identified = true, c.identified || s.Identifies(view, vm)
		}
	}
	return c
}

// answerReuse returns the answer to the question about a reused id: stateFollows, stateDeclined, or "" if it stays open. Billing's
// clients decide as owners would. Without them, the rule for a service's reinstallation decides, unless a block depends on the answer.
func answerReuse(view *fsm.View, vm *fsm.VM, now time.Time) string {
	p, c, blocked := vm.Predecessor, claimsOn(view, vm), len(blocksAtStake(view, vm)) > 0
	switch claimed := len(c.current) == 1; {
	case len(c.current) > 1:
		return ""
	case len(c.earlier) <= 1 && (claimed || c.followed) && slices.Equal(c.earlier, c.current):
		return stateFollows
	case claimed && (c.followed || c.current[0] == p.Owner):
		return stateFollows
	case claimed && len(c.earlier) > 0 && !slices.Contains(c.earlier, c.current[0]) && (c.identified || !blocked):
		return stateDeclined
	case blocked, c.paid && len(c.current) == 0 && !c.followed: // a slow reinstallation looks like a forgotten order
		return ""
	}
	reinstalled := retention.ReplacedQuickly(p) && (c.continues || !c.billed)
	// A service of the new VM alone proves nothing: not every stored service says that it has followed a reinstallation.
	unclaimed := !c.billed && len(c.current) == 0
	switch waited := now.Sub(p.Since) >= retention.ClaimTime; {
	case !reinstalled && (waited || p.Owner == "" && !c.billed):
		return stateDeclined
	case waited && p.Owner == "" && (unclaimed || c.followed): // a guess must not show a VM to an account, or put it on its invoice
		return stateFollows
	}
	return ""
}

// blocksAtStake returns the blocks of staff, billing and policies that would leave a VM if it belongs to another customer than its
// predecessor.
func blocksAtStake(view *fsm.View, vm *fsm.VM) []*fsm.Block {
	return slices.DeleteFunc(inheritedBlocks(view, vm), causes.IsOfQuota)
}

// inheritedBlocks returns the open blocks that a VM has from its predecessor.
func inheritedBlocks(view *fsm.View, vm *fsm.VM) []*fsm.Block {
	p := vm.Predecessor
	blocks := slices.AppendSeq(blocksUpTo(view, vm, p.LastBlock), view.OpenOn(fsm.Target{Account: p.Owner}))
	for _, address := range vm.HeldAddresses() {
		for _, b := range view.OpenOnAddresses(address) {
			held := b.Holder != nil && (b.Holder.VM == vm.ID || p.Owner != "" && b.Holder.Account == p.Owner)
			if held && !slices.Contains(blocks, b) {
				blocks = append(blocks, b)
			}
		}
	}
	return blocks
}

// answerReuses returns the steps that answer the questions about reused ids which need no person.
func (p *planner) answerReuses() (steps []step) {
	for vm := range p.questioned() {
		if p.isOtherMachine(vm) {
			steps = append(steps, p.separate(vm))
		} else if answer := answerReuse(p.view, vm, p.now); answer != "" {
			steps = append(steps, step{ops: []fsm.Op{decideReuse(vm, answer)}})
		}
	}
	return steps
}
