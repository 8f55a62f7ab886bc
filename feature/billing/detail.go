package billing

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"time"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/internal/state/syncstate"
)

// vmBilling is the document "billing" in the details of a VM.
type vmBilling struct {
	Services []vmService `json:"services" nullable:"false" hide:"billing"`
}

type vmService struct {
	Actor      string    `json:"actor" doc:"The billing system's token or user"`
	ID         string    `json:"id" doc:"The service's id in the billing system"`
	Client     string    `json:"client,omitempty" doc:"The client's account"`
	State      string    `json:"state" enum:"active,suspended,ended" doc:"The last reported state"`
	Bound      bool      `json:"bound" doc:"false: the service names this VM, but the VM may be another customer's"`
	ReportedAt time.Time `json:"reported_at" doc:"When the service was last reported, by the billing system's clock. If reports have begun to leave it out: when it last changed"`
}

// detail returns the services that have or name a VM. Those of earlier customers with its id are left out.
func detail(_ context.Context, f api.Fleet, vm *fsm.VM) *vmBilling {
	var out vmBilling
	view := f.View()
	for o, s := range syncstate.ServicesOf(view, vm.ID) {
		bound := s.VM == vm.ID && s.WasBoundTo(vm) && s.Match != syncstate.Unmatched
		names := (s.Name == vm.ID || s.VM == vm.ID) && s.State != syncstate.Ended && s.Match != syncstate.Reassigned
		if !bound && !names {
			continue
		}
		run, at := syncstate.RunOf(view, o), s.QueriedAt
		if s.State != syncstate.Ended && !s.Missing && run.QueriedAt.After(at) {
			at = run.QueriedAt
		}
		out.Services = append(out.Services,
			vmService{Actor: run.Actor, ID: s.ID, Client: s.Client, State: s.State, Bound: bound, ReportedAt: at})
	}
	if len(out.Services) == 0 {
		return nil
	}
	return &out
}

// describe returns the lines of "palisade vm show".
func describe(document json.RawMessage, date func(time.Time) string) (facts []feature.Fact) {
	var d vmBilling
	if json.Unmarshal(document, &d) != nil {
		return nil
	}
	for _, s := range d.Services {
		line := fmt.Sprintf("%s of client %s: %s, reported %s by %s", s.ID, cmp.Or(s.Client, "-"), s.State, date(s.ReportedAt), s.Actor)
		if !s.Bound {
			line += "; not bound to this VM"
		}
		facts = append(facts, feature.Fact{Name: "service", Text: line})
	}
	return facts
}
