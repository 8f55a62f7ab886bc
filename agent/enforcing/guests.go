package enforcing

import (
	"context"
	"fmt"
	"iter"
	"maps"
	"net/netip"
	"slices"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/enforce"
	"github.com/palisade/palisade/fsm"
)

// Guests iterates over the VMs on this node: id and network interfaces.
func (e *Enforcer) Guests() iter.Seq2[string, []fsm.NIC] { return e.Local().NICs.All() }

// SetBridges tells the enforcer which ports this node's bridges have. ports maps each port to the hardware address of its bridge.
func (e *Enforcer) SetBridges(ports map[string]fsm.MAC) {
	e.SetLocal(func(l *enforce.Local) {
		l.Bridges = l.Bridges.Replace(ports, func(a, b fsm.MAC) bool { return a == b })
	})
}

// Open describes a VM of this node on which blocks or lists can't be enforced, with the reason; "" if there is none.
func (e *Enforcer) Open() string {
	for id, nics := range e.Guests() {
		for _, n := range nics {
			if !n.Enforceable() {
				return fmt.Sprintf("VM %s has an interface (%v) on a network that can't be enforced: %s", id, n.MAC, n.Network)
			}
		}
	}
	if e.lists == nil {
		return ""
	}
	return e.lists.open()
}

// WaitTold waits until the kernel enforces the log index and all changes by SetLocal before this call.
func (e *Enforcer) WaitTold(ctx context.Context, index uint64) error {
	e.mu.Lock()
	made := e.localCalls.made
	e.mu.Unlock()
	if err := e.wait(ctx, func() bool { return e.enforced >= index && e.localCalls.enforced >= made }); err != nil {
		return err
	}
	return e.awaitRestrictions(ctx, index)
}

// Verify reads from the kernel whether it contains everything that applies to a guest with these interfaces, and returns an error if it
// does not. If an interface needs chains of its own (macvtap, Open vSwitch), they must exist, too.
func (e *Enforcer) Verify(ctx context.Context, vm string, nics []fsm.NIC) error {
	elements, lists := e.needed(vm, nics)
	open := make(map[string]error)
	if len(elements) > 0 {
		found, err := e.kernel.Counters(ctx, elements)
		if err != nil {
			return err
		}
		for _, el := range elements {
			if _, ok := found[el]; !ok {
				return fmt.Errorf("the kernel does not block %v yet", el)
			}
		}
		maps.Copy(open, e.loose())
	}
	if lists {
		if err := e.lists.WaitEnforced(ctx, e.store.View().Index()); err != nil {
			return fmt.Errorf("a blocked list with an address of the VM is not complete in the kernel: %w", err)
		}
		maps.Copy(open, e.lists.loose())
	}
	for _, n := range nics {
		if err := open[n.Tap]; err != nil {
			return fmt.Errorf("interface %s: %w", n.Tap, err)
		}
	}
	return nil
}

// Discarded returns what blocks have discarded of a VM's packets on this node. Blocks on prefixes that are wider than the VM's own are left
// out, because their counters include the packets of all VMs in the prefix.
func (e *Enforcer) Discarded(ctx context.Context, vm string) (list []feature.Discarded, err error) {
	elements, _ := e.needed(vm, e.Local().NICs.Get(vm))
	var own []netip.Prefix
	if known, ok := e.store.View().VM(vm); ok {
		own = known.OwnAddresses()
	}
	elements = slices.DeleteFunc(elements, func(el enforce.Element) bool {
		return el.Prefix.IsValid() && !el.Prefix.IsSingleIP() && !slices.ContainsFunc(own, func(p netip.Prefix) bool {
			return p.Bits() <= el.Prefix.Bits() && p.Contains(el.Prefix.Addr())
		})
	})
	if len(elements) == 0 {
		return nil, nil
	}
	counters, err := e.kernel.Counters(ctx, elements)
	for el, c := range counters {
		if terms, known := el.Treatment.Terms(); known && c.Packets > 0 {
			list = append(list, feature.Discarded{Kind: terms.Kind, Direction: terms.Direction, Packets: c.Packets, Bytes: c.Bytes})
		}
	}
	return list, err
}

// needed returns the elements that apply to a guest's packets, and whether blocked lists apply to them, too.
func (e *Enforcer) needed(vm string, nics []fsm.NIC) ([]enforce.Element, bool) {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.compiler.Needed(vm, nics)
}

// UnlessBlocked calls f unless the address is blocked, or the tap of a NIC with that address. A new block of an address or a tap reaches
// the kernel meanwhile, but is only reported as in force after f. So f must not wait for anything.
func (e *Enforcer) UnlessBlocked(mac fsm.MAC, f func() error) error {
	var taps []string
	for _, nics := range e.Guests() {
		for _, n := range nics {
			if n.MAC == mac {
				taps = append(taps, n.Tap)
			}
		}
	}
	e.sending.RLock()
	defer e.sending.RUnlock()
	e.mu.Lock()
	blocked := e.compiler.Contains(enforce.Element{MAC: mac}) ||
		slices.ContainsFunc(taps, func(tap string) bool { return e.compiler.Contains(enforce.Element{Tap: tap}) })
	e.mu.Unlock()
	if blocked {
		return nil
	}
	return f()
}

// awaitSending waits for the calls of UnlessBlocked that began too early to know of these new elements.
func (e *Enforcer) awaitSending(added []enforce.Element) {
	if slices.ContainsFunc(added, func(el enforce.Element) bool { return el.Tap != "" || el.MAC != fsm.MAC{} }) {
		e.sending.Lock()
		defer e.sending.Unlock()
	}
}
