package customer

import (
	"slices"

	"github.com/palisade/palisade/feature/internal/customers"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/causes"
	"github.com/palisade/palisade/internal/state/language"
)

// addBlocks lists the blocks that apply to the account, or will. It leaves out those that the cards of incidents have described.
// It reports whether a restriction is planned.
func (v *visit) addBlocks(described map[string]bool) (willRestrict bool) {
	if v.view.WatchOnly() { // nobody is restricted
		return false
	}
	active, planned := causes.Of(v.view, fsm.Target{Account: v.account})
	for b := range v.view.ActiveOn(fsm.Target{Account: v.account}) { // it stops apps, even if all VMs are protected
		if !slices.ContainsFunc(active, func(c causes.Cause) bool { return c.Block == b }) {
			active = append(active, causes.Cause{Block: b})
		}
	}
	for _, vm := range v.vms {
		if vm.State == fsm.VMGone { // the account's causes cover only VMs that have packets
			active = append(active, v.blocksOn(vm)...)
		}
	}
	all := slices.DeleteFunc(append(active, planned...), func(c causes.Cause) bool {
		return described[c.Block.ID] || v.secrets.Hides(c.Block, v.account)
	})
	for _, cause := range all[:min(len(all), maxListed)] {
		b := cause.Block
		c := v.blockCard(b, cause.VMs)
		if b.Target.AllVMs {
			v.out.Rules = append(v.out.Rules, c)
			continue
		}
		if b.State == fsm.BlockPending {
			v.out.Planned = append(v.out.Planned, c)
			willRestrict = willRestrict || !b.Protects()
			continue
		}
		if b.Reason == fsm.ReasonAbuse && v.explains(b) {
			fixed := customers.Fixed{Block: b.ID, Kind: b.Reason}
			if len(cause.VMs) == 1 {
				fixed.VM = cause.VMs[0].ID
			}
			v.offer(&c, []customers.Fixed{fixed}, v.texts.Text("page_tells"), false)
		}
		v.out.Current = append(v.out.Current, c)
	}
	return willRestrict
}

// blocksOn returns the active and pending blocks whose target is the VM itself, except hidden ones.
func (v *visit) blocksOn(vm *fsm.VM) (all []causes.Cause) {
	for b := range v.view.OpenOn(fsm.Target{VM: vm.ID}) {
		if !v.secrets.Hides(b, v.account) {
			all = append(all, causes.Cause{Block: b, VMs: []*fsm.VM{vm}})
		}
	}
	return all
}

func (v *visit) customer() customers.Account {
	return customers.Account{ID: v.account, View: v.view, History: v.history}
}

// explains reports whether the page gives the reason of a block.
func (v *visit) explains(b *fsm.Block) bool { return v.customer().Owns(b) && !v.isConfidential(b) }

func (v *visit) isConfidential(b *fsm.Block) bool {
	return v.secrets.Of(b, v.account) == customers.Confidential
}

// sharesNetwork reports whether the prefix of a block has VMs of other accounts.
func (v *visit) sharesNetwork(b *fsm.Block) bool {
	return slices.ContainsFunc(slices.Collect(v.view.VMsWithin(b.Target.Prefix)), func(vm *fsm.VM) bool { return vm.Owner != v.account })
}

func (v *visit) blockCard(b *fsm.Block, vms []*fsm.VM) card {
	whom := v.namesOf(vms)
	switch {
	case b.Target.Account == v.account && len(b.Exceptions()) == 0:
		whom = v.texts.Text("page_everything")
	case b.Target.Account == v.account && len(vms) == 0:
		whom = v.texts.Text("page_everything_else")
	case b.Target.Prefix.IsSingleIP():
		whom += " (" + b.Target.String() + ")"
	}
	c := card{Title: whom}
	reason, note := "other", ""
	switch {
	case b.Target.AllVMs:
		reason, note = "rule", b.PublicNote
	case v.explains(b):
		reason, note = b.Reason, b.PublicNote
	case v.customer().Owns(b):
		note = b.PublicNote // staff have written it for this customer
	case b.Target.List != "" || b.Target.Prefix.IsValid() && !b.Target.Prefix.IsSingleIP() && v.sharesNetwork(b):
		note = b.PublicNote // it was written for all whom the block hits
	}
	v.addTerms(&c, b)
	texts := v.textsAbout(b)
	c.Lines = append(c.Lines, customers.Effect(texts, b), customers.Why(texts, reason)+" "+customers.Remedy(texts, reason))
	if reason == fsm.ReasonUnpaid {
		c.PayURL = customers.PayURL(v.view, v.account)
	}
	c.add(v.texts.Text("page_note"), note)
	return c
}

func (v *visit) textsAbout(b *fsm.Block) language.Texts {
	if b.Protects() {
		return v.texts.OfProtection()
	}
	return v.texts
}

// addTerms says when a block starts and ends, and whether it is automatic.
func (v *visit) addTerms(c *card, b *fsm.Block) {
	texts := v.textsAbout(b)
	if b.State == fsm.BlockPending {
		c.Lines = append(c.Lines, texts.Text("page_starts", "time", v.stamp(b.StartsAt)))
	} else {
		c.add(texts.Text("page_since"), v.stamp(b.Since()))
	}
	if v.isConfidential(b) {
		return
	}
	origin, own := causes.OriginOf(v.view, b), v.customer().Owns(b)
	switch {
	case !origin.EndsAt.IsZero():
		c.add(texts.Text("page_until"), v.stamp(origin.EndsAt))
	case own && origin.Ends == causes.EndsWithIncident:
		c.add(texts.Text("page_duration"), texts.Text("page_until_over"))
	case !b.Target.AllVMs:
		c.add(texts.Text("page_duration"), texts.Text("page_until_lifted"))
	}
	if own && customers.IsAutomatic(v.view, b) {
		c.add(texts.Text("page_decision"), texts.Text("automatic"))
	}
}
