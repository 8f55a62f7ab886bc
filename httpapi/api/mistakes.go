package api

import (
	"cmp"
	"context"
	"fmt"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/util/text"
)

// MistakeCheck refuses blocks that are probably a mistake, unless the request has force or a confirmation period. Apply can't check that,
// because nodes with an older build would decide differently.
type MistakeCheck struct {
	caller *Caller
	view   *fsm.View
	now    time.Time
	// filters is view after the request's earlier changes of filters; see Accept.
	filters *fsm.View
	// administrators returns who administers the fleet, and from which addresses. It searches the state only once for all blocks of a
	// request.
	administrators func() []fsm.Administrator
	// accounts has the accounts that each actor has blocked in the last hour or in this request, and maxAccounts is the limit for their
	// number. See exceedsRate.
	accounts    map[string]map[string]bool
	maxAccounts int
	past        Past
	former      map[string]string   // see Past.FormerOwners
	wideLists   map[string][]string // results of tooWide by list, because a bulk request may have thousands of blocks on one
	// listsOverLimit has the results of needsAdmin by list, for the same reason.
	listsOverLimit map[string]bool
	// facts has the facts of the last refusal, nil if it has none.
	facts *wire.Facts

	withoutHourlyLimit bool
	allowance          *allowance // nil if the caller has none
}

// NewMistakeCheck returns a check for the ops of one request.
func (s *Shared) NewMistakeCheck(ctx context.Context, v *fsm.View) *MistakeCheck {
	return &MistakeCheck{
		caller: CallerOf(ctx), view: v, filters: v, now: s.Clock(), past: s.Opts.Past, administrators: sync.OnceValue(v.Administrators),
		wideLists: map[string][]string{}, listsOverLimit: map[string]bool{},
		allowance: newAllowance(CallerOf(ctx), v, s.Opts.Backend.View),
	}
}

// blockRefusal returns the refusal of a block, nil if there is none.
func (p *MistakeCheck) blockRefusal(add fsm.AddBlock) *fsm.Error {
	if refused := p.view.Inhabited(add); refused != nil {
		return refused
	}
	if refused := p.cutsAdministrator(add); refused != nil {
		return refused
	}
	if refused := p.hitsSeveral(add); refused != nil {
		return refused
	}
	if refused := p.dropsEverything(add); refused != nil {
		return refused
	}
	if !add.Force && add.ConfirmWithin == 0 {
		if refused := p.shutsOut(add, "confirm_within, and confirm it in that time, or force"); refused != nil {
			return refused
		}
	}
	return p.exceedsRate(add)
}

// Refusal returns the problem for an op that is probably a mistake: a new block, or another op that widens a block. Otherwise it returns
// nil. force is ForceInput.Force. fields returns the fields of the request.
func (p *MistakeCheck) Refusal(op fsm.Op, force bool, fields func() Fields) *wire.Problem {
	var refused *fsm.Error
	p.facts = nil
	if problem := p.TakeAllowance(op); problem != nil { // first, because it limits the cost of the other checks
		return problem
	}
	if patch, patches := op.(fsm.PatchBlock); patches {
		if problem := p.confirmationRefusal(patch); problem != nil {
			return problem
		}
		refused = p.editRefusal(patch)
	}
	if undo, undoes := op.(fsm.UndoUnblock); undoes {
		if problem := p.undoExceedsRate(undo); problem != nil {
			return problem
		}
	}
	if add, adds := op.(fsm.AddBlock); adds {
		if refused = p.exceedsVMLimit(add); refused == nil { // first, because the other refusals advise a confirmation period
			refused = p.WithAllReasons(add, p.blockRefusal(add))
		}
	} else if canWiden(op) {
		refused = p.wideningRefusal(op, force && p.caller.Scope != fsm.ScopeBilling)
	}
	if refused == nil && !force {
		refused = p.returnRefusal(op)
	}
	if refused == nil {
		return nil
	}
	problem := Refusal(refused, fields())
	problem.Facts = p.facts
	return problem
}

