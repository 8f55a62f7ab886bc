package quota

import (
	"cmp"
	"context"
	"maps"
	"net/http"
	"slices"
	"time"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/feature/internal/stored"
	"github.com/palisade/palisade/feature/internal/usage"
	"github.com/palisade/palisade/feature/quota/internal/ledger"
	"github.com/palisade/palisade/feature/quota/internal/statements"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/node/nodereport"
)

const (
	daysPath = "/v1/traffic-days"
	// maxVMLinesWithDays limits the answer for an account in which thousands of VMs have their own quotas.
	maxVMLinesWithDays = 20
	// maxOwnersAskedFor limits the questions about a VM that has changed hands often. With more owners, the whole invoice is computed once.
	maxOwnersAskedFor = 3
	// The customer page waits customerNodeTimeout for a node, and customerTimeout in all. Then it says that traffic may be missing.
	customerNodeTimeout, customerTimeout = 1500 * time.Millisecond, 4 * time.Second
)

func (a *handlers) daysRoute() api.Route {
	return api.Handle(api.Operation{
		Method: http.MethodGet, Path: daysPath, ID: "traffic-days", Scope: fsm.ScopeViewer, Billing: true,
		Summary: "Break down the invoice lines of a VM or an account by day and by VM",
		Codes:   []wire.Code{wire.CodeVMNotFound, wire.CodeAmbiguous},
	}, a.days)
}

type daysInput struct {
	Month   string `query:"month" pattern:"^[0-9]{4}-(0[1-9]|1[0-2])$" example:"2026-11" doc:"The periods that begin in it; the present periods if empty"`
	Account string `query:"account" maxLength:"255" doc:"The lines of this account"`
	VM      string `query:"vm" maxLength:"255" doc:"An id or a unique name: the lines with traffic of this VM, or of those that it has replaced. A deleted VM needs its id"`
}

func (a *handlers) days(ctx context.Context, f api.Fleet, in *daysInput) (*feature.Output[wire.TrafficDays], error) {
	if in.Account == "" && in.VM == "" {
		return nil, api.RefuseField("query.account", "", "give an account, a vm or both")
	}
	q := a.newDaysQuery(f, in.Account, in.Month, statements.SlowTimeout)
	if in.VM == "" {
		return &feature.Output[wire.TrafficDays]{Body: q.answer(q.ofAccount(ctx))}, nil
	}
	vm, unresolved := feature.VMID(f, "vm", in.VM)
	lines := q.ofVM(ctx, cmp.Or(vm, in.VM)) // a deleted VM still has bills
	if unresolved != nil && len(lines) == 0 && len(a.tenancy.Read(q.view).Periods(in.VM)) == 0 {
		return nil, unresolved
	}
	return &feature.Output[wire.TrafficDays]{Body: q.answer(lines)}, nil
}

// customerDays implements api.TrafficDays.
func (a *handlers) customerDays(ctx context.Context, f api.Fleet, account, month string) *wire.TrafficDays {
	if account == "" { // that would select all accounts
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, customerTimeout)
	defer cancel()
	q := a.newDaysQuery(f, account, month, customerNodeTimeout)
	return new(q.answer(q.ofAccount(ctx)))
}

// daysQuery answers one request, from one state and for one time.
type daysQuery struct {
	*handlers
	fleet  api.Fleet
	view   *fsm.View
	chosen statements.Selection
	limit  time.Duration // for the answer of a node
}

func (a *handlers) newDaysQuery(f api.Fleet, account, month string, limit time.Duration) *daysQuery {
	chosen := statements.Selection{Month: month, Account: account, Now: a.now()}
	return &daysQuery{handlers: a, fleet: f, view: f.View(), chosen: chosen, limit: limit}
}

func (q *daysQuery) index(chosen statements.Selection) *statements.LineIndex {
	return statements.NewLineIndex(q.view, q.tenancy, chosen)
}

