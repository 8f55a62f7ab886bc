package answer

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/palisade/palisade/enforce"
	"github.com/palisade/palisade/enforce/table"
	"github.com/palisade/palisade/feature"
	"github.com/palisade/palisade/feature/incident"
	"github.com/palisade/palisade/fsm"
)

// attackers drops packets from the sources of an attack at the interface of the attacked VM, on the VM's node. The sources still reach
// other VMs, because a source can be a proxy or CDN with the visitors of all VMs behind one address.
type attackers struct {
	table feature.Table

	// Only Reconcile and Check use these fields, and the agent never calls them at the same time.
	nics  enforce.Map[[]fsm.NIC]
	dirty bool // the kernel may differ from the state

	mu       sync.Mutex                // guards below
	taps     map[string][]string       // host interfaces of each VM whose attackers are dropped
	unable   []string                  // VMs here whose attackers can't be dropped, with the reason
	elements map[string]table.Elements // elements in the kernel, by set
}

func newAttackers(n feature.Node) *attackers {
	return &attackers{table: n.Tables.Open("attackers"), dirty: true}
}

// attackerSets returns the sets for IPv4 addresses, IPv6 addresses, and IPv6 networks of the length incident.SourceBits6.
func attackerSets() []table.Set {
	return []table.Set{
		{Name: "from4", Type: "ifname . ipv4_addr", Counter: true},
		{Name: "from6", Type: "ifname . ipv6_addr", Counter: true},
		{Name: "from6_64", Type: "ifname . ipv6_addr", Counter: true},
	}
}

// keysOf returns the set for a source, and the addresses that stand for it there.
func keysOf(source netip.Prefix) (set string, keys []netip.Addr) {
	switch {
	case source.Addr().Is4():
		for a := source.Masked().Addr(); source.Contains(a); a = a.Next() {
			keys = append(keys, a)
		}
		return "from4", keys
	case source.IsSingleIP():
		return "from6", []netip.Addr{source.Addr()}
	}
	return "from6_64", []netip.Addr{source.Masked().Addr()}
}

// attackerTables returns the tables that drop a packet if its interface and source address are in a set.
func attackerTables(elements map[string]table.Elements) (list []table.Table) {
	if len(elements) == 0 {
		return nil
	}
	for _, f := range []table.Family{table.Bridge, table.Inet} {
		t := table.Table{Family: f}
		for _, s := range attackerSets() {
			s.Elements = elements[s.Name]
			t.Sets = append(t.Sets, s)
		}
		t.Chains = []table.Chain{{Name: "to_guests", Hook: "postrouting", Priority: -500, Rules: []string{
			"oifname . ip saddr @from4 drop", "oifname . ip6 saddr @from6 drop", "oifname . ip6 saddr & ffff:ffff:ffff:ffff:: @from6_64 drop",
		}}}
		list = append(list, t)
	}
	return list
}

// Reconcile implements feature.Reconciler. The kernel keeps its rules until this node knows its VMs and the current state.
func (a *attackers) Reconcile(ctx context.Context, s feature.State) error {
	for range enforce.Changed(a.nics, s.Local.NICs, fsm.SameNICs) {
		a.dirty = true
		break
	}
	a.nics = s.Local.NICs
	a.dirty = a.dirty || s.Reset || slices.ContainsFunc(s.Events, func(e *fsm.Event) bool {
		return e.Object != nil && e.Object.Kind == objectAnswer
	})
	if !a.dirty || !s.Local.Reported || !s.CaughtUp {
		return nil
	}
	elements, taps, unable := a.wanted(s.View)
	if err := a.table.Apply(ctx, attackerTables(elements)...); err != nil {
		return fmt.Errorf("drop sources of attacks: %w", err)
	}
	a.dirty = false
	a.mu.Lock()
	defer a.mu.Unlock()
	a.elements, a.taps, a.unable = elements, taps, unable
	return nil
}

// wanted returns the elements that this node's kernel should have, the host interfaces of each VM in them, and the VMs whose attackers
// can't be dropped.
func (a *attackers) wanted(view *fsm.View) (elements map[string]table.Elements, taps map[string][]string, unable []string) {
	elements, taps = map[string]table.Elements{}, map[string][]string{}
	shared := feature.SharedTaps(a.nics.All())
	for vm, parameter := range feature.StepsInForce(view, kindSources) {
		nics, here := a.nics.Lookup(vm)
		from, ok := incident.Source(parameter)
		if !here || !ok {
			continue
		}
		for _, n := range nics {
			if n.Tap == "" || shared[n.Tap] || n.Network != "" && n.Network != fsm.NetworkBridge && n.Network != fsm.NetworkRouted {
				unable = append(unable, fmt.Sprintf(
					"VM %s: packets to its interface %v do not pass a bridge or router of this node, or others share it", vm, n.MAC))
				continue
			}
			taps[vm] = append(taps[vm], n.Tap)
			set, keys := keysOf(from)
			for _, a := range keys {
				elements[set] = elements[set].With(n.Tap+" . "+a.String(), struct{}{})
			}
		}
	}
	slices.Sort(unable)
	return elements, taps, slices.Compact(unable)
}

func (a *attackers) Check(ctx context.Context) error {
	err := a.table.Check(ctx)
	a.dirty = a.dirty || err != nil
	return err
}

// Empty reports whether the kernel holds no rules.
func (a *attackers) Empty() bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return len(a.elements) == 0
}

// problem names the VMs whose attackers this node should drop but can't, with the reason. It returns "" if there are none.
func (a *attackers) problem(time.Time) string {
	a.mu.Lock()
	defer a.mu.Unlock()
	return strings.Join(a.unable, "; ")
}

// Discarded returns how many packets to a VM were dropped; see feature.Parts.
func (a *attackers) Discarded(ctx context.Context, vm string) (list []feature.Discarded, err error) {
	a.mu.Lock()
	taps, elements := a.taps[vm], a.elements
	a.mu.Unlock()
	if len(taps) == 0 {
		return nil, nil
	}
	sum := feature.Discarded{Kind: fsm.Drop, Direction: fsm.In}
	for set := range elements {
		counters, err := a.table.Counters(ctx, set)
		if err != nil {
			return nil, err
		}
		for element, c := range counters {
			if tap, _, _ := strings.Cut(element, " . "); slices.Contains(taps, tap) {
				sum.Packets, sum.Bytes = sum.Packets+c.Packets, sum.Bytes+c.Bytes
			}
		}
	}
	return []feature.Discarded{sum}, nil
}
