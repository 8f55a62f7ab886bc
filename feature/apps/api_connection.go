package apps

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"regexp"
	"slices"
	"strings"

	"github.com/palisade/palisade/feature/apps/internal/apitypes"
	"github.com/palisade/palisade/feature/apps/internal/connection"
	"github.com/palisade/palisade/feature/apps/internal/live"
	"github.com/palisade/palisade/feature/apps/internal/state"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/state/retention"
)

var linkName = regexp.MustCompile(`^[a-z]([a-z0-9.-]{0,61}[a-z0-9])?$`)

// changeLinks applies the fields Link and Unlink of a request.
func changeLinks(v *fsm.View, a *state.App, b *apitypes.AppRequest) error {
	for _, name := range b.Unlink {
		i := slices.IndexFunc(a.Links, func(l state.Connection) bool { return l.Name == strings.ToLower(name) })
		if i < 0 {
			return api.Refuse(wire.CodeNotFound, "the app %s has no private connection %s", a.ID, api.Echo(name))
		}
		a.Links = slices.Delete(a.Links, i, i+1)
	}
	for _, r := range b.Link {
		if err := addLink(a, v, r); err != nil {
			return api.RefuseField("body.link", r.VM, "%s", err)
		}
	}
	return checkWorkerLinks(v, a, b)
}

// linkTarget returns the link that a request asks for, without ports. old is the app's link with that host name, if it has one. A name
// means a VM rather than a worker, unless old leads to that worker.
func linkTarget(v *fsm.View, a *state.App, r apitypes.LinkRequest, old state.Connection) (state.Connection, error) {
	vm, err := ownVM(v, a.Account, r.VM)
	if errors.Is(err, errNotOwnVM) || old.Worker == r.VM {
		return workerLink(v, a, r)
	}
	if err != nil {
		return state.Connection{}, err
	}
	l := state.Connection{Name: r.HostName(), VM: vm.ID, Address: cmp.Or(r.Address, old.Address)}
	if vm.State == fsm.VMGone && old.VM == vm.ID { // an absent VM has no addresses, but keeps its links
		return l, nil
	}
	l.Address, err = addressIn(vm, l.Address)
	return l, err
}

// targetOf identifies where a link leads, in words for people.
func targetOf(l state.Connection) string {
	if l.Worker != "" {
		return "the worker " + l.Worker
	}
	return fmt.Sprintf("%s at %s", l.VM, l.Address)
}

func addLink(a *state.App, v *fsm.View, r apitypes.LinkRequest) error {
	var old state.Connection
	i := slices.IndexFunc(a.Links, func(other state.Connection) bool { return other.Name == r.HostName() })
	if i >= 0 {
		old = a.Links[i]
	}
	l, err := linkTarget(v, a, r, old)
	if err != nil {
		return err
	}
	same := slices.IndexFunc(a.Links, func(other state.Connection) bool { return targetOf(other) == targetOf(l) })
	switch {
	case !linkName.MatchString(l.Name) || l.Name == "localhost":
		return fmt.Errorf("needs a host name of letters, digits and hyphens, as in db=%s:%d", cmp.Or(l.VM, l.Worker), r.Port)
	case i != same && i >= 0:
		return fmt.Errorf("can't have the name %s, which leads to %s; disconnect that first", l.Name, targetOf(old))
	case i != same:
		return fmt.Errorf("is connected as %s already; use that name", a.Links[same].Name)
	case i < 0 && len(a.Links) == state.MaxLinks,
		i >= 0 && len(a.Links[i].Ports) == state.MaxLinkPorts && !slices.Contains(a.Links[i].Ports, r.Port):
		return fmt.Errorf("exceeds the limit: an app can have %d private connections with %d ports each", state.MaxLinks, state.MaxLinkPorts)
	case i < 0:
		for slices.ContainsFunc(a.Links, func(other state.Connection) bool { return other.Slot == l.Slot }) {
			l.Slot++
		}
		i, a.Links = len(a.Links), append(a.Links, l)
	}
	a.Links[i].Ports = slices.Compact(slices.Sorted(slices.Values(append(a.Links[i].Ports, r.Port))))
	return nil
}

var errNotOwnVM = errors.New("is not a VM of the app's account")

// ownVM finds a VM among those of an account. What other accounts have changes neither the result nor the error.
func ownVM(v *fsm.View, account, name string) (*fsm.VM, error) {
	found := slices.Collect(v.VMsNamed(name))
	if vm, known := v.VM(name); known && !slices.Contains(found, vm) {
		found = append(found, vm)
	}
	found = slices.DeleteFunc(found, func(vm *fsm.VM) bool {
		return account == "" || vm.Owner != account || retention.Deleted(v, vm, v.Time())
	})
	if present := slices.DeleteFunc(slices.Clone(found), func(vm *fsm.VM) bool { return vm.State == fsm.VMGone }); len(present) > 0 {
		found = present
	}
	switch len(found) {
	case 0:
		return nil, errNotOwnVM
	case 1:
		return found[0], nil
	}
	return nil, fmt.Errorf("stands for several VMs, such as %s and %s; give an id", found[0].ID, found[1].ID)
}

// addressIn returns the chosen address if the VM has it, or its only one if none is chosen.
func addressIn(vm *fsm.VM, chosen netip.Addr) (netip.Addr, error) {
	all := slices.DeleteFunc(vm.UnassignedAddresses(), func(p netip.Prefix) bool { return !p.Addr().Is4() })
	switch {
	case slices.ContainsFunc(all, func(p netip.Prefix) bool { return p.Contains(chosen) }):
		return chosen, nil
	case vm.State == fsm.VMGone:
		return chosen, fmt.Errorf("is on no node at present; connect %s when it is back", vm.ID)
	case len(all) == 0:
		return chosen, fmt.Errorf("has no IPv4 address that the fleet knows; declare one for %s", vm.ID)
	case len(all) == 1 && all[0].IsSingleIP() && !chosen.IsValid():
		return all[0].Addr(), nil
	}
	return chosen, fmt.Errorf("has the IPv4 addresses %v; choose one of them, as in VM@%s:PORT", all, all[0].Addr())
}

const outdatedHost = "an app host or entry host of the app runs an earlier version of Palisade"

// linksOf returns the links of an app, with what the nodes of their VMs say. p must have the linked workers, too.
func (s *service) linksOf(ctx context.Context, f api.Fleet, p *live.Snapshot, a *state.App) (all []apitypes.AppLink) {
	v := f.View()
	for _, l := range a.Links {
		if l.Worker != "" {
			all = append(all, workerLinkStatus(p, a, l))
			continue
		}
		vm := state.LinkedVM(v, a, l)
		if vm == nil {
			continue
		}
		shown := apitypes.AppLink{Name: l.Name, VM: l.VM, Address: l.Address, Ports: l.Ports, From: a.Network, State: "waiting"}
		policy, _ := connection.Policy(v, a, l, p.Now)
		switch {
		case len(policy.Ports) < len(l.Ports):
			shown.State, shown.Reason = "blocked", "a block holds on the VM, or on one of these ports"
		case vm.State != fsm.VMRunning && vm.State != fsm.VMMigrating:
			shown.Reason = "the VM is " + string(vm.State)
		case slices.ContainsFunc(p.OfApp[a.ID], func(place *state.Placement) bool { return p.Outdated(a, place) }):
			shown.Reason = outdatedHost
		default:
			if shown.Reason = connection.Fault(ctx, f, vm.Node, state.ConnectionID(a, l)); shown.Reason == "" {
				shown.State = "ready"
			}
		}
		all = append(all, shown)
	}
	return all
}
