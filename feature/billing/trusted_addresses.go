package billing

import (
	"context"
	"net/http"
	"net/netip"
	"slices"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/state/syncstate"
	"github.com/palisade/palisade/internal/util/console"
	"github.com/palisade/palisade/internal/util/text"
)

const trustedAddressesPath = "/v1/billing/trusted-addresses"

type trustedAddresses struct {
	Actor   string `json:"actor" maxLength:"255" doc:"The billing system's token or user" example:"token:billing"`
	Trusted bool   `json:"trusted" doc:"true: it reports all addresses of each VM, and customers can't change them"`
	Force   bool   `json:"force,omitempty" doc:"Trust it even if anti-spoofing then begins to check the IP addresses of VMs"`
}

type trustedAddressesInput struct {
	api.WriteInput
	Body trustedAddresses
}

func trustedAddressesRoute() api.Route {
	return api.Handle(api.Operation{
		Method: http.MethodPut, Path: trustedAddressesPath, ID: "put-trusted-addresses", Scope: fsm.ScopeAdmin, Status: http.StatusNoContent,
		Summary: "Set whether the addresses that a billing system reports give anti-spoofing and the suspension page",
		Codes:   []wire.Code{wire.CodeNotFound, wire.CodeRevision, wire.CodeConflict},
	}, trustAddresses)
}

func trustAddresses(ctx context.Context, f api.Fleet, in *trustedAddressesInput) (*struct{}, error) {
	view := f.View()
	state, err := systemToTrust(view, in.Body.Actor)
	if err != nil {
		return nil, err
	}
	if in.Body.Trusted && !state.TrustsAddresses && !in.Body.Force {
		if vms := wouldBeRestricted(view, state.Actor); len(vms) > 0 {
			const examples = 5
			return nil, api.Refuse(wire.CodeConflict, "anti-spoofing would begin to drop the packets of %s from addresses that billing lacks. "+
				"Set the mode report first, and check palisade vm spoofing before you turn it on again; or use force",
				text.FirstFew(vms, examples, ", "))
		}
	}
	state.TrustsAddresses = in.Body.Trusted
	_, err = f.Propose(ctx, in.WriteInput, state.Claim(), api.Fields{})
	return &struct{}{}, err
}

// wouldBeRestricted returns the VMs that anti-spoofing checks only by MAC address, and that are or may become those of a billing system.
func wouldBeRestricted(view *fsm.View, actor string) (ids []string) {
	isRoutable := func(p netip.Prefix) bool { return !p.Addr().IsLinkLocalUnicast() }
	for vm := range view.VMs("") {
		if vm.State == fsm.VMGone || !view.SourceGuarded(vm) || slices.ContainsFunc(vm.UnassignedAddresses(), isRoutable) ||
			slices.ContainsFunc(vm.Assignments, fsm.Assignment.StartsAntiSpoofing) {
			continue
		}
		var systems []string
		for o := range syncstate.BoundTo(view, vm) {
			systems = append(systems, syncstate.RunOf(view, o).Actor)
		}
		if len(systems) == 0 || slices.Contains(systems, actor) {
			ids = append(ids, vm.ID)
		}
	}
	return ids
}

type trustAddressesCmd struct {
	Actor string `arg:"" help:"The billing system's token or user, such as whmcs or token:whmcs."`
	Off   bool   `help:"Stop trusting its addresses."`
	Force bool   `help:"Trust them even if anti-spoofing then begins to check the IP addresses of VMs."`
}

func (c *trustAddressesCmd) Run(ctx context.Context, t console.Terminal) error {
	actor := actorNamed(c.Actor)
	if err := t.Send(ctx, http.MethodPut, trustedAddressesPath, trustedAddresses{actor, !c.Off, c.Force}, nil); err != nil {
		return err
	}
	if c.Off {
		t.Note("the addresses that %s reports no longer give anti-spoofing or the suspension page\n", actor)
	} else {
		t.Note("the addresses that %s reports now give anti-spoofing and the suspension page\n", actor)
		t.Note("a VM that has no other known address can still send from private ones\n")
	}
	return nil
}
