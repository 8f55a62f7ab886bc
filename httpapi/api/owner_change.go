package api

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/state/causes"
	"github.com/palisade/palisade/internal/state/objects"
	"github.com/palisade/palisade/internal/util/text"
)

// WarnOfOwnerChange adds to the answer to an op what it ends, if it replaces, removes or confirms a VM's owner. before is the state
// without the op.
func (s *Shared) WarnOfOwnerChange(ctx context.Context, before *fsm.View, op fsm.DeclareVM, out *wire.VM) {
	old, known := before.VM(op.ID)
	if !known {
		return
	}
	former := cmp.Or(old.Owner, old.LastOwner)
	changes := former != "" && out.Owner != former && out.Owner != old.ConfirmedOwner()
	settles := (op.SameCustomer || op.NewCustomer) && len(before.KeptBlocks(old))+len(objects.KeptSettings(before, old)) > 0
	if !changes && !settles {
		return
	}
	c := ownerChange{before: before, old: old}
	op.IfRevision = 0 // this node's state may be a moment old
	c.after = before.After(fsm.Command{Actor: CallerOf(ctx).Actor, Time: s.Now(), Op: op})
	c.vm, _ = c.after.VM(op.ID)
	if ReadsAll(CallerOf(ctx).Scope) {
		c.compareFilters()
		c.compareExemptions()
		c.compareSettings()
		c.compareBlocks()
	}
	summary := fmt.Sprintf("VM %s goes from account %s to %s", old.ID, former, out.Owner)
	switch {
	case !changes:
		summary = fmt.Sprintf("the change of the owner of VM %s is confirmed", old.ID)
	case out.Owner == "":
		summary = fmt.Sprintf("VM %s loses its owner %s", old.ID, former)
	}
	out.Warning, out.OwnerEffects = text.FirstFew(append([]string{summary}, c.texts...), 20+c.filters, "; "), c.effects
}

// keptBlocks returns wire.VM.KeptBlocks.
func keptBlocks(v *fsm.View, vm *fsm.VM, scope fsm.Scope) (ids []string) {
	if ReadsAll(scope) {
		for _, b := range v.KeptBlocks(vm) {
			ids = append(ids, b.ID)
		}
	}
	return ids
}

// ownerChange compares a VM before and after a change of its owner.
type ownerChange struct {
	before, after *fsm.View
	old, vm       *fsm.VM
	effects       []wire.OwnerEffect
	texts         []string // one for each effect
	filters       int      // how many of the first effects are about filters, of which the warning leaves none out
}

func (c *ownerChange) add(kind, id, description string) {
	if effect := (wire.OwnerEffect{Kind: kind, ID: id}); !slices.Contains(c.effects, effect) {
		c.effects, c.texts = append(c.effects, effect), append(c.texts, description)
	}
}

func hasBlock(all []*fsm.Block, b *fsm.Block) bool {
	return slices.ContainsFunc(all, func(other *fsm.Block) bool { return other.ID == b.ID })
}

func (c *ownerChange) compareFilters() {
	name := func(kind, change string, all, others []*fsm.Block) {
		for _, b := range all {
			if effect, what := EffectOf(b); !hasBlock(others, b) {
				c.effects = append(c.effects, wire.OwnerEffect{Kind: kind, ID: b.ID, Effect: &effect})
				c.texts, c.filters = append(c.texts, fmt.Sprintf("filter %s (%s) %s", b.ID, what, change)), c.filters+1
			}
		}
	}
	applying := func(v *fsm.View, vm *fsm.VM) []*fsm.Block {
		return slices.DeleteFunc(v.FiltersOf(vm), func(b *fsm.Block) bool { return v.SparedFrom(b, vm) })
	}
	before, after := applying(c.before, c.old), applying(c.after, c.vm)
	name("filter", "no longer protects it", before, after)
	name("new_filter", "begins to apply", after, before)
}

func (c *ownerChange) compareExemptions() {
	all := func(v *fsm.View, vm *fsm.VM) []*fsm.Exemption {
		found := v.ExemptionsOf(vm)
		for _, p := range c.old.HeldAddresses() {
			found = append(found, v.ExemptionsAt(p)...)
		}
		return found
	}
	kept := all(c.after, c.vm)
	for _, e := range all(c.before, c.old) {
		if !slices.ContainsFunc(kept, func(k *fsm.Exemption) bool { return k.ID == e.ID }) {
			c.add("exemption", e.ID, fmt.Sprintf("it loses the exemption %s from %s", e.ID, ExemptionOf(c.before, e).What))
		}
	}
}

func (c *ownerChange) compareSettings() {
	if c.old.SourceGuard != fsm.SourceInherit && c.vm.SourceGuard == fsm.SourceInherit {
		c.add("setting", "source_guard", "it loses its anti-spoofing setting")
	}
	names := map[string]string{"ceilings": "thresholds", "allowed_macs": "allowed MAC addresses"}
	for _, o := range objects.SettingsOf(c.before, c.old.ID) {
		kind, _ := objects.Lookup(o.Kind)
		if _, exists := c.after.Object(o.Kind, o.ID); !exists || kind.Orphaned(c.after, o) {
			c.add("setting", o.Kind, "it loses its "+cmp.Or(names[o.Kind], o.Kind))
		} else if o.Kind == fsm.ObjectQuota && c.vm.Owner != c.old.Owner {
			c.add("usage", "", "its used and bought traffic stays with the former account")
		}
	}
}

func (c *ownerChange) compareBlocks() {
	before, after := c.before.ApplyingTo(c.old), c.after.ApplyingTo(c.vm)
	endsCases := c.vm.Sale != c.old.Sale || c.vm.Life != c.old.Life
	for _, b := range before {
		liftedByLeader := causes.IsOfQuota(b) && c.vm.Owner != c.old.Owner || endsCases && strings.HasPrefix(b.Incident, "report_")
		if liftedByLeader || !hasBlock(after, b) {
			c.add("block", b.ID, fmt.Sprintf("block %s (%s) no longer applies", b.ID, b.Reason))
		}
	}
	for _, b := range after {
		if !hasBlock(before, b) {
			c.add("new_block", b.ID, fmt.Sprintf("block %s (%s) begins to apply", b.ID, b.Reason))
		}
	}
}
