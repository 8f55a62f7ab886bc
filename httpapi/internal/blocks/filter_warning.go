package blocks

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/wire"
)

// filterWarning returns the warning about an open filter.
func filterWarning(v *fsm.View, b *fsm.Block) blockWarning {
	_, listed, isList := v.List(b.SenderList())
	switch hasVMs := len(slices.Collect(v.Receivers(b.Target))) > 0; {
	case b.Target.ToVM != "" && !hasVMs:
		return blockWarning{wire.WarnTargetGone, fmt.Sprintf("VM %s is gone: this drops nothing unless it comes back", b.Target.ToVM)}
	case b.Target.ToAccount != "" && !hasVMs:
		return blockWarning{wire.WarnNoVM, fmt.Sprintf("account %s covers no VM now", b.Target.ToAccount)}
	case b.Shape() == fsm.ShapeKeepOut && isList:
		return blockWarning{text: "this also breaks connections from the VMs to the listed addresses, because the replies are dropped"}
	case b.KeepsOutSenders():
		return blockWarning{}
	}
	if ids := allowingMore(v, b); len(ids) > 0 {
		return blockWarning{text: "the senders of filter " + strings.Join(ids, ", ") + " get in too, because allowed senders add up"}
	}
	has := func(family string) bool {
		all := netip.MustParsePrefix(family)
		return listed.Overlaps(all) || slices.ContainsFunc(b.Senders().Prefixes, all.Overlaps)
	}
	switch ipv4, ipv6 := has("0.0.0.0/0"), has("::/0"); {
	case !ipv4 && !ipv6:
		return blockWarning{text: "list " + b.SenderList() + " is empty, so these ports are closed for everybody"}
	case !ipv6:
		return blockWarning{text: "only IPv4 addresses are named, so these ports are closed for all of IPv6"}
	case !ipv4:
		return blockWarning{text: "only IPv6 addresses are named, so these ports are closed for all of IPv4"}
	}
	return blockWarning{}
}

// allowingMore returns the ids of the filters that open some ports of b to senders whom it does not name.
func allowingMore(v *fsm.View, b *fsm.Block) (ids []string) {
	for _, o := range filtersBeside(v, b) {
		if v.AllowedSendersAddUp() && o.Target == b.Target && !o.KeepsOutSenders() && !o.Senders().Within(b.Senders()) {
			ids = append(ids, o.ID)
		}
	}
	return ids
}
