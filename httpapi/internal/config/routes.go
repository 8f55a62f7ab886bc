// Package config exports the fleet's configuration, compares a file with it, and applies the file in one transaction. See DESIGN.md.
package config

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/state/fleetconfig"
)

const (
	maxAttempts    = 4
	receiptTimeout = 5 * time.Second
)

// errStale means that the fleet has changed while a plan was made.
var errStale = errors.New("the plan is out of date")

// Resource answers the routes below /v1/config.
type Resource struct {
	*api.Shared
	resources func(*api.Shared) []api.Route
}

// New returns the resource. resources returns the routes for settings, protected prefixes and blocks.
func New(shared *api.Shared, resources func(*api.Shared) []api.Route) *Resource {
	return &Resource{Shared: shared, resources: resources}
}

// Routes returns the routes of the resource.
func (r *Resource) Routes() []api.Route {
	post := func(verb, summary string) api.Operation {
		return api.Operation{
			Method: http.MethodPost, Path: "/v1/config/" + verb, ID: verb + "-config", Summary: summary, Scope: fsm.ScopeAdmin,
			Codes:   []wire.Code{wire.CodeConflict, wire.CodeRevision, wire.CodeUpgrade, wire.CodeTooMany},
			MaxBody: fleetconfig.MaxBytes, Secret: true, NoSideEffects: true,
		}
	}
	return []api.Route{
		api.NewRoute(api.Operation{
			Method: http.MethodGet, Path: "/v1/config", ID: "export-config", Summary: "Export the fleet's configuration", Scope: fsm.ScopeAdmin,
		}, r.export),
		api.NewRoute(post("diff", "Say what applying a configuration would change"), r.diff),
		api.NewRoute(post("apply", "Apply a configuration, completely or not at all"), r.apply),
	}
}

func (r *Resource) export(ctx context.Context, in *api.ReadInput) (*api.StateOutput[fleetconfig.ConfigExport], error) {
	view, headers, err := r.KnownView(ctx, *in)
	if err != nil {
		return nil, err
	}
	out := fleetconfig.ConfigExport{Config: map[string]json.RawMessage{}}
	for _, s := range r.newPlanner(view).sections {
		entries := fleetconfig.Values{}
		for _, name := range s.names(view) {
			e, table := s.get(view, name), s.table(name)
			for _, key := range s.Ignored {
				delete(e.values, key)
			}
			table.Secrets = e.secrets
			entries[name], out.Tables = merge(s.Explicit, e.values), append(out.Tables, table)
		}
		if len(entries) == 0 {
			continue
		}
		var content any = entries
		if s.Only != "" {
			content = entries[s.Only]
		}
		if out.Config[s.Name], err = json.Marshal(content); err != nil {
			return nil, err
		}
	}
	return &api.StateOutput[fleetconfig.ConfigExport]{ReadHeaders: headers, Body: out}, nil
}

type planInput struct{ Body fleetconfig.ConfigRequest }

type planOutput = api.BodyOutput[fleetconfig.ConfigPlan]

func (r *Resource) plan(ctx context.Context, request *fleetconfig.ConfigRequest) (*planner, error) {
	view, err := r.latest(ctx)
	if err != nil {
		return nil, err
	}
	p := r.newPlanner(view)
	return p, p.plan(ctx, request)
}

func (r *Resource) latest(ctx context.Context) (*fsm.View, error) {
	view, err := r.StrongView(ctx)
	if err != nil {
		return nil, api.Refuse(wire.CodeNoQuorum, "a configuration can't be compared with the fleet without a quorum; nothing was changed")
	}
	return view, nil
}

func (r *Resource) diff(ctx context.Context, in *planInput) (*planOutput, error) {
	p, err := r.plan(ctx, &in.Body)
	if err != nil {
		return nil, err
	}
	plan, _ := p.describe()
	return &planOutput{Body: plan}, nil
}

// apply needs no idempotency key, because a repeated request finds nothing left to do.
func (r *Resource) apply(ctx context.Context, in *planInput) (*planOutput, error) {
	for range maxAttempts {
		if out, err := r.applyOnce(ctx, &in.Body); !errors.Is(err, errStale) {
			return out, err
		}
	}
	return nil, api.Refuse(wire.CodeRevision, "somebody else keeps changing the configuration; nothing was changed, try again")
}

func (r *Resource) applyOnce(ctx context.Context, request *fleetconfig.ConfigRequest) (*planOutput, error) {
	p, err := r.plan(ctx, request)
	if err != nil {
		return nil, err
	}
	plan, conflicts := p.describe()
	switch {
	case request.Plan != "" && request.Plan != plan.ID && len(plan.Changes) > 0:
		return nil, api.Refuse(wire.CodeRevision, "the fleet or the file has changed since that diff; nothing was changed, make a new diff")
	case request.Plan == "" && !request.Overwrite && len(conflicts) > 0:
		return nil, conflicts.problem(wire.CodeConflict)
	}
	if problem := p.remember(ctx); problem != nil {
		return nil, problem
	}
	if len(p.draft.ops) == 0 {
		return &planOutput{Body: plan}, nil
	}
	result, err := r.commit(ctx, p, run{Index: p.base.Index(), Plan: plan.ID, Changes: len(plan.Changes)})
	if err != nil {
		return nil, err
	}
	var blocks []string
	for _, item := range result.Items {
		if item.Block != nil && item.Block.State == fsm.BlockActive && item.Block.Index == result.Index {
			blocks = append(blocks, item.Block.ID)
		}
	}
	if len(blocks) > 0 { // a node writes the whole batch to its kernel at once, so some of the blocks stand for all
		plan.Unconfirmed = r.Fleet().Unconfirmed(ctx, blocks[:min(len(blocks), fsm.MaxQueryBlocks)], result.Index, receiptTimeout)
	}
	return &planOutput{Body: plan}, nil
}

// commit commits the draft, or returns errStale.
func (r *Resource) commit(ctx context.Context, p *planner, summary run) (fsm.Result, error) {
	lastRun, found := kindRun.Object(p.base, runID)
	if !found { // only a write of an existing object can have a condition
		if _, err := r.Propose(ctx, api.WriteInput{}, kindRun.Put(runID, run{}, nil), nil); err != nil {
			return fsm.Result{}, err
		}
		return fsm.Result{}, errStale
	}
	// New entries and protected prefixes have no revision that the batch could check, so they are compared as late as possible.
	view, err := r.latest(ctx)
	if err != nil {
		return fsm.Result{}, err
	}
	if p.fingerprint(view) != p.fingerprint(p.base) {
		return fsm.Result{}, errStale
	}
	batch := p.draft.batch(p.base)
	batch.Ops = append([]fsm.Op{kindRun.Replace(runID, summary, lastRun)}, batch.Ops...)
	result, err := r.Commit(ctx, "", batch)
	switch refused := refusalOf(result); {
	case refused == nil:
		return result, err
	case refused.Code == fsm.CodeRevision || refused.Code == fsm.CodeNotFound:
		return result, errStale
	default:
		return result, api.Refusal(refused, nil)
	}
}
