package billing

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/state/actors"
	"github.com/palisade/palisade/internal/state/syncstate"
)

const syncsPath = "/v1/billing/syncs"

type billingSync struct {
	Actor         string    `json:"actor" doc:"The token or user that runs the sync"`
	Reason        string    `json:"reason" doc:"Reason of its blocks"`
	LastRun       time.Time `json:"last_run,omitzero" doc:"When it last ran. For a list of debtors, this can be up to 15 minutes early"`
	Due           time.Time `json:"due,omitzero" doc:"When it counts as stopped unless it runs again; missing if it is not regular"`
	Problem       string    `json:"problem,omitempty" doc:"What its last run has refused"`
	Stopped       int       `json:"stopped,omitempty" doc:"The hourly limit has stopped a run that would have blocked this many accounts"`
	SharesClients bool      `json:"shares_clients,omitempty" doc:"It shares accounts with the other billing systems that have this setting"`
	TrustsNames   bool      `json:"trusts_names,omitempty" doc:"It may set owners and addresses of VMs that it matches by name"`

	TrustsAddresses bool `json:"trusts_addresses,omitempty" doc:"The addresses that it reports give anti-spoofing and the suspension page"`

	Admitted int `json:"admitted,omitempty" doc:"Number of admitted debtors that are not blocked yet. Its next run blocks those that it still names"`
}

type billingSyncs struct {
	Items []billingSync `json:"items" nullable:"false" doc:"One for each caller and reason"`
}

type forgetInput struct {
	api.WriteInput
	Actor  string `query:"actor" required:"true" maxLength:"255" doc:"The token or user that ran the sync" example:"token:billing"`
	Reason string `query:"reason" default:"unpaid" maxLength:"64" doc:"Reason of its blocks"`
}

func syncRoutes() []api.Route {
	return []api.Route{
		api.Get(syncsPath, "list-billing-syncs", "List the syncs, with their last run and problems", api.ScopeInfrastructure,
			func(_ context.Context, f api.Fleet, _ *struct{}) (*feature.Output[billingSyncs], error) {
				return &feature.Output[billingSyncs]{Body: billingSyncs{syncsWithAdmitted(f.View(), f.Now())}}, nil
			}),
		api.Handle(api.Operation{
			Method: http.MethodDelete, Path: syncsPath, ID: "forget-billing-sync", Scope: fsm.ScopeAdmin, Status: http.StatusNoContent,
			Summary: "Forget the schedule, problems and services of a sync that is no longer used; its blocks stay",
			Codes:   []wire.Code{wire.CodeNotFound, wire.CodeRevision},
		}, forgetSync),
	}
}

func syncsOf(v *fsm.View) []billingSync {
	all := []billingSync{}
	for run := range syncstate.Runs(v) {
		if run.ReplacedBy != "" {
			continue
		}
		problems := slices.DeleteFunc([]string{describeStop(&run), run.Refusal}, func(text string) bool { return text == "" })
		all = append(all, billingSync{
			Actor: run.Actor, Reason: run.Reason, LastRun: run.LastRun(), Due: run.Schedule.Due(), Problem: strings.Join(problems, "; "),
			Stopped: run.Limit.Stopped, SharesClients: run.SharesClients, TrustsNames: run.TrustsNames, TrustsAddresses: run.TrustsAddresses,
		})
	}
	return all
}

func forgetSync(ctx context.Context, f api.Fleet, in *forgetInput) (*struct{}, error) {
	actor, err := systemNamed(f.View(), "query.actor", in.Actor)
	if err != nil {
		return nil, err
	}
	state := syncstate.Read(f.View(), actor, in.Reason)
	if state.Revision == 0 {
		return nil, api.Refuse(wire.CodeNotFound, "%q has no sync for %q; palisade billing syncs lists them", in.Actor, in.Reason)
	}
	deletions := state.StoreDebtors(nil)
	for _, s := range state.Services() {
		deletions = append(deletions, state.DeleteService(s.ID))
	}
	for ops := range slices.Chunk(deletions, fsm.MaxBatchOps) {
		if _, err := f.Propose(ctx, api.WriteInput{}, fsm.Batch{Ops: ops}, api.Fields{}); err != nil {
			return nil, err
		}
	}
	state.Run = syncstate.Run{Actor: state.Actor, Reason: state.Reason, Parts: state.Parts, ReplacedBy: state.ReplacedBy}
	_, err = f.Propose(ctx, in.WriteInput, state.Claim(), api.Fields{})
	return &struct{}{}, err
}

// stoppedSyncs names the regular syncs that are overdue, "" if there are none. Syncs of deleted tokens count too: deleting the wrong token
// is one way to stop a sync by accident.
func stoppedSyncs(v *fsm.View, now time.Time) string {
	out := waitingTokens(v)
	for _, s := range syncsOf(v) {
		if !s.Due.IsZero() && now.After(s.Due) {
			out = append(out, fmt.Sprintf("the regular sync of %s for %s has not run since %s", actors.Name(s.Actor), s.Reason,
				s.LastRun.UTC().Format("2006-01-02 15:04 MST")))
		}
	}
	return strings.Join(out, "; ")
}