// mayLockOut reports whether a block of this shape keeps the addresses of its target from connecting to any port of a node.
func mayLockOut(shape fsm.Shape) bool {
	switch shape {
	case fsm.ShapeDrop, fsm.ShapeReject, fsm.ShapeRedirect, fsm.ShapeNewOnly:
		return true
	case fsm.ShapePorts, fsm.ShapePublicPorts, fsm.ShapeLimit, fsm.ShapePublicLimit, fsm.ShapeGate:
	case fsm.ShapeKeepOut, fsm.ShapeKeepOutNew, fsm.ShapeKeepOutPorts, fsm.ShapeAllowOnly:
	}
	return false
}

// cutsAdministrator refuses a block that would drop the packets of an address from which the fleet is administered: from there, nobody
// could reach a node to lift the block. The caller's own address is checked first.
func (p *MistakeCheck) cutsAdministrator(add fsm.AddBlock) *fsm.Error {
	if add.Force || add.ConfirmWithin > 0 || !mayLockOut(add.Shape()) {
		return nil
	}
	refused := p.strandedBy(p.resolve(add.Target))
	if refused == nil {
		return nil
	}
	add.Force = true
	if res, _ := p.view.Try(fsm.Command{Actor: p.caller.Actor, Time: p.view.Time(), Op: add}); res.Err != nil {
		p.facts = nil
		return nil //nolint:nilerr // it is refused even with force, and that reason says more
	}
	refused.Detail += "; protect it first, or give confirm_within, and confirm it in that time, or force"
	return refused
}

// resolve replaces the name of a VM by its id.
func (p *MistakeCheck) resolve(target fsm.Target) fsm.Target {
	if vm, _ := p.view.ResolveVM("vm", target.VM); target.VM != "" && vm != nil {
		target.VM = vm.ID
	}
	return target
}

func (p *MistakeCheck) strandedBy(target fsm.Target) *fsm.Error {
	return p.strands(func(some []fsm.Administrator) (fsm.Administrator, bool) { return p.view.Drops(target, some) })
}

// strands returns a refusal that names the administrators whose packets would be dropped, nil if there are none. drops finds the first such
// administrator in a list.
func (p *MistakeCheck) strands(drops func(some []fsm.Administrator) (fsm.Administrator, bool)) *fsm.Error {
	const named = 8
	var who []string
	own, err := netip.ParseAddr(cmp.Or(p.caller.workAddress, p.caller.From))
	own = own.Unmap()
	if err == nil && !own.IsLoopback() {
		if _, ok := drops([]fsm.Administrator{{Address: own}}); ok {
			p.facts = &wire.Facts{Administrator: own.String(), Own: true}
			who = append(who, "you work from "+own.String())
		}
	}
	rest := p.administrators()
	for a, ok := drops(rest); ok; a, ok = drops(rest) {
		rest = rest[slices.Index(rest, a)+1:]
		if a.Address == own {
			continue
		}
		if !Allows(p.caller.Scope, fsm.ScopeAuditor) { // not every caller may know who has access
			a.Actor = "somebody"
		}
		if len(who) == 0 {
			p.facts = &wire.Facts{Administrator: a.Address.String()}
		}
		who = append(who, fmt.Sprintf("%s administers the fleet from %s", a.Actor, a.Address))
	}
	if len(who) == 0 {
		return nil
	}
	detail := text.FirstFew(who, named, ", ") + ", which this would cut off from all nodes"
	return &fsm.Error{Code: fsm.CodeTooMany, Field: "target", Detail: detail}
}

// Strands refuses new content for a list that a block is on, if the content adds an address from which the fleet is administered. Otherwise
// it returns nil.
func (f Fleet) Strands(ctx context.Context, v *fsm.View, name string, content fsm.PrefixSet) *fsm.Error {
	if len(v.UseOfList(name).Blocking) == 0 { // a filter cuts nobody off from a node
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
	}
	return refused
}
