package customermail

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/palisade/palisade/feature/incident"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/causes"
	"github.com/palisade/palisade/internal/objects/shared"
	"github.com/palisade/palisade/internal/retention"
)

const (
	childAbuse = incident.Reported + "child_abuse"
	// mutedAfterCase covers staff who close such a case first, and block its VM afterwards.
	mutedAfterCase = 7 * 24 * time.Hour
)

// mutePolicy says which blocks are kept from customers.
type mutePolicy struct {
	mailUnpaid bool
	// vms and accounts have a case of child abuse, confirmed or not. A mail could warn the suspect.
	vms      map[string]bool
	accounts map[string]time.Time // when the first case began
}

func newMutePolicy(view *fsm.View, now time.Time) mutePolicy {
	settings, _ := Settings(view)
	p := mutePolicy{mailUnpaid: settings.Unpaid, vms: map[string]bool{}, accounts: map[string]time.Time{}}
	for _, i := range shared.Incidents.All(view) {
		if !isConfidential(&i, now) {
			continue
		}
		p.accounts[i.Owner] = cmp.Or(p.accounts[i.Owner], i.Began)
		if vm, found := view.VM(i.VM); found {
			p.vms[vm.ID], p.accounts[vm.Owner] = true, cmp.Or(p.accounts[vm.Owner], i.Began)
		}
	}
	return p
}

// mutes reports whether mails about a block are suppressed for an account. vm is the id of the affected VM, or "" for an app.
func (p mutePolicy) mutes(b *fsm.Block, account, vm string) bool {
	began, suspected := p.accounts[account]
	mayAnswerCase := suspected && b.Incident == "" && !causes.IsOfQuota(b) && !b.CreatedAt.Before(began.Truncate(time.Second))
	switch {
	case b.Incident == childAbuse, p.vms[vm], mayAnswerCase:
		return true
	case b.MailCustomer != "":
		return b.MailCustomer != "yes"
	}
	// A restore that finds a block only in a kernel can't know its reason, which may be one that is never mailed.
	return !p.mailsReason(b.Reason) || strings.HasPrefix(b.Note, "carried over from a kernel")
}

func (p mutePolicy) mailsReason(reason string) bool {
	return reason != fsm.ReasonLegal && (reason != fsm.ReasonUnpaid || p.mailUnpaid)
}

// Withheld says why a mail that was queued at some time must no longer be sent, or returns "".
func Withheld(view *fsm.View, m *Mail, queued, now time.Time) string {
	const maxAge = 48 * time.Hour
	suspected := func(s service) bool {
		for _, i := range shared.Incidents.Each(shared.Incidents.OfVM(view, s.VM)) {
			if s.VM != "" && isConfidential(&i, now) {
				return true
			}
		}
		return false
	}
	owned := func(s service) bool { return m.stillConcerns(view, s, now) }
	switch _, on := Settings(view); {
	case !on, m == nil:
		return "mails to customers were turned off"
	case queued.Before(restoredAt(view)):
		return "it comes from a backup, and was probably sent before the restore"
	case now.Sub(queued) > maxAge:
		return "it is more than two days old"
	case slices.ContainsFunc(m.Services, suspected):
		return "its VM has a confidential case"
	case !slices.ContainsFunc(m.Services, owned): // the account's id, and so its address, may be another client's by now
		return "the account no longer has the VM or app"
	}
	return ""
}

// stillConcerns reports whether the mail's account still has one of its services, or may be reinstalling it. A case waits longer for a
// deleted VM, and is not mailed again when that returns.
func (m *Mail) stillConcerns(view *fsm.View, s service, now time.Time) bool {
	if s.VM == "" {
		return hasService(view, m.Account, s, now)
	}
	vm, found := view.VM(shared.LastReplacement(view, s.VM))
	if !found || vm.Owner != m.Account {
		return false
	}
	return m.Facts.Type == abuse || !retention.Deleted(view, vm, now) || now.Sub(vm.GoneAt) < retention.MaxInstallTime
}

func isConfidential(i *incident.Incident, now time.Time) bool {
	return i.Kind == childAbuse && (i.Ended == nil || now.Sub(*i.Ended) <= mutedAfterCase)
}
