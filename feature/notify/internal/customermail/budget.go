package customermail

import (
	"time"

	"github.com/palisade/palisade/feature/internal/customers"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/language"
)

// A budget is a token bucket: it holds budgetMails mails, and regains one in each refillTime. It is stored as the time at which it is full
// again, which is less than keepRecord after its last mail.
const (
	budgetMails = 5
	refillTime  = 4 * time.Hour
)

// budgetKey says which notices share a budget: those about one service with one cause. So a script gains nothing by varying the rate, the
// ports or the custom reason of its block, or by planning one maintenance window after another.
type budgetKey struct{ account, vm, app, cause string }

func (n *notice) budgetKey() budgetKey {
	why := customers.Why(language.For(nil, language.English), n.Facts.Reason) // the same for all custom reasons
	key := budgetKey{account: n.Account, vm: n.Service.VM, cause: why + " " + customers.Cause(n.Facts.Abuse)}
	if key.vm == "" { // a VM can be renamed
		key.app = n.Service.Name
	}
	if n.Block == "" {
		key.cause += " " + n.Facts.Type
	}
	return key
}

// budgets has the time at which each used budget is full again. The mails of one round count as one, so a backlog leaves at once.
type budgets map[budgetKey]time.Time

func readBudgets(view *fsm.View, now time.Time) budgets {
	all := budgets{}
	for _, r := range kindRecord.All(view) {
		if key := r.Notice.budgetKey(); r.usesBudget(now) && r.Refilled.After(all[key]) {
			all[key] = r.Refilled
		}
	}
	return all
}

// usesBudget reports whether a record's last mail still counts. A time that no budget can reach was written by a wrong clock.
func (r *record) usesBudget(now time.Time) bool {
	return r.Refilled.After(now) && r.Refilled.Sub(now) <= keepRecord
}

// spend returns when the budget of a notice is full again after another mail, and whether it allows that mail. The mail has to leave
// reserve mails in the budget.
func (all budgets) spend(n *notice, reserve int, now time.Time) (refilled time.Time, allowed bool) {
	refilled, used := all[n.budgetKey()]
	if !used {
		refilled = now
	}
	refilled = refilled.Add(refillTime)
	return refilled, refilled.Sub(now) <= time.Duration(budgetMails-reserve)*refillTime
}

// The number of mails that each kind of news leaves in a budget for more urgent news. So a customer who has read that a restriction is
// over hears of its return at once, and a script that only renews a block leaves the mail about its end.
const (
	reserveOfStart   = 0 // also of a restriction that gets stricter
	reserveOfOthers  = 1
	reserveOfNewDate = 2
)
