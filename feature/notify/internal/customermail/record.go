package customermail

import (
	"slices"
	"time"

	"github.com/palisade/palisade/feature/internal/customers"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/causes"
	"github.com/palisade/palisade/internal/state/objects/shared"
	"github.com/palisade/palisade/internal/state/retention"
)

const (
	// keepRecord is how long a record outlives its notice. So a flapping app or volume causes one mail.
	keepRecord = 24 * time.Hour
	// restoreQuiet is the time after a restore in which older notices change without a mail. The fleet then catches up with what customers
	// have heard since the backup.
	restoreQuiet = time.Hour
)

// record is a notice as the customer knows it.
type record struct {
	Notice   notice    `json:"notice"`
	Gone     time.Time `json:"gone,omitzero"`     // when a round recorded that the notice is no longer true
	Closed   bool      `json:"closed,omitempty"`  // its end was mailed, or needs no mail
	Refilled time.Time `json:"refilled,omitzero"` // when its budget is full again, as of its last mail
}

// update is a change of one record.
type update struct {
	record *record // nil deletes it
	mail   *facts  // nil if the change needs no mail
}

// comparer finds out what customers do not know yet.
type comparer struct {
	view    *fsm.View
	now     time.Time
	since   start // notices from before it are recorded without a mail
	policy  mutePolicy
	budgets budgets
	lifts   map[budgetKey]int // the number of mails about lifts in this round
}

// restoredAt returns when the fleet was restored from a backup, or the zero time.
func restoredAt(view *fsm.View) time.Time {
	if f, formed := view.Fleet(); formed && f.Since.How == fsm.EpochRestored {
		return f.Since.At
	}
	return time.Time{}
}

func (c *comparer) isQuiet(n *notice) bool {
	if n.Muted || c.policy.mutesVM(n.Service.VM) {
		return true
	}
	restored := restoredAt(c.view)
	remeasured := n.Facts.Reason == causes.QuotaReason || n.Block == "" && n.Facts.Type != abuse // quotas, volumes and apps
	b, found := c.view.Block(n.Block)
	copied := found && isCopy(b) // a stored notice has lost the field known
	return c.now.Sub(restored) < restoreQuiet && (n.known || copied || remeasured || n.Created.Before(restored))
}

// isOld reports whether a notice predates turning the mails on. Outages of apps are tracked only while mails are on, so one that is seen
// in the first minute is assumed to have begun earlier.
func (c *comparer) isOld(n *notice) bool {
	return n.index < c.since.Index || n.Facts.Type == appDown && n.Facts.Starts.Sub(c.since.At) < time.Minute
}

// compare returns what a present notice changes. It returns nil if that is nothing, or has to wait for the budget. old may be nil.
func (c *comparer) compare(n *notice, old *record) *update {
	next, mailType := &record{Notice: *n}, n.Facts.Type
	if old != nil {
		next.Refilled = old.Refilled
	}
	switch {
	case old == nil:
		if n.known || c.isOld(n) {
			mailType = ""
		}
	case old.Notice.Muted && old.Notice.Block == n.Block: // it stays muted when the cause of that goes away
		return nil
	case old.Closed, old.Notice.Muted: // the customer knows of no restriction
	case n.Muted && n.Facts.Type == planned && old.Notice.Block != n.Block: // a secret plan must not hide the end of the known block
		return c.end(old)
	default:
		mailType = changeType(&old.Notice, n)
		if mailType != "" {
			break
		}
		if old.Gone.IsZero() && old.Notice.Block == n.Block && !n.Muted {
			return nil
		}
		next.Notice.Facts = old.Notice.Facts // a policy that climbs the same steps again is no news
	}
	if mailType == "" || c.isQuiet(n) {
		return &update{record: next}
	}
	reserve := reserveOfOthers
	switch {
	case mailType == started, mailType == changed && isStricter(&old.Notice, n):
		reserve = reserveOfStart
	case mailType == changed, mailType == rescheduled:
		reserve = reserveOfNewDate
	}
	return c.mail(next, mailType, reserve)
}

// mail returns the update that stores a record and mails it, or nil if its budget is used up. The stored record then still differs from
// the truth, so a later round mails what is true by then.
func (c *comparer) mail(next *record, mailType string, reserve int) *update {
	refilled, allowed := c.budgets.spend(&next.Notice, reserve, c.now)
	if !allowed {
		return nil
	}
	next.Refilled = refilled
	return &update{record: next, mail: c.factsFor(&next.Notice, mailType)}
}

