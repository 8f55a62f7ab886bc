package antispoof

import (
	"fmt"
	"time"

	"github.com/palisade/palisade/enforce/restrict"
	"github.com/palisade/palisade/enforce/table"
)

// The kinds of violations, as the API names them.
const (
	kindMAC     = "mac"
	kindAddress = "address"
	kindDHCP    = "dhcp_server"
	kindRouter  = "router"
	kindVLAN    = "vlan"
	kindOther   = "other"
)

const (
	// maxSources is how many MAC addresses, and how many IP addresses, are kept for one VM. A NIC may add as many to the kernel's sets in a
	// minute, and in a burst. Elements expire after a minute, so a NIC has at most twice as many there.
	maxSources = 16
	// recorderSize is enough for 8,000 NICs that all forge addresses. The kernel allocates elements only when they are added.
	recorderSize = 1 << 18
)

// recorder is a chain that counts the packets which have failed one check, in a set that has the NIC and the offending value.
type recorder struct {
	name, kind   string
	field, value string // the offending field and its type; empty if the packet is forbidden whatever its source
	inARP, inIP  bool   // whether the families arp and inet have the check
}

func recorders() []recorder {
	return []recorder{
		{name: "mac", kind: kindMAC, field: "ether saddr", value: "ether_addr", inIP: true},
		{name: "arp_mac", kind: kindMAC, field: "arp saddr ether", value: "ether_addr", inARP: true},
		{name: "own4_arp", kind: kindAddress, field: "arp saddr ip", value: "ipv4_addr", inARP: true},
		{name: "own4", kind: kindAddress, field: "ip saddr", value: "ipv4_addr", inIP: true},
		{name: "own6", kind: kindAddress, field: "ip6 saddr", value: "ipv6_addr", inIP: true},
		{name: "target", kind: kindAddress, field: "@th,64,128", value: "ipv6_addr", inIP: true},
		{name: "dhcp", kind: kindDHCP, inIP: true},
		{name: "router", kind: kindRouter, inIP: true},
		{name: "vlan", kind: kindVLAN},
		{name: "other", kind: kindOther, inARP: true, inIP: true},
	}
}

func (r recorder) set() string { return "seen_" + r.name }

// addRecorders adds the chains bad_NAME and their sets to a table. Each chain ends with the verdict on the packet.
func addRecorders(t *table.Table, key restrict.Key) {
	dynamic := func(name, typ string) table.Set {
		return table.Set{Name: name, Type: typ, Dynamic: true, Size: recorderSize, Timeout: time.Minute}
	}
	recording := key == restrict.ByInterface // any other key can be forged, which would blame another VM
	if recording {
		t.Sets = append(t.Sets, dynamic("rate_"+kindMAC, "ifname"), dynamic("rate_"+kindAddress, "ifname"))
	}
	for _, r := range recorders() {
		if t.Family == table.ARP && !r.inARP || t.Family == table.Inet && !r.inIP {
			continue
		}
		next := "goto spoofed"
		if r.name == "mac" {
			next = "goto foreign_frame"
			if t.Family == table.Netdev {
				r.field = rawSourceMAC
			}
		}
		set := dynamic(r.set(), "ifname")
		set.Counter = true
		rules := []string{fmt.Sprintf("add @%s { iifname }", set.Name), next}
		if r.field != "" {
			set.Type, set.Raw = "ifname . "+r.value, r.field[0] == '@'
			limit := fmt.Sprintf("update @rate_%s { iifname limit rate %[2]d/minute burst %[2]d packets }", r.kind, maxSources)
			rules = []string{
				fmt.Sprintf("iifname . %s @%s %s", r.field, set.Name, next),
				fmt.Sprintf("%s add @%s { iifname . %s }", limit, set.Name, r.field),
				next,
			}
		}
		if recording {
			t.Sets = append(t.Sets, set)
		} else {
			rules = []string{next}
		}
		t.Chains = append(t.Chains, table.Chain{Name: "bad_" + r.name, Rules: rules})
	}
}
