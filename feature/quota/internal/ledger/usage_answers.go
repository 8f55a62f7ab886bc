package ledger

import (
	"context"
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
func (rd *Reader) Totals(dir *filestore.Dir, _ struct{}) *usage.Totals {
	view, now := rd.Node.View(), rd.Node.Now()
	all := rd.RowsSince(dir, usage.Begin(incident.TrafficMonth, now))
	if all == nil {
		return nil
	}
	out := &usage.Totals{Of: map[string]usage.Sum{}, FirstOwners: map[string]string{}}
	for _, kind := range []string{incident.TrafficDay, incident.TrafficMonth} {
		sum := usage.Sum{Begin: usage.Begin(kind, now), Bytes: map[string]map[string]uint64{}}
		for _, r := range all.Rows {
			if r.Start().Before(sum.Begin) {
				continue
			}
			vm := shared.LastReplacement(view, r.VM)
			sum.Add(r.Owner, vm, r.In+r.Out)
			if r.FirstOwner != "" {
				out.FirstOwners[vm] = r.FirstOwner
			}
		}
		out.Of[kind] = sum
	}
	return out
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
