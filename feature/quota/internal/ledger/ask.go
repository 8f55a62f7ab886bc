package ledger

import (
	"cmp"
	"slices"
	"time"

	"github.com/palisade/palisade/feature/quota/internal/bill"
	"github.com/palisade/palisade/feature/quota/internal/state"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/node/filestore"
)

// AskUsed asks a node what it has counted for each quota in the present period, and AskRows for its rows of one quota.
const (
	AskUsed fsm.Question[UsedQuestion, UsedAnswer] = "quota_used"
	AskRows fsm.Question[RowsQuestion, RowsAnswer] = "quota_rows"
)

// UsedQuestion can limit AskUsed to the quotas that one account owns.
type UsedQuestion struct {
	Account string `json:"account,omitempty"`
}

// UsedAnswer is the answer to AskUsed.
type UsedAnswer struct {
	Of map[string]NodeSum `json:"of"` // by the id of the quota; those without traffic on the node are missing
}

// NodeSum is one node's share of a quota. It names its period and owner, because the node's state or clock may differ from the leader's.
type NodeSum struct {
	Key state.SumKey `json:"key"`
	bill.Traffic
}

// RowsSince returns the rows of a ledger from a time on. It returns nil, which is no answer, if the ledger can't be read.
func (rd *Reader) RowsSince(dir *filestore.Dir, since time.Time) *RowsAnswer {
	e, err := rd.Extract(dir, since)
	if err != nil {
		return nil
	}
	return &RowsAnswer{Rows: rd.withFirstOwners(e.Rows(since)), Gaps: rd.gapsSince(e, since), Damaged: e.damaged}
}

// withFirstOwners sets row.FirstOwner.
func (rd *Reader) withFirstOwners(rows []Row) []Row {
	view := rd.Node.View()
	for i, r := range rows {
		if r.Owner == "" {
			rows[i].FirstOwner = state.FirstOwner(view, rd.Past.Read(view).Periods(r.VM), r.RowKey)
		}
	}
	return rows
}

// JoinRows adds up the rows that have the same key.
func JoinRows(rows []Row) (joined []Row) {
	places := map[state.RowKey]int{}
	for _, r := range rows {
		if _, known := places[r.RowKey]; !known {
			places[r.RowKey] = len(joined)
			joined = append(joined, Row{RowKey: r.RowKey})
		}
		sum := &joined[places[r.RowKey]]
		sum.Traffic, sum.Waived, sum.Gap = sum.Plus(r.Traffic), sum.Waived.Plus(r.Waived), cmp.Or(r.Gap, sum.Gap)
	}
	return joined
}

// RowsQuestion selects the rows of some VMs or of an account.
type RowsQuestion struct {
	VMs     []string  `json:"vms"`
	Account string    `json:"account"`
	Since   time.Time `json:"since"`
}

// RowsAnswer is the answer to AskRows and AskMonth.
type RowsAnswer struct {
	Rows    []Row    `json:"rows"`
	Gaps    []Gap    `json:"gaps"`
	Damaged []string `json:"damaged"` // days whose sums can't be read
}

// rows answers AskRows.
func (rd *Reader) rows(dir *filestore.Dir, question RowsQuestion) *RowsAnswer {
	q := state.Quota{VMs: question.VMs, Account: question.Account}
	return rd.selectRows(dir, question.Since, q.Has)
}

// DamagedDays returns the days whose pages can't be read.
func (a *RowsAnswer) DamagedDays() []string { return a.Damaged }

// AskMonth asks a node for one row for each VM and owner, with the traffic of the month that begins at a time.
const AskMonth fsm.Question[time.Time, RowsAnswer] = "traffic_of_month"

// month answers AskMonth.
func (rd *Reader) month(dir *filestore.Dir, begin time.Time) *RowsAnswer {
	p, all := bill.Period{Start: begin, End: begin.AddDate(0, 1, 0)}, rd.RowsSince(dir, begin)
	if all == nil {
		return nil
	}
	rows := slices.DeleteFunc(all.Rows, func(r Row) bool { return !p.Has(r.Start()) })
	for _, g := range all.Gaps {
		if g.Touches(p) {
			rows = append(rows, Row{RowKey: state.RowKey{VM: g.VM, Owner: g.Owner}, Gap: g.Why})
		}
	}
	for i := range rows {
		rows[i].From = begin.UnixMilli()
	}
	return &RowsAnswer{Rows: JoinRows(rows), Damaged: all.Damaged}
}
