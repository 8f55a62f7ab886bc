package response

import (
	"context"
	"fmt"
	"slices"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/state/incident"
	"github.com/palisade/palisade/internal/state/objects/shared"
)

// checkNetwork returns why a policy can't respond to attacks on a network, or nil if it can or does not name them.
func (p *Policy) checkNetwork() *wire.Problem {
	switch i := slices.Index(p.On, incident.Spread); {
	case i < 0:
		return nil
	case p.VM != "" || p.Account != "":
		return api.RefuseField(fmt.Sprintf("body.on[%d]", i), incident.Spread, "is about a whole network, so it needs a policy for all VMs")
	case len(p.Steps) > 0 && !p.Steps[0].isGate():
		return api.RefuseField("body.steps[0].kind", p.Steps[0].Kind, "must be gate, the only step against carpet bombing")
	}
	return nil
}

// checkNetworkFormat refuses responses to attacks on a network until the upgrade is final.
func checkNetworkFormat(view *fsm.View) *wire.Problem {
	if refused := view.ReadableFormat(fsm.PutObject{}, shared.VictimsFormat); refused != nil {
		return api.Refusal(refused, nil)
	}
	return nil
}

// checkVictims returns why nobody can respond to an attack on a network yet. It returns nil for other incidents.
func checkVictims(view *fsm.View, found *incident.Incident) *wire.Problem {
	if found.Network == "" || found.VMs > 0 {
		return nil
	}
	if refused := checkNetworkFormat(view); refused != nil {
		return refused
	}
	return api.Refuse(wire.CodeConflict, "the attacked VMs are not known yet; try again in a few seconds")
}

// gateLimitFor returns GateLimit as it is once the caller has approved the response: it grows by as many VMs as they may block in one
// request. It is 0 unless the incident is an attack on a network.
func (a *Response) gateLimitFor(ctx context.Context, f api.Fleet) int {
	switch {
	case a.Network == "":
		return 0
	case f.Needs(ctx, fsm.ScopeAdmin, "gates for all VMs") == nil:
		return shared.MaxVictims
	}
	return a.Gated + int(min(f.View().Settings().MaxVMs, shared.MaxVictims))
}

// allowGates records the caller's approval in a response to an attack on a network.
func (a *Response) allowGates(ctx context.Context, f api.Fleet) {
	if a.Network != "" {
		a.GateLimit, a.Waiting, a.Why = a.gateLimitFor(ctx, f), 0, ""
	}
}

// gatesText says what starting a response to an attack on a network does, or returns "".
func (l *ListedAnswer) gatesText() string {
	switch {
	case l.Network == "" || l.State != stateActing:
		return ""
	case l.By != "" && l.GateLimit < l.VMs:
		return fmt.Sprintf("up to %d of the %d attacked VMs get a gate: for more, start the response again, or ask an admin\n",
			l.GateLimit, l.VMs)
	}
	return fmt.Sprintf("the %d attacked VMs get a gate; palisade response ls names any that are left out\n", l.VMs)
}
