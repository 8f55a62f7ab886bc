package api

import (
	"cmp"
	"fmt"
	"maps"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/state/objects/shared"
)

// Somebody who has stolen a token of the scope billing could cut off every customer. So there is a limit for the number of accounts that a
// caller with that scope can block within an hour.

// BillingLimit is the id of the object in shared.BillingRates that has the limit which an administrator has set.
const BillingLimit = "limit"

// BillingRate limits how many accounts one billing system may block in an hour.
type BillingRate struct {
	AccountsPerHour int `json:"accounts_per_hour" minimum:"1" maximum:"1000000" doc:"How many accounts one caller with the role billing may block within an hour. By default a quarter of the accounts that have VMs, but at least 100"`
}

// BillingRateOf returns the limit that is in force.
func BillingRateOf(v *fsm.View) BillingRate {
	if rate, _ := shared.BillingRates.Get(v, BillingLimit); rate.AccountsPerHour > 0 {
		return BillingRate(rate)
	}
	const least, part = 100, 4
	accounts := map[string]bool{}
	for vm := range v.VMs("") {
		if !vm.Archived() {
			accounts[cmp.Or(vm.Owner, "VM "+vm.ID)] = true
		}
	}
	return BillingRate{max(least, len(accounts)/part)}
}

// billingHour is the time in which the blocks of a caller with the scope billing count together.
const billingHour = time.Hour

// BlockedByBilling returns, for each caller, the accounts that it has blocked with the reason unpaid in the last hour. former maps VMs
// that changed hands in that hour to their earlier owners; see Past.FormerOwners.
func BlockedByBilling(v *fsm.View, former map[string]string, now time.Time) map[string]map[string]bool {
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
		if Billable(b) {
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
// accounts to one, and block that. A VM without an owner counts as an account of its own.
func accountsOf(v *fsm.View, former map[string]string, t fsm.Target) map[string]bool {
	accounts := map[string]bool{}
	if t.Account != "" {
		accounts[t.Account] = true
	} else if vm, refused := v.ResolveVM("vm", t.VM); refused == nil {
		t.VM = vm.ID
	} else {
		accounts["VM "+t.VM] = true
	}
	for vm := range v.Targeted(t) {
		owner, changed := former[vm.ID]
		if !changed {
			owner = vm.Owner
		}
		accounts[cmp.Or(owner, "VM "+vm.ID)] = true
	}
	return accounts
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

// exceedsRate returns a refusal if a caller with the scope billing would block more accounts than allowed. The blocks of one request count
// together.
func (p *MistakeCheck) exceedsRate(add fsm.AddBlock) *fsm.Error {
	if p.caller.Scope != fsm.ScopeBilling {
		return nil
	}
	accounts := p.blockedBy(p.caller.Actor)
	more := accountsOf(p.view, p.former, add.Target)
	maps.DeleteFunc(more, func(account string, _ bool) bool { return accounts[account] })
	if len(more) > 0 && len(accounts)+len(more) > p.maxAccounts {
		p.facts = &wire.Facts{Accounts: len(accounts)}
		return &fsm.Error{Code: fsm.CodeTooMany, Field: "target", Detail: fmt.Sprintf(
			"%s has blocked %d accounts within an hour, and this would cut off %d more, which is not allowed; "+
				"an admin can allow more: palisade account limit NUMBER", p.caller.Actor, len(accounts), len(more))}
	}
	maps.Copy(accounts, more)
	return nil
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
