package profiles

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/agent/kit/reconcile"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/state/objects/shared"
	"github.com/palisade/palisade/internal/util/text"
)

// checkFrozen returns the problem that names accounts whose frozen contact data may be out of date, and the leader's loop that finds them.
func checkFrozen(n *feature.Node) (feature.Loop, feature.Problem) {
	var found atomic.Value                                  // the text of the problem, a string
	check := func(context.Context) (time.Duration, error) { //nolint:unparam // the signature of Loop.Reconcile
		found.Store(describeOutdated(n.View()))
		return reconcile.Idle, nil
	}
	run := func(ctx context.Context) error {
		defer found.Store("")
		return reconcile.Loop{Node: n, Kinds: []string{kindProfile.Name()}, Pause: time.Second, Reconcile: check}.Run(ctx)
	}
	return feature.Loop{Name: "frozen", Run: run}, feature.Problem{
		Code: "contact_frozen", Severity: fsm.Warning,
		Advice: "Mails may go to a former address. Review the list of palisade account frozen. Add --keep ACCOUNT for deliberate edits, then --release --all.",
		Look:   func(time.Time) string { s, _ := found.Load().(string); return s },
	}
}

func describeOutdated(view *fsm.View) string {
	var accounts []string
	for _, p := range kindProfile.Each(outdatedProfiles.Objects(view, outdated)) {
		accounts = append(accounts, p.Account)
	}
	if len(accounts) == 0 {
		return ""
	}
	slices.Sort(accounts)
	return fmt.Sprintf("newer contact data is ignored for %s, because an earlier import or edit overrides it: %s",
		accountCount(len(accounts)), text.FirstFew(accounts, 10, ", "))
}

// onlyFrozen returns those of the fields that are frozen.
func (p *profile) onlyFrozen(fields fieldSet) []string {
	return slices.DeleteFunc(slices.Clone(fields), func(name string) bool { return !p.isFrozen(name) })
}

type frozenProfile struct {
	Account string   `json:"account"`
	Fields  []string `json:"fields" nullable:"false" doc:"They override billing, but are not known to be deliberate edits"`
	Differs []string `json:"differs,omitempty" doc:"Those of the fields for which billing has sent another value"`
	Email   string   `json:"email" doc:"The stored address"`
}

type frozenProfiles struct {
	Items []frozenProfile `json:"items" nullable:"false" doc:"By account"`
}

func listFrozen(ctx context.Context, f api.Fleet, in *api.ReadInput) (*feature.Output[frozenProfiles], error) {
	view, _, err := f.Read(ctx, *in)
	if err != nil {
		return nil, err
	}
	return &feature.Output[frozenProfiles]{Body: frozenProfiles{allFrozen(view)}}, nil
}

func allFrozen(view *fsm.View) []frozenProfile {
	all := []frozenProfile{}
	for _, p := range kindProfile.All(view) {
		if fields := p.onlyFrozen(p.SetByStaff); len(fields) > 0 {
			all = append(all, frozenProfile{Account: p.Account, Fields: fields, Differs: p.onlyFrozen(p.Differs), Email: p.Email})
		}
	}
	slices.SortFunc(all, func(a, b frozenProfile) int { return strings.Compare(a.Account, b.Account) })
	return all
}

type frozenDecision struct {
	Accounts []string `json:"accounts,omitempty" maxItems:"5000"`
	All      bool     `json:"all,omitempty" doc:"In place of accounts: all that have frozen fields"`
	Keep     bool     `json:"keep,omitempty" doc:"true: the fields count as deliberate edits; false: as imported"`
}

type resolveInput struct{ Body frozenDecision }

type resolvedProfiles struct {
	Resolved int `json:"resolved" doc:"The number of accounts"`
}

// resolveFrozen gives frozen fields the origin that staff name. It changes no value, and no other field.
func resolveFrozen(ctx context.Context, f api.Fleet, in *resolveInput) (*feature.Output[resolvedProfiles], error) {
	if byAccount := len(in.Body.Accounts) > 0; byAccount == in.Body.All {
		return nil, api.Refuse(wire.CodeInvalid, "name either accounts, or all")
	}
	view, err := f.ReadStrong(ctx)
	if err != nil {
		return nil, err
	}
	accounts, decided := in.Body.Accounts, fromImport
	if in.Body.Keep {
		decided = fromEdit
	}
	if in.Body.All {
		for _, p := range allFrozen(view) {
			accounts = append(accounts, p.Account)
		}
	}
	var ops []fsm.Op
	for _, account := range slices.Compact(slices.Sorted(slices.Values(accounts))) {
		old, _ := kindProfile.Object(view, shared.ProfileID(account))
		p, _ := kindProfile.Decode(old)
		p.Changed = nil
		for _, name := range p.onlyFrozen(p.SetByStaff) {
			p.setOrigin(name, decided)
		}
		if len(p.Changed) == 0 {
			return nil, api.Refuse(wire.CodeNotFound, "account %.255q has no frozen contact data; nothing was changed", account)
		}
		ops = append(ops, kindProfile.Put(old.ID, p, old))
	}
	return &feature.Output[resolvedProfiles]{Body: resolvedProfiles{len(ops)}}, commit(ctx, f, "", ops)
}
