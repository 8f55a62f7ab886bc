package restrict

import (
	"fmt"
	"slices"
	"strings"

	"github.com/palisade/palisade/enforce/table"
	"github.com/palisade/palisade/fsm"
)

// Key is the part of a packet by which a NIC is recognized.
type Key string

// A NIC is recognized by its interface. If others share that, it is recognized by the interface and an address. While the node boots, it
// is recognized by an address alone.
const (
	ByInterface  Key = "tap"
	BySharedIPv4 Key = "ip"
	BySharedIPv6 Key = "ip6"
	ByMAC        Key = "mac"
	ByIPv4       Key = "a4"
	ByIPv6       Key = "a6"
)

//nolint:gochecknoglobals // a table that nothing changes
var keys = map[Key]struct{ from, to, setType string }{
	ByInterface:  {"iifname", "oifname", "ifname"},
	BySharedIPv4: {"iifname . ip saddr", "oifname . ip daddr", "ifname . ipv4_addr"},
	BySharedIPv6: {"iifname . ip6 saddr", "oifname . ip6 daddr", "ifname . ipv6_addr"},
	ByMAC:        {"ether saddr", "ether daddr", "ether_addr"},
	ByIPv4:       {"ip saddr", "ip daddr", "ipv4_addr"},
	ByIPv6:       {"ip6 saddr", "ip6 daddr", "ipv6_addr"},
}

// Field returns the key in the syntax of rules, for packets from a VM (fsm.Out) or to it (fsm.In).
func (k Key) Field(d fsm.Direction) string {
	if d == fsm.In {
		return keys[k].to
	}
	return keys[k].from
}

// Type returns the type of a set of such keys.
func (k Key) Type() string { return keys[k].setType }

// Interface returns the name of the NIC's interface on the node, "" if the NIC is recognized without it.
func (c NICMatch) Interface() string {
	if !strings.HasPrefix(c.Key.Type(), "ifname") {
		return ""
	}
	name, _, _ := strings.Cut(c.Element, " . ")
	return name
}

// Match returns a test for packets from the NIC (fsm.Out) or to it (fsm.In).
func (c NICMatch) Match(d fsm.Direction) string {
	tests := strings.Split(c.Key.Field(d), " . ")
	for i, value := range strings.Split(c.Element, " . ") {
		tests[i] += " " + value
	}
	return strings.Join(tests, " ")
}

// Set is a set of NICs. In the kernel it is one set for each key, so the number of rules does not depend on the number of VMs.
type Set struct {
	Name    string
	Counter bool
	Matches []NICMatch
}

// NameFor returns the name of the set in the kernel that has the NICs with a key.
func (s Set) NameFor(k Key) string { return s.Name + "_" + string(k) }

// Keys returns the keys that the NICs have. The interface is always one of them, so that most changes leave the rules alone.
func (s Set) Keys() []Key {
	return slices.DeleteFunc([]Key{ByInterface, BySharedIPv4, BySharedIPv6, ByMAC, ByIPv4, ByIPv6}, func(k Key) bool {
		return k != ByInterface && !slices.ContainsFunc(s.Matches, func(c NICMatch) bool { return c.Key == k })
	})
}

// Declare returns the sets for a table.
func (s Set) Declare() (sets []table.Set) {
	for _, k := range s.Keys() {
		var elements []string
		for _, c := range s.Matches {
			if c.Key == k {
				elements = append(elements, c.Element)
			}
		}
		sets = append(sets, table.Set{Name: s.NameFor(k), Type: k.Type(), Counter: s.Counter, Elements: table.ElementsOf(elements...)})
	}
	return sets
}

// Rules returns rules that apply an action to packets from the NICs (fsm.Out) or to them (fsm.In).
func (s Set) Rules(d fsm.Direction, action string) (rules []string) {
	for _, k := range s.Keys() {
		rules = append(rules, fmt.Sprintf("%s @%s %s", k.Field(d), s.NameFor(k), action))
	}
	return rules
}

// MatchPorts returns a test for each range of destination ports.
func MatchPorts(ports []fsm.PortRange) (tests []string) {
	for _, p := range ports {
		test := fmt.Sprintf("meta l4proto %d", p.Protocol)
		switch {
		case p.First != p.Last:
			test += fmt.Sprintf(" th dport %d-%d", p.First, p.Last)
		case p.First != 0:
			test += fmt.Sprintf(" th dport %d", p.First)
		}
		tests = append(tests, test)
	}
	return tests
}

// Drop returns the end of a rule that drops IP packets, and counts them under a name. Receipts show the count under their block's id.
func Drop(name string) string { return "meta protocol @" + DropCounters(name).Name + " drop" }

// DropChain returns the name of a regular chain whose counters count like those of Drop. It costs the kernel less than a set.
func DropChain(name string) string { return name + "_dropped" }

// DropCounters returns the set that Drop needs.
func DropCounters(name string) table.Set {
	const ipv4, ipv6 = "0x0800", "0x86dd"
	return table.Set{Name: DropChain(name), Type: "ether_type", Counter: true, Elements: table.ElementsOf(ipv4, ipv6)}
}

// Directions returns the directions of the packets that a block with this direction applies to.
func Directions(d fsm.Direction) []fsm.Direction {
	if d == fsm.Both {
		return []fsm.Direction{fsm.Out, fsm.In}
	}
	return []fsm.Direction{d}
}
