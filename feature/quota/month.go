package quota

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/feature/internal/stored"
	"github.com/palisade/palisade/feature/internal/usage"
	"github.com/palisade/palisade/feature/quota/internal/bill"
	"github.com/palisade/palisade/feature/quota/internal/ledger"
	"github.com/palisade/palisade/feature/quota/internal/state"
	"github.com/palisade/palisade/feature/quota/internal/statements"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/internal/state/objects"
	"github.com/palisade/palisade/internal/state/objects/shared"
)

type monthInput struct {
	Month string `query:"month" pattern:"^[0-9]{4}-(0[1-9]|1[0-2])$" example:"2026-11" doc:"By UTC; the present one if empty"`
}

// trafficOfMonth is the public traffic of all VMs in a month.
type trafficOfMonth struct {
	Month      string        `json:"month"`
	Counting   bool          `json:"counting" doc:"Nodes count public traffic now. See /v1/traffic-counting"`
	Items      []trafficOfVM `json:"items" nullable:"false" doc:"By account and VM"`
	Incomplete []string      `json:"incomplete" nullable:"false" hide:"quotes" doc:"Why traffic of any VM may be missing"`
}

// trafficOfVM is the public traffic of a VM while one account had it.
type trafficOfVM struct {
	Account    string `json:"account,omitempty"`
	VM         string `json:"vm"`
	Name       string `json:"name,omitempty" doc:"Of the VM, if the fleet still knows it"`
	In         uint64 `json:"bytes_in"`
	Out        uint64 `json:"bytes_out"`
	WaivedIn   uint64 `json:"waived_in" doc:"Bytes that are not billed, such as those of attacks. They are not part of bytes_in"`
	WaivedOut  uint64 `json:"waived_out"`
	Added      uint64 `json:"added,omitempty" doc:"Bytes that the account has bought in the month for the VM's quota. Each purchase is in one item"`
	Successor  string `json:"successor,omitempty" doc:"The VM that has replaced this one, as in a reinstallation"`
	Incomplete string `json:"incomplete,omitempty" doc:"Why some of its traffic is missing"`
}

func (a *handlers) monthUsage(ctx context.Context, f api.Fleet, in *monthInput) (*feature.Output[trafficOfMonth], error) {
	month := cmp.Or(in.Month, a.now().UTC().Format(statements.MonthLayout))
	begin, _ := time.Parse(statements.MonthLayout, month) // the pattern has checked it
	view := f.View()
	out := sumMonth(view, begin, a.now(), stored.Ask(ctx, f, statements.SlowTimeout, ledger.AskMonth, begin))
	addSuccessors(out.Items, view)
	addPurchases(out.Items, state.NewJournals(view, a.tenancy, a.now()), bill.Period{Start: begin, End: begin.AddDate(0, 1, 0)})
	return &feature.Output[trafficOfMonth]{Body: out}, nil
}

func addSuccessors(items []trafficOfVM, view *fsm.View) {
	for i, item := range items {
		if present := shared.LastReplacement(view, state.HeirOf(view, item.VM)); present != item.VM {
			items[i].Successor = present
		}
	}
}

// addPurchases sets Added. The journal of a successor repeats the purchases of the VMs before it, so only that one is read, and only once.
func addPurchases(items []trafficOfVM, js *state.Journals, month bill.Period) {
	done := map[state.RowKey]bool{}
	for i, item := range items {
		present := state.RowKey{VM: cmp.Or(item.Successor, item.VM), Owner: item.Account}
		if done[present] {
			continue
		}
		done[present] = true
		for _, bought := range js.UpToDate(objects.OfVM + present.VM).Purchases {
			if bought.Owner == item.Account && month.Has(bought.At) {
				items[i].Added += bought.Bytes
			}
		}
	}
}

// sumMonth adds up the answers to AskMonth.
func sumMonth(view *fsm.View, begin, now time.Time, answers *stored.Answers[ledger.RowsAnswer]) trafficOfMonth {
	out := trafficOfMonth{Month: begin.Format(statements.MonthLayout), Counting: usage.Wanted(view), Items: []trafficOfVM{}}
	p, lost := bill.Period{Start: begin, End: begin.AddDate(0, 1, 0)}, statements.LossesOf(view, answers, (*ledger.RowsAnswer).DamagedDays)
	out.Incomplete = lost.In(p)
	var rows []ledger.Row
	for _, a := range answers.Of {
		rows = append(rows, a.Rows...)
	}
	for vm := range view.VMs("") {
		if out.Counting && p.Has(now) && lost.Uncounted(vm) != "" {
			key := state.RowKey{VM: vm.ID, Owner: vm.Owner, From: begin.UnixMilli()}
			rows = append(rows, ledger.Row{RowKey: key, Gap: "its present traffic is not known"})
		}
	}
	for _, r := range ledger.JoinRows(rows) {
		item := trafficOfVM{Account: r.Owner, VM: r.VM, In: r.In, Out: r.Out, WaivedIn: r.Waived.In, WaivedOut: r.Waived.Out, Incomplete: r.Gap}
		if vm, known := view.VM(r.VM); known {
			item.Name = vm.Name
		}
		out.Items = append(out.Items, item)
	}
	slices.SortFunc(out.Items, func(a, b trafficOfVM) int { return cmp.Or(cmp.Compare(a.Account, b.Account), cmp.Compare(a.VM, b.VM)) })
	return out
}
