package customer

import (
	"strings"

	"github.com/palisade/palisade/feature/internal/customers"
	"github.com/palisade/palisade/fsm"
)

// addFilters lists the blocks that keep some senders away from the account's VMs. They protect the customer, so they change neither the
// headline nor the state of a VM.
func (v *visit) addFilters() {
	if v.view.WatchOnly() {
		return
	}
	var blocks []*fsm.Block
	receivers := map[*fsm.Block][]*fsm.VM{}
	for _, vm := range v.vms {
		for _, b := range v.view.FiltersOf(vm) {
			if v.view.SparedFrom(b, vm) || v.secrets.Hides(b, v.account) {
				continue
			}
			if receivers[b] == nil {
				blocks = append(blocks, b)
			}
			receivers[b] = append(receivers[b], vm)
		}
	}
	for _, b := range blocks[:min(len(blocks), maxListed)] {
		if c := v.filterCard(b, receivers[b]); b.Target.AllVMs {
			v.out.Rules = append(v.out.Rules, c)
		} else {
			v.out.Filters = append(v.out.Filters, c)
		}
	}
}

func (v *visit) filterCard(b *fsm.Block, vms []*fsm.VM) card {
	c := card{Title: v.namesOf(vms)}
	if b.Target.ToAccount == v.account {
		c.Title = v.texts.Text("page_all_your_vms")
	}
	// Names of lists are for the staff, and the sources of an attack may be addresses of other customers.
	if b.Incident == "" && !v.isConfidential(b) && !isInherited(b, vms[0]) {
		var addresses []string
		for _, p := range b.Senders().Prefixes {
			addresses = append(addresses, fsm.Target{Prefix: p}.String())
		}
		c.add(v.texts.Text("page_addresses"), strings.Join(addresses, ", "))
	}
	v.addTerms(&c, b)
	c.Lines = append(c.Lines, customers.Effect(v.texts, b))
	if b.Incident != "" {
		c.Lines = append(c.Lines, v.texts.Text("page_attackers"))
	}
	if !isInherited(b, vms[0]) {
		c.add(v.texts.Text("page_note"), b.PublicNote)
	}
	return c
}

// isInherited reports whether a block was made for a former owner of the VM, or for an earlier VM with the same id, which may have been
// another customer's.
func isInherited(b *fsm.Block, vm *fsm.VM) bool {
	number, _ := fsm.ParseBlockID(b.ID)
	return vm.FormerOwnerOf(b) != "" || b.Target.ToVM != "" && vm.Predecessor != nil && number <= vm.Predecessor.LastBlock
}
