// Package guestset makes the sets and rules by which a feature's nftables tables recognize the packets of some VMs on this node. The number
// of rules does not depend on the number of VMs.
package guestset

import (
	"context"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/palisade/palisade/enforce"
	"github.com/palisade/palisade/enforce/table"
	"github.com/palisade/palisade/feature"
	"github.com/palisade/palisade/fsm"
)

// Venet is the interface that the containers of OpenVZ share.
const Venet = "venet0"

// Key is the part of a packet by which a VM is recognized.
type Key string

// A VM is recognized by its interface. If others share that, it is recognized by the interface and an address.
const (
	ByInterface Key = "tap"
	ByIPv4      Key = "ip"
	ByIPv6      Key = "ip6"
)

// Keys returns all keys.
func Keys() []Key { return []Key{ByInterface, ByIPv4, ByIPv6} }

// Field returns the key in the syntax of rules, for packets from a VM (fsm.Out) or to it (fsm.In).
func (k Key) Field(d fsm.Direction) string {
	name, address := "iifname", " saddr"
	if d == fsm.In {
		name, address = "oifname", " daddr"
	}
	if k == ByInterface {
		return name
	}
	return name + " . " + string(k) + address
}

func (k Key) setType() string {
	return map[Key]string{ByInterface: "ifname", ByIPv4: "ifname . ipv4_addr", ByIPv6: "ifname . ipv6_addr"}[k]
}

// Member is a set element that identifies one VM: an interface name, or an interface name and an address.
type Member struct {
	Key     Key
	Element string
}

// Of returns how rules recognize a VM with these interfaces. shared is the result of feature.SharedTaps.
func Of(nics []fsm.NIC, shared map[string]bool) (all []Member) {
	for _, n := range nics {
		tap := n.Tap
		if tap == "" && n.MAC == (fsm.MAC{}) {
			tap = Venet
		}
		switch {
		case tap == "" || n.Hinted() || !passesRules(n):
		case tap != Venet && !shared[tap]:
			all = append(all, Member{ByInterface, tap})
		default:
			for _, a := range n.Addresses {
				all = append(all, Member{map[bool]Key{true: ByIPv4, false: ByIPv6}[a.Is4()], tap + " . " + a.String()})
			}
		}
	}
	return all
}

func passesRules(n fsm.NIC) bool { return n.Enforceable() && !n.OnDevice() }

// Unseen returns why rules miss packets of a VM with these interfaces, "" if they see all.
func Unseen(nics []fsm.NIC) string {
	if i := slices.IndexFunc(nics, func(n fsm.NIC) bool { return !passesRules(n) }); i >= 0 {
		return fmt.Sprintf("packets of its interface %v (%s) pass no bridge or router of its node", nics[i].MAC, nics[i].Network)
	}
	return ""
}

// Set is a set of VMs. In the kernel it is one set for each key that it needs.
type Set struct {
	Name    string
	Counter bool
	Members []Member
}

// NameFor returns the name of the set in the kernel that has the members with a key.
func (s Set) NameFor(k Key) string { return s.Name + "_" + string(k) }

// Keys returns the keys that the members have. The interface is always one of them, so that most changes leave the rules alone.
func (s Set) Keys() []Key {
	return slices.DeleteFunc(Keys(), func(k Key) bool {
		return k != ByInterface && !slices.ContainsFunc(s.Members, func(m Member) bool { return m.Key == k })
	})
}

// Declare returns the sets for a table.
func (s Set) Declare() (sets []table.Set) {
	for _, k := range s.Keys() {
		var elements []string
		for _, m := range s.Members {
			if m.Key == k {
				elements = append(elements, m.Element)
			}
		}
		sets = append(sets, table.Set{Name: s.NameFor(k), Type: k.setType(), Counter: s.Counter, Elements: table.ElementsOf(elements...)})
	}
	return sets
}

// Rules returns rules that apply an action to packets from the members (fsm.Out) or to them (fsm.In).
func (s Set) Rules(d fsm.Direction, action string) (rules []string) {
	for _, k := range s.Keys() {
		rules = append(rules, fmt.Sprintf("%s @%s %s", k.Field(d), s.NameFor(k), action))
	}
	return rules
}

// Above returns a match expression for packets above the rate of a block, and the set that holds a separate meter for each VM.
func Above(b *fsm.Block, k Key, d fsm.Direction) (match string, meter table.Set) {
	const burst = "128 kbytes" // a packet that an interface has merged from many could otherwise never pass a low limit
	rate := fmt.Sprintf("%[1]d/second burst %[1]d packets", b.Rate.Packets)
	if b.Rate.Packets == 0 {
		rate = fmt.Sprintf("%d bytes/second burst %s", min(b.Rate.Bits/8, math.MaxUint32), burst)
	}
	meter = table.Set{Name: fmt.Sprintf("%s_rate_%s_%s", b.ID, d, k), Type: k.setType(), Dynamic: true, Size: 1 << 16, Timeout: time.Minute}
	return fmt.Sprintf("update @%s { %s limit rate over %s }", meter.Name, k.Field(d), rate), meter
}

// Directions returns the directions of the packets that a block applies to.
func Directions(b *fsm.Block) []fsm.Direction {
	if b.Direction == fsm.Both {
		return []fsm.Direction{fsm.Out, fsm.In}
	}
	return []fsm.Direction{b.Direction}
}

// InForce returns the blocks on a target that are in force on this node.
func InForce(view *fsm.View, local *enforce.Local, t fsm.Target) (blocks []*fsm.Block) {
	for b := range view.OpenOn(t) {
		if _, started := local.Started[b.ID]; started || b.State == fsm.BlockActive {
			blocks = append(blocks, b)
		}
	}
	return blocks
}

// Drop returns the end of a rule that drops and counts IP packets for a block, and the set that it needs.
func Drop(b *fsm.Block) (action string, counters table.Set) {
	const ipv4, ipv6 = "0x0800", "0x86dd"
	counters = table.Set{Name: b.ID + "_dropped", Type: "ether_type", Counter: true, Elements: table.ElementsOf(ipv4, ipv6)}
	return "meta protocol @" + counters.Name + " drop", counters
}

// AddDropped adds what Drop has counted to the receipt of a block. Counters that can't be read count as 0.
func AddDropped(ctx context.Context, t feature.Table, b *fsm.Block, r *fsm.BlockReport) {
	_, set := Drop(b)
	counters, _ := t.Counters(ctx, set.Name)
	for _, c := range counters {
		r.Packets, r.Bytes = r.Packets+c.Packets, r.Bytes+c.Bytes
	}
}
