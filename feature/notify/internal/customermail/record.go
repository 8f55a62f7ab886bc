package customermail

import (
	"slices"
	"strings"
	"time"

	"github.com/palisade/palisade/feature/internal/customers"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/causes"
	"github.com/palisade/palisade/internal/objects/shared"
	"github.com/palisade/palisade/internal/retention"
)

const (
	// flapWait delays the mail about the end of an automatic restriction. If the restriction returns meanwhile, the customer hears nothing
	// new. Once it has returned after such a mail, its next end waits for repeatWait.
	flapWait, repeatWait = 30 * time.Minute, 6 * time.Hour
	// keepRecord is how long a record outlives its notice. So a flapping app or volume causes one mail.
	keepRecord = 24 * time.Hour
	// restoreQuiet is the time after a restore in which older notices change without a mail. The fleet then catches up with what customers
	// have heard since the backup.
	restoreQuiet = time.Hour
)

// record is a notice as the customer knows it.
type record struct {
	Notice  notice    `json:"notice"`
	Gone    time.Time `json:"gone,omitzero"`     // since when the notice is no longer true
	Closed  bool      `json:"closed,omitempty"`  // the customer has heard of its end
	Returns int       `json:"returns,omitempty"` // how often it has come back after that
}

// update is a change of one record.
type update struct {
	record *record // nil deletes it
	mail   *facts  // nil if the change needs no mail
}

// comparer finds out what customers do not know yet.
type comparer struct {
	view   *fsm.View
	now    time.Time
	since  start // notices from before it are recorded without a mail
	policy mutePolicy
}

// restoredAt returns when the fleet was restored from a backup, or the zero time.
func restoredAt(view *fsm.View) time.Time {
	if f, formed := view.Fleet(); formed && f.Since.How == fsm.EpochRestored {
		return f.Since.At
	}
	return time.Time{}
}

func (c *comparer) isQuiet(n *notice) bool {
	if n.Muted || c.policy.vms[n.Service.VM] {
		return true
	}
	restored := restoredAt(c.view)
	remeasured := n.Facts.Reason == causes.QuotaReason || n.Block == "" && n.Facts.Type != abuse // quotas, volumes and apps
	return c.now.Sub(restored) < restoreQuiet && (n.known || remeasured || n.Created.Before(restored))
}

// isOld reports whether a notice predates turning the mails on. Outages of apps are tracked only while mails are on, so one that is seen
// in the first minute is assumed to have begun earlier.
func (c *comparer) isOld(n *notice) bool {
	return n.index < c.since.Index || n.Facts.Type == appDown && n.Facts.Starts.Sub(c.since.At) < time.Minute
}

// compare returns what a present notice changes, or nil. old may be nil.
func (c *comparer) compare(n *notice, old *record) *update {
	next, mailType := &record{Notice: *n}, n.Facts.Type
	switch {
	case old == nil:
		if n.known || c.isOld(n) {
			mailType = ""
		}
	case old.Notice.Muted && old.Notice.Block == n.Block: // it stays muted when the cause of that goes away
		return nil
	case old.Closed:
		next.Returns = old.Returns + 1
	case !old.Notice.Muted:
		next.Returns, mailType = old.Returns, changeType(&old.Notice, n)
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
	return &update{record: next, mail: c.factsFor(n, mailType)}
}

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
	if slices.ContainsFunc(after.Effects, before.lacks) || newEnd && (!after.Automatic || n.permanent || n.redated) {
		return changed
	}
	return ""
}

// end returns what becomes of a record whose notice is no longer true, or nil if that has to wait.
func (c *comparer) end(old *record) *update {
	n, next := &old.Notice, *old
	if old.Gone.IsZero() || old.Gone.After(c.now) {
		next.Gone = c.now
	}
	age := c.now.Sub(next.Gone)
	awaitsMail := n.Block != "" && !old.Closed
	vm, _ := c.view.VM(n.Service.VM)
	switch {
	case n.Facts.Type != abuse && !hasService(c.view, n.Account, n.Service, c.now): // a case returns with its reinstalled VM
		return &update{}
	case !awaitsMail && age >= keepRecord:
		return &update{}
	case vm != nil && vm.State == fsm.VMGone: // it may be deleted, so the mail waits for its return
		return nil
	case c.isQuiet(n):
		return &update{}
	case awaitsMail && age >= c.waitBeforeEnd(old):
		next.Closed = true
		if n.Facts.Type == planned && !c.hasStarted(n) {
			return &update{record: &next, mail: c.factsFor(n, canceled)}
		}
		return &update{record: &next, mail: c.factsFor(n, lifted)}
	case !next.Gone.Equal(old.Gone):
		return &update{record: &next}
	}
	return nil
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

// waitBeforeEnd returns how long the end of a restriction is kept from the customer, in case it returns.
func (c *comparer) waitBeforeEnd(old *record) time.Duration {
	n := &old.Notice
	b, found := c.view.Block(n.Block)
	byPolicy := n.Facts.Automatic && n.Facts.Reason != causes.QuotaReason
	byPerson := found && b.State == fsm.BlockLifted && slices.Contains([]string{"user", "unix"}, strings.Split(b.LiftedBy, ":")[0])
	for _, fixed := range customers.KindFixed.Each(customers.KindFixed.OfAccount(c.view, n.Account)) {
		byPerson = byPerson || fixed.VM == n.Service.VM && fixed.At.After(n.Created)
	}
	switch {
	case byPerson:
		return 0
	case byPolicy && old.Returns > 0, old.Returns > 1: // a script can flap too
		return repeatWait
	case byPolicy:
		return flapWait
	}
	return 0
}

// factsFor returns what a mail of a type says about a notice.
func (c *comparer) factsFor(n *notice, mailType string) *facts {
	f := n.Facts
	if mailType == lifted || mailType == canceled {
		f = facts{Starts: f.Starts}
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
		if target.VM == "" {
			return other.Block.Target == target
		}
		// A port that is closed for everybody matters only if the customer expects that very port to open.
		return !other.Block.Target.AllVMs || slices.ContainsFunc(n.Facts.Effects, func(e effect) bool {
			return e.Kind == fsm.Ports && customers.Overlap(e.block(), other.Block)
		})
	})
	return &f
}
