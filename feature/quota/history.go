package quota

import (
	"bytes"
	"cmp"
	"context"
	"encoding/csv"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi"
	"github.com/palisade/palisade/internal/restrict"
)

// quotaPeriod is the public traffic of one period.
type quotaPeriod struct {
	Start      time.Time  `json:"start"`
	End        time.Time  `json:"end"`
	In         uint64     `json:"bytes_in" doc:"To the VMs, under all owners"`
	Out        uint64     `json:"bytes_out"`
	Used       uint64     `json:"used" doc:"The bytes that count by the present terms, of the present owner"`
	Allowed    uint64     `json:"allowed" doc:"By the present terms, with the traffic that was added in the period"`
	Incomplete []string   `json:"incomplete" nullable:"false" hide:"quotes" doc:"Why traffic may be missing; empty if none is"`
	Days       []quotaDay `json:"days,omitempty" nullable:"false"`
}

// quotaDay is the public traffic of one VM under one owner.
type quotaDay struct {
	Day   string `json:"day" example:"2026-01-31" doc:"In the quota's zone"`
	VM    string `json:"vm"`
	Owner string `json:"owner,omitempty" doc:"At that time"`
	In    uint64 `json:"bytes_in"`
	Out   uint64 `json:"bytes_out"`
}

// history asks all nodes, and returns the last periods of a quota, the present one first.
func history(ctx context.Context, f httpapi.Fleet, q *quota, count int) ([]quotaPeriod, error) {
	now := time.Now()
	periods := q.lastPeriods(now, count)
	question := rowsQuestion{VMs: q.VMs, Account: q.Account, Since: periods[len(periods)-1].start}
	answers, silent, err := httpapi.AskAll(ctx, f, askRows, question, "")
	if err != nil {
		return nil, err
	}
	rows := map[string]*rowsAnswer{}
	for _, a := range answers {
		rows[a.Node] = a.Answer
	}
	var out []quotaPeriod
	for _, p := range periods {
		sum := q.sum(f.View(), p, rows)
		for _, s := range silent {
			sum.Incomplete = append(sum.Incomplete, fmt.Sprintf("%s: %s", s.Node, s.Why))
		}
		out = append(out, sum)
	}
	out[0].Used = q.atLeast(q.keyAt(now), out[0].Used)
	out[0].Incomplete = append(out[0].Incomplete, q.uncounted(f.View())...)
	return out, nil
}

func (q *quota) lastPeriods(now time.Time, count int) []period {
	periods := []period{q.periodAt(now)}
	for len(periods) < count {
		periods = append(periods, q.periodAt(periods[len(periods)-1].start.Add(-time.Millisecond)))
	}
	return periods
}

// sum adds up the rows that the nodes have of a period.
func (q *quota) sum(view *fsm.View, p period, answers map[string]*rowsAnswer) quotaPeriod {
	out := quotaPeriod{Start: p.start, End: p.end, Allowed: q.allowed(p), Incomplete: lostOf(view, p, answers)}
	days, owners := map[quotaDay]traffic{}, traffic{}
	for node, a := range answers {
		for i := range a.Rows {
			r := &a.Rows[i]
			if !p.has(r.from()) {
				continue
			}
			day := quotaDay{Day: r.from().In(q.location()).Format(time.DateOnly), VM: r.VM, Owner: r.Owner}
			days[day], out.In, out.Out = days[day].plus(r.traffic), out.In+r.In, out.Out+r.Out
			if q.isOwners(r) {
				owners = owners.plus(r.traffic)
			}
			if r.Gap != "" {
				out.Incomplete = append(out.Incomplete, fmt.Sprintf("%s: VM %s: %s", node, r.VM, r.Gap))
			}
		}
	}
	for day, t := range days {
		day.In, day.Out = t.In, t.Out
		out.Days = append(out.Days, day)
	}
	slices.SortFunc(out.Days, func(a, b quotaDay) int {
		return cmp.Or(cmp.Compare(a.Day, b.Day), cmp.Compare(a.VM, b.VM), cmp.Compare(a.Owner, b.Owner))
	})
	slices.Sort(out.Incomplete)
	out.Used, out.Incomplete = q.counted(owners), slices.Compact(out.Incomplete)
	return out
}

// lostOf says which sums of nodes are lost for a period.
func lostOf(view *fsm.View, p period, answers map[string]*rowsAnswer) []string {
	lost := []string{}
	for node, a := range answers {
		for _, day := range a.Damaged {
			if dayOf(p.start) <= day && day <= dayOf(p.end) {
				lost = append(lost, fmt.Sprintf("%s: its file for %s is damaged", node, day))
			}
		}
	}
	for n := range view.Nodes() {
		if n.State == fsm.NodeRetired && n.RetiredAt.After(p.start) {
			lost = append(lost, n.ID+": it was retired, with what it had counted")
		}
	}
	slices.Sort(lost)
	return lost
}

// uncounted names the VMs whose traffic is not counted now.
func (q *quota) uncounted(view *fsm.View) (reasons []string) {
	vms := slices.Collect(view.VMsOf(q.Account))
	if vm, known := view.VM(q.vm); known {
		vms = []*fsm.VM{vm}
	}
	for _, vm := range vms {
		why := restrict.Unseen(view, vm.NICs...)
		if p, passive := view.Passive(vm.Node); passive {
			why = p.Why()
		}
		if why != "" {
			reasons = append(reasons, fmt.Sprintf("VM %s is not counted: %s", vm.ID, why))
		}
	}
	return reasons
}

// asCSV returns a line for each day. A period without days that is incomplete has one line, too.
func asCSV(periods []quotaPeriod) []byte {
	lines := [][]string{{"period_start", "period_end", "day", "vm", "owner", "bytes_in", "bytes_out", "incomplete"}}
	for _, p := range slices.Backward(periods) {
		if len(p.Days) == 0 && len(p.Incomplete) > 0 {
			p.Days = []quotaDay{{}}
		}
		for _, d := range p.Days {
			lines = append(lines, []string{
				p.Start.Format(time.RFC3339), p.End.Format(time.RFC3339), d.Day, inert(d.VM), inert(d.Owner),
				strconv.FormatUint(d.In, 10), strconv.FormatUint(d.Out, 10), strconv.FormatBool(len(p.Incomplete) > 0),
			})
		}
	}
	var out bytes.Buffer
	_ = csv.NewWriter(&out).WriteAll(lines) // a buffer takes all
	return out.Bytes()
}

// inert keeps a spreadsheet from taking a text for a formula.
func inert(s string) string {
	if s != "" && strings.ContainsRune("=+-@\t\r", rune(s[0])) {
		return "'" + s
	}
	return s
}
