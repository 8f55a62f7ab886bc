package page

import (
	"errors"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"
)

const (
	// visitorMark is the packet mark that the rules of package nft give to visitors. It is also the number of their routing table.
	visitorMark = 0x70616c02
	// ownMark is the packet mark of requests that this node itself sends to a redirected address.
	ownMark = 0x70616c04
	// The kernel tries routing rules from the lowest priority up. Ours must come before the rules that VRFs and VPNs add.
	skipPriority, visitorPriority, ownPriority = 9, 10, 11
	// repairEvery is how often the rules are added again: systemd-networkd deletes foreign rules when it configures an interface.
	repairEvery = 2 * time.Second
)

// rules returns the routing rules that send visitors' packets to the page's table. If they are added in this order and deleted in
// reverse, no packet is misrouted in between.
//
// With src_valid_mark or tcp_fwmark_accept, the kernel also uses a visitor's mark to look up the way back. Such lookups come from "lo", and
// must skip the table. The node's own requests come from "lo", too, so they have another mark.
func rules(family int) []*netlink.Rule {
	own, skip, visitors := markRule(family, ownPriority, ownMark), markRule(family, skipPriority, visitorMark),
		markRule(family, visitorPriority, visitorMark)
	own.Table, visitors.Table = visitorMark, visitorMark
	skip.IifName, skip.Goto = "lo", ownPriority
	return []*netlink.Rule{own, skip, visitors}
}

func markRule(family, priority int, mark uint32) *netlink.Rule {
	rule := netlink.NewRule()
	rule.Family, rule.Priority, rule.Mark = family, priority, mark
	return rule
}

// deleteRules deletes the page's routing rules, including any that a killed agent has left behind. The kernel compares only the
// fields that a deletion specifies.
func deleteRules(h *netlink.Handle, family int) {
	for _, rule := range slices.Backward(rules(family)) {
		for err := error(nil); err == nil; {
			err = h.RuleDel(rule)
		}
	}
}

// route makes the kernel deliver all visitors' packets to this node. It keeps restoring its routing rules until unroute is called,
// and reports the result of each attempt to onRepair. A killed agent leaves the rules behind, which is harmless: they match only packets
// that are marked for the page.
func route(family int, onRepair func(error)) (unroute func(), err error) {
	h, err := netlink.NewHandle(unix.NETLINK_ROUTE) // stays in this namespace, whichever thread removes the rules
	if err != nil {
		return nil, err
	}
	const loopback = 1 // its index in every namespace
	everything := &net.IPNet{IP: net.IPv6zero, Mask: net.CIDRMask(0, 128)}
	if family == unix.AF_INET {
		everything = &net.IPNet{IP: net.IPv4zero.To4(), Mask: net.CIDRMask(0, 32)}
	}
	local := &netlink.Route{Table: visitorMark, Dst: everything, Type: unix.RTN_LOCAL, Scope: unix.RT_SCOPE_HOST, LinkIndex: loopback}
	add := func() error {
		if err := h.RouteReplace(local); err != nil {
			return err
		}
		for _, rule := range rules(family) {
			if err := h.RuleAdd(rule); err != nil && !errors.Is(err, unix.EEXIST) {
				return err
			}
		}
		return nil
	}
	stop, repairing := make(chan struct{}), &sync.WaitGroup{}
	unroute = func() {
		close(stop)
		repairing.Wait()
		deleteRules(h, family)
		_ = h.RouteDel(local) // another program may have removed it
		h.Close()
	}
	deleteRules(h, family)
	if err := add(); err != nil {
		unroute()
		return nil, err
	}
	repairing.Go(func() {
		for {
			select {
			case <-stop:
				return
			case <-time.After(repairEvery):
				onRepair(add()) // while that fails, visitors may get no page, but the VM stays blocked
			}
		}
	})
	return unroute, nil
}
