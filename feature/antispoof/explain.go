package antispoof

import (
	"context"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"time"

	"github.com/palisade/palisade/enforce/restrict"
	"github.com/palisade/palisade/fsm"
)

// explainWindow is how long after its last packet a source matters for explanations.
const explainWindow = time.Hour

// explain answers restrict.AskSource. Addresses do not say who sends a packet, so it goes by what the VMs here have sent lately.
func (g *antiSpoofer) explain(_ context.Context, src netip.Addr) *restrict.Caveat {
	view := g.view()
	if !src.IsValid() {
		return nil
	}
	if _, passive := view.Passive(g.node); passive {
		return nil
	}
	owners := slices.Collect(view.VMsWithin(netip.PrefixFrom(src, src.BitLen())))
	g.mu.Lock()
	defer g.mu.Unlock()
	var found *restrict.Caveat
	for _, id := range slices.Sorted(maps.Keys(g.bound)) {
		vm, known := view.VM(id)
		if !known {
			continue
		}
		b := g.bound[id]
		owns := slices.Contains(owners, vm) || b.owns(src)
		// A VM that forges another customer's address must not change the verdict on that customer's packets.
		plausible := owns || len(owners) == 0 || slices.ContainsFunc(owners, func(o *fsm.VM) bool { return sameCustomer(vm, o) })
		for _, s := range g.histories[id].list(&b, time.Now()) {
			var how string
			switch {
			case s.Allowed || time.Since(s.LastSeen) > explainWindow:
				continue
			case s.Kind == kindMAC && owns:
				how = "from a MAC address that is not allowed" // viewers may not read the address
			case s.Address == src.String():
				how = "without having this address"
			default:
				continue
			}
			verb := "drops"
			if b.reportOnly {
				verb = "only reports, but would drop"
			}
			found = &restrict.Caveat{
				MayDrop: plausible && !b.reportOnly,
				Text:    fmt.Sprintf("anti-spoofing %s what VM %s has been sending %s", verb, view.CommandVM(id), how),
			}
			if found.MayDrop {
				return found
			}
		}
	}
	return found
}
