package api

import (
	"slices"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/bans"
	"github.com/palisade/palisade/internal/state/objects/shared"
)

// grant checks a new exemption. The route has limited its length, and has checked that it shortens no other.
func (r supportRules) grant(op fsm.GrantExemption) error {
	switch {
	case (&fsm.Exemption{Subject: op.Subject, From: op.From}).AllowsAddress():
		return r.letAddressIn(op)
	case !isCustomer(op.Subject):
		return r.refuse("exempt an address from anything but bans")
	case op.From.Reason == fsm.ReasonUnpaid:
		return nil
	case len(op.From.Ports) > 0 && op.From.ExceptLegal:
		return r.openPorts(op.From.Ports)
	}
	return r.refuse("exempt a customer from anything but the reason unpaid and closed ports")
}

func (r supportRules) letAddressIn(op fsm.GrantExemption) error {
	if !op.Subject.Prefix.IsSingleIP() {
		return r.refuse("let in more than a single address")
	}
	if why := bans.Inside(r.view, op.Subject.Prefix); why != "" { // or it could lift the blocks that protect a VM under attack
		return r.refuse("let in " + op.Subject.String() + ": it " + why)
	}
	return nil
}

// openPorts allows only ports that are closed now, so that nobody gets all ports that may be closed later.
func (r supportRules) openPorts(ports []fsm.PortRange) error {
	for _, port := range ports {
		closed := false
		for b := range r.view.OpenOn(fsm.Target{AllVMs: true}) {
			if len(b.Ports) == 0 || b.IsFilter() || !(&fsm.Cause{Ports: b.Ports}).Opens(b.Direction, port) {
				continue
			}
			if b.Reason == fsm.ReasonLegal {
				return r.refuse("open " + wirePort(port).String() + ": block " + b.ID + " has the reason legal")
			}
			closed = true
		}
		if !closed {
			return r.refuse("open " + wirePort(port).String() + ": no block on all VMs closes all of that")
		}
	}
	return nil
}

// falseAlarm checks the batch that marks an incident as expected: the exemption, the incident, and the lifts of its response's blocks.
func (r supportRules) falseAlarm(batch fsm.Batch) error {
	grant, _ := batch.Ops[0].(fsm.GrantExemption)
	if grant.From.Rate == 0 || grant.Subject.VM == "" { // with a rate, it applies to no block
		return r.refuse("do this")
	}
	narrowed := func(old *fsm.Exemption) bool {
		replaced := old.From.Rate > 0 && old.From.Incident == grant.From.Incident && old.From.Remote == grant.From.Remote
		return replaced && (old.From.Rate > grant.From.Rate || outlasts(old, r.endOf(grant.EndsAt, grant.Duration)))
	}
	if slices.ContainsFunc(r.view.ExemptionsOn(grant.Subject), narrowed) {
		return r.refuse("lower or shorten the traffic that is expected already")
	}
	for _, op := range batch.Ops[1:] {
		if put, _ := op.(fsm.PutObject); put.Kind == shared.Incidents.Name() {
			continue
		}
		lift, _ := op.(fsm.LiftBlock)
		switch b, known := r.view.Block(lift.ID); {
		case !known:
			return r.refuse("do this")
		case b.Reason == fsm.ReasonLegal:
			return r.refuse("lift block " + b.ID + ", which has the reason legal")
		}
	}
	return nil
}