func (q *daysQuery) answer(lines []wire.TrafficLine) wire.TrafficDays {
	slices.SortFunc(lines, func(a, b wire.TrafficLine) int {
		return cmp.Or(cmp.Compare(a.Account, b.Account), cmp.Compare(a.VM, b.VM), a.Start.Compare(b.Start))
	})
	return wire.TrafficDays{Counting: usage.Wanted(q.view), Lines: append([]wire.TrafficLine{}, lines...)}
}

// breakDown asks the nodes for the lines of an index, and returns those that keep selects.
func (q *daysQuery) breakDown(ctx context.Context, index *statements.LineIndex, keep func(statements.LineKey) bool) []wire.TrafficLine {
	var answers *stored.Answers[statements.LinesAnswer]
	if about, ok := index.Subject(); ok {
		answers = stored.AskAbout(ctx, q.fleet, stored.Scope{About: about, Limit: q.limit}, statements.AskLines, index.Selection)
	} else {
		answers = stored.Ask(ctx, q.fleet, q.limit, statements.AskLines, index.Selection)
	}
	var closed *statements.ClosedLines
	if index.Month != "" {
		closed = statements.ReadClosed(ctx, q.archive, q.view, index.Selection)
	}
	return index.BreakDown(answers, closed, keep)
}

// ofAccount returns all lines of the chosen account.
func (q *daysQuery) ofAccount(ctx context.Context) []wire.TrafficLine {
	index := q.index(q.chosen)
	index.Breakdown = &statements.Breakdown{OnlyAccounts: len(index.VMsWithQuotas()) > maxVMLinesWithDays}
	lines := q.breakDown(ctx, index, func(statements.LineKey) bool { return true })
	if !index.Breakdown.OnlyAccounts {
		return lines
	}
	slices.SortStableFunc(lines, func(a, b wire.TrafficLine) int { return cmp.Compare(b.Used, a.Used) })
	largest, places := q.chosen, map[statements.LineKey]int{}
	for i := range lines {
		if lines[i].VM != "" && len(places) < maxVMLinesWithDays {
			largest.VMs, places[keyOfLine(&lines[i])] = append(largest.VMs, lines[i].VM), i
		}
	}
	if len(places) == 0 {
		return lines
	}
	slices.Sort(largest.VMs)
	largest.Breakdown = &statements.Breakdown{}
	for _, line := range q.breakDown(ctx, q.index(largest), func(k statements.LineKey) bool { _, found := places[k]; return found }) {
		lines[places[keyOfLine(&line)]] = line // with its totals, which may have grown since the first question
	}
	return lines
}

func keyOfLine(l *wire.TrafficLine) statements.LineKey {
	return statements.LineKey{Account: l.Account, VM: l.VM, Start: l.Start.UnixMilli()}
}

// ofVM returns the lines that have traffic of a VM. It first finds them, because nodes that never had the VM can have shares of them.
func (q *daysQuery) ofVM(ctx context.Context, vm string) (lines []wire.TrafficLine) {
	index := q.index(q.chosen)
	vms := index.WithPredecessors(vm)
	scope := stored.Scope{About: nodereport.Subject{VMs: vms}, Limit: q.limit}
	keys := index.LinesWith(vms, stored.AskAbout(ctx, q.fleet, scope, ledger.AskRows, q.chosen.RowsQuestion(vms)).Of)
	byAccount := map[string][]string{} // the VMs of the lines; "" for a line of the whole account
	for k := range keys {
		byAccount[k.Account] = append(byAccount[k.Account], k.VM)
	}
	chosen := q.chosen
	chosen.Breakdown = &statements.Breakdown{VMs: vms}
	if len(byAccount) > maxOwnersAskedFor {
		return q.breakDown(ctx, q.index(chosen), func(k statements.LineKey) bool { return keys[k] })
	}
	for _, account := range slices.Sorted(maps.Keys(byAccount)) {
		chosen.Account, chosen.VMs = account, slices.Compact(slices.Sorted(slices.Values(byAccount[account])))
		if slices.Contains(chosen.VMs, "") {
			chosen.VMs = nil
		}
		lines = append(lines, q.breakDown(ctx, q.index(chosen), func(k statements.LineKey) bool { return keys[k] && k.Account == account })...)
	}
	return lines
}
