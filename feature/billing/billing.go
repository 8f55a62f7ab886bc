// Package billing sets how many accounts a billing system can block within an hour, and reports those that have reached this limit: their
// query may be wrong, or their token stolen. The API counts and refuses, see api.BillingRateOf. The package also reports syncs that have
// refused lines or stopped, because nobody reads the output of a cron job. And it gives VMs the addresses of their services.
package billing

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/agent/kit/reconcile"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/internal/state/actors"
	"github.com/palisade/palisade/internal/state/syncstate"
	"github.com/palisade/palisade/internal/state/tenancy"
)

// checkEvery is the pause between two checks of what callers have blocked.
const checkEvery = 5 * time.Second

// New returns the feature.
func New() feature.Feature {
	subcommands := map[string]any{"account": &commands{}}
	return feature.Feature{Name: "billing", Commands: &billingCommands{}, Subcommands: subcommands, Describe: describe, New: parts}
}

func parts(n feature.Node) feature.Parts {
	var reached atomic.Value // the text of the problem, a string
	var past tenancy.Reader
	var leads atomic.Bool
	check := func(context.Context) (time.Duration, error) { //nolint:unparam // the signature of Loop.Reconcile
		view := n.View()
		if !hasBillingCallers(view) {
			reached.Store("")
			return reconcile.Idle, nil
		}
		reached.Store(problem(view, &past, time.Now()))
		return checkEvery, nil
	}
	servicesLoop, serviceProblems := checkServices(&n)
	addressesLoop, addressProblem := assignAddresses(&n)
	return feature.Parts{
		Leading: []feature.Loop{{Name: "limit", Run: func(ctx context.Context) error {
			leads.Store(true)
			defer leads.Store(false)
			defer reached.Store("")
			return reconcile.Loop{Node: &n, Events: changesCaller, Pause: checkEvery, Reconcile: check}.Run(ctx)
		}}, servicesLoop, addressesLoop, endResoldBlocks(&n, &past)},
		Problems: append([]feature.Problem{{
			Code: "billing_limit", Severity: fsm.Warning,
			Advice: "If these blocks are intended, run palisade billing admit, or raise the limit with palisade account limit. " +
				"If not, correct the query, or run palisade billing forget for a caller that no longer reports. " +
				"If its token is stolen, delete that, and lift what it has blocked.",
			Look: func(time.Time) string {
				if !leads.Load() {
					return ""
				}
				text, _ := reached.Load().(string)
				return cmp.Or(stoppedByLimit(n.View()), text)
			},
		}, {
			Code: "sync_refused", Severity: fsm.Warning,
			Advice: "A customer who has paid may still be blocked, or the reverse. Correct the refused lines, and run the sync again.",
			Look: func(time.Time) string {
				if !leads.Load() { // one node of the fleet is enough
					return ""
				}
				return refusedSyncs(n.View())
			},
		}, {
			Code: "sync_stopped", Severity: fsm.Warning,
			Advice: "Payments and suspensions may not take effect. Check the billing system's cron job, log and token. " +
				"If the sync is no longer used, run palisade billing forget.",
			Look: func(now time.Time) string {
				if !leads.Load() {
					return ""
				}
				return stoppedSyncs(n.View(), now)
			},
		}, addressProblem}, serviceProblems...),
		Routes:   slices.Concat(routes(), syncRoutes(), serviceRoutes(), accountRoutes(), admitRoutes()),
		VMDetail: api.Detail(detail),
	}
}

func changesCaller(e *fsm.Event) bool { return e.Token != nil || e.User != nil }

func hasBillingCallers(v *fsm.View) bool {
	for t := range v.Tokens("") {
		if t.Scope == fsm.ScopeBilling {
			return true
		}
	}
	for u := range v.Users("") {
		if u.Scope == fsm.ScopeBilling {
			return true
		}
	}
	return false
}

// problem names the callers with the scope billing that have reached the limit, "" if there are none. The problem also ends when the token
// or user is deleted.
func problem(v *fsm.View, past *tenancy.Reader, now time.Time) string {
	var out []string
	blocked := api.BlockedByBilling(v, past.FormerOwners(v, now.Add(-time.Hour)), now)
	limit := sync.OnceValue(func() int { return api.BillingRateOf(v).AccountsPerHour }) // slow: it counts the accounts of all VMs
	for _, actor := range slices.Sorted(maps.Keys(blocked)) {
		if now.Sub(syncstate.ReadRun(v, actor, fsm.ReasonUnpaid).Limit.ExceededAt) < time.Hour { // an admin knows of it
			continue
		}
		if n := len(blocked[actor]); syncstate.ScopeOf(v, actor) == fsm.ScopeBilling && n >= limit() {
			out = append(out, fmt.Sprintf("%s has blocked %d accounts for unpaid within an hour, which is the limit", actor, n))
		}
	}
	return strings.Join(out, "; ")
}

// refusedSyncs says what the last syncs have refused, "" if all were clean. Syncs of tokens that were deleted do not count.
func refusedSyncs(v *fsm.View) string {
	var out []string
	for run := range syncstate.Runs(v) {
		if run.Refusal != "" && !run.TokenDeleted(v) {
			out = append(out, fmt.Sprintf("the last sync of %s for %s: %s", actors.Name(run.Actor), run.Reason, run.Refusal))
		}
	}
	return strings.Join(out, "; ")
}
