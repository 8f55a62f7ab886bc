package customer

import (
	"slices"

	"github.com/palisade/palisade/feature/internal/customers"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/causes"
)

// addExemptions lists the exemptions of the account, its VMs and their addresses. It reports whether a restriction awaits the end of one,
// not counting the rules for all customers.
func (v *visit) addExemptions() (restricts bool) {
	if v.view.WatchOnly() { // there is nothing to be exempt from
		return false
	}
	for _, e := range v.exemptions() {
		title, waivers := v.exemptSubject(e)
		shown, waivers := v.customer().Exemption(e, waivers)
		if title == "" || shown == nil {
			continue
		}
		c := card{Title: title, Lines: []string{v.texts.Text("page_exempt", "cause", customers.ExemptFrom(v.texts, shown))}}
		if !e.EndsAt.IsZero() {
			c.add(v.texts.Text("page_until"), v.stamp(e.EndsAt))
			outlook := v.texts.Text("nothing_follows")
			if len(waivers) > 0 && !waivers[0].Returns.IsZero() {
				next := waivers[0]
				outlook = v.texts.Text("restriction_follows", "time", v.stamp(next.Returns))
				c.add(v.texts.Text("page_afterwards"), customers.Effect(v.texts, next.Block))
				restricts = restricts || !next.Block.Target.AllVMs
			}
			c.Lines = append(c.Lines, outlook)
		}
		if len(v.out.Exemptions) < maxListed {
			v.out.Exemptions = append(v.out.Exemptions, c)
		}
	}
	return restricts
}

// exemptions returns the exemptions in force that name the account, one of its VMs or one of their addresses, each once.
func (v *visit) exemptions() []*fsm.Exemption {
	all := v.view.ExemptionsOn(fsm.Target{Account: v.account})
	for _, vm := range v.vms {
		all = append(all, v.view.ExemptionsOn(fsm.Target{VM: vm.ID})...)
		for _, p := range vm.HeldAddresses() {
			all = append(all, v.view.ExemptionsAt(p)...)
		}
	}
	seen := map[string]bool{}
	return slices.DeleteFunc(all, func(e *fsm.Exemption) bool {
		repeated := seen[e.ID]
		seen[e.ID] = true
		return repeated || !e.EndsAt.IsZero() && !e.EndsAt.After(v.now)
	})
}

// exemptSubject returns a title that names this customer's exempt VMs, and the blocks from which the exemption frees them. The title is ""
// if the exemption covers none of this customer's VMs.
func (v *visit) exemptSubject(e *fsm.Exemption) (title string, waivers []causes.Waiver) {
	waivers = causes.Waivers(v.view, e, e.EndsAt)
	if e.Subject.Account != "" {
		return v.texts.Text("page_your_account"), waivers
	}
	vms := slices.DeleteFunc(causes.ExemptVMs(v.view, e), func(vm *fsm.VM) bool { return customers.ExemptOwner(e, vm) != v.account })
	if len(vms) == 0 {
		return "", nil
	}
	title = v.namesOf(vms)
	if e.Subject.Prefix.IsSingleIP() {
		title += " (" + e.Subject.String() + ")"
	}
	return title, causes.WaiversOf(v.view, waivers, vms)
}
