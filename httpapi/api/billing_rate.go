package api

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/state/objects/shared"
	"github.com/palisade/palisade/internal/state/syncstate"
)

// A wrong query, or somebody who has stolen a token of the scope billing, could cut off every customer. So there is a limit for the number
// of accounts that a sync for the reason unpaid, or a caller with that scope, can block within an hour.

// BillingLimit is the id of the object in shared.BillingRates that has the limit which an administrator has set.
const BillingLimit = "limit"

// BillingRate limits how many accounts one billing system may block in an hour.
type BillingRate struct {
	AccountsPerHour int `json:"accounts_per_hour" minimum:"1" maximum:"1000000" doc:"How many accounts one billing system may block within an hour. By default a quarter of the accounts that have VMs, but at least 5"`
}

// BillingRateOf returns the limit that is in force.
func BillingRateOf(v *fsm.View) BillingRate {
	if rate, _ := shared.BillingRates.Get(v, BillingLimit); rate.AccountsPerHour > 0 {
		return BillingRate(rate)
	}
	return BillingRate{max(leastBillingRate, syncstate.CountAccounts(v)/billingRatePart)}
}

// The default limit is a part of all accounts, but never less than leastBillingRate.
const leastBillingRate, billingRatePart = 5, 4

// billingHour is the time in which the blocks of a billing system count together.
const billingHour = time.Hour

// BlockedByBilling returns, for each caller, the accounts that it has blocked with the reason unpaid in the last hour, and that are still
// blocked. former maps VMs that changed hands in that hour to their earlier owners; see Past.FormerOwners.
func BlockedByBilling(v *fsm.View, former map[string]string, now time.Time) map[string]map[string]bool {
	return blockedByBilling(v, former, now, false)
}

func blockedByBilling(v *fsm.View, former map[string]string, now time.Time, withLifted bool) map[string]map[string]bool {
	out := map[string]map[string]bool{}
	add := func(actor string, accounts map[string]bool) {
		if out[actor] == nil {
			out[actor] = map[string]bool{}
		}
		maps.Copy(out[actor], accounts)
	}
	for b := range v.BlocksBefore("") {
		if now.Sub(b.CreatedAt) >= billingHour {
			break
		}
		if b.Reason == fsm.ReasonUnpaid && (withLifted || !b.State.Over()) {
			add(b.Actor, accountsOf(v, former, b.Target))
		}
	}
	for id := range former { // a VM that was given to an account that had been blocked before is cut off, too
		vm, known := v.VM(id)
		if !known || vm.Owner == "" {
			continue
		}
		for b := range v.OpenOn(fsm.Target{Account: vm.Owner}) {
			add(b.Actor, accountsOf(v, former, fsm.Target{VM: id}))
		}
	}
	return out
}

// accountsOf returns the accounts that a block cuts off. A VM counts for its former owner, because somebody could give the VMs of many
// accounts to one, and block that. A VM without an owner, and an address without a VM, count as accounts of their own.
func accountsOf(v *fsm.View, former map[string]string, t fsm.Target) map[string]bool {
	accounts := map[string]bool{}
	vms := v.Targeted(t)
	if t.Account != "" {
		accounts[t.Account] = true
	} else if vm, refused := v.ResolveVM("vm", t.VM); t.VM != "" && refused == nil {
		vms = slices.Values([]*fsm.VM{vm}) // also if it is off
	}
	for vm := range vms {
		owner, changed := former[vm.ID]
		if !changed {
			owner = vm.Owner
		}
		accounts[cmp.Or(owner, "VM "+vm.ID)] = true
	}
	if len(accounts) == 0 {
		accounts[t.String()] = true
	}
	return accounts
}

// isUnpaidAlready reports whether a target, or the account of a VM, is cut off for the reason unpaid. Another such block harms nobody.
func isUnpaidAlready(v *fsm.View, t fsm.Target) bool {
	targets := []fsm.Target{t}
	if vm, known := v.VM(t.VM); known && vm.Owner != "" {
		targets = append(targets, fsm.Target{Account: vm.Owner})
	}
	for _, target := range targets {
		for b := range v.OpenOn(target) {
			if b.Reason == fsm.ReasonUnpaid && b.State == fsm.BlockActive && b.CutsOff() && len(b.Exceptions()) == 0 {
				return true
			}
		}
	}
	return false
}

