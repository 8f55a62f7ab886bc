package ledger

import (
	"context"
	"slices"
	"time"

	"github.com/palisade/palisade/feature/internal/usage"
	"github.com/palisade/palisade/feature/quota/internal/bill"
	"github.com/palisade/palisade/feature/quota/internal/state"
	"github.com/palisade/palisade/internal/node/filestore"
	"github.com/palisade/palisade/internal/state/incident"
	"github.com/palisade/palisade/internal/state/objects/shared"
)

// This file answers the questions of other features.

// Totals answers usage.AskPublic.
func (rd *Reader) Totals(dir *filestore.Dir, question usage.TotalsQuestion) *usage.Totals {
	view, now := rd.Node.View(), rd.Node.Now()
	all, err := rd.talliesAt(dir, now)
	if err != nil {
		return nil
	}
	out := &usage.Totals{Of: map[string]usage.Sum{}, FirstOwners: map[string]string{}}
	for _, kind := range []string{incident.TrafficDay, incident.TrafficMonth} {
		out.Of[kind] = usage.Sum{Begin: usage.Begin(kind, now), Bytes: map[string]map[string]uint64{}}
	}
	latest := map[string]int64{} // by VM: the beginning of the row that has given it its first owner
	for t := range all.all {
		vm := shared.LastReplacement(view, t.vm) // a VM has the traffic of those that it has replaced
		if !asksFor(question, vm, t.owner) {
			continue
		}
		for _, total := range out.Of {
			if sums := t.since(total.Begin.UnixMilli()); len(sums) > 0 {
				total.Add(t.owner, vm, sums[0].In+sums[0].Out)
			}
		}
		if t.owner != "" {
			continue
		}
		periods := rd.Past.Read(view).Periods(t.vm)
		for row := range t.rowsSince(max(out.Of[incident.TrafficMonth].Begin.UnixMilli(), latest[vm])) {
			if first := state.FirstOwner(view, periods, row); first != "" {
				out.FirstOwners[vm], latest[vm] = first, row.From
			}
		}
	}
	return out
}

// asksFor reports whether a question needs the traffic of a VM with an owner.
func asksFor(q usage.TotalsQuestion, vm, owner string) bool {
	return len(q.VMs) == 0 && q.Account == "" || slices.Contains(q.VMs, vm) || owner != "" && owner == q.Account
}

func (rd *Reader) ownExtract(since time.Time) (*Extract, error) {
	own, err := rd.Store.Own()
	if err != nil {
		return nil, err
	}
	return rd.Extract(own, since)
}

// OwnRows answers usage.AskLedger.
func (rd *Reader) OwnRows(_ context.Context, since time.Time) *[]usage.Row {
	e, err := rd.ownExtract(since)
	if err != nil {
		return nil
	}
	var all []usage.Row
	for _, r := range JoinRows(e.Rows(since)) {
		all = append(all, usage.Row{VM: r.VM, Owner: r.Owner, From: r.Start(), In: r.In, Out: r.Out})
	}
	return &all
}

func quarterOf(slot int) int { return slot / int(usage.Quarter/SlotTime) }

// Quarters answers usage.AskQuarters.
func (rd *Reader) Quarters(_ context.Context, since time.Time) *[]usage.Bytes {
	now := rd.Node.Now()
	e, err := rd.ownExtract(since)
	if err != nil || now.Sub(since) > state.LongestPeriod {
		return nil
	}
	var all []usage.Bytes
	for quarter := quarterOf(SlotOf(since)); quarter <= quarterOf(SlotOf(now)); quarter++ {
		var sum bill.Traffic
		for _, p := range e.pages {
			sum = sum.Plus(p.QuarterHours[quarter])
		}
		all = append(all, usage.Bytes(sum))
	}
	return &all
}
