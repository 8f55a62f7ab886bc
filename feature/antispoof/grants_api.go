package antispoof

import (
	"cmp"
	"context"
	"net/http"
	"slices"
	"time"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/state/objects"
)

type allowedMAC struct {
	MAC       string    `json:"mac" hide:"viewer,billing" example:"00:00:5e:00:01:33"`
	Note      string    `json:"note,omitempty" hide:"viewer,billing"`
	Actor     string    `json:"actor" hide:"viewer,billing" doc:"Who has allowed it" example:"user:ann"`
	Since     time.Time `json:"since"`
	Suspended string    `json:"suspended,omitempty" doc:"Why the VM may not use it now"`
}

type allowedMACs struct {
	VM    string       `json:"vm"`
	Items []allowedMAC `json:"items" nullable:"false"`
}

type allowMACRequest struct {
	MAC   string `json:"mac" maxLength:"32" example:"00:00:5e:00:01:33"`
	Note  string `json:"note,omitempty" maxLength:"200"`
	Force bool   `json:"force,omitempty" doc:"true: allow it even if a machine outside the fleet may use it"`
}

type allowInput struct {
	api.WriteInput
	ID   string `path:"id" maxLength:"255" doc:"VM id, or a unique name"`
	Body allowMACRequest
}

type disallowInput struct {
	api.WriteInput
	ID  string `path:"id" maxLength:"255" doc:"VM id, or a unique name"`
	MAC string `path:"mac" maxLength:"32"`
}

type grantsOutput = feature.Output[allowedMACs]

func grantRoutes() []api.Route {
	return []api.Route{
		api.Handle(api.Operation{
			Method: http.MethodPost, Path: "/v1/vms/{id}/allowed-macs", ID: "allow-mac", Scope: fsm.ScopeAdmin,
			Summary: "Let a VM send from another MAC address despite anti-spoofing",
			Codes:   []wire.Code{wire.CodeNotFound, wire.CodeAmbiguous, wire.CodeConflict, wire.CodeTooMany, wire.CodeRevision, wire.CodeUpgrade},
		}, allowMAC),
		api.Handle(api.Operation{
			Method: http.MethodDelete, Path: "/v1/vms/{id}/allowed-macs/{mac}", ID: "disallow-mac", Scope: fsm.ScopeAdmin,
			Summary: "Remove an allowed MAC address from a VM",
			Codes:   []wire.Code{wire.CodeNotFound, wire.CodeAmbiguous, wire.CodeRevision},
		}, disallowMAC),
	}
}

func allowMAC(ctx context.Context, f api.Fleet, in *allowInput) (*grantsOutput, error) {
	mac, err := parseSourceMAC("body.mac", in.Body.MAC)
	if err != nil {
		return nil, err
	}
	return editGrants(ctx, f, grantEdit{in.WriteInput, in.ID}, func(vm *fsm.VM, grants []macGrant) ([]macGrant, error) {
		if i := slices.IndexFunc(grants, func(g macGrant) bool { return g.MAC == mac }); i >= 0 {
			grants[i].Note = cmp.Or(in.Body.Note, grants[i].Note)
			return grants, nil
		}
		if len(grants) >= maxAllowedMACs {
			return nil, api.Refuse(wire.CodeTooMany, "a VM can have at most %d allowed MAC addresses", maxAllowedMACs)
		}
		if why := conflict(f.View(), vm, macGrant{MAC: mac}); why != "" {
			return nil, api.Refuse(wire.CodeConflict, "%v can't be allowed: %s", mac, why)
		}
		if !in.Body.Force {
			if why := foreignUse(ctx, f, vm, mac); why != "" {
				return nil, api.Refuse(wire.CodeConflict, "%v can't be allowed without force: %s", mac, why)
			}
		}
		return append(grants, macGrant{MAC: mac, Note: in.Body.Note, Actor: f.Caller(ctx), Since: time.Now().UTC()}), nil
	})
}

func disallowMAC(ctx context.Context, f api.Fleet, in *disallowInput) (*grantsOutput, error) {
	mac, err := parseSourceMAC("path.mac", in.MAC)
	if err != nil {
		return nil, err
	}
	return editGrants(ctx, f, grantEdit{in.WriteInput, in.ID}, func(vm *fsm.VM, grants []macGrant) ([]macGrant, error) {
		i := slices.IndexFunc(grants, func(g macGrant) bool { return g.MAC == mac })
		if i < 0 {
			return nil, api.Refuse(wire.CodeNotFound, "%v is not an allowed MAC address of VM %s", mac, vm.ID)
		}
		return slices.Delete(grants, i, i+1), nil
	})
}

func parseSourceMAC(location, text string) (fsm.MAC, error) {
	const multicast = 1
	mac, err := fsm.ParseMAC(text)
	if err != nil || mac == (fsm.MAC{}) || mac[0]&multicast != 0 {
		return mac, api.RefuseField(location, text, "want a unicast MAC address, such as 00:00:5e:00:01:33")
	}
	return mac, nil
}

type grantEdit struct {
	write api.WriteInput
	vm    string // id or name
}

// editGrants stores what edit makes of a VM's newest grants.
func editGrants(ctx context.Context, f api.Fleet, in grantEdit,
	edit func(*fsm.VM, []macGrant) ([]macGrant, error)) (*grantsOutput, error) {
	view, err := f.ReadStrong(ctx)
	if err != nil {
		return nil, err
	}
	vm, err := f.ResolveVM("id", in.vm)
	if err != nil {
		return nil, err
	}
	grants := macGrants{Owner: vm.Owner, MACs: grantsOf(view, vm.ID)}
	if !f.Answered(ctx, in.write.Key) { // a retry must not fail because its first attempt has succeeded
		if grants.MACs, err = edit(vm, grants.MACs); err != nil {
			return nil, err
		}
		old, _ := kindGrants.Object(view, objects.OfVM+vm.ID)
		var op fsm.Op = kindGrants.Put(objects.OfVM+vm.ID, grants, old)
		if len(grants.MACs) == 0 {
			op = kindGrants.Delete(old.ID, old.Revision)
		}
		if _, err := f.Propose(ctx, in.write, op, nil); err != nil {
			return nil, err
		}
	}
	return &grantsOutput{Body: allowedMACs{VM: vm.ID, Items: showGrants(view, vm, grants.MACs)}}, nil
}

func showGrants(view *fsm.View, vm *fsm.VM, grants []macGrant) []allowedMAC {
	shown := []allowedMAC{}
	for _, g := range grants {
		shown = append(shown, allowedMAC{MAC: g.MAC.String(), Note: g.Note, Actor: g.Actor, Since: g.Since, Suspended: conflict(view, vm, g)})
	}
	return shown
}
