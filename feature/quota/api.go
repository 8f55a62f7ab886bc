package quota

import (
	"cmp"
	"context"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/feature/internal/stored"
	"github.com/palisade/palisade/feature/quota/internal/ledger"
	"github.com/palisade/palisade/feature/quota/internal/state"
	"github.com/palisade/palisade/feature/quota/internal/statements"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/state/objects"
	"github.com/palisade/palisade/internal/state/objects/shared"
	"github.com/palisade/palisade/internal/state/tenancy"
)

const path = "/v1/quotas"

// handlers has the handlers of the routes.
type handlers struct {
	now     func() time.Time // the fleet's clock
	tenancy *tenancy.Reader
	archive *statements.Archive

	remainders remainders
}

func (a *handlers) routes() []api.Route {
	on := func(method, below, id, summary string) api.Operation {
		o := api.Operation{
			Method: method, Path: path + below, ID: id, Summary: summary, Scope: fsm.ScopeViewer, Billing: true,
			Codes: []wire.Code{wire.CodeNotFound, wire.CodeVMNotFound, wire.CodeAmbiguous},
		}
		if method != http.MethodGet {
			o.Scope, o.Codes = fsm.ScopeOperator, append(o.Codes, wire.CodeConflict, wire.CodeRevision, wire.CodeUpgrade)
		}
		return o
	}
	extend := on(http.MethodPost, "/{id}/additions", "add-traffic", "Add traffic to the present period of a quota")
	extend.Scope = fsm.ScopeSupport
	return []api.Route{
		api.Handle(on(http.MethodGet, "", "list-quotas", "List the traffic quotas, with what is used of them"), a.list),
		api.Handle(on(http.MethodGet, "/{id}", "get-quota", "Show a traffic quota and its present period"), a.get),
		api.Handle(on(http.MethodPut, "/{id}", "put-quota", "Set the traffic quota of a VM or an account; what is used stays"), a.put),
		api.Handle(on(http.MethodDelete, "/{id}", "delete-quota", "Remove a traffic quota, and the block that it has made"), a.remove),
		api.Handle(extend, a.add),
		api.Handle(on(http.MethodPost, "/{id}/reset", "reset-quota", "Begin a new period of a quota now"), a.reset),
		api.Handle(on(http.MethodGet, "/{id}/periods", "quota-periods", "Show the last 13 periods of a quota, by day"), a.periods),
		api.Handle(on(http.MethodGet, "/{id}/periods.csv", "quota-periods-csv", "Get the last 13 periods of a quota as CSV"), a.periodsCSV),
		api.Handle(on(http.MethodGet, "/{id}/changes", "quota-changes", "Show the history of terms, owners and purchases"), a.changes),
	}
}

// trafficQuota is a quota as the API shows it.
type trafficQuota struct {
	ID      string           `json:"id" example:"vm:vm101"`
	VM      string           `json:"vm,omitempty"`
	Name    string           `json:"name,omitempty" doc:"Of the VM"`
	Account string           `json:"account,omitempty"`
	Terms   state.QuotaTerms `json:"terms"`
	Period  quotaPeriod      `json:"period" doc:"The present one. Lists have only its times, used and allowed"`
	Refused string           `json:"refused,omitempty" hide:"quotes" doc:"Why its limit or block could not be made"`

	Revision uint64 `json:"revision" doc:"For If-Match"`
	Tag      string `json:"tag" required:"false" doc:"What this caller gave as tag when it set the terms; empty for other callers"`
}

func showQuota(q *state.Quota, caller string, p quotaPeriod) trafficQuota {
	p.Days = nil
	out := trafficQuota{ID: q.ID, VM: q.VM, Name: q.Name, Account: q.Account, Terms: q.QuotaTerms, Period: p, Refused: q.Reached.Refused}
	out.Revision, out.Tag = q.Revision(), q.Tag.ShownTo(caller)
	if q.VM == "" {
		out.ID = state.OfAccount + q.Account
	}
	return out
}

func (q *trafficQuota) percent() float64 {
	return 100 * float64(q.Period.Used) / float64(q.Period.Allowed)
}

type output = feature.Output[trafficQuota]

func (a *handlers) present(ctx context.Context, f api.Fleet, q *state.Quota) *output {
	return &output{Body: showQuota(q, f.Caller(ctx), a.history(ctx, f, q, 1)[0])}
}

type quotaList struct {
	Items  []trafficQuota    `json:"items" nullable:"false"`
	Silent []wire.SilentNode `json:"silent" nullable:"false" doc:"Nodes that did not answer: traffic that they have counted may be missing"`
}

