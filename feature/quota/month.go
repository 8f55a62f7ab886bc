package quota

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/palisade/palisade/feature"
	"github.com/palisade/palisade/feature/internal/usage"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi"
)

const monthLayout = "2006-01"

// askMonth asks a node for one row for each VM and owner, with the traffic of the month that begins at a time.
const askMonth fsm.Question[time.Time, rowsAnswer] = "traffic_of_month"

// month answers askMonth.
func (m *meter) month(_ context.Context, begin time.Time) *rowsAnswer {
	p := period{begin, begin.AddDate(0, 1, 0)}
	return withLedger(m, func(l *ledger) rowsAnswer {
		out, places := rowsAnswer{Damaged: l.damaged}, map[rowKey]int{}
		for r := range l.since(begin) {
			if !p.has(r.from()) {
				continue
			}
			key := rowKey{VM: r.VM, Owner: r.Owner, From: begin.UnixMilli()}
			if _, known := places[key]; !known {
				places[key], out.Rows = len(out.Rows), append(out.Rows, row{rowKey: key})
			}
			sum := &out.Rows[places[key]]
			sum.traffic, sum.Gap = sum.plus(r.traffic), cmp.Or(sum.Gap, r.Gap)
		}
		return out
	})
}

type monthInput struct {
	Month string `query:"month" pattern:"^[0-9]{4}-(0[1-9]|1[0-2])$" example:"2026-11" doc:"By UTC; the present one if empty"`
}

// trafficOfMonth is the public traffic of all VMs in a month.
type trafficOfMonth struct {
	Month      string        `json:"month"`
	Counting   bool          `json:"counting" doc:"Nodes count public traffic now. They do as soon as the fleet has a quota"`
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
	Incomplete string `json:"incomplete,omitempty" doc:"Why some of its traffic is missing"`
}

func monthUsage(ctx context.Context, f httpapi.Fleet, in *monthInput) (*feature.Output[trafficOfMonth], error) {
	month := cmp.Or(in.Month, time.Now().UTC().Format(monthLayout))
	begin, _ := time.Parse(monthLayout, month) // the pattern has checked it
	answered, silent, err := httpapi.AskAll(ctx, f, askMonth, begin, "")
	if err != nil {
		return nil, err
	}
	answers := map[string]*rowsAnswer{}
	for _, a := range answered {
		answers[a.Node] = a.Answer
	}
	out := sumMonth(f.View(), begin, answers)
	for _, s := range silent {
		out.Incomplete = append(out.Incomplete, fmt.Sprintf("%s: %s", s.Node, s.Why))
	}
	return &feature.Output[trafficOfMonth]{Body: out}, nil
}

// sumMonth adds up the answers to askMonth.
func sumMonth(view *fsm.View, begin time.Time, answers map[string]*rowsAnswer) trafficOfMonth {
	out := trafficOfMonth{Month: begin.Format(monthLayout), Counting: usage.Wanted(view), Items: []trafficOfVM{}}
	out.Incomplete = lostOf(view, period{begin, begin.AddDate(0, 1, 0)}, answers)
	places := map[rowKey]int{}
	for _, a := range answers {
		for _, r := range a.Rows {
			if _, known := places[r.rowKey]; !known {
				places[r.rowKey], out.Items = len(out.Items), append(out.Items, trafficOfVM{Account: r.Owner, VM: r.VM})
			}
			sum := &out.Items[places[r.rowKey]]
			sum.In, sum.Out, sum.Incomplete = sum.In+r.In, sum.Out+r.Out, cmp.Or(sum.Incomplete, r.Gap)
			if vm, known := view.VM(r.VM); known {
				sum.Name = vm.Name
			}
		}
	}
	slices.SortFunc(out.Items, func(a, b trafficOfVM) int { return cmp.Or(cmp.Compare(a.Account, b.Account), cmp.Compare(a.VM, b.VM)) })
	return out
}
