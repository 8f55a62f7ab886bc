package restrict

import (
	"maps"
	"regexp"
	"slices"
	"time"

	"github.com/palisade/palisade/enforce/table"
	"github.com/palisade/palisade/fsm"
)

// ClaimTime is how long a new tap or veth is treated as a VM's interface while the hypervisor has not reported it.
const ClaimTime = 30 * time.Second

var (
	// notOfVMs matches the veths of the canary, of links to other subnets, and of Proxmox VE's firewall.
	notOfVMs = regexp.MustCompile(`^(palcan\d+|p[a-z]\d+|fw(pr|ln)\d+[pi]\d+)$`)
	// ofContainers matches the bridges of programs that run the node's own containers.
	ofContainers = regexp.MustCompile(`^(docker\d+|docker_gwbridge|br-[0-9a-f]{12}|podman\d+|cni(-podman)?\d+)$`)
)

// InterfaceSets sorts the node's interfaces into those of one VM, those of several, and taps and veths that belong to none. A tap or veth
// in no set is treated as a new VM's; the rules expire when its ClaimTime is over.
func (p *Plan[T]) InterfaceSets(rules *Rules) []table.Set {
	var taps, others []string
	running, ofVMs, names := map[string][]fsm.NIC{}, map[string]bool{}, map[int]string{}
	for id, g := range p.Guests {
		if g.Here {
			running[id] = g.NICs
		}
		for _, c := range g.Matches {
			if c.Key == ByInterface {
				taps = append(taps, c.Element)
			}
		}
	}
	ofSeveral := SharedTaps(maps.All(running))
	delete(ofSeveral, "")
	shared := append(slices.Collect(maps.Keys(ofSeveral)), Venet)
	for _, name := range slices.Concat(taps, shared) {
		ofVMs[name] = true
	}
	for _, l := range p.Links {
		names[l.Index] = l.Name
	}
	for _, l := range p.Links {
		switch claimEnds := l.Since.Add(ClaimTime); {
		case l.Kind != "tun" && l.Kind != "veth", ofVMs[l.Name]:
		case p.Now.Before(claimEnds) && !ofNode(l, names[l.Master]):
			rules.ExpireAt(claimEnds)
		default:
			others = append(others, l.Name)
		}
	}
	return []table.Set{
		{Name: "taps", Type: "ifname", Elements: table.ElementsOf(taps...)},
		{Name: "shared", Type: "ifname", Elements: table.ElementsOf(shared...)},
		{Name: "others", Type: "ifname", Elements: table.ElementsOf(others...)},
	}
}

// ForAnyVM returns rules that go to a chain with the packets of any VM, also of one that is not reported yet. They need InterfaceSets. The
// rules in between come after the node's own interfaces have returned.
func ForAnyVM(d fsm.Direction, between []string, chain string) []string {
	name, kind := "iifname", "meta iifkind"
	if d == fsm.In {
		name, kind = "oifname", "meta oifkind"
	}
	rules := append([]string{name + " @others return"}, between...)
	for _, ofVM := range []string{name + " @taps", name + " @shared", kind + ` "tun"`, kind + ` "veth"`} {
		rules = append(rules, ofVM+" goto "+chain)
	}
	return rules
}

// ofNode reports whether an interface certainly belongs to no VM. An interface without a MAC address belongs to a VPN.
func ofNode(l Link, bridge string) bool {
	return l.MAC == fsm.MAC{} || notOfVMs.MatchString(l.Name) || ofContainers.MatchString(bridge)
}