func isStricter(old, n *notice) bool { return slices.ContainsFunc(n.Facts.Effects, old.Facts.lacks) }

// changeType returns the type of the mail about a changed notice, or "" if the customer need not hear of the change.
func changeType(old, n *notice) string {
	before, after := &old.Facts, &n.Facts
	switch {
	case before.Type == started && after.Type == planned && old.Block == n.Block:
		return paused
	case before.Type != after.Type:
		return after.Type
	case after.Type == planned && !after.Starts.Equal(before.Starts):
		return rescheduled
	case after.Type == abuse && !n.known && before.Starts.IsZero() && !after.Starts.IsZero(): // a policy has set a deadline
		return abuse
	case after.Type != started:
		return ""
	}
	newEnd := !after.Ends.Equal(before.Ends) || after.Ongoing != before.Ongoing
	if isStricter(old, n) || newEnd && (!after.Automatic || n.permanent || n.redated) {
		return changed
	}
	return ""
}

// end returns what becomes of a record whose notice is no longer true, or nil if that has to wait.
func (c *comparer) end(old *record) *update {
	n, next := &old.Notice, *old
	next.Gone = c.now
	awaitsMail := n.Block != "" && !old.Closed
	recorded := !awaitsMail && !old.Gone.IsZero() && !old.Gone.After(c.now)
	vm, _ := c.view.VM(n.Service.VM)
	switch {
	case n.Facts.Type != abuse && !hasService(c.view, n.Account, n.Service, c.now): // a case returns with its reinstalled VM
		return &update{}
	case recorded && c.now.Sub(old.Gone) >= keepRecord:
		return &update{}
	case vm != nil && vm.State == fsm.VMGone: // it may be deleted, so the mail waits for its return
		return nil
	case c.isQuiet(n) && !old.usesBudget(c.now):
		return &update{}
	case recorded:
		return nil
	}
	next.Closed = n.Block != ""
	switch {
	case !awaitsMail, c.isQuiet(n):
		return &update{record: &next}
	case n.Facts.Type == planned && !c.hasStarted(n):
		return c.mail(&next, canceled, reserveOfOthers)
	}
	u := c.mail(&next, lifted, reserveOfOthers)
	if u == nil {
		return nil
	}
	key := n.budgetKey()
	if c.lifts[key]++; c.lifts[key] > budgetMails { // lifts pile up behind a script's starts, and each says whether a restriction remains
		u.mail = nil
	}
	return u
}

// hasStarted reports whether a planned block has started. No round may have seen that, for example while the queue was full.
func (c *comparer) hasStarted(n *notice) bool {
	b, found := c.view.Block(n.Block)
	return found && !b.StartedAt.Before(n.Facts.Starts)
}

// hasService reports whether a VM or app still exists, and belongs to an account.
func hasService(view *fsm.View, account string, s service, now time.Time) bool {
	if s.VM == "" {
		app, _ := shared.Apps.Get(view, s.Name)
		return s.Name == "" || app.Account == account
	}
	vm, found := view.VM(s.VM)
	return found && vm.ConfirmedOwner() == account && !retention.Deleted(view, vm, now)
}

// factsFor returns what a mail of a type says about a notice.
func (c *comparer) factsFor(n *notice, mailType string) *facts {
	f := n.Facts
	if mailType == lifted || mailType == canceled {
		f = facts{Starts: f.Starts, Protected: f.protects()}
	}
	f.Type = mailType
	if mailType != lifted && mailType != canceled && mailType != paused {
		return &f
	}
	target := fsm.Target{VM: n.Service.VM}
	if target.VM == "" {
		target.Account = n.Account
	}
	active, _ := causes.Of(c.view, target)
	f.Others = slices.ContainsFunc(active, func(other causes.Cause) bool {
		b := other.Block
		overlaps := func(e effect) bool { return e.block().Overlaps(&b.Terms) }
		switch {
		case b.Protects(), target.VM == "" && b.Target != target:
			return false
		case b.Target.AllVMs: // a port that is closed for everybody matters only if the customer expects that very port to open
			return slices.ContainsFunc(n.Facts.Effects, func(e effect) bool { return e.block().ClosesPorts() && overlaps(e) })
		case c.policy.secrets.Of(b, n.Account) != customers.Public: // only if the mail would otherwise promise traffic that does not pass
			return mailType != canceled && slices.ContainsFunc(n.Facts.Effects, overlaps)
		}
		return true
	})
	return &f
}
