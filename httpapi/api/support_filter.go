package api

import (
	"cmp"
	"math"
	"net/netip"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/bans"
)

// Limits of a filter that the scope support makes. All of its senders together are no more than one such prefix of each family.
const (
	supportFilterBits4, supportFilterBits6 = 24, 48
	longestSupportFilter                   = 30 * 24 * time.Hour
)

func (r supportRules) addFilter(op fsm.AddBlock) error {
	switch {
	case !op.Target.IsIncoming(), !op.BySupport:
		return r.refuse("block anything but senders, with a filter for one VM or account")
	case op.Reason == fsm.ReasonLegal:
		return r.refuse("use the reason legal")
	case op.ConfirmWithin != 0: // that would override the refusal to shut out senders whom another filter allows
		return r.refuse("use confirm_within")
	}
	end := r.endOf(op.EndsAt, op.Duration)
	if op.Duration != 0 && op.StartsAt.After(r.now) {
		end = op.StartsAt.Add(op.Duration)
	}
	return r.checkFilter(op.From, op.ExceptFrom, end)
}

// editFilter checks a filter as it would be after a change. An operator may have widened it since it was made.
func (r supportRules) editFilter(b *fsm.Block, op fsm.PatchBlock) error {
	switch {
	case !b.BySupport:
		return r.refuse("change a block, except a filter that this role has made")
	case op.StartsAt != nil, op.Confirm:
		return r.refuse("move the start of a filter, or confirm it")
	}
	return r.checkFilter(cmp.Or(op.From, b.From), op.ExceptFrom, *cmp.Or(op.EndsAt, &b.EndsAt))
}

func (r supportRules) checkFilter(from, exceptFrom *fsm.Senders, end time.Time) error {
	switch {
	case from == nil, exceptFrom != nil:
		return r.refuse("close a port to all but some senders")
	case from.List != "":
		return r.refuse("keep out a list")
	case !fitsSupportFilter(from.Prefixes):
		return r.refuse("keep out more than a /24 (IPv6: a /48) with one filter")
	case end.IsZero(), end.Sub(r.now) > longestSupportFilter:
		return r.refuse("make a filter that does not end within 30 days")
	}
	return nil
}

func fitsSupportFilter(senders []netip.Prefix) bool {
	var used4, used6 float64 // as parts of the limit
	for _, p := range senders {
		if v4, translated := bans.BehindNAT64(p); translated && !v4.IsValid() {
			return false
		} else if translated {
			p = v4
		}
		if p.Addr().Is4() {
			used4 += math.Ldexp(1, supportFilterBits4-p.Bits())
		} else {
			used6 += math.Ldexp(1, supportFilterBits6-p.Bits())
		}
	}
	return used4 <= 1 && used6 <= 1
}
