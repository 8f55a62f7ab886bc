package statements

import (
	"net/netip"
	"slices"
	"time"

	"github.com/palisade/palisade/feature/quota/internal/bill"
	"github.com/palisade/palisade/internal/state/tenancy"
)

// serviceTimes returns, for the chosen lines, the times in which their accounts had one of their VMs.
func (s *LineIndex) serviceTimes() map[LineKey][]bill.Period {
	spans := map[LineKey][]bill.Period{}
	history := s.Tenancy.Read(s.View)
	vms := s.sourceVMs()
	switch {
	case s.VMs != nil:
	case s.Account != "":
		vms = history.VMsOf(s.Account, netip.Prefix{})
	default:
		for vm := range history.All() {
			vms = append(vms, vm)
		}
	}
	slices.Sort(vms) // in this order, the lookups in the state hit the processor's cache
	for _, vm := range vms {
		for _, p := range history.Periods(vm) {
			if !s.overlaps(p.Owner, p.Owner) {
				continue
			}
			for k, part := range s.linesDuring(vm, p.Owner, during(s.span, &p)) {
				spans[k] = append(spans[k], part)
			}
		}
	}
	return spans
}

func mergePeriods(spans []bill.Period) (merged []bill.Interval) {
	slices.SortFunc(spans, func(a, b bill.Period) int { return a.Start.Compare(b.Start) })
	for _, p := range spans {
		if n := len(merged); n > 0 && !p.Start.After(merged[n-1].End) {
			merged[n-1].End = bill.Later(merged[n-1].End, p.End.UTC())
		} else {
			merged = append(merged, bill.Interval{Start: p.Start.UTC(), End: p.End.UTC()})
		}
	}
	return merged
}

// ServicePeriods returns Service for PercentilesOf.
func (l *InvoiceLine) ServicePeriods() (spans []bill.Period) {
	for _, i := range l.Service {
		spans = append(spans, bill.Period(i))
	}
	return spans
}

// during cuts a period to a tenancy.
func during(p bill.Period, t *tenancy.Period) bill.Period {
	if t.Earlier {
		return p.Within(time.Time{}, t.Until)
	}
	return p.Within(t.At, t.Until)
}
