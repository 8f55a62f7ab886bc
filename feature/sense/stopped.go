package sense

import (
	"context"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/state/incident"
)

// setBlocked says what blocks do to the VM or account of an incident now. seen returns its packets, and is called only if they matter.
func (l *Listed) setBlocked(ctx context.Context, f api.Fleet, seen func() *incident.Summary) {
	if l.Network != "" {
		l.Gated = networkGated(f.View(), l.ID, &l.Incident)
		return
	}
	target := fsm.Target{VM: l.VM}
	if l.VM == "" {
		target.Account = l.Owner
	}
	r, _, known := f.View().RestrictionOf(target, nil)
	if !known || r.Level == fsm.Unrestricted {
		return
	}
	l.Restriction = f.Restriction(ctx, target)
	if l.Restriction == nil || l.Restriction.NotInForce != "" {
		return
	}
	l.Blocked = stops(&r, l.Kind, seen)
	l.Gated = gated(&r, l.Kind)
}

// gated reports whether an incident is an attack, and its victim has a gate.
func gated(r *fsm.Restriction, kind string) bool {
	if incident.KindOf(kind).FromVM || incident.IsQuota(kind) {
		return false
	}
	return r.Everywhere(fsm.In, (*fsm.Block).IsGate)
}

// stops reports whether blocks stop the traffic of an incident: they must cover its ports, its direction and all addresses. A rate limit
// counts only for traffic quotas, because it stops no flood.
func stops(r *fsm.Restriction, kind string, seen func() *incident.Summary) bool {
	direction := fsm.In
	if incident.KindOf(kind).FromVM {
		direction = fsm.Out
	}
	closed := func(p flow) bool {
		return r.Everywhere(direction, func(b *fsm.Block) bool { return b.CutsOff() || p.closedBy(b) })
	}
	all := func(list []flow) bool {
		return len(list) > 0 && !slices.ContainsFunc(list, func(p flow) bool { return !closed(p) })
	}
	if incident.IsQuota(kind) {
		return r.Everywhere(direction, func(b *fsm.Block) bool { return b.CutsOff() || b.LimitsRate() })
	}
	return closed(flow{}) || all(flowsOf(kind)) || all(mainPorts(seen()))
}

// onAllAddresses returns the outgoing blocks that cover all addresses of a VM. The VM can evade any other block by changing its address.
func onAllAddresses(view *fsm.View, vm *fsm.VM) (blocks []*fsm.Block) {
	r := view.Restriction(vm)
	for _, e := range r.Effects {
		is := func(b *fsm.Block) bool { return b == e.Block && !b.SparesReplies() } // UDP to high ports looks like a reply
		if r.Everywhere(fsm.Out, is) {
			blocks = append(blocks, e.Block)
		}
	}
	return blocks
}

// closedForAll returns the ports of mail and logins to which a VM can't connect because of blocks on all VMs.
func closedForAll(view *fsm.View, vm *fsm.VM) (ports []uint16) {
	for b := range view.ActiveOn(fsm.Target{AllVMs: true}) {
		_, protected := view.ProtectedVMs()[vm.ID]
		_, watchOnly := view.Passive(vm.Node)
		if b.Direction == fsm.In || protected || watchOnly {
			continue
		}
		for _, port := range slices.Concat(portsOf("mail"), portsOf("guessing")) {
			opens := func(e *fsm.Exemption) bool {
				return e.AppliesTo(b) && e.From.Opens(fsm.Out, fsm.PortRange{Protocol: unix.IPPROTO_TCP, First: port, Last: port})
			}
			if (flow{unix.IPPROTO_TCP, port}).closedBy(b) && !slices.ContainsFunc(view.ExemptionsOf(vm), opens) {
				ports = append(ports, port)
			}
		}
	}
	return ports
}

// flow is a protocol and a destination port; 0 for all ports. No block of ports closes the zero value.
type flow struct {
	protocol uint8
	port     uint16
}

func (t flow) closedBy(b *fsm.Block) bool { return b.ClosesPorts() && b.HasPort(t.protocol, t.port) }

// flowsOf returns all traffic that incidents of a kind can have, nil if that is anything.
func flowsOf(kind string) (all []flow) {
	kind = strings.TrimPrefix(kind, incident.Reported)
	switch strings.TrimSuffix(kind, "_out") {
	case "syn_flood", "scan":
		return []flow{{protocol: unix.IPPROTO_TCP}}
	case "udp_flood":
		return []flow{{protocol: unix.IPPROTO_UDP}}
	case "icmp_flood":
		return []flow{{protocol: unix.IPPROTO_ICMP}}
	}
	for _, port := range portsOf(kind) {
		all = append(all, flow{unix.IPPROTO_TCP, port})
	}
	return all
}

// mainPorts returns the main destination ports of an incident's packets. If they do not have nearly all packets, it returns the protocols
// of the main source ports, and if these do not either, nil.
func mainPorts(seen *incident.Summary) []flow {
	if seen == nil {
		return nil
	}
	if ports := nearlyAll(seen.ToPorts); ports != nil {
		return ports
	}
	protocols := nearlyAll(seen.FromPorts)
	for i := range protocols {
		protocols[i].port = 0
	}
	return protocols
}

func nearlyAll(shares []incident.Share) (all []flow) {
	sum := 0
	for _, s := range shares {
		name, number, _ := strings.Cut(s.Of, " ")
		port, _ := strconv.ParseUint(number, 10, 16) // 0, which means all ports, if it is not a number
		all = append(all, flow{map[string]uint8{"TCP": unix.IPPROTO_TCP, "UDP": unix.IPPROTO_UDP}[name], uint16(port)})
		if sum += s.Percent; sum >= 100-incident.MainShare {
			return all
		}
	}
	return nil
}

// blockedText says in a word whether an incident is stopped.
func (l *Listed) blockedText() string {
	switch {
	case l.OnTrial && !l.Blocked:
		return "no, on trial"
	case l.Blocked || l.Restriction == nil && !l.Gated:
		return yesNo(l.Blocked)
	case l.Gated && l.Ended == nil:
		return l.GateEffect.word()
	case l.Gated:
		return "gate"
	case l.Restriction.Verdict == wire.VerdictUncertain:
		return "not certain"
	}
	return "in part"
}
