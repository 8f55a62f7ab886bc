package customers

import (
	"slices"
	"strings"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/causes"
	"github.com/palisade/palisade/internal/state/incident"
	"github.com/palisade/palisade/internal/state/objects/shared"
)

const (
	childAbuse = incident.Reported + "child_abuse"
	// secretAfterCase covers staff who close a case of child abuse first, and block its VM afterwards.
	secretAfterCase = 7 * 24 * time.Hour
)

// Secrecy says how much of a block is kept from a customer. The effect of a block in force is never a secret: the customer can observe it.
type Secrecy int

// The levels of secrecy.
const (
	// Public blocks are announced and explained.
	Public Secrecy = iota
	// Unannounced blocks are never mailed, and are hidden unless they are in force.
	Unannounced
	// Confidential blocks are unannounced, notify none of the customer's recipients, and show neither their reason nor their end.
	Confidential
)

// Secrets decides what mails, notifications and the page keep from customers. It is valid for one view.
type Secrets struct {
	byAccount, byVM map[string][]secretPeriod
}

// secretPeriod is the time around a case of child abuse, confirmed or not, in which news could warn the suspect.
type secretPeriod struct {
	from, until time.Time // until is zero while the case is open
}

func (p secretPeriod) lastsAt(t time.Time) bool { return p.until.IsZero() || !t.After(p.until) }

// ReadSecrets reads the cases of child abuse. Its cost does not depend on the number of other incidents.
func ReadSecrets(view *fsm.View) Secrets {
	s := Secrets{byAccount: map[string][]secretPeriod{}, byVM: map[string][]secretPeriod{}}
	for _, i := range shared.Incidents.Each(incidentsByKind.Objects(view, childAbuse)) {
		p := secretPeriod{from: i.Began.Truncate(time.Second)}
		if i.Ended != nil {
			p.until = i.Ended.Add(secretAfterCase)
		}
		s.byAccount[i.Owner] = append(s.byAccount[i.Owner], p)
		if vm, found := view.VM(i.VM); found {
			s.byVM[vm.ID], s.byAccount[vm.Owner] = append(s.byVM[vm.ID], p), append(s.byAccount[vm.Owner], p)
		}
	}
	return s
}

// SuspectsVM reports whether a VM has a case of child abuse that is open or recent.
func (s Secrets) SuspectsVM(id string, now time.Time) bool { return anyLastsAt(s.byVM[id], now) }

// SuspectsAccount is SuspectsVM for all VMs that an account has or had.
func (s Secrets) SuspectsAccount(account string, now time.Time) bool {
	return anyLastsAt(s.byAccount[account], now)
}

func anyLastsAt(periods []secretPeriod, now time.Time) bool {
	return slices.ContainsFunc(periods, func(p secretPeriod) bool { return p.lastsAt(now) })
}

// Of returns the secrecy of a block towards an account that it restricts.
func (s Secrets) Of(b *fsm.Block, account string) Secrecy {
	mayAnswerCase := s.mayAnswerCase(b, account)
	switch {
	case b.Incident == childAbuse:
		return Confidential
	case mayAnswerCase && b.Reason == fsm.ReasonUnpaid: // billing tells the customer of the debt, and they must be able to pay it
		return Unannounced
	case mayAnswerCase:
		return Confidential
	case b.MailCustomer == "yes":
		return Public
	case b.Reason == fsm.ReasonLegal:
		return Confidential
	case b.MailCustomer != "":
		return Unannounced
	case strings.HasPrefix(b.Note, "carried over from a kernel"): // the restore could not know its reason, which may be a secret
		return Unannounced
	}
	return Public
}

// mayAnswerCase reports whether staff may have made a block because of a case of child abuse. Older blocks stay as they were, because a
// page that suddenly says less would warn the suspect too.
func (s Secrets) mayAnswerCase(b *fsm.Block, account string) bool {
	if b.Incident != "" || causes.IsOfQuota(b) || b.Target.AllVMs {
		return false
	}
	return slices.ContainsFunc(s.byAccount[account], func(p secretPeriod) bool {
		return !b.CreatedAt.Before(p.from) && p.lastsAt(b.CreatedAt)
	})
}

// Hides reports whether the account must not learn that a block exists, because it is secret, and is planned, paused or canceled.
func (s Secrets) Hides(b *fsm.Block, account string) bool {
	neverStarted := !b.StartsAt.IsZero() && b.StartedAt.IsZero()
	return (neverStarted || b.Paused()) && s.Of(b, account) != Public
}
