package timeline

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/palisade/palisade/feature/internal/customers"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/state/causes"
	"github.com/palisade/palisade/internal/state/incident"
	"github.com/palisade/palisade/internal/state/objects"
	"github.com/palisade/palisade/internal/state/objects/shared"
)

// setOwner makes the moment one about the VM that a changed object belongs to or, without a VM, about its account.
func (m *Moment) setOwner(kind *objects.Info, id string, c *change) {
	owner := kind.Owner(&fsm.Object{Kind: kind.Name(), ID: id, Data: cmp.Or(c.After, c.Before, &state{}).Data})
	m.VM = owner.VM
	if owner.VM == "" && owner.Account != "" {
		m.Target = &wire.Target{Account: owner.Account}
	}
}

// event says whether an object was created, changed or deleted.
func (c *change) event() string {
	switch {
	case c.Before == nil:
		return "began"
	case c.After == nil:
		return "ended"
	}
	return "changed"
}

// ofException describes the beginning and the end of an exception from a block on all VMs.
func (m *Moment) ofException(id string, c *change) {
	if e, ok := read(shared.Exceptions, cmp.Or(c.After, c.Before)); ok {
		m.Type, m.Event, m.Block, m.Address, m.Note = "exception", c.event(), e.Block, e.Remote, e.Note
		m.setOwner(&shared.Exceptions.Info, id, c)
	}
}

// ofQuota describes changes of a traffic quota. The leader's bookkeeping in the same object is left out.
func (m *Moment) ofQuota(id string, c *change) {
	before, _ := read(shared.Quotas, c.Before)
	after, _ := read(shared.Quotas, c.After)
	switch {
	case before.QuotaTerms != after.QuotaTerms:
		m.Type, m.Event, m.Bytes = "quota", c.event(), cmp.Or(after.Bytes, before.Bytes)
	case len(after.Additions) > 0 && !slices.EqualFunc(before.Additions, after.Additions, shared.Addition.Equal):
		m.Type, m.Bytes = "quota_added", after.Additions[len(after.Additions)-1].Bytes
	case !slices.EqualFunc(before.Resets, after.Resets, time.Time.Equal):
		m.Type = "quota_reset"
	}
	m.setOwner(&shared.Quotas.Info, id, c)
}

// ofFixed describes that a customer has pressed "I have fixed it".
func (m *Moment) ofFixed(id string, c *change) {
	if f, ok := read(customers.KindFixed, c.After); ok {
		m.Type, m.Incident, m.Block, m.Kind = "fixed", f.Incident, f.Block, f.Kind
		m.setOwner(&customers.KindFixed.Info, id, c)
	}
}

// ofMail describes that a mail to a customer was sent or given up.
func (m *Moment) ofMail(_ string, c *change) {
	mail, _ := read(shared.Notifications, c.After)
	if account, ok := strings.CutPrefix(mail.Recipient, shared.AccountRecipient); ok && mail.State != "waiting" {
		m.Type, m.Text, m.Target, m.Actor = "mail_"+mail.State, mail.Subject, &wire.Target{Account: account}, ""
	}
}

// setPolicy names the policy that has made a block, and its incident. It reads the block's note, because the audit outlives incidents.
func (m *Moment) setPolicy(block *state) {
	policy, byPolicy := strings.CutPrefix(block.Actor, "policy:")
	id, kindName := causes.ReadPolicyNote(block.Note)
	if !byPolicy || id == "" {
		return
	}
	m.Policy, m.Incident = policy, id
	for _, k := range incident.AllKinds() {
		if k.Name == kindName {
			m.IncidentKind = k.ID
		}
	}
}