type listInput struct {
	Account string `query:"account" maxLength:"255" doc:"Only the quotas of this account and its VMs"`
	Near    int    `query:"near" minimum:"0" maximum:"1000" doc:"Only those of which at least this percentage is used, the highest first"`
}

func (a *handlers) list(ctx context.Context, f api.Fleet, in *listInput) (*feature.Output[quotaList], error) {
	answers := stored.Ask(ctx, f, 0, ledger.AskUsed, ledger.UsedQuestion{Account: in.Account})
	sums := addUp(answers.Of)
	view, now, out := f.View(), a.now(), quotaList{Items: []trafficQuota{}, Silent: answers.Silent}
	for _, q := range state.LoadAll(view) {
		if view.IsArchived(q.VM) {
			continue
		}
		if p := q.PeriodAt(now); shared.LastReplacement(view, q.VM) == q.VM && (in.Account == "" || q.Owner == in.Account) {
			out.Items = append(out.Items, showQuota(q, f.Caller(ctx), quotaPeriod{
				Start: p.Start, End: p.End, Used: usedOf(q, sums, now), Allowed: q.Allowed(p), Incomplete: []string{},
			}))
		}
	}
	slices.SortFunc(out.Items, func(a, b trafficQuota) int { return cmp.Compare(a.ID, b.ID) })
	if in.Near > 0 {
		out.Items = slices.DeleteFunc(out.Items, func(q trafficQuota) bool { return q.percent() < float64(in.Near) })
		slices.SortStableFunc(out.Items, func(a, b trafficQuota) int { return cmp.Compare(b.percent(), a.percent()) })
	}
	return &feature.Output[quotaList]{Body: out}, nil
}

// requestID names a quota in a request.
type requestID string

type idInput struct {
	ID requestID `path:"id" maxLength:"300" doc:"vm: and the id or unique name of a VM, or account: and an account"`
}

// find returns the quota that a request names. It has no revision if it is not set yet.
func (in requestID) find(f api.Fleet, view *fsm.View) (*state.Quota, error) {
	var id string
	account, isAccount := strings.CutPrefix(string(in), state.OfAccount)
	switch name, isVM := strings.CutPrefix(string(in), objects.OfVM); {
	case isVM:
		vm, err := f.ResolveVM("id", name)
		if err != nil {
			return nil, err
		}
		id, account = objects.OfVM+vm.ID, ""
	case isAccount && account != "":
		id = state.AccountID(account)
	default:
		return nil, api.RefuseField("path.id", string(in), "want vm:NAME or account:NAME")
	}
	if q, known := state.Load(view, id); known {
		return q, nil
	}
	q := &state.Quota{Account: account}
	q.Identify(view, id, nil)
	return q, nil
}

// existing is like find, but returns an error if the quota is not set.
func (in requestID) existing(f api.Fleet, view *fsm.View) (*state.Quota, error) {
	q, err := in.find(f, view)
	if err != nil || q.Revision() != 0 {
		return q, err
	}
	hint := ""
	if vm, known := view.VM(state.VMOf(q.ID)); known && vm.Owner != "" {
		if _, set := state.Load(view, state.AccountID(vm.Owner)); set {
			hint = ", but its account has one; name the account instead"
		}
	}
	return nil, api.Refuse(wire.CodeNotFound, "%s has no quota%s", api.Echo(string(in)), hint)
}

func (a *handlers) get(ctx context.Context, f api.Fleet, in *idInput) (*output, error) {
	q, err := in.ID.existing(f, f.View())
	if err != nil {
		return nil, err
	}
	return a.present(ctx, f, q), nil
}

type periodList struct {
	Items []quotaPeriod `json:"items" nullable:"false" doc:"The present one first"`
}

func (a *handlers) periods(ctx context.Context, f api.Fleet, in *idInput) (*feature.Output[periodList], error) {
	q, err := in.ID.existing(f, f.View())
	if err != nil {
		return nil, err
	}
	return &feature.Output[periodList]{Body: periodList{a.history(ctx, f, q, state.KeptPeriods)}}, nil
}

type csvOutput struct {
	ContentType string `header:"Content-Type"`
	Body        []byte
}

func (a *handlers) periodsCSV(ctx context.Context, f api.Fleet, in *idInput) (*csvOutput, error) {
	all, err := a.periods(ctx, f, in)
	if err != nil {
		return nil, err
	}
	return &csvOutput{"text/csv; charset=utf-8", asCSV(all.Body.Items)}, nil
}
