package api

import (
	"cmp"
	"context"
	"fmt"
	"net/netip"
	"sync"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/wire"
)

// MistakeCheck refuses blocks that are probably a mistake, unless the request has force or a confirmation period. Apply can't check that,
// because nodes with an older build would decide differently.
type MistakeCheck struct {
	caller *Caller
	view   *fsm.View
	now    time.Time
	// administrators returns who administers the fleet, and from which addresses. It searches the state only once for all blocks of a
	// request.
	administrators func() []fsm.Administrator
	// accounts has the accounts that each actor has blocked in the last hour or in this request, and maxAccounts is the limit for their
	// number. See exceedsRate.
	accounts    map[string]map[string]bool
	maxAccounts int
	past        Past
	former      map[string]string // see Past.FormerOwners
	// facts has the facts of the last refusal, nil if it has none.
	facts *wire.Facts
}

// NewMistakeCheck returns a check for the ops of one request.
func (s *Shared) NewMistakeCheck(ctx context.Context, v *fsm.View) *MistakeCheck {
	return &MistakeCheck{caller: CallerOf(ctx), view: v, now: s.Clock(), past: s.Opts.Past, administrators: sync.OnceValue(v.Administrators)}
}

// blockRefusal returns the refusal of a block, nil if there is none.
func (p *MistakeCheck) blockRefusal(add fsm.AddBlock) *fsm.Error {
	p.facts = nil
	if refused := p.view.Inhabited(add); refused != nil {
		return refused
	}
	if refused := p.cutsAdministrator(add); refused != nil {
		return refused
	}
	if refused := p.hitsSeveral(add); refused != nil {
		return refused
	}
	return p.exceedsRate(add)
}

// Refusal returns the problem for an op that is probably a mistake: a new block, or another op that widens a block. Otherwise it returns
// nil. force is ForceInput.Force. fields returns the fields of the request.
func (p *MistakeCheck) Refusal(op fsm.Op, force bool, fields func() Fields) *wire.Problem {
	var refused *fsm.Error
	if add, adds := op.(fsm.AddBlock); adds {
		refused = p.blockRefusal(add)
	} else if canWiden(op) && (!force || p.caller.Scope == ScopeBilling) {
		refused = p.widens(op)
	}
	if refused == nil {
		return nil
	}
	problem := Refusal(refused, fields())
	problem.Facts = p.facts
	return problem
}

// cutsAdministrator refuses a block that would drop the packets of an address from which the fleet is administered: from there, nobody
// could reach a node to lift the block. The caller's own address is checked first.
func (p *MistakeCheck) cutsAdministrator(add fsm.AddBlock) *fsm.Error {
	if add.Force || add.ConfirmWithin > 0 || !add.Kind.CutsOff() {
		return nil
	}
	target := add.Target
	if vm, _ := p.view.ResolveVM("vm", target.VM); target.VM != "" && vm != nil {
		target.VM = vm.ID
	}
	refused := p.strands(func(some []fsm.Administrator) (fsm.Administrator, bool) { return p.view.Drops(target, some) })
	if refused == nil {
		return nil
	}
	if res, _ := p.view.Try(fsm.Command{Actor: p.caller.Actor, Time: p.view.Time(), Op: add}); res.Err != nil {
		p.facts = nil
		return nil //nolint:nilerr // it is refused for another reason, which says more
	}
	refused.Detail += "; protect it first, or give confirm_within, and confirm it in that time, or force"
	return refused
}

// strands returns a refusal that names an administrator whose packets would be dropped, nil if there is none. drops finds such an
// administrator in a list.
func (p *MistakeCheck) strands(drops func(some []fsm.Administrator) (fsm.Administrator, bool)) *fsm.Error {
	if own, err := netip.ParseAddr(cmp.Or(p.caller.workAddress, p.caller.From)); err == nil && !own.IsLoopback() {
		if a, ok := drops([]fsm.Administrator{{Address: own.Unmap()}}); ok {
			p.facts = &wire.Facts{Administrator: a.Address.String(), Own: true}
			return &fsm.Error{
				Code: fsm.CodeTooMany, Field: "target",
				Detail: fmt.Sprintf("you work from %s, which this would cut off from all nodes", a.Address),
			}
		}
	}
	a, ok := drops(p.administrators())
	if !ok {
		return nil
	}
	if !Allows(p.caller.Scope, ScopeAuditor) { // not every caller may know who has access
		a.Actor = "somebody"
	}
	p.facts = &wire.Facts{Administrator: a.Address.String()}
	return &fsm.Error{
		Code: fsm.CodeTooMany, Field: "target",
		Detail: fmt.Sprintf("%s administers the fleet from %s, which this would cut off from all nodes", a.Actor, a.Address),
	}
}

// Strands refuses new content for a list that a block is on, if the content adds an address from which the fleet is administered. Otherwise
// it returns nil.
func (f Fleet) Strands(ctx context.Context, v *fsm.View, name string, content fsm.PrefixSet) *fsm.Error {
	held := false
	for range v.OpenOn(fsm.Target{List: name}) {
		held = true
		break
	}
	if !held {
		return nil
	}
	_, before, _ := v.List(name)
	refused := f.s.NewMistakeCheck(ctx, v).strands(func(some []fsm.Administrator) (fsm.Administrator, bool) {
		for _, a := range some {
			if one := netip.PrefixFrom(a.Address, a.Address.BitLen()); content.Overlaps(one) && !before.Overlaps(one) && !v.Protects(a.Address) {
				return a, true
			}
		}
		return fsm.Administrator{}, false
	})
	if refused != nil {
		refused.Field = "prefixes"
		refused.Detail += "; protect it first, or put the list with force"
	}
	return refused
}
