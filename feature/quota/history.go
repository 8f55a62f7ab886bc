package quota

import (
	"bytes"
	"cmp"
	"context"
	"encoding/csv"
	"slices"
	"strconv"
	"time"

	"github.com/palisade/palisade/feature/internal/stored"
	"github.com/palisade/palisade/feature/quota/internal/bill"
	"github.com/palisade/palisade/feature/quota/internal/ledger"
	"github.com/palisade/palisade/feature/quota/internal/state"
	"github.com/palisade/palisade/feature/quota/internal/statements"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/internal/util/text"
)

// quotaPeriod is the public traffic of one period.
type quotaPeriod struct {
	Start      time.Time  `json:"start"`
	End        time.Time  `json:"end"`
	In         uint64     `json:"bytes_in" doc:"To the VMs, under all owners"`
	Out        uint64     `json:"bytes_out"`
	WaivedIn   uint64     `json:"waived_in" doc:"Bytes that are not billed, such as those of attacks. They are not part of bytes_in"`
	WaivedOut  uint64     `json:"waived_out"`
	Used       uint64     `json:"used" doc:"The bytes that count by the present terms, of the present owner"`
	Allowed    uint64     `json:"allowed" doc:"By the present terms, with the traffic that was added in the period"`
	Incomplete []string   `json:"incomplete" nullable:"false" hide:"quotes" doc:"Why traffic may be missing; empty if none is"`
	Days       []quotaDay `json:"days,omitempty" nullable:"false"`
}

// quotaDay is the public traffic of one VM under one owner.
type quotaDay struct {
	Day       string `json:"day" example:"2026-01-31" doc:"In the quota's zone"`
	VM        string `json:"vm"`
	Owner     string `json:"owner,omitempty" doc:"At that time"`
	In        uint64 `json:"bytes_in"`
	Out       uint64 `json:"bytes_out"`
	WaivedIn  uint64 `json:"waived_in" doc:"Bytes that are not billed, such as those of attacks. They are not part of bytes_in"`
	WaivedOut uint64 `json:"waived_out"`
}

// history asks the nodes that have counted for a quota, and returns the last periods, the present one first.
func (a *handlers) history(ctx context.Context, f api.Fleet, q *state.Quota, count int) []quotaPeriod {
	now, limit := a.now(), statements.SlowTimeout
	if count == 1 {
		limit = 0 // the nodes have these pages in memory
	}
	periods := q.LastPeriods(now, count)
	question := ledger.RowsQuestion{VMs: q.VMs, Account: q.Account, Since: periods[len(periods)-1].Start}
	answers := stored.AskAbout(ctx, f, stored.Scope{About: q.Subject(), Limit: limit}, ledger.AskRows, question)
	out := sumPeriods(q, f.View(), periods, answers)
	out[0].Used = q.AtLeast(q.KeyAt(now), out[0].Used)
	return out
}

// sumPeriods adds up the answers to AskRows. The first period is the present one.
func sumPeriods(q *state.Quota, view *fsm.View, periods []bill.Period, answers *stored.Answers[ledger.RowsAnswer]) (out []quotaPeriod) {
	lost := statements.LossesOf(view, answers, (*ledger.RowsAnswer).DamagedDays)
	for _, p := range periods {
		out = append(out, sumPeriod(q, p, answers.Of, lost))
	}
	out[0].Incomplete = append(out[0].Incomplete, lost.OfQuota(q)...)
	return out
}

// sumPeriod adds up the rows that the nodes have of a period.
func sumPeriod(q *state.Quota, p bill.Period, answers map[string]*ledger.RowsAnswer, lost *statements.Losses) quotaPeriod {
	out := quotaPeriod{Start: p.Start, End: p.End, Allowed: q.Allowed(p), Incomplete: lost.In(p)}
	days, owners := map[quotaDay]bill.Share{}, bill.Traffic{}
	for node, a := range answers {
		for _, g := range a.Gaps {
			if g.Touches(p) {
				out.Incomplete = append(out.Incomplete, node+": "+g.Text())
			}
		}
		for i := range a.Rows {
			r := &a.Rows[i]
			if !p.Has(r.Start()) {
				continue
			}
			day := quotaDay{Day: r.Start().In(q.Location()).Format(time.DateOnly), VM: r.VM, Owner: r.Owner}
			days[day], out.In, out.Out = days[day].Add(r.Share()), out.In+r.In, out.Out+r.Out
			out.WaivedIn, out.WaivedOut = out.WaivedIn+r.Waived.In, out.WaivedOut+r.Waived.Out
			if q.OwnerOf(r.RowKey, r.FirstOwner) == q.Owner {
				owners = owners.Plus(r.Traffic)
			}
			if r.Gap != "" {
				out.Incomplete = append(out.Incomplete, node+": "+r.GapText())
			}
		}
	}
	for day, t := range days {
		day.In, day.Out, day.WaivedIn, day.WaivedOut = t.In, t.Out, t.Waived.In, t.Waived.Out
		out.Days = append(out.Days, day)
	}
	slices.SortFunc(out.Days, func(a, b quotaDay) int {
		return cmp.Or(cmp.Compare(a.Day, b.Day), cmp.Compare(a.VM, b.VM), cmp.Compare(a.Owner, b.Owner))
	})
	slices.Sort(out.Incomplete)
	out.Used, out.Incomplete = q.Counted(owners), slices.Compact(out.Incomplete)
	return out
}

// asCSV returns a line for each day. A period without days that is incomplete has one line, too.
func asCSV(periods []quotaPeriod) []byte {
	lines := [][]string{{"period_start", "period_end", "day", "vm", "owner", "bytes_in", "bytes_out", "incomplete", "waived_in", "waived_out"}}
	for _, p := range slices.Backward(periods) {
		if len(p.Days) == 0 && len(p.Incomplete) > 0 {
			p.Days = []quotaDay{{}}
		}
		for _, d := range p.Days {
			lines = append(lines, []string{
				p.Start.Format(time.RFC3339), p.End.Format(time.RFC3339), d.Day, text.SpreadsheetCell(d.VM), text.SpreadsheetCell(d.Owner),
				strconv.FormatUint(d.In, 10), strconv.FormatUint(d.Out, 10), strconv.FormatBool(len(p.Incomplete) > 0),
				strconv.FormatUint(d.WaivedIn, 10), strconv.FormatUint(d.WaivedOut, 10),
			})
		}
	}
	var out bytes.Buffer
	_ = csv.NewWriter(&out).WriteAll(lines) // a buffer takes all
	return out.Bytes()
}
