package fsm

import (
	"net/netip"
	"slices"
	"strings"
	"time"
)

// Administrator is an address from which people or programs administer the fleet.
type Administrator struct {
	Address netip.Addr
	Actor   string // "user:ann", "token:billing"
}

// administratorTime is how long after its last use an address counts as that of an administrator.
const administratorTime = 7 * 24 * time.Hour

// Administrators returns the addresses from which the API was used within administratorTime, each once: those of sessions, of the last
// login of each user, of the last use of each token, and those of RememberAdministrator. A block that drops such an address may leave
// somebody unable to reach any node to lift it.
func (v *View) Administrators() (all []Administrator) {
	known := map[netip.Addr]bool{}
	add := func(from string, used time.Time, actor string) {
		a, err := netip.ParseAddr(from)
		a = a.Unmap().WithZone("")
		if err != nil || a.IsLoopback() || known[a] || v.Time().Sub(used) >= administratorTime {
			return
		}
		known[a] = true
		all = append(all, Administrator{Address: a, Actor: actor})
	}
	for u := range v.Users("") {
		add(u.LastFrom, u.LastLogin, "user:"+u.Name)
	}
	for s := range v.Sessions("") {
		actor := "user:" + s.User
		if strings.HasPrefix(s.User, ForeignUser) {
			actor = s.User
		}
		add(s.From, s.LastUsed, actor)
	}
	for t := range v.Tokens("") {
		if t.Scope != ScopeBlocker { // otherwise its holder could keep any host out of feeds and policies, by calling from there
			add(t.LastFrom, t.LastUsed, "token:"+t.Name)
		}
	}
	for _, a := range v.adminAddresses() {
		if v.counts(a) {
			add(a.Address.String(), v.Time(), a.Actor)
		}
	}
	return all
}

// Protects reports whether an address can't be blocked.
func (v *View) Protects(a netip.Addr) bool {
	_, protected := v.Protecting(netip.PrefixFrom(a, a.BitLen()))
	return protected
}

// Drops returns the first of the given administrators (some) whose packets a block on the target would drop. Blocks on prefixes and lists
// do not cover protected addresses. Blocks on VMs and accounts do, because they close the interfaces of the VMs.
func (v *View) Drops(t Target, some []Administrator) (Administrator, bool) {
	if len(some) == 0 {
		return Administrator{}, false
	}
	has := func(a netip.Addr) bool { return t.Prefix.Contains(a) && !v.Protects(a) }
	switch {
	case t.List != "":
		_, listed, _ := v.List(t.List)
		has = func(a netip.Addr) bool { return listed.Overlaps(netip.PrefixFrom(a, a.BitLen())) && !v.Protects(a) }
	case t.VM != "", t.Account != "":
		var own []netip.Prefix
		for vm := range v.Targeted(t) {
			own = append(own, vm.AllAddresses()...)
		}
		has = func(a netip.Addr) bool {
			return slices.ContainsFunc(own, func(p netip.Prefix) bool { return p.Contains(a) })
		}
	}
	if i := slices.IndexFunc(some, func(a Administrator) bool { return has(a.Address) }); i >= 0 {
		return some[i], true
	}
	return Administrator{}, false
}

// NewlyStops returns an active or pending block that cuts off an address in this view, provided that no block did in the earlier view.
// Otherwise it returns nil.
func (v *View) NewlyStops(earlier *View, a netip.Addr) *Block {
	if now := v.stopping(a); len(now) > 0 && len(earlier.stopping(a)) == 0 {
		return now[0]
	}
	return nil
}

// CutOffBy returns an active block that keeps nodes from connecting to an address, nil if there is none.
func (v *View) CutOffBy(a netip.Addr) *Block {
	for _, b := range v.stopping(a) {
		if b.State == BlockActive && !b.NewOnly && !v.WatchOnly() {
			return b
		}
	}
	return nil
}

// stopping returns the active and pending blocks that keep an address from connecting to any node.
func (v *View) stopping(a netip.Addr) []*Block {
	single := netip.PrefixFrom(a, a.BitLen())
	if v.Protects(a) {
		return nil
	}
	blocks := v.overlapping(single)
	for vm := range v.Targeted(Target{Prefix: single}) {
		for _, p := range vm.OwnAddresses() {
			if !p.Contains(a) || v.Private(p) {
				continue
			}
			for b := range v.OpenOn(Target{Account: vm.Owner}) {
				if !b.Excepts(Target{VM: vm.ID}) {
					blocks = append(blocks, b)
				}
			}
			if !v.Failover(vm, p) {
				blocks = slices.AppendSeq(blocks, v.OpenOn(Target{VM: vm.ID}))
			}
		}
	}
	return slices.DeleteFunc(blocks, func(b *Block) bool { return !b.Kind.CutsOff() || b.Excepts(Target{Prefix: single}) })
}

// LeftToPeople returns the reason why only people may make a block, "" if a program may, too. The reason is that somebody administers the
// fleet from an address of the target, or that an operator has protected an address of the VM, or of a VM of the account. Such a protection
// does not cover the VM's interfaces, so people can still block the VM.
func (v *View) LeftToPeople(op AddBlock) string {
	if op.Kind.CutsOff() {
		if a, ok := v.Drops(op.Target, v.Administrators()); ok {
			return a.Actor + " administers the fleet from " + a.Address.String()
		}
	}
	if op.Target.VM == "" && op.Target.Account == "" {
		return ""
	}
	for vm := range v.Targeted(op.Target) {
		for g := range v.Guards() {
			// A protected prefix that is wider than the VM's addresses, such as a whole customer network, says nothing about this VM.
			within := func(p netip.Prefix) bool { return p.Bits() <= g.Prefix.Bits() && p.Contains(g.Prefix.Addr()) }
			if g.Prefix.IsValid() && slices.ContainsFunc(vm.AllAddresses(), within) {
				return "its address " + Target{Prefix: g.Prefix}.String() + " can never be blocked (" + oneLine(whyProtected(g.Note)) + ")"
			}
		}
	}
	return ""
}
