package customermail

import (
	"slices"
	"strings"
	"time"

	"github.com/palisade/palisade/feature/internal/customers"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/objects/shared"
	"github.com/palisade/palisade/internal/state/retention"
)

// mutePolicy says what is not mailed: secrets, debts that billing announces, the gates of policies, and anything about a VM with a case of
// child abuse.
type mutePolicy struct {
	secrets    customers.Secrets
	mailUnpaid bool
	now        time.Time
}

func newMutePolicy(view *fsm.View, now time.Time) mutePolicy {
	settings, _ := Settings(view)
	return mutePolicy{secrets: customers.ReadSecrets(view), mailUnpaid: settings.Unpaid, now: now}
}

// mutes reports whether mails about a block are suppressed for an account. vm is the id of the affected VM, or "" for an app.
func (p mutePolicy) mutes(b *fsm.Block, account, vm string) bool {
	if p.secrets.Of(b, account) != customers.Public || p.mutesVM(vm) {
		return true
	}
	if b.IsGate() && strings.HasPrefix(b.Actor, "policy:") { // it comes and goes with each flood, and asks nothing of the customer
		return true
	}
	return b.Reason == fsm.ReasonUnpaid && !p.mailUnpaid && b.MailCustomer != "yes"
}

func (p mutePolicy) mutesVM(id string) bool { return p.secrets.SuspectsVM(id, p.now) }

// Withheld says why a mail that was queued at some time must no longer be sent, or returns "".
func Withheld(view *fsm.View, m *Mail, queued, now time.Time) string {
	const maxAge = 48 * time.Hour
	secrets := customers.ReadSecrets(view)
	suspected := func(s service) bool { return secrets.SuspectsVM(s.VM, now) }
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
