package billing

import (
	"context"
	"iter"
	"net/http"
	"slices"
	"strings"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/state/actors"
	"github.com/palisade/palisade/internal/state/objects/shared"
	"github.com/palisade/palisade/internal/state/syncstate"
)

const servicesPath = "/v1/billing/services"

type billingService struct {
	Actor  string `json:"actor" doc:"The billing system's token or user"`
	ID     string `json:"id" doc:"The service's id in the billing system"`
	Client string `json:"client,omitempty" doc:"The client's account"`
	State  string `json:"state" enum:"active,suspended,ended" doc:"The last reported state"`
	Name   string `json:"name,omitempty" doc:"The id, name or address by which the billing system refers to the VM"`
	VM     string `json:"vm,omitempty" doc:"Id of the VM to which the service was last bound"`
	VMName string `json:"vm_name,omitempty" doc:"Name of that VM, while it is the one that was bound"`
	Match  string `json:"match" enum:"bound,shared,none,gone,reassigned,uncertain" doc:"How the service related to that VM when it was last reported"`

	Addresses []string `json:"addresses,omitempty" nullable:"false" doc:"The reported addresses, including those that are ignored"`

	key string // orders the list
}

type listServicesInput struct {
	api.PageInput
	Search string `query:"search" maxLength:"255" doc:"Only services with this whole id, client, VM, state, match or billing system, in any case. Clients and VMs may be given by name"`
}

type rebindInput struct {
	api.WriteInput
	ID    string `path:"id" maxLength:"64" example:"17"`
	Actor string `query:"actor" maxLength:"255" doc:"The billing system's token or user; needed if several have a service with this id"`
}

func serviceRoutes() []api.Route {
	return []api.Route{
		api.Get(servicesPath, "list-billing-services", "List the services of billing systems, with their VMs", api.ScopeInfrastructure,
			listServices),
		api.Handle(api.Operation{
			Method: http.MethodPost, Path: servicesPath + "/{id}/rebind", ID: "rebind-billing-service", Scope: fsm.ScopeOperator,
			Summary: "Let the next report bind a service to whichever VM it names then",
			Status:  http.StatusNoContent, Codes: []wire.Code{wire.CodeNotFound, wire.CodeAmbiguous, wire.CodeRevision},
		}, rebind),
	}
}

// billingSystems returns the state of each sync that can have services.
func billingSystems(v *fsm.View) (all []*syncstate.State) {
	for run := range syncstate.Runs(v) {
		if run.Reason == fsm.ReasonUnpaid {
			all = append(all, syncstate.ReadRun(v, run.Actor, run.Reason))
		}
	}
	return all
}

// isFoundBy reports whether a search selects the service. clients are the accounts that have the text as their name.
func (s *billingService) isFoundBy(search string, clients []string) bool {
	equal := func(field string) bool { return strings.EqualFold(field, search) }
	return search == "" || slices.ContainsFunc([]string{s.ID, s.Client, s.State, s.Name, s.VM, s.VMName, s.Match}, equal) ||
		actors.IsCalled(s.Actor, search) || slices.Contains(clients, s.Client)
}

func listServices(ctx context.Context, f api.Fleet, in *listServicesInput) (*feature.Output[wire.Page[billingService]], error) {
	view := f.View()
	var clients []string
	if in.Search != "" {
		clients = shared.AccountsNamed(view, in.Search, api.ReadsEmail(ctx))
	}
	list := func(after string) iter.Seq[billingService] {
		return func(yield func(billingService) bool) {
			for _, state := range billingSystems(view) {
				for o, s := range state.ServicesAfter(after) {
					out := billingService{
						Actor: state.Actor, ID: s.ID, Client: s.Client, State: s.State, Name: s.Name, VM: s.VM, Match: string(s.Match), key: o.ID,
						Addresses: strings.Fields(s.Addresses),
					}
					if vm, known := view.VM(s.VM); known && s.WasBoundTo(vm) { // otherwise, the id may be another customer's now
						out.VMName = vm.Name
					}
					if out.isFoundBy(in.Search, clients) && !yield(out) {
						return
					}
				}
			}
		}
	}
	page, err := api.Paginate(in.PageInput, "service", list, func(s billingService) string { return s.key },
		func(s billingService) billingService { return s })
	return &feature.Output[wire.Page[billingService]]{Body: page}, err
}

func rebind(ctx context.Context, f api.Fleet, in *rebindInput) (*struct{}, error) {
	actor, err := systemNamed(f.View(), "query.actor", in.Actor)
	if err != nil {
		return nil, err
	}
	var op fsm.Op
	var systems []string
	for _, state := range billingSystems(f.View()) {
		if s, known := state.Service(in.ID); known && (actor == "" || actor == state.Actor) {
			s.Unbind()
			op, systems = state.PutService(s), append(systems, state.Actor)
		}
	}
	switch {
	case len(systems) == 0:
		return nil, api.Refuse(wire.CodeNotFound, "there is no service %q; palisade billing services lists them", in.ID)
	case len(systems) > 1:
		return nil, api.Refuse(wire.CodeAmbiguous, "%s each have a service %q; choose one with --actor",
			strings.Join(systems, " and "), in.ID)
	}
	_, err = f.Propose(ctx, in.WriteInput, op, api.Fields{})
	return &struct{}{}, err
}