// blockedBy returns the accounts that an actor has blocked in the last hour. Callers add those of the request.
func (p *MistakeCheck) blockedBy(actor string) map[string]bool {
	if p.accounts == nil {
		p.maxAccounts, p.former = BillingRateOf(p.view).AccountsPerHour, p.past.FormerOwners(p.view, p.now.Add(-billingHour))
		p.accounts = BlockedByBilling(p.view, p.former, p.now)
	}
	if p.accounts[actor] == nil {
		p.accounts[actor] = map[string]bool{}
	}
	return p.accounts[actor]
}

// LimitUse compares the hourly limit with a caller's recent and new blocks. All figures count accounts.
type LimitUse struct {
	Blocked int // by the caller within the last hour
	More    int // that the new blocks would cut off
	Limit   int
}

// Exceeded reports whether the new blocks are more than the limit allows.
func (u LimitUse) Exceeded() bool { return u.More > 0 && u.Blocked+u.More > u.Limit }

// UseOfLimit returns what it would mean for the caller's hourly limit to block some targets for the reason unpaid.
func (p *MistakeCheck) UseOfLimit(targets []fsm.Target) LimitUse {
	use, _ := p.useOfLimit(targets)
	return use
}

func (p *MistakeCheck) useOfLimit(targets []fsm.Target) (use LimitUse, more map[string]bool) {
	blocked, more := p.blockedBy(p.caller.Actor), map[string]bool{}
	for _, t := range targets {
		if !isUnpaidAlready(p.view, p.resolve(t)) {
			maps.Copy(more, accountsOf(p.view, p.former, t))
		}
	}
	maps.DeleteFunc(more, func(account string, _ bool) bool { return blocked[account] })
	return LimitUse{Blocked: len(blocked), More: len(more), Limit: p.maxAccounts}, more
}

// WithoutHourlyLimit is for a request that is stopped as a whole, and so asks UseOfLimit once for all its blocks.
func (p *MistakeCheck) WithoutHourlyLimit() *MistakeCheck {
	p.withoutHourlyLimit = true
	return p
}

// exceedsRate returns a refusal if a caller with the scope billing would block more accounts than allowed. The blocks of one request count
// together.
func (p *MistakeCheck) exceedsRate(add fsm.AddBlock) *fsm.Error {
	if p.caller.Scope != fsm.ScopeBilling || p.withoutHourlyLimit {
		return nil
	}
	use, more := p.useOfLimit([]fsm.Target{add.Target})
	if use.Exceeded() {
		p.facts = &wire.Facts{Accounts: use.Blocked}
		return &fsm.Error{Code: fsm.CodeTooMany, Field: "target", Detail: fmt.Sprintf(
			"%s has blocked %d accounts within an hour, and this would cut off %d more, which is not allowed; "+
				"an admin can allow more: palisade account limit NUMBER", p.caller.Actor, use.Blocked, use.More)}
	}
	maps.Copy(p.blockedBy(p.caller.Actor), more)
	return nil
}

// undoExceedsRate refuses to restore a lifted block if the caller's blocks of the last hour exceed the limit with the lifted ones. A stolen
// token could otherwise block and lift all customers in turns, and then undo the lifts.
func (p *MistakeCheck) undoExceedsRate(undo fsm.UndoUnblock) *wire.Problem {
	b, known := p.view.Block(undo.ID)
	if p.caller.Scope != fsm.ScopeBilling || !known || !b.State.Over() {
		return nil
	}
	p.blockedBy(p.caller.Actor) // finds the limit and the former owners
	accounts := accountsOf(p.view, p.former, b.Target)
	maps.Copy(accounts, blockedByBilling(p.view, p.former, p.now, true)[p.caller.Actor])
	if len(accounts) <= p.maxAccounts {
		return nil
	}
	return Refuse(wire.CodeTooMany, "%s has blocked more than %d accounts within an hour, so it can't undo a lift; add a new block",
		p.caller.Actor, p.maxAccounts)
}

// mayCutOff refuses to give a VM to an account that is blocked, if the caller who blocked the account has reached the
// hourly limit. The new owner's block would cut off the VM, too. The changes of one request count together.
func (p *MistakeCheck) mayCutOff(vm *fsm.VM, account string) *wire.Problem {
	for b := range p.view.OpenOn(fsm.Target{Account: account}) {
		blocked := p.blockedBy(b.Actor)
		if len(blocked) >= p.maxAccounts {
			return Refuse(wire.CodeTooMany, "account %s is blocked, so this would cut off the VM, and %d accounts were blocked within an hour; "+
				"an admin can allow more: palisade account limit NUMBER", account, len(blocked))
		}
		maps.Copy(blocked, accountsOf(p.view, p.former, fsm.Target{VM: vm.ID}))
	}
	return nil
}
