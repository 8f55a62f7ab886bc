package customer

import (
	"cmp"
	"slices"
	"strings"

	"github.com/palisade/palisade/feature/internal/customers"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/text"
)

// addBlocks lists the blocks that apply to the account, or will. Blocks in byPolicy get no button "I have fixed it", because their
// incidents have it.
func (v *visit) addBlocks(byPolicy map[string]bool) {
	if v.view.WatchOnly() { // nobody is restricted
		return
	}
	blocks := slices.Collect(v.view.ActiveOn(fsm.Target{Account: v.account}))
	touched := map[*fsm.Block][]*fsm.VM{}
	touch := func(b *fsm.Block, vm *fsm.VM) {
		if touched[b] == nil && b.Target.Account != v.account {
			blocks = append(blocks, b)
		}
		touched[b] = append(touched[b], vm)
	}
	exceptions := v.view.Exceptions()
	for _, vm := range v.vms {
		for _, e := range v.view.Restriction(vm).Effects {
			touch(e.Block, vm)
		}
		for b := range v.view.OpenOn(fsm.Target{AllVMs: true}) {
			if !slices.ContainsFunc(exceptions, func(e fsm.Exception) bool { return e.Block == b.ID && e.Covers(vm) }) {
				touch(b, vm)
			}
		}
		for _, b := range v.view.Planned(fsm.Target{VM: vm.ID}, []*fsm.VM{vm}) {
			touch(b, vm)
		}
	}
	blocks = append(blocks, v.view.Planned(fsm.Target{Account: v.account}, nil)...)
	for _, b := range blocks[:min(len(blocks), maxListed)] {
		c := v.blockCard(b, touched[b])
		if b.State == fsm.BlockPending {
			v.out.Planned = append(v.out.Planned, c)
			continue
		}
		if b.Reason == fsm.ReasonAbuse && v.own(b) && !byPolicy[b.ID] {
			fixed := customers.Fixed{Block: b.ID, Kind: b.Reason}
			if len(touched[b]) == 1 {
				fixed.VM = touched[b][0].ID
			}
			v.offer(&c, fixed, v.words["tells"], false)
		}
		v.out.Blocks = append(v.out.Blocks, c)
	}
}

// own reports whether a block was meant for this account alone. Others can apply to its VMs too: those of a former owner, of a customer who
// shares an address, or of a whole network. The customer must not see their reasons.
func (v *visit) own(b *fsm.Block) bool {
	t := b.Target
	switch {
	case t.Account != "":
		return t.Account == v.account
	case t.VM != "":
		return v.hadThen(t.VM, b)
	case t.Prefix.IsValid():
		some := false
		for vm := range v.view.VMsWithin(t.Prefix) {
			if some = true; !v.hadThen(vm.ID, b) {
				return false
			}
		}
		for _, p := range v.history.Had(t.Prefix) {
			if p.Includes(b.CreatedAt) && p.Owner != v.account {
				return false
			}
		}
		return some
	}
	return false
}

// sharesNetwork reports whether the prefix of a block has VMs of other accounts.
func (v *visit) sharesNetwork(b *fsm.Block) bool {
	return slices.ContainsFunc(slices.Collect(v.view.VMsWithin(b.Target.Prefix)), func(vm *fsm.VM) bool { return vm.Owner != v.account })
}

// hadThen reports whether the account has a VM, and had it when a block was made.
func (v *visit) hadThen(id string, b *fsm.Block) bool {
	vm, known := v.view.VM(id)
	then, recorded := v.history.Then(id, b.CreatedAt)
	return known && vm.Owner == v.account && recorded && then.Owner == v.account
}

func (v *visit) blockCard(b *fsm.Block, vms []*fsm.VM) card {
	var names []string
	for _, vm := range vms {
		names = append(names, nameOf(vm))
	}
	whom := text.FirstFew(names, 5, ", ")
	if b.Target.Account == v.account {
		whom = v.words["everything"]
	} else if b.Target.Prefix.IsSingleIP() {
		whom += " (" + b.Target.String() + ")"
	}
	c := card{Title: whom + ": " + v.effect(b)}
	reason, note := "other", ""
	switch {
	case b.Target.AllVMs:
		reason, note = "rule", b.PublicNote
	case v.own(b):
		if note = b.PublicNote; v.words["why "+b.Reason] != "" { // other reasons are free text, meant for the staff
			reason = b.Reason
		}
	case b.Target.List != "" || b.Target.Prefix.IsValid() && !b.Target.Prefix.IsSingleIP() && v.sharesNetwork(b):
		note = b.PublicNote // it was written for all whom the block hits
	}
	if b.State == fsm.BlockPending {
		c.add(v.words["from"], stamp(b.StartsAt))
	} else {
		c.add(v.words["since"], stamp(b.Since()))
	}
	if !b.EndsAt.IsZero() && !strings.HasPrefix(b.Actor, "policy:") { // a policy moves the end while the incident goes on
		c.add(v.words["until"], stamp(b.EndsAt))
	}
	c.add(v.words["why"], v.words["why "+reason])
	c.add(v.words["note"], note)
	c.add(v.words["do"], cmp.Or(v.words["do "+reason], v.words["do other"]))
	return c
}

// effect says what a block does.
func (v *visit) effect(b *fsm.Block) string {
	e, _ := httpapi.EffectOf(b)
	var ports []string
	for _, p := range e.Ports {
		ports = append(ports, p.String())
	}
	kind := string(b.Kind)
	if b.Kind.CutsOff() {
		kind = "cut"
	}
	what := v.words.fill("effect "+kind, "ports", strings.Join(ports, ", "), "rate", cmp.Or(e.Rate, &wire.Rate{}).String())
	if b.Kind == fsm.Gate {
		return what
	}
	return what + v.words["way "+e.Direction]
}
