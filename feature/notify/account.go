package notify

import (
	"fmt"
	"slices"
	"strings"

	"github.com/palisade/palisade/feature/internal/customers"
	"github.com/palisade/palisade/feature/notify/channel"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/state/tenancy"
)

// This file confines a recipient that belongs to an account to the events of that account. DESIGN.md has the reasons.

// checkAccount checks the account in a request for a recipient.
func checkAccount(view *fsm.View, id string, r *Recipient) error {
	if r.Account != line(r.Account, maxName) || strings.HasSuffix(r.Account, "…") { // events have the account in this form
		return api.RefuseField("body.account", r.Account, "want an account of up to %d printable characters", maxName)
	}
	previous, _ := kindRecipient.Get(view, id)
	if previous.Account == "" || r.Account != "" {
		return nil
	}
	// A script can leave out the account by accident, which must not turn a customer into a member of the staff.
	for o, rule := range kindRule.All(view) {
		confined := slices.Equal(rule.Owners, []string{previous.Account}) && !rule.wants(hourly, daily)
		if slices.Contains(rule.Recipients, id) && !confined {
			return api.Refuse(wire.CodeConflict, "without its account %q, the rule %s would send this recipient events of others: "+
				"keep the account, or remove the recipient from the rule first", previous.Account, o.ID)
		}
	}
	return nil
}

// allowsAccount reports whether the rule's filter of accounts lets this one pass.
func (r *Rule) allowsAccount(account string) bool {
	return len(r.Owners) == 0 || slices.Contains(r.Owners, account)
}

// confineRules returns the rules as they take effect: each recipient of an account gets a copy of the rule for only that account.
func confineRules(view *fsm.View, rules []Rule) (confined []Rule) {
	for _, rule := range rules {
		var others []string
		for _, id := range rule.Recipients {
			switch to, _ := kindRecipient.Get(view, id); {
			case to.Account == "":
				others = append(others, id)
			case rule.allowsAccount(to.Account):
				own := rule
				own.Recipients, own.Owners = []string{id}, []string{to.Account}
				confined = append(confined, own)
			}
		}
		rule.Recipients = others
		confined = append(confined, rule)
	}
	return confined
}

// customerEventTypes returns the only types of events that the recipient of an account can get.
func customerEventTypes() []string {
	return []string{
		incidentBegun, incidentOver, blockSet, blockStarted, blockLifted, blockEnded, exemptionGranted, exemptionEnding, exemptionEnded,
		volumeFull,
	}
}

// accountWarning names a recipient that gets nothing from the rule because of its account, or returns "".
func (r *Rule) accountWarning(view *fsm.View) string {
	for _, id := range r.Recipients {
		to, _ := kindRecipient.Get(view, id)
		if to.Account != "" && (!r.allowsAccount(to.Account) || !r.wants(customerEventTypes()...)) {
			return fmt.Sprintf("it sends nothing to %s, who gets only events of the account %s", id, to.Account)
		}
	}
	return ""
}

func (e *Occurrence) belongsTo(account string) bool {
	return e.Owner == account && !e.Former && slices.Contains(customerEventTypes(), e.Type)
}

// forAccount returns the event as a recipient of the account may see it, or nil. The event of a block names the VM's owner at the time
// when the leader read it, so the VM may have been sold, or its id reused, since the event happened.
func (e *Occurrence) forAccount(view *fsm.View, past *tenancy.Reader, account string) *Occurrence {
	vm, isVM := view.VM(e.VM)
	if !e.belongsTo(account) || isVM && vm.ConfirmedOwner() != account {
		return nil
	}
	shown := e.forCustomers()
	if e.topic() != "block" {
		return shown
	}
	if isVM && (e.Index < vm.Life || vm.Sale != nil && e.Index < vm.Sale.Index) {
		return nil
	}
	customer := customers.Account{ID: account, View: view, History: past.Read(view)}
	if period, known := customer.History.Then(e.VM, e.At); known && period.Owner != "" && period.Owner != account {
		return nil
	}
	b, known := view.Block(e.Block)
	if known && b.Target.Account != "" && b.Target.Account != account { // two names can be equal once line has cleaned them
		return nil
	}
	if !known || !customer.Owns(b) { // the block affects this customer, but its reason is about somebody else
		shown.Kind = ""
	}
	return shown
}

// confine returns a copy of a message with only what the recipient may get, or an error if nothing is left. The recipient can have been
// given its account, or its name can have gone to another customer, while the message waited.
func (m *Message) confine(recipient *fsm.Object) (*Message, error) {
	to, _ := kindRecipient.Decode(recipient)
	if to.Account == "" || m.Topic == test {
		return m, nil
	}
	out, texts := *m, english()
	out.Events = nil
	for _, e := range m.Events {
		if !e.ToOwner || !e.belongsTo(to.Account) {
			continue
		}
		e.By, _, _ = strings.Cut(e.By, ":")
		if e.topic() == "block" && texts["why "+e.Kind] == "" { // a custom reason is free text for the staff
			e.Kind = ""
		}
		out.Events = append(out.Events, e)
	}
	if len(out.Events) == 0 {
		return nil, &channel.RefusedError{Answer: "withheld: it was made before the recipient belonged to the account " + to.Account}
	}
	if len(out.Events) < len(m.Events) || m.Created.Before(recipient.ChangedAt) { // events that were only counted can't be checked
		out.Count = len(out.Events)
	}
	return &out, nil
}

// mayBeWithheld reports whether a message is older than the last change of a recipient that has an account. New events are not added to
// such a message, because confine could drop them with the old ones.
func (m *Message) mayBeWithheld(view *fsm.View) bool {
	o, _ := kindRecipient.Object(view, m.Recipient)
	to, known := kindRecipient.Decode(o)
	return known && to.Account != "" && m.Created.Before(o.ChangedAt)
}
