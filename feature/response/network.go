package response

import (
	"fmt"
	"net/netip"
	"slices"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/causes"
	"github.com/palisade/palisade/internal/state/incident"
	"github.com/palisade/palisade/internal/state/objects/shared"
	"github.com/palisade/palisade/internal/util/text"
)

// gatesPerWrite is the largest number of gates that one command adds.
const gatesPerWrite = 500

// networkGates returns the open gates of a response to an attack on a network. A gate whose end a person has changed is that person's.
func networkGates(view *fsm.View, id string, a *Response) (gates []*fsm.Block) {
	if a.Gated == 0 {
		return nil
	}
	for _, vm := range shared.Victims(view, id) {
		if b := gateOf(view, id, a, vm); b != nil {
			gates = append(gates, b)
		}
	}
	return gates
}

func gateOf(view *fsm.View, id string, a *Response, vm string) *fsm.Block {
	for b := range view.OpenOn(fsm.Target{VM: vm}) {
		if noted, _ := causes.ReadPolicyNote(b.Note); noted == id && b.Incident == incident.Spread && b.EndsAt.Equal(a.Until) {
			return b
		}
	}
	return nil
}

// liftGates returns the ops that lift the gates of a response to an attack on a network.
func liftGates(view *fsm.View, id string, a *Response) (ops []fsm.Op) {
	for _, b := range networkGates(view, id, a) {
		ops = append(ops, fsm.LiftBlock{ID: b.ID})
	}
	return ops
}

// bitset is a set of small numbers.
type bitset []byte

func (b bitset) has(n int) bool { return n/8 < len(b) && b[n/8]&(1<<(n%8)) != 0 }

func (b bitset) with(n int) bitset {
	for len(b) <= n/8 {
		b = append(b, 0)
	}
	b[n/8] |= 1 << (n % 8)
	return b
}

// gateVictims adds a gate for each VM of the attacked network, unless this response has already given that VM one. renew is the time at
// which the gates must be extended.
func (s *situation) gateVictims(renew time.Time) decision {
	view, a := s.view(), *s.response
	handled, room := bitset(slices.Clone(a.Handled)), s.roomFor(&a)
	network, _ := netip.ParsePrefix(a.Network) // an invalid prefix overlaps nothing
	var ops []fsm.Op
	var leftOut []string
	a.Waiting = 0
	for n, id := range shared.Victims(view, s.id) {
		vm, known := view.VM(id)
		if !known || vm.State == fsm.VMGone || !slices.ContainsFunc(vm.OwnAddresses(), network.Overlaps) {
			continue
		}
		if len(ops) >= gatesPerWrite {
			break // the next decision goes on
		}
		old := gateOf(view, s.id, &a, id)
		if handled.has(n) && old == nil {
			continue // a person has lifted or changed its gate
		}
		op, why := s.gateFor(view, vm, &a)
		switch {
		case old != nil && (why != "" || old.Rate == op.Rate):
			continue
		case why == "" && old == nil && room <= 0:
			a.Waiting++
			continue
		case why == "":
			if refused := refusal(view, op); refused != nil {
				why = refused.Detail
			}
		}
		switch {
		case why != "":
			leftOut = append(leftOut, fmt.Sprintf("%s (%s)", (&incident.Incident{VM: vm.ID, Name: vm.Name}).Whom(), why))
		case old != nil: // the policy's rate was edited
			ops = append(ops, op, fsm.LiftBlock{ID: old.ID, IfRevision: old.Revision})
		default:
			ops, handled = append(ops, op), handled.with(n)
			a.Gated, room = a.Gated+1, room-1
		}
	}
	a.Handled, a.Why, a.Taken = handled, whyNotGated(&a, leftOut), 1
	a.noteTaken(&s.policy.Policy)
	if was := s.response; len(ops) == 0 && a.Why == was.Why && a.Taken == was.Taken {
		return decision{at: renew}
	}
	return decision{response: &a, ops: ops}
}

// roomFor returns how many more VMs a response may give a gate.
func (s *situation) roomFor(a *Response) int {
	if a.By != "" {
		return a.GateLimit - a.Gated
	}
	return s.policy.MaxVMs - s.actedOnBesides(a) - a.Gated
}

// gateFor returns the gate for a VM of an attack on a network, or why the VM gets none.
func (s *situation) gateFor(view *fsm.View, vm *fsm.VM, a *Response) (op fsm.AddBlock, why string) {
	steps := s.policy.Steps[:1]
	// What staff have decided about such floods at this VM or its account holds here, too.
	if own := highest(s.policies, vm.ID, vm.Owner, s.incident.Flood); own != nil && own.scope() != (fsm.Target{}) {
		if steps = own.Steps; a.By == "" && own.Mode != modeAct || !slices.ContainsFunc(steps, StepRequest.isGate) {
			return op, "its own policy " + own.Name + " applies"
		}
	}
	step := slices.IndexFunc(steps, StepRequest.isGate)
	if step < 0 { // a newer build wrote the policy
		return op, "the policy does not begin with a gate"
	}
	one := Response{VM: vm.ID, Policy: a.Policy}
	op, invalid := steps[step].block(one.target(), a.Kind)
	if invalid != nil {
		return op, invalid.Detail
	}
	a.complete(&op, s.id)
	if _, protected := view.ProtectedVMs()[vm.ID]; protected {
		return op, "it is protected"
	}
	for _, one.Kind = range []string{a.Kind, s.incident.Flood} {
		if _, exemption := gracePeriod(view, &one); exemption != "" {
			return op, "it has the exemption " + exemption
		}
	}
	// Of two gates the stricter one applies, so a second one would override a rate that staff have chosen.
	if slices.ContainsFunc(view.ApplyingTo(vm), func(b *fsm.Block) bool { return b.IsGate() && b.Incident == "" }) {
		return op, "it has a gate already"
	}
	return op, ""
}

func (s StepRequest) isGate() bool { return s.Kind == string(fsm.Gate) }

// whyNotGated names the VMs that a response to an attack on a network has not protected, or returns "".
func whyNotGated(a *Response, leftOut []string) (why string) {
	const maxNamed = 3
	switch {
	case a.Waiting > 0 && a.By == "":
		why = fmt.Sprintf("VMs that wait because of the policy's max_vms: %d; start the response to protect them", a.Waiting)
	case a.Waiting > 0:
		why = fmt.Sprintf("VMs that wait because of the limit of VMs for one request: %d; start the response again, or as an admin", a.Waiting)
	}
	if why != "" && len(leftOut) > 0 {
		why += "; "
	}
	if len(leftOut) > 0 {
		why += "left out: " + text.FirstFew(leftOut, maxNamed, ", ")
	}
	return why
}
