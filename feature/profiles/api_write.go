package profiles

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/state/actors"
	"github.com/palisade/palisade/internal/state/objects/shared"
	"github.com/palisade/palisade/internal/state/syncstate"
	"github.com/palisade/palisade/internal/util/text"
)

type profileChanges struct {
	Items     []profileChange `json:"items" nullable:"false" maxItems:"500"`
	CheckOnly bool            `json:"check_only,omitempty" doc:"true: change nothing, and answer what would happen"`
	Import    bool            `json:"import,omitempty" doc:"true: the values are copies, which billing may overwrite. They replace neither staff's nor billing's"`
}

type setInput struct {
	Key  string `header:"Idempotency-Key" maxLength:"255" doc:"For a day, staff's requests with the same key take effect only once"`
	Body profileChanges
}

type profileProblem struct {
	Account string `json:"account"`
	Problem string `json:"problem" doc:"It never repeats a value"`
}

type profilesResult struct {
	Changed   int              `json:"changed" doc:"The number of accounts whose data has changed"`
	Problems  []profileProblem `json:"problems" nullable:"false"`
	Kept      []string         `json:"kept,omitempty" doc:"In an import by staff: the accounts that keep another value, from staff or billing"`
	WithoutVM []string         `json:"without_vm,omitempty" doc:"In an import by staff: the accounts that own no VM, whose ids may be wrong"`
}

func setProfiles(ctx context.Context, f api.Fleet, in *setInput) (*feature.Output[profilesResult], error) {
	view, err := f.ReadStrong(ctx) // billing may just have reported the services to another node
	if err != nil {
		return nil, err
	}
	p := plan{view: view, origin: fromEdit}
	switch {
	case f.Needs(ctx, fsm.ScopeOperator, "") != nil:
		p.origin, p.billing, in.Key = fromBilling, f.Caller(ctx), ""
	case in.Body.Import:
		p.origin = fromImport
	}
	problems := p.addAll(in.Body.Items)
	if len(problems) > 0 && p.billing == "" {
		return nil, api.Refuse(wire.CodeInvalid, "%s (account %q)", problems[0].Problem, problems[0].Account)
	}
	if !in.Body.CheckOnly {
		err = commit(ctx, f, in.Key, p.ops)
	}
	out := profilesResult{Changed: p.changed, Problems: problems, Kept: p.kept}
	if p.origin == fromImport {
		out.WithoutVM = withoutVM(view, in.Body.Items)
	}
	return &feature.Output[profilesResult]{Body: out}, err
}

func withoutVM(view *fsm.View, changes []profileChange) (accounts []string) {
	for _, c := range changes {
		if account := text.Trim(c.Account); !ownsVM(view, account) {
			accounts = append(accounts, account)
		}
	}
	return accounts
}

// addAll plans the changes of a request. An invalid address clears the stored one, which may no longer be the customer's.
func (p *plan) addAll(changes []profileChange) []profileProblem {
	problems, occurrences := []profileProblem{}, map[string]int{}
	for _, c := range changes {
		occurrences[text.Trim(c.Account)]++
	}
	for _, c := range changes {
		err := c.normalize()
		switch {
		case c.Account == "":
		case occurrences[c.Account] > 1:
			err = errors.New("the account occurs more than once")
		default:
			err = cmp.Or(p.add(c), err)
		}
		if err != nil {
			problems = append(problems, profileProblem{Account: c.Account, Problem: err.Error()})
		}
	}
	return problems
}

// commit writes ops in atomic batches. An idempotency key needs the role operator, and at most batchSize ops.
func commit(ctx context.Context, f api.Fleet, key string, ops []fsm.Op) (err error) {
	for some := range slices.Chunk(ops, batchSize) {
		var res fsm.Result
		batch := fsm.Batch{Ops: some, Atomic: true}
		if key == "" {
			res, err = f.Commit(ctx, batch)
		} else {
			res, err = f.Propose(ctx, api.WriteInput{Key: key}, batch, nil)
		}
		if err != nil {
			return err
		}
		for _, r := range slices.Concat(res.Items, []fsm.Result{res}) {
			if r.Err != nil && r.Err.Code != fsm.CodeAborted {
				return api.Refusal(r.Err, api.Fields{})
			}
		}
	}
	return nil
}

type profileErasure struct {
	Accounts []string `json:"accounts,omitempty" maxItems:"500"`
	SentBy   string   `json:"sent_by,omitempty" maxLength:"255" doc:"In place of accounts: all values from this billing system" example:"token:billing"`
}

type eraseInput struct{ Body profileErasure }

type erasedProfiles struct {
	Erased      int `json:"erased" doc:"The number of accounts"`
	StillBilled int `json:"still_billed" doc:"How many of them have a live service, so that billing may send their data again"`
}

func eraseProfiles(ctx context.Context, f api.Fleet, in *eraseInput) (*feature.Output[erasedProfiles], error) {
	view, err := f.ReadStrong(ctx)
	if err != nil {
		return nil, err
	}
	changes, err := in.Body.changes(view)
	if err != nil {
		return nil, err
	}
	p, out := plan{view: view, origin: fromEdit}, erasedProfiles{Erased: len(changes)}
	for _, c := range changes {
		if err := p.add(c); err != nil {
			return nil, err
		}
		if len(syncstate.SystemsBilling(view, c.Account)) > 0 {
			out.StillBilled++
		}
	}
	return &feature.Output[erasedProfiles]{Body: out}, commit(ctx, f, "", p.ops)
}

// changes refuses what has no data, so that a mistyped id is not reported as erased.
func (e *profileErasure) changes(view *fsm.View) (changes []profileChange, err error) {
	if byAccount, bySender := len(e.Accounts) > 0, e.SentBy != ""; byAccount == bySender {
		return nil, api.Refuse(wire.CodeInvalid, "name either accounts, or the billing system that has sent the data")
	}
	for _, account := range slices.Compact(slices.Sorted(slices.Values(e.Accounts))) {
		if _, exists := kindProfile.Object(view, shared.ProfileID(account)); !exists {
			return nil, api.Refuse(wire.CodeNotFound, "account %.255q has no contact data; nothing was erased", account)
		}
		changes = append(changes, profileChange{Account: account, Name: new(""), Email: new(""), Language: new("")})
	}
	if e.SentBy == "" {
		return changes, nil
	}
	sender, err := actors.ResolveSystem(view, e.SentBy)
	if err != nil {
		return nil, api.RefuseField("body.sent_by", e.SentBy, "%s", err)
	}
	for _, p := range kindProfile.All(view) {
		if p.SentBy == sender {
			changes = append(changes, p.withoutBilling())
		}
	}
	if len(changes) == 0 {
		return nil, api.Refuse(wire.CodeNotFound, "%q has sent no contact data; palisade billing syncs lists the billing systems", e.SentBy)
	}
	return changes, nil
}
