package customers

import (
	"slices"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/state/causes"
	"github.com/palisade/palisade/internal/state/incident"
	"github.com/palisade/palisade/internal/state/language"
)

// ExemptOwner returns the customer who benefits from the exemption of a VM or of its address. It returns "" if the exemption was, or may
// have been, granted to somebody else.
func ExemptOwner(e *fsm.Exemption, vm *fsm.VM) string {
	if h := e.Holder; h != nil && h.Account != vm.Owner && (h.VM != vm.ID || h.Life != vm.Life) {
		return ""
	}
	sold := vm.Sale != nil && e.Revision < vm.Sale.Index
	reused := e.Revision < vm.Life || vm.Predecessor != nil && e.Revision <= vm.Predecessor.Index
	if e.Subject.VM != "" && (sold || reused) {
		return ""
	}
	return vm.ConfirmedOwner()
}

// Exemption returns what the customer may know of an exemption of their account, VM or address; nil if they must not know of it at all.
// waivers are those of the exemption; public has the ones that are no secret.
func (a Account) Exemption(e *fsm.Exemption, waivers []causes.Waiver) (shown *wire.Exemption, public []causes.Waiver) {
	secrets := ReadSecrets(a.View)
	public = slices.DeleteFunc(slices.Clone(waivers), func(w causes.Waiver) bool { return secrets.Of(w.Block, a.ID) != Public })
	aboutSecret := len(waivers) > 0 || e.From.Reason == fsm.ReasonLegal
	if b, known := a.View.Block(e.Block); known { // a pause outlasts a block that is lifted
		aboutSecret = len(waivers) > 0 || secrets.Of(b, a.ID) != Public
	}
	if len(public) == 0 && aboutSecret {
		return nil, nil
	}
	ofReports := incident.IsReport(e.From.Incident) // a report may be unconfirmed, or be for the police
	ofNetwork := e.Subject.Prefix.IsValid() && e.Holder == nil
	if len(waivers) == 0 && (ofReports || ofNetwork) {
		return nil, nil
	}
	full := api.ExemptionOf(a.View, e)
	out := &wire.Exemption{ID: e.ID, Source: full.Source, Subject: full.Subject, EndsAt: e.EndsAt, WhileBlocked: e.WhileBlocked}
	switch c := full.From; {
	case ofReports, ofNetwork, c.Block != "", c.Author != "", e.From.On.List != "":
	case c.Rate > 0, c.Remote != "": // thresholds and destinations are for the staff, and the kind alone would promise too much
	case e.From.On.AllVMs:
		out.From = wire.ExemptionCause{On: c.On, Ports: c.Ports, Direction: c.Direction}
	case !e.NewBlocksOnly && !a.ownsCause(e, waivers):
	case c.Incident != "":
		out.From.Incident = c.Incident
	case language.For(nil, language.English).Text("from_reason_"+c.Reason) != "": // other reasons are free text, meant for the staff
		out.From.Reason = c.Reason
	}
	return out, public
}

// ownsCause reports whether the customer may see the reasons of all blocks that the exemption was granted for, or applies to.
func (a Account) ownsCause(e *fsm.Exemption, waivers []causes.Waiver) bool {
	if b, known := a.View.Block(e.Block); e.Block != "" && (!known || !a.Owns(b)) {
		return false
	}
	return !slices.ContainsFunc(waivers, func(w causes.Waiver) bool { return !a.Owns(w.Block) })
}
